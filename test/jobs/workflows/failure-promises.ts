/** Tests what follows from the failure of a step or a run, for every kind of queue storage. */
import { expect, it } from 'vitest'
import type { RestoredError, RunContext } from '../../../src/index.ts'
import { define, fail, sender, uniqueName, worker } from './flows.ts'

const duplicate = () => Promise.reject(Object.assign(new Error('duplicate'), { code: 11000 }))

function codesOf(error: unknown): unknown[] {
  const { cause, code = null, numericCode = null } = error as RestoredError
  return cause === undefined ? [code, numericCode] : codesOf(cause)
}

export function failurePromises(): void {
  it('of a run makes it refuse signals until its retry', async () => {
    let isDown = true
    const { start } = await define(async (run) => {
      await run.step('reserve', () => isDown && fail('down'), { retries: 0 })
      return run.waitFor('approval')
    })
    const run = await start()
    await expect(run.result()).rejects.toThrow('down')
    expect(await run.signal('approval', 'early')).toBe(false)
    isDown = false
    await run.retry()
    await run.signal('approval', 'late')
    expect(await run.result()).toBe('late')
  })

  it('keeps its numeric code wherever it is reported', async () => {
    const seen: unknown[] = []
    const hook = Promise.withResolvers<unknown>()
    const { start } = await define(
      (run) =>
        run.step('insert', duplicate, { retries: 0 }).catch((error: unknown) => {
          seen.push(codesOf(error))
          throw error
        }),
      { onFailed: ({ error }) => hook.resolve(error) },
    )
    const run = await start()
    seen.push(await run.result().catch(codesOf), codesOf(await hook.promise))
    const queue = uniqueName('after')
    await worker.declareQueue(queue)
    worker.consume(queue, async (job) => codesOf((await job.dependencies())[0]))
    const after = await sender.submit(queue, null, { after: [run], onDependencyFailure: 'run' })
    seen.push(await after.result())
    expect(seen).toEqual(Array(4).fill([11000, null]))
  })

  it('with Retry-After uses no retry of a step or a job', async () => {
    const provider = ({ attempt }: { attempt: number }) => {
      if (attempt > 2) return 'first'
      throw new Response(null, { status: 429, headers: { 'retry-after-ms': '5' } })
    }
    const queue = uniqueName('provider')
    await worker.declareQueue(queue, { maxRetries: 1 })
    worker.consume(queue, provider, { retryDelaySeconds: 0, onError() {} })
    const { start } = await define((run: RunContext) =>
      Promise.all(
        [
          run.step('step', provider, { retries: 1, retryDelayMs: 0 }),
          run.job('job', queue, null),
        ].map((answer) => answer.catch(() => 'fallback')),
      ),
    )
    expect(await (await start()).result()).toEqual(['first', 'first'])
  })
}
