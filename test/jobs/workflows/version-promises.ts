/** What a run promises when two versions of its workflow meet, on every kind of storage. */
import { describe, expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { define, sender, suspended } from './flows.ts'

export function versionPromises(): void {
  describe('two versions of a workflow', () => {
    function order(isNew: boolean, effects: string[]) {
      return async (run: RunContext) => {
        const side = isNew && run.patched('provider') ? 'new' : 'old'
        const step = (name: string) => run.step(name, () => effects.push(`${run.id} ${name}`))
        try {
          await step(`charge-${side}`)
          await run.waitFor('packed')
        } finally {
          await run.shield((run) =>
            run.step(`close-${side}`, () => effects.push(`${run.id} close-${side}`)),
          )
        }
        return side
      }
    }

    it.each(['signalled', 'cancelled'])(
      'leave the runs that are %s to the new worker, while the old one stays',
      async (event) => {
        const effects: string[] = []
        const flow = await define(order(true, effects))
        const runs = await Promise.all(['a', 'b', 'c', 'd'].map((id) => flow.start(null, id)))
        await Promise.all(runs.map(suspended))
        await flow.stop()
        const replays = new Map<string, number>()
        const old = (run: RunContext) => {
          replays.set(run.id, (replays.get(run.id) ?? 0) + 1)
          return order(false, effects)(run)
        }
        await define(old, {}, flow.name)
        for (const run of runs)
          await (event === 'signalled' ? run.signal('packed', 1) : run.cancel())
        await expect
          .poll(() => runs.every(({ id }) => (replays.get(id) ?? 0) > 2), { timeout: 30_000 })
          .toBe(true)
        await expect
          .poll(async () => (await sender.jobs.details(flow.queue, 'a'))?.wait_reason, {
            timeout: 30_000,
          })
          .toBe("a worker whose code has the change 'provider'")

        await using _ = sender.workflow(flow.name, order(true, effects))
        const ends = await Promise.all(runs.map((run) => run.result().catch(({ code }) => code)))
        expect(ends).toEqual(runs.map(() => (event === 'signalled' ? 'new' : 'job_cancelled')))
        expect(effects.sort()).toEqual(
          runs.flatMap(({ id }) => [`${id} charge-new`, `${id} close-new`]),
        )
      },
    )
  })

  describe('a step inside a step', () => {
    it.each([0, 200])(
      'runs once if the outer step is retried after %i ms',
      async (retryDelayMs) => {
        let lookups = 0
        const flow = await define((run) =>
          run.step(
            'model',
            async ({ attempt }) => {
              const order = await run.step('tool', () => `order ${++lookups}`)
              if (attempt < 3) throw new Error('overloaded')
              return order
            },
            { retryDelayMs },
          ),
        )
        expect([await (await flow.start()).result(), lookups]).toEqual(['order 1', 1])
      },
    )
  })
}
