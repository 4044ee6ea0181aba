/** Tests, in virtual time, that a subscriber with a backlog gets each message once or is told. */
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Gap } from '../../../src/client.ts'
import { PathLimits } from '../../../src/core/pubsub/path-limits.ts'
import type { SettingsInput } from '../../../src/core/settings/index.ts'
import type { Connection } from '../../../src/core/transport/index.ts'
import { connectWith } from '../../../src/node/client/client.ts'
import { createFabric } from '../../../src/tools/sim/index.ts'
import { SimConnection } from '../../../src/tools/sim/sim-connection.ts'
import { sampled } from '../../support/sampled.ts'

/** Longer than the longest pause between a client's attempts to reconnect. */
const RECONNECT_MS = 35_000

/** Starts a fabric, and a client whose connection the test can cut and lead to any node. */
async function setUp(
  nodes: number,
  settings: SettingsInput | ((index: number) => SettingsInput) = {},
  seed = 1,
) {
  let target: number | undefined = 0
  let connection: Connection | undefined
  const urls: string[] = []
  const fabric = await createFabric(
    {
      connect: (dial, options) =>
        connectWith(async (_url, dialOptions) => {
          if (target === undefined) throw new Error('offline')
          connection = await dial(urls[target] as string, dialOptions)
          return connection
        }, options),
    },
    { nodes, seed, settings },
  )
  onTestFinished(() => fabric.close())
  for (let index = 0; index < nodes; index++) urls.push(fabric.url(index))
  await fabric.advance(10_000)
  const client = await fabric.client(0)
  const published: number[] = []
  const received: number[] = []
  const gaps: Gap['reason'][] = []
  const options = { backlogSeconds: 600, onGap: ({ reason }: Gap) => void gaps.push(reason) }
  return {
    client,
    fabric,
    gaps,
    options,
    published,
    received,
    subscribe: () =>
      fabric.settle(
        client.subscribe('news.*', ({ payload }) => received.push(payload as number), options),
      ),
    async publish(node: number, count: number, topic = 'news.a') {
      for (let n = 0; n < count; n++)
        fabric.node(node).publish(topic, published.push(published.length + 1))
      await fabric.advance(100)
    },
    async leave() {
      target = undefined
      connection?.close(4000, 'offline')
      await fabric.advance(100)
    },
    async comeBack(node = 0) {
      target = node
      await fabric.advance(RECONNECT_MS)
    },
  }
}

type World = Awaited<ReturnType<typeof setUp>>

const node = fc.nat(2)
const publication = fc.record({
  kind: fc.constant('publish' as const),
  node,
  count: fc.constantFrom(1, 3, 30),
  topic: fc.constantFrom('news.a', 'news.b'),
})
const pause = fc.record({
  kind: fc.constant('wait' as const),
  ms: fc.constantFrom(500, 7_000, 70_000),
})
const fault = fc.record({ kind: fc.constantFrom('crash', 'deploy', 'partition', 'stall'), node })
type Event =
  typeof publication | typeof pause | typeof fault extends fc.Arbitrary<infer T> ? T : never

async function happen({ fabric, publish }: World, event: Event): Promise<void> {
  switch (event.kind) {
    case 'publish':
      return publish(event.node, event.count, event.topic)
    case 'wait':
      return fabric.advance(event.ms)
    case 'crash':
      return fabric.restart(event.node)
    case 'deploy':
      await fabric.stop(event.node)
      return fabric.start(event.node)
    case 'partition':
      // No node can know of a process that ends before it has ever had a link.
      await fabric.until(() => fabric.node(event.node).listPeers().length > 0, 60_000)
      fabric.partition(
        [event.node],
        [0, 1, 2].filter((other) => other !== event.node),
      )
      await fabric.advance(30_000)
      await publish(event.node, 1)
      return fabric.heal()
    case 'stall':
      fabric.stall(event.node, 4_000)
      return fabric.advance(4_000)
  }
}

/** In each round, some events happen while the client is connected, and some while it is away. */
function rounds(event: fc.Arbitrary<Event>) {
  const events = fc.array(event, { maxLength: 3 })
  return fc.array(fc.record({ present: events, away: events, node }), {
    minLength: 1,
    maxLength: 3,
  })
}

async function check(
  event: fc.Arbitrary<Event>,
  limits: SettingsInput[],
  judge: (missing: number[], gaps: string[]) => void,
) {
  const property = fc.property(
    rounds(event),
    fc.constantFrom(...limits),
    fc.nat(),
    async (all, settings, seed) => {
      const world = await setUp(3, settings, seed)
      await world.subscribe()
      for (const { away, node, present } of all) {
        const before = world.published.length
        for (const one of present) await happen(world, one)
        await world.leave()
        for (const one of away) await happen(world, one)
        await world.comeBack(node)
        const received = new Set(world.received)
        expect(world.received).toHaveLength(received.size)
        judge(
          world.published.slice(before).filter((n) => !received.has(n)),
          world.gaps.splice(0),
        )
      }
      world.fabric.close()
    },
  )
  await fc.assert(property, { numRuns: sampled(20) })
}

describe('a subscriber with a backlog', () => {
  const limits = [
    { pubsubBacklogMessagesPerTopicMax: 10 },
    { pubsubBacklogBytesMax: 4_000 },
    { pubsubBacklogBytesMax: 0 },
    { pubsubBacklogRetentionSeconds: 30 },
  ]
  const isToldOfLoss = (missing: number[], gaps: string[]) =>
    expect(gaps.length > 0 ? [] : missing).toEqual([])

  it('gets everything once and is told of no gap, wherever it reconnects', () =>
    check(fc.oneof(publication, pause), [{}], (missing, gaps) =>
      expect([...missing, ...gaps]).toEqual([]),
    ))

  it('is told whenever a limit has cost it a message', () =>
    check(fc.oneof(publication, pause), limits, isToldOfLoss))

  it('is told whenever a fault has cost it a message', () =>
    check(fc.oneof(publication, pause, fault), [{}], isToldOfLoss))

  it('is told whenever a cut that spans its move has cost it a message', () => {
    const cuts = fc.record({
      seed: fc.nat(),
      afterSeconds: fc.nat(10),
      seconds: fc.constantFrom(3, 8, 12, 15, 18, 40),
      isMutual: fc.boolean(),
      heals: fc.constantFrom(false, false, true),
      node: fc.constantFrom(2, 2, 2, 1, 0),
    })
    const property = fc.property(cuts, async (cut) => {
      const { fabric, gaps, published, received, ...world } = await setUp(3, {}, cut.seed)
      await world.subscribe()
      await fabric.advance(cut.afterSeconds * 1000)
      fabric.cut(1, 0)
      if (cut.isMutual) fabric.cut(0, 1)
      await world.publish(1, 3)
      await fabric.advance(cut.seconds * 1000)
      await world.leave()
      if (cut.heals) fabric.heal()
      await world.comeBack(cut.node)
      isToldOfLoss(
        published.filter((n) => !received.includes(n)),
        gaps,
      )
      fabric.close()
    })
    return fc.assert(property, { numRuns: sampled(40) })
  })

  it('gets once what a silent link has withheld from its former node', async () => {
    const world = await setUp(3)
    await world.subscribe()
    await world.fabric.advance(3_500)
    world.fabric.cut(1, 0)
    await world.publish(1, 3)
    for (const topic of ['a', 'b', 'c']) await world.publish(0, 600, `news.${topic}`)
    await world.fabric.advance(17_000)
    await world.leave()
    await world.comeBack(2)
    expect(world.received.toSorted((a, b) => a - b)).toEqual(world.published)
  })

  it('is told when one of two links between two nodes breaks', async () => {
    const { fabric, gaps, publish, received, subscribe } = await setUp(2, (index) => ({
      peers: [`ws://n${1 - index}:7000`],
    }))
    await subscribe()
    await fabric.advance(1_000)
    const sent = vi.spyOn(SimConnection.prototype, 'sendObject')
    fabric.cut(1, 0)
    await publish(1, 1)
    const at = sent.mock.calls.findIndex(([{ text }]) => text.includes('news.a'))
    const link = sent.mock.contexts[at] as SimConnection
    sent.mockRestore()
    for (const end of [link, link.peer]) end?.reset('connection reset by the network')
    fabric.heal()
    await fabric.advance(60_000)
    expect([received, gaps]).toEqual([[], ['dropped']])
  })

  it('is told again of a partition that has ended while it was away', async () => {
    const world = await setUp(2)
    await world.subscribe()
    world.fabric.partition([0], [1])
    await world.fabric.advance(200_000)
    await world.publish(1, 1)
    await world.fabric.advance(60_000)
    await world.leave()
    world.gaps.length = 0
    world.fabric.heal()
    await world.fabric.advance(120_000)
    await world.comeBack()
    expect(world.gaps).toEqual(['node_changed'])
  })

  it.each([false, true])(
    'is told once of refused forwards (their node stops: %s)',
    async (stops) => {
      const { fabric, gaps, received, subscribe } = await setUp(2, { peerMessageBytesMax: 2 ** 20 })
      await subscribe()
      await fabric.advance(1_000)
      // A node that has yet to open a link does not know its limit, and so accepts the message.
      const limit = vi.spyOn(PathLimits.prototype, 'ofFirstHops').mockReturnValue(undefined)
      onTestFinished(() => limit.mockRestore())
      for (let n = 0; n < 3; n++) {
        fabric.node(1).publish('news.a', 'x'.repeat(2 ** 20))
        await fabric.advance(100)
      }
      if (stops) await fabric.stop(1)
      await fabric.advance(120_000)
      expect([received.length, gaps]).toEqual([0, ['dropped']])
    },
  )

  it.each([
    [10_000, ['node_changed']],
    [40_000, []],
  ])('that asks for everything %i ms after a loss is told %j', async (ms, gaps) => {
    const world = await setUp(2, { pubsubBacklogRetentionSeconds: 30 })
    await world.publish(0, 1)
    await world.fabric.stop(1)
    await world.fabric.advance(ms)
    world.options.backlogSeconds = Number.POSITIVE_INFINITY
    await world.subscribe()
    await world.fabric.advance(1_500)
    expect(world.gaps).toEqual(gaps)
  })

  it.each([
    [['a', 'b', 'c'], 2_000],
    [['a', 'b', 'c'], 11_000],
    [['a', 'a', 'a'], 2_000],
  ])(
    'gets no duplicate and no gap after a burst on %j and a reconnect %i ms later',
    async (topics, ms) => {
      const world = await setUp(2)
      await world.subscribe()
      await world.fabric.advance(7_000)
      for (const topic of topics) await world.publish(1, 600, `news.${topic}`)
      await world.fabric.advance(ms)
      await world.leave()
      await world.comeBack()
      expect(world.received).toEqual(world.published)
      expect(world.gaps).toEqual([])
    },
  )

  it('gets the rest of a replay that a lost connection has interrupted', async () => {
    const world = await setUp(2)
    await world.publish(1, 3)
    await world.fabric.advance(60_000)
    world.fabric.conditions(1, 0, { latency: 200 })
    await world.subscribe()
    await world.leave()
    expect(world.received).toEqual([])
    await world.comeBack()
    expect([world.received, world.gaps]).toEqual([[1, 2, 3], []])
  })

  it.each<[string, string[], (world: World) => unknown]>([
    ['its topic was capped', ['dropped'], ({ publish }) => publish(1, 1_001)],
    ['another topic was capped', [], ({ publish }) => publish(1, 1_001, 'sports')],
    ['a node has stopped', ['node_changed'], ({ fabric }) => fabric.stop(1)],
    ['a node is frozen', ['unanswered'], ({ fabric }) => fabric.stall(1, 3_000)],
  ])('that subscribes when %s is told %j', async (_what, gaps, cause) => {
    const world = await setUp(2)
    await cause(world)
    await world.subscribe()
    await world.fabric.advance(1_500)
    expect(world.gaps).toEqual(gaps)
  })

  it.each([1, 3])('is told that all of its %i nodes have restarted', async (nodes) => {
    const world = await setUp(nodes)
    await world.subscribe()
    await world.leave()
    for (let node = 0; node < nodes; node++) await world.fabric.stop(node)
    for (let node = 0; node < nodes; node++) await world.fabric.start(node)
    await world.fabric.advance(60_000)
    await world.comeBack()
    expect(world.gaps).toEqual(['node_changed'])
  })

  it('is told of a crash while it is connected, but not of an orderly stop', async () => {
    const { fabric, gaps, subscribe } = await setUp(3)
    await subscribe()
    await fabric.advance(1_000)
    await fabric.stop(1)
    await fabric.advance(1_000)
    expect(gaps).toEqual([])
    fabric.crash(2)
    await fabric.advance(1_000)
    expect(gaps).toEqual(['node_changed'])
  })

  it('waits for onGap when its loop has fallen too far behind, and goes on if that fails', async () => {
    const { client, fabric, gaps, options, publish } = await setUp(1)
    async function onGap(gap: Gap) {
      await client.publish('reload', null)
      options.onGap(gap)
      throw new Error('the reload failed')
    }
    const messages = client.messages('news.a', { ...options, onGap, queueMax: 2 })
    await publish(0, 1)
    await fabric.settle(messages.next())
    await publish(0, 3)
    const seen = messages.next().then(({ value }) => [...gaps, value.payload])
    expect(await fabric.settle(seen)).toEqual(['dropped', 3])
  })
})
