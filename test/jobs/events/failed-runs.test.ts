/** Failed runs and their events in virtual time. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { FailedRuns } from '../../../src/jobs/server/events/failed-runs.ts'
import type { Queue } from '../../../src/jobs/server/front/queue.ts'
import { encrypted, secretOf } from '../encryption/keys.ts'
import { freeze } from '../erasure/events.ts'
import { fail } from '../workflows/flows.ts'
import { type OpenWorld, pause, simulated, type World } from '../workflows/generated/worlds.ts'
import { setUp } from '../workflows/sim-world.ts'
import { Outage, SCENARIOS } from './failed-runs.ts'

const volatile: OpenWorld = (seed, isApart) => simulated(seed, isApart, { isVolatile: true })
/** This is less than the time for which an erased id is refused. */
const LIMIT_MS = 200_000

async function play(opening: Promise<World>, work: (o: Outage, world: World) => Promise<void>) {
  const world = await opening
  onTestFinished(() => world.close())
  if (!world.isApart) await world.settle(world.meet())
  const late = pause(world.env, LIMIT_MS).then(() => fail('the scenario has not ended'))
  await world.settle(Promise.race([work(new Outage(world), world), late]))
}

describe.each([
  ['in memory', volatile],
  ['with storage and encryption', encrypted(simulated)],
])('%s', (_, open) => {
  it.each(Object.entries(SCENARIOS))('%s', (_title, work) => play(open(1, false), work))

  it.each([
    ['both are suspended', ['left', 'right']],
    ['the newer one has completed', ['left', 'bye']],
    ['the older one has completed', ['bye', 'right']],
    ['both are queued', ['queued', 'queued too']],
    ['the older one is queued', ['queued', 'bye']],
  ])('a merge keeps both runs of one id if %s', (_title, texts) =>
    play(open(1, true), async (o, world) => {
      o.isDown = false
      for (const [index, text] of texts.entries()) {
        const worker = await o.defineChat(index)
        if (text.startsWith('queued')) await worker.stop()
        await o.send('say', text, index)
        await pause(world.env, 1_000)
      }
      await world.meet()
      await o.until(() => [0, 1].some((at) => !o.node(at).queues?.get(`workflow.${o.name}`)))
      await pause(world.env, 5_000)
      await o.defineChat()
      await o.run(await o.untilIn('failed')).retry()
      await pause(world.env, 5_000)
      await o.untilIn('suspended', texts.includes('bye') ? 1 : 2)
      expect(o.done.toSorted()).toEqual(texts.map((text) => `c ${text}`).sort())
    }),
  )
})

/** Gives the first node the suspended runs of the second, as a merge does before its end. */
async function copyRuns(o: Outage): Promise<void> {
  const queue = o.node(1).queues?.get(`workflow.${o.name}`) as unknown as Queue
  for await (const entry of queue.moves?.remainingJobs(2_000) ?? [])
    await o.queue().moves?.takeOverJobs([entry], 'claim')
}

async function beginApart(o: Outage, world: World): Promise<void> {
  o.isDown = false
  for (const index of [0, 1]) {
    await o.defineChat(index)
    await o.send('say', `at ${index}`, index)
  }
  await pause(world.env, 5_000)
}

async function keptAtFirst(o: Outage) {
  const { workflows } = o.node(0)
  const { runs } = await workflows.list({ workflow: o.name, state: 'failed' })
  expect(runs).toHaveLength(1)
  return workflows.get(o.name, `${runs[0]?.id}`)
}

it('a repeated merge keeps the signals that a kept run has got since the first', () =>
  play(simulated(1, true), async (o, world) => {
    await beginApart(o, world)
    await copyRuns(o)
    await o.send('note', 'later')
    await pause(world.env, 5_000)
    await copyRuns(o)
    await copyRuns(o)
    const { id, queue } = await keptAtFirst(o)
    expect(await o.node(0).call('queue_job_details', queue, id)).toMatchObject({
      signals: [{ name: o.event('say') }, { name: o.event('note') }],
    })
  }))

it('a run that a merge has kept without its key goes on when the key is back', () => {
  let hasKey = true
  const encryption = { current: 'k', keys: (id: string) => (hasKey ? secretOf(id) : undefined) }
  return play(simulated(1, true, { encryption }), async (o, world) => {
    await beginApart(o, world)
    hasKey = false
    await pause(world.env, 61_000)
    await copyRuns(o)
    hasKey = true
    await pause(world.env, 2_000)
    const kept = await keptAtFirst(o)
    await kept.retry()
    await kept.signal(o.event('say'), { text: 'bye' })
    await kept.result()
    expect(o.done).toEqual(['c at 0', 'c at 1', 'c bye'])
  })
})

describe.each([
  ['note', 'queue_job_signal', 'signalled'],
  ['stop', 'queue_job_cancel', 'cancelled'],
])('an event %s that has chosen a failed run', (name, operation, effect) => {
  async function failChat(o: Outage): Promise<void> {
    await o.defineChat()
    await o.send('say', 'first')
    await o.untilIn('failed')
    o.isDown = false
  }

  it('reaches it after an application has replaced it', () =>
    play(volatile(1, false), async (o, world) => {
      await failChat(o)
      await pause(world.env, 5_000)
      const freezing = freeze(o.node(0), operation)
      const effects = o.send(name)
      const thaw = await freezing
      await o.say('bye')
      await o.untilIn('completed')
      await thaw()
      expect(await effects).toMatchObject([{ effect, runId: await o.untilIn('failed') }])
    }))

  it('reaches it from a process that has yet to open its queue', () =>
    play(volatile(1, false), async (o) => {
      const kept = await o.replace('bye')
      await o.untilIn('completed')
      const areKept = vi.spyOn(FailedRuns.prototype, 'areKept').mockReturnValue(false)
      const plan = vi.spyOn(FailedRuns.prototype, 'recipients').mockReturnValue([kept])
      const freezing = freeze(o.node(0), operation)
      const effects = o.send(name)
      const thaw = await freezing
      for (const spy of [areKept, plan]) spy.mockRestore()
      await thaw()
      expect(await effects).toMatchObject([{ effect, runId: kept }])
    }))
})

it('erases a kept run by its first id after its successor has been pruned', () =>
  play(volatile(1, false), async (o) => {
    await o.run(await o.replace('bye')).retry()
    await o.node().declareQueue(`workflow.${o.name}`, { keepJobsSeconds: 1 })
    await o.until(async () => (await o.runs()).length === 1)
    for (const dryRun of [true, false])
      expect(await o.node().erase({ workflow: o.name, id: 'c' }, { dryRun })).toMatchObject({
        runs: 1,
      })
    expect(await o.runs()).toEqual([])
  }))

it('gives an event to the kept run that it matches, although another run has the id', () =>
  play(volatile(1, false), async (o) => {
    const say = o.event('say')
    const receives = [say, { event: o.event('paid'), match: 'text' }]
    await o.define({ on: { event: say, key: 'key' }, receives }, () => fail('broken'))
    await o.send('say', 'ada')
    await o.untilIn('failed')
    await o.send('say', 'bob')
    await o.untilIn('failed', 2)
    expect(await o.send('paid', 'ada')).toMatchObject([
      { runId: expect.stringContaining('~kept-') },
    ])
    expect(await o.send('paid', 'bob')).toMatchObject([{ runId: 'c' }])
  }))

it('fails an event from before the erasure of its run, and lets the next one pass', () =>
  play(volatile(1, false), async (o, world) => {
    await o.replace('second')
    const freezing = freeze(o.node(0), 'queue_job_signal')
    const old = o.send('say', 'old').catch(String)
    const thaw = await freezing
    await pause(world.env, 10)
    await o.node().erase({ workflow: o.name, id: 'c' })
    await thaw()
    await o.send('say', 'bye')
    await o.untilIn('completed')
    expect(await old).toContain('was erased after this event was sent')
    expect(o.done).toEqual(['c second', 'c bye'])
  }))

it.each([
  [false, 'none', 1, ["misses event 'paid'", 'can no longer be retried']],
  [undefined, 'signalled', 2, ['is kept as']],
] as const)(
  'follows keepFailedRuns: %s, and warns',
  async (keepFailedRuns, effect, count, texts) => {
    const { fabric, node, warnings } = await setUp()
    const triggers = { on: { event: 'say', key: 'id' }, receives: ['say', 'paid'] }
    node.workflow('w', () => fail('broken'), {
      ...triggers,
      queue: { keepFailedRuns },
      onError() {},
    })
    const id = 'c'.repeat(128)
    async function send(name: string) {
      const sent = await fabric.settle(node.events.send(name, { id }))
      await fabric.advance(5_000)
      return fabric.settle(sent.effects())
    }
    await send('say')
    expect(await send('paid')).toMatchObject([{ effect }])
    expect(await fabric.settle(node.workflows.get('w', id).signal('paid', null))).toBe(false)
    await send('say')
    for (const text of texts) expect(warnings().join()).toContain(text)
    expect(await fabric.settle(node.erase({ workflow: 'w', id }))).toMatchObject({ runs: count })
  },
)
