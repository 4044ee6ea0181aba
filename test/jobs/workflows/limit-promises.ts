/** What the limits of steps promise on every kind of storage, with workers that are clients. */
import { describe, expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { define, sender, suspended, uniqueName } from './flows.ts'

export function limitPromises(): void {
  describe('the limit of a step', () => {
    it('is shared by the workflows and workers of all nodes', async () => {
      const limit = { name: uniqueName('model'), perSecond: 20, concurrency: 3 }
      const begunMs: number[] = []
      let running = 0
      async function ask() {
        begunMs.push(performance.now())
        const beside = ++running
        await sender.call('queue_limit_list')
        running--
        return beside
      }
      const definition = (run: RunContext) => run.step('ask', ask, { limit })
      const names = [(await define(definition)).name, uniqueName('flow')]
      sender.workflow(names[1] as string, definition)
      const runs = await Promise.all(
        Array.from({ length: 30 }, (_, at) => sender.workflows.start(names[at % 2] as string, at)),
      )
      for (const run of runs) expect(await run.result()).toBeLessThanOrEqual(3)
      for (const [at, ms] of begunMs.slice(20).entries())
        expect(ms - (begunMs[at] as number)).toBeGreaterThan(1_000)
    })

    it('pauses for everyone after a 429, until an operator resumes it', async () => {
      const limit = { name: uniqueName('model'), concurrency: 1 }
      const refusal = new Response(null, { status: 429, headers: { 'Retry-After': '600' } })
      let calls = 0
      const ask = () => (calls++ === 0 ? Promise.reject(refusal) : 'answer')
      const flow = await define((run) => run.step('ask', ask, { limit, retryDelayMs: 0 }))
      const refused = await flow.start()
      await expect
        .poll(() => sender.call('queue_limit_list'), { timeout: 30_000 })
        .toContainEqual({
          ...limit,
          permits: 0,
          holders: [],
          hasWaiters: true,
          pausedMs: expect.closeTo(600_000, -5),
        })
      const run = await flow.start()
      await suspended(run)
      expect((await sender.jobs.details(flow.queue, run.id))?.steps).toMatchObject([
        { state: 'waiting', limit: limit.name, attempts: [] },
      ])
      expect(await sender.call('queue_limit_resume', limit.name)).toEqual({})
      expect([await refused.result(), await run.result()]).toEqual(['answer', 'answer'])
      expect(await sender.call('queue_limit_resume', limit.name)).toEqual({ unchanged: true })
    })
  })
}
