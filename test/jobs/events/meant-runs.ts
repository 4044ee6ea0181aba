/** What reaches which run while runs fail and are replaced. It holds on every storage. */
import { expect, vi } from 'vitest'
import { freeze } from '../erasure/events.ts'
import { fail } from '../workflows/flows.ts'
import type { World } from '../workflows/generated/worlds.ts'
import type { Outage } from './failed-runs.ts'

type Scenario = (outage: Outage, world: World) => Promise<void>

export async function signalsOf(o: Outage, id: string): Promise<string[]> {
  const details = await o.node(0).call('queue_job_details', `workflow.${o.name}`, id)
  return (details as { signals: { name: string }[] }).signals.map(({ name }) => name)
}

/** The first run fails when it gets `fail`, and so does each later one. */
export async function beginFragile(o: Outage): Promise<void> {
  const say = o.event('say')
  const options = {
    on: { event: say, key: 'key' },
    receives: [say, { event: o.event('paid'), match: 'text' }],
    cancelOn: { event: o.event('left'), match: 'text' },
    // With a hook, the next run need not wait for one.
    onFailed() {},
  }
  await o.define(options, async (run) => {
    for (const name of [say, 'fail']) await run.waitFor(name)
    fail('broken')
  })
  await o.send('say', 'ada')
}

export async function failRun(o: Outage): Promise<void> {
  await o.run('c').signal('fail', null)
  await o.untilIn('failed')
}

const matchDuringReplacement =
  (event: string, operation: string, effect: string): Scenario =>
  async (o) => {
    await beginFragile(o)
    await failRun(o)
    const freezing = freeze(o.node(0), operation)
    const effects = o.send(event, 'ada')
    const thaw = await freezing
    await o.say('bob')
    await thaw()
    expect(await effects).toMatchObject([
      { effect, runId: await o.untilIn('failed'), reason: expect.stringContaining('retry') },
    ])
    expect(await o.untilIn('suspended')).toBe('c')
    expect(await signalsOf(o, 'c')).toEqual([o.event('say')])
  }

export const MEANT_RUNS: Readonly<Record<string, Scenario>> = {
  'a matched signal spares the run that has taken the id since the check': matchDuringReplacement(
    'paid',
    'queue_job_signal',
    'signalled',
  ),

  'a matched cancellation spares it too': matchDuringReplacement(
    'left',
    'queue_job_cancel',
    'cancelled',
  ),

  async 'a delayed handle.signal misses the next run, and a new one reaches it'(o, { env }) {
    await beginFragile(o)
    await o.run('c').signal('early', null, { id: 'early' })
    const freezing = freeze(o.node(0), 'queue_job_signal')
    // The call counts as a minute old, which is more than its second request takes on any machine.
    const calledMs = env.clock.monotonic() - 60_000
    const clock = vi.spyOn(env.clock, 'monotonic').mockReturnValueOnce(calledMs)
    const late = o.run('c').signal('late', null)
    clock.mockRestore()
    const thaw = await freezing
    await failRun(o)
    await o.say('bob')
    expect(await o.run('c').signal('new', null)).toBe(true)
    await thaw()
    expect(await late).toBe(false)
    expect(await o.run('c').signal('early', null, { id: 'early' })).toBe(true)
    expect(await signalsOf(o, 'c')).toEqual([o.event('say'), 'new'])
  },

  async 'a user with a long id still owns a kept run'(o) {
    const options = { on: o.event('unused'), onFailed() {} }
    await o.define(options, (run) => run.waitFor('go').then(() => o.step(run, `${run.user?.id}`)))
    const { workflows } = o.node()
    const users = [87, 98].map((length) => 'u'.repeat(length))
    for (const count of [2, 4]) {
      for (const user of users)
        await workflows.startOrSignal(o.name, null, { id: 'c', user, signal: 'go', value: null })
      await o.untilIn('failed', count)
    }
    o.isDown = false
    for (const user of users) {
      const { runs } = await workflows.list({ workflow: o.name, user })
      expect(runs).toHaveLength(2)
      const id = `${runs.find((run) => run.id.includes('~kept-'))?.id}`
      await workflows.get(o.name, id, { user }).retry()
      await o.until(() => o.done.includes(user))
      expect(await o.node().erase({ workflow: o.name, id: 'c', user })).toMatchObject({ runs: 2 })
    }
    expect(new Set(o.stepKeys).size).toBe(4)
  },

  async 'an open batch is not erased under the name of another workflow'(o) {
    const on = { event: o.event('say'), key: 'text', batch: { max: 2, maxMs: 3_600_000 } }
    await o.node(0).workflow(o.name, () => {}, { on }).ready
    await o.node(0).workflow(`${o.name}-other`, () => {}).ready
    // The lane of a long key is a digest, which does not name the workflow.
    for (const key of ['short', 'k'.repeat(127)]) {
      const id = `${(await o.send('say', key))[0]?.runId}`
      expect(await o.node().erase({ workflow: `${o.name}-other`, id })).toMatchObject({ jobs: 0 })
      expect(await o.node().erase({ workflow: o.name, id })).toMatchObject({ jobs: 1 })
    }
  },

  async 'an open batch is erased by the id of its future run'(o) {
    const on = { event: o.event('say'), key: 'key', batch: { max: 2, maxMs: 3_600_000 } }
    await o.node(0).workflow(o.name, (_run, input) => input, { on }).ready
    const [collected] = await o.send('say', 'private')
    for (const dryRun of [true, false])
      expect(
        await o.node().erase({ workflow: o.name, id: `${collected?.runId}` }, { dryRun }),
      ).toMatchObject({ jobs: 1, runs: 0 })
    for (const text of ['a', 'b']) await o.send('say', text)
    const run = o.run(await o.untilIn('completed'))
    expect(await run.result()).toMatchObject([{ text: 'a' }, { text: 'b' }])
  },
}
