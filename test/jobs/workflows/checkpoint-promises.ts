/** The promises about the checkpoints of steps, for every kind of storage. */
import { expect, expectTypeOf, it, vi } from 'vitest'
import type { Node, Step } from '../../../src/index.ts'
import type { JobHistoryPage } from '../../../src/jobs/wire/index.ts'
import { define, fail, sender, suspended, worker } from './flows.ts'

export function checkpointPromises(nodes: () => readonly [Node, Node]): void {
  async function checkpointsOf(queue: string, id: string) {
    const jobs = nodes().flatMap((node) => node.queues?.get(queue)?.jobs ?? [])[0]
    return (await jobs?.partSizes(id, 'input/checkpoint/'))?.length
  }

  it('carry a step through an error, a timeout and a retry of the run', async () => {
    const seen: number[] = []
    const late: Promise<unknown>[] = []
    const { start } = await define((run) =>
      run.step(
        'long \0',
        async ({ checkpoint, saveCheckpoint, signal }) => {
          expectTypeOf(checkpoint).toEqualTypeOf<{ row: number }>()
          const { row } = checkpoint
          seen.push(row)
          if (row === 3) return row
          await saveCheckpoint({ row: row + 1 })
          if (row !== 1) fail('broken')
          await new Promise((aborted) => signal.addEventListener('abort', aborted))
          const save = () => saveCheckpoint({ row: 99 }).catch((error) => error.name)
          late.push(vi.waitUntil(() => seen.length > 2, 10_000).then(save))
          return row
        },
        { checkpoint: { row: 0 }, retries: 2, retryDelayMs: 0, timeoutMs: 2_000 },
      ),
    )
    const run = await start()
    await expect(run.result()).rejects.toThrow('broken')
    expect(await Promise.all(late)).toEqual(['DeliveryEndedError'])
    await run.retry()
    expect(await run.result()).toBe(3)
    expect(seen).toEqual([0, 1, 2, 3])
  })

  it('take one part however many there are, add no record, and go with their step', async () => {
    const { queue, start } = await define(async (run) => {
      const parts = await run.step(
        'long',
        async ({ saveCheckpoint }) => {
          for (let row = 1; row <= 20; row++) await saveCheckpoint(row)
          await Promise.all(Array.from({ length: 5_000 }, (_, row) => saveCheckpoint(row)))
          return checkpointsOf(queue, run.id)
        },
        { checkpoint: 0 },
      )
      await run.waitFor('go')
      return parts
    })
    const run = await start()
    await suspended(run)
    const kwargs = { queue_name: queue, job_id: run.id }
    const { steps } = (await sender.callWith({ kwargs }, 'queue_job_history')) as JobHistoryPage
    // The first record is the note of the start.
    expect(steps.flatMap((list) => JSON.parse(list))).toHaveLength(3)
    await vi.waitUntil(async () => (await checkpointsOf(queue, run.id)) === 0, 10_000)
    await run.signal('go', null)
    expect(await run.result()).toBe(1)
  })

  it('belong to one generation, and are refused from a delivery that is over', async () => {
    const seen: unknown[] = []
    const { queue, start } = await define(async (run, isFirst) => {
      const work = async (step: { checkpoint: string; saveCheckpoint(value: string): unknown }) => {
        seen.push(step.checkpoint)
        await step.saveCheckpoint('saved')
        const claim = { queue_name: queue, job_id: run.id, subscriber_id: 'other', attempt: 1 }
        const address = { step: 'long', generation: isFirst ? 0 : 1 }
        const kwargs = { ...claim, ...address, version: 9e15, text: '"stale"' }
        expect(await worker.callWith({ kwargs }, 'queue_job_checkpoint')).toMatchObject({
          is_held: false,
        })
        fail('broken')
      }
      await run
        .step('long', work, { checkpoint: 'new', retries: 1, retryDelayMs: 0 })
        .catch(() => {})
      return isFirst
        ? run.continueAsNew(false)
        : run.step('count', () => checkpointsOf(queue, run.id))
    })
    expect(await (await start(true)).result()).toBe(1)
    expect(seen).toEqual(['new', 'saved', 'new', 'saved'])
  })

  it('refuse a value that is too large, and output', async () => {
    const { start } = await define((run, isLarge) =>
      run.step(
        'long',
        (step) =>
          isLarge
            ? step.saveCheckpoint('x'.repeat(64_000))
            : (step as never as Step).output.write(1),
        { checkpoint: '' },
      ),
    )
    await expect((await start(true)).result()).rejects.toThrow('save a position')
    await expect((await start(false)).result()).rejects.toThrow('cannot write output')
  })

  it('are gone when their run completes right after the step', async () => {
    const { queue, start } = await define((run) =>
      run.step('long', ({ saveCheckpoint }) => saveCheckpoint(1), { checkpoint: 0 }),
    )
    for (let round = 0; round < 10; round++) {
      const run = await start()
      await run.result()
      expect(await checkpointsOf(queue, run.id)).toBe(0)
    }
  })

  it('can be undefined, as a cursor is before the first page', async () => {
    const seen: unknown[] = []
    const { start } = await define((run) =>
      run.step(
        'long',
        async ({ attempt, checkpoint, saveCheckpoint }) => {
          if (seen.push(checkpoint) === 3) return
          await saveCheckpoint(attempt === 1 ? 'next' : undefined)
          fail('broken')
        },
        { checkpoint: undefined as string | undefined, retryDelayMs: 0 },
      ),
    )
    await (await start()).result()
    expect(seen).toEqual([undefined, 'next', undefined])
  })
}
