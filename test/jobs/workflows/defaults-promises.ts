/** Tests the flags of `defaults` that concern runs, for every kind of queue storage. */
import { expect, it } from 'vitest'
import type { RestoredError, WorkflowRun } from '../../../src/index.ts'
import { define, fail, sender, uniqueName, useDefaults, worker } from './flows.ts'

const duplicate = () => Promise.reject(Object.assign(new Error('duplicate'), { code: 11000 }))

function codesOf(error: unknown): unknown[] {
  const { cause, code = null, numericCode = null } = error as RestoredError
  return cause === undefined ? [code, numericCode] : codesOf(cause)
}

export function defaultsPromises(): void {
  it.each([
    { defaults: null, isTaken: true, result: 'early' },
    { defaults: '0.6', isTaken: false, result: 'late' },
  ] as const)(
    '$defaults decides whether a failed run keeps a signal for its retry',
    async ({ defaults, isTaken, result }) => {
      await useDefaults(defaults)
      let isDown = true
      const { start } = await define(async (run) => {
        await run.step('reserve', () => isDown && fail('down'), { retries: 0 })
        return run.waitFor('approval')
      })
      const run = await start()
      await expect(run.result()).rejects.toThrow('down')
      expect(await run.signal('approval', 'early')).toBe(isTaken)
      isDown = false
      await run.retry()
      await run.signal('approval', 'late')
      expect(await run.result()).toBe(result)
    },
  )

  it.each([
    { defaults: null, codes: [null, 11000] },
    { defaults: '0.6', codes: [11000, null] },
  ] as const)('$defaults decides where a numeric code is', async ({ codes, defaults }) => {
    await useDefaults(defaults)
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
    expect(seen).toEqual([codes, codes, codes, codes])
  })

  it.each([
    { defaults: null, result: 'fallback' },
    { defaults: '0.6', result: 'first' },
  ] as const)(
    '$defaults decides whether Retry-After uses a retry',
    async ({ defaults, result }) => {
      await useDefaults(defaults)
      const provider = ({ attempt }: { attempt: number }) => {
        if (attempt > 2) return 'first'
        throw new Response(null, { status: 429, headers: { 'retry-after-ms': '5' } })
      }
      const queue = uniqueName('provider')
      await worker.declareQueue(queue, { maxRetries: 1 })
      worker.consume(queue, provider, { retryDelaySeconds: 0, onError() {} })
      const { start } = await define((run: WorkflowRun) =>
        Promise.all(
          [
            run.step('step', provider, { retries: 1, retryDelayMs: 0 }),
            run.job('job', queue, null),
          ].map((answer) => answer.catch(() => 'fallback')),
        ),
      )
      expect(await (await start()).result()).toEqual([result, result])
    },
  )
}
