/** The promises about the `timeoutMs` of runs, for every kind of storage. */
import { expect, it } from 'vitest'
import type { RunContext, StepFailedError } from '../../../src/index.ts'
import { define, fail, sender, suspended } from './flows.ts'

const TIMED_OUT = { name: 'JobCancelledError', details: { timedOut: true } }

export function deadlinePromises(): void {
  it('unwind a run that is suspended, inside a step, or starts over for ever', async () => {
    const cleaned = new Set<unknown>()
    const works = {
      suspended: (run: RunContext) => run.waitFor('never'),
      step: (run: RunContext) =>
        run.step(
          'long',
          ({ signal }) => new Promise((end) => signal.addEventListener('abort', end)),
        ),
      again: (run: RunContext) => run.sleep('pause', 50).then(() => run.continueAsNew('again')),
    }
    const { name } = await define((run, kind: keyof typeof works) =>
      works[kind](run).catch(async (error) => {
        await run.step('undo', () => void cleaned.add(kind))
        throw error
      }),
    )
    const ends = Object.keys(works).map(async (kind) => {
      const run = await sender.workflows.start(name, kind, { timeoutMs: 2_500 })
      await expect(run.result()).rejects.toMatchObject(TIMED_OUT)
    })
    await Promise.all(ends)
    expect([...cleaned]).toEqual(expect.arrayContaining(['suspended', 'step']))
  })

  it('end a run that waits for a slot, for its delay or for a worker', async () => {
    const { name, stop } = await define((run) => run.waitFor('go'), { queue: { maxOpenPerKey: 1 } })
    const { workflows } = sender
    const holder = await workflows.start(name, null, { fairKey: 'k', timeoutMs: 600_000 })
    await suspended(holder)
    await stop()
    const runs = await Promise.all([
      workflows.start(name, null, { timeoutMs: 50, fairKey: 'k' }),
      workflows.start(name, null, { timeoutMs: 50, delaySeconds: 600 }),
      workflows.start(name, null, { timeoutMs: 50 }),
      workflows.startOrSignal(name, null, { timeoutMs: 50, id: 'a', signal: 'x', value: 1 }),
    ])
    for (const run of runs) await expect(run.result()).rejects.toMatchObject(TIMED_OUT)
    await holder.cancel('enough', { force: true })
    expect(await holder.result().catch((error) => [error.code, error.details])).toEqual([
      'job_cancelled',
      undefined,
    ])
  })

  it('fail the step of a child, whose parent can tell why', async () => {
    const child = await define((run) => run.waitFor('never'))
    const parent = await define((run) =>
      run
        .child('child', child.name, null, { timeoutMs: 50 })
        .catch(({ cause }: StepFailedError) => (cause as { details?: unknown }).details),
    )
    expect(await (await parent.start()).result()).toEqual({ timedOut: true })
  })

  it('begin again at a retry', async () => {
    // A run that has cleaned up cannot be retried.
    const queue = { unwindCancelledJobs: false }
    const { name } = await define((run) => run.waitFor('go'), { queue })
    const run = await sender.workflows.start(name, null, { timeoutMs: 400 })
    await expect(run.result()).rejects.toMatchObject(TIMED_OUT)
    const retriedMs = Date.now()
    expect(await run.retry()).toBe(true)
    await expect(run.result()).rejects.toMatchObject(TIMED_OUT)
    expect(Date.now() - retriedMs).toBeGreaterThan(390)
    await expect(sender.workflows.start(name, 1, { timeoutMs: 1e15 })).rejects.toThrow('at most')
  })

  it('begin again at a redrive', async () => {
    let isBroken = true
    const { name, queue } = await define((run) => (isBroken ? fail('broken') : run.waitFor('go')))
    const run = await sender.workflows.start(name, null, { timeoutMs: 1_500 })
    await expect(run.result()).rejects.toThrow('broken')
    isBroken = false
    const redrivenMs = Date.now()
    await sender.queues.redrive(queue)
    await expect(run.result()).rejects.toMatchObject(TIMED_OUT)
    expect(Date.now() - redrivenMs).toBeGreaterThan(1_490)
  })

  it('do not pass to the next run with the same id', async () => {
    const { name } = await define((run, isFirst) => (isFirst ? null : run.waitFor('go')))
    const { workflows } = sender
    await (await workflows.start(name, true, { id: 'a', timeoutMs: 1_000 }))
      .result()
      .catch(() => {})
    const next = await workflows.startOrSignal(name, false, { id: 'a', signal: 'x', value: 1 })
    const later = await workflows.start(name, false, { timeoutMs: 1_100 })
    await expect(later.result()).rejects.toMatchObject(TIMED_OUT)
    await next.signal('go', 'open')
    expect(await next.result()).toBe('open')
  })
}
