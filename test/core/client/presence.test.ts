/**
 * Tests presence as applications use it, with real nodes and clients on a simulated network, in
 * virtual time.
 */
import { describe, expect, it } from 'vitest'
import {
  type Client,
  connectClusterWith,
  connectWith,
  type PresenceEvent,
} from '../../../src/client.ts'
import { presenceSystem } from '../../../src/cluster/presence/system.ts'
import { createTestFabric, line, type TestFabricOptions } from '../../../src/testing.ts'
import { createFabric, type Fabric, type FabricOptions } from '../../../src/tools/sim/index.ts'

const ROOM = 'room.7'
/** The time after which all nodes are linked. */
const LINKED_MS = 5_000
const ignore = () => {}

type Watching = Pick<Client, 'presence' | 'watchPresence'>

async function started(options: Omit<TestFabricOptions, 'seed'>) {
  const fabric = await createTestFabric({ seed: 1, ...options })
  await fabric.advance(LINKED_MS)
  return fabric
}

function join(fabric: Fabric, client: Pick<Client, 'subscribe'>, name: unknown, topic = ROOM) {
  return fabric.settle(client.subscribe(topic, ignore, { presence: name }))
}

/** Records the events of a watch as lines: `present a,b`, `join c`, `leave a`. */
async function watch(fabric: Fabric, watching: Watching) {
  const lines: string[] = []
  function note(event: PresenceEvent<string>): void {
    const members = event.type === 'present' ? event.members : [event.member]
    lines.push(`${event.type} ${members.map(({ data }) => data).sort()}`.trim())
  }
  return { lines, handle: await fabric.settle(watching.watchPresence(ROOM, note)) }
}

async function names(fabric: Fabric, watching: Watching) {
  return (await fabric.settle(watching.presence(ROOM))).map(({ data }) => data).sort()
}

const countsOf = (fabric: Fabric, index: number) =>
  fabric.node(index).system(presenceSystem)?.snapshot()

/**
 * Creates a fabric whose clients connect with the options in `next`. `cluster` connects in the same
 * way as the most recent client.
 */
async function withDial(options: Omit<FabricOptions, 'seed'>) {
  const next: { authToken?: string } = {}
  let latest: Parameters<typeof connectWith> | undefined
  const connect: typeof connectWith = (dial, given) => {
    latest = [dial, given]
    return connectWith(dial, { ...given, ...next })
  }
  const fabric = await createFabric<Client>({ connect }, { seed: 1, ...options })
  await fabric.advance(LINKED_MS)
  async function cluster(index: number) {
    await (await fabric.client(index)).close()
    const [dial, { env, url }] = latest as Parameters<typeof connectWith>
    return fabric.settle(connectClusterWith(dial, { seeds: [url], preferredUrls: [url], env }))
  }
  return { fabric, next, cluster, [Symbol.dispose]: () => fabric.close() }
}

describe('presence', () => {
  it('lists members on all nodes as soon as they have joined, but not plain subscribers', async () => {
    using fabric = await started({ nodes: 3 })
    const [first, second] = [await fabric.client(0), await fabric.client(1)]
    fabric.node(2).subscribe(ROOM, ignore, { presence: 'bot' })
    await fabric.settle(second.subscribe(ROOM, ignore))
    await join(fabric, second, 'elsewhere', 'room.8')
    const eva = await join(fabric, first, 'eva')

    expect(await names(fabric, second)).toEqual(['bot', 'eva'])
    expect(await names(fabric, fabric.node(2))).toEqual(['bot', 'eva'])
    await fabric.settle(eva.unsubscribe())
    expect(await names(fabric, second)).toEqual(['bot'])
  })

  it('delivers messages to members, and sends no presence events to subscribers', async () => {
    using fabric = await started({ nodes: 2 })
    const client = await fabric.client(0)
    const got: string[] = []
    fabric.node(1).subscribe('#', ({ topic }) => void got.push(`all ${topic}`))
    await watch(fabric, fabric.node(1))
    const receive = ({ topic }: { topic: string }) => got.push(`member ${topic}`)
    await fabric.settle(client.subscribe(ROOM, receive, { presence: { id: 2n ** 60n } }))

    fabric.node(1).publish(ROOM, 'hello')
    await fabric.advance(1_000)

    expect(got.filter((one) => !one.includes('mpreg.discovery'))).toEqual([
      'all room.7',
      'member room.7',
    ])
    expect(await names(fabric, client)).toEqual([{ id: 2n ** 60n }])
  })

  it('reports the present members, and then each join and leave once', async () => {
    using fabric = await started({ nodes: 3 })
    const [first, second] = [await fabric.client(0), await fabric.client(1)]
    await join(fabric, first, 'eva')
    const watches = [
      await watch(fabric, await fabric.client(2)),
      await watch(fabric, fabric.node(0)),
    ]

    const max = await join(fabric, second, 'max')
    await fabric.settle(max.unsubscribe())
    await fabric.advance(100)
    await first.close()
    await fabric.advance(100)
    const leave = fabric.node(2).subscribe(ROOM, ignore, { presence: 'bot' })
    await fabric.advance(30_000)
    for (const { handle } of watches) await fabric.settle(handle.unsubscribe())
    leave()
    await fabric.advance(100)

    for (const { handle, lines } of watches) {
      expect(lines).toEqual(['present eva', 'join max', 'leave max', 'leave eva', 'join bot'])
      expect(handle.members.map(({ data }) => data)).toEqual(['bot'])
    }
    for (const index of [0, 1, 2])
      expect(countsOf(fabric, index)).toMatchObject({
        members: 0,
        watches: 0,
        watched_topics: 0,
        watched_members: 0,
      })
  })

  it('reaches nodes without a direct link', async () => {
    using fabric = await started({ nodes: line(3) })
    await join(fabric, await fabric.client(0), 'eva')
    await fabric.advance(2_000)
    const { lines } = await watch(fabric, await fabric.client(2))

    await join(fabric, await fabric.client(0), 'max')
    await fabric.advance(30_000)

    expect(lines).toEqual(['present eva', 'join max'])
  })

  it.each(['crash', 'stop'] as const)(
    'removes the members of a node after its %s, and restores them with the same ids after a reconnect',
    async (end) => {
      using fabric = await started({ nodes: 3 })
      await join(fabric, await fabric.client(1), 'eva')
      const { handle, lines } = await watch(fabric, await fabric.client(0))
      const before = handle.members

      await fabric[end](1)
      expect(await fabric.until(() => lines.length === 2, 20_000)).toBe(true)
      await fabric.start(1)
      await fabric.advance(35_000)

      expect(lines).toEqual(['present eva', 'leave eva', 'join eva'])
      expect(handle.members).toEqual(before)
    },
  )

  it('shows each side of a partition its own members, and all members once the partition has healed', async () => {
    using fabric = await started({ nodes: 3 })
    await join(fabric, await fabric.client(0), 'eva')
    await join(fabric, await fabric.client(2), 'max')
    const [near, far] = [await watch(fabric, fabric.node(1)), await watch(fabric, fabric.node(2))]

    fabric.partition([0, 1], [2])
    await fabric.advance(20_000)
    expect([near.lines.at(-1), far.lines.at(-1)]).toEqual(['leave max', 'leave eva'])
    fabric.heal()
    await fabric.advance(30_000)

    expect(near.lines).toEqual(['present eva,max', 'leave max', 'join max'])
    expect(far.lines).toEqual(['present eva,max', 'leave eva', 'join eva'])
  })

  it('reports what has changed to a watcher that reconnects', async () => {
    using fabric = await started({ nodes: 2 })
    const client = await fabric.client(0)
    await join(fabric, client, 'eva')
    const max = await join(fabric, client, 'max')
    const { lines } = await watch(fabric, await fabric.client(1))

    fabric.crash(1)
    await fabric.settle(max.unsubscribe())
    await join(fabric, client, 'ida')
    await fabric.start(1)
    await fabric.advance(30_000)

    expect(lines).toEqual(['present eva,max', 'leave max', 'join ida'])
  })

  it('moves the member and the watch of a cluster client without an event when their node stops', async () => {
    using world = await withDial({ nodes: 3, settings: { drainSeconds: 20 } })
    const { fabric } = world
    const cluster = await world.cluster(1)
    await join(fabric, cluster, 'eva')
    const [own, other] = [await watch(fabric, cluster), await watch(fabric, fabric.node(0))]

    await fabric.stop(1)
    await fabric.advance(10_000)
    await join(fabric, await fabric.client(2), 'max')
    await fabric.advance(1_000)

    expect(cluster.stats().topicMoves).toBe(1)
    expect(own.lines).toEqual(['present eva', 'join max'])
    expect(other.lines).toEqual(['present eva', 'join max'])
    await cluster.close()
  })
})

describe('presence permissions', () => {
  const tokens = {
    authTokens: { pages: 'public', services: 'secret' },
    tokenRights: { pages: { subscribe: ['room.*'] } },
  }
  const proved = { ...tokens, peerAuthToken: 'n', peerAuthTokens: { fabric: 'n' } }

  it('require only the right to subscribe, and a member is identified by the name of its token', async () => {
    using world = await withDial({ nodes: 2, settings: proved })
    const { fabric, next } = world
    next.authToken = 'public'
    const [page, other] = [await fabric.client(0), await fabric.client(1)]

    await join(fabric, page, { identity: 'services' })

    expect(await fabric.settle(other.presence(ROOM))).toEqual([
      { id: expect.any(String), identity: 'pages', data: { identity: 'services' } },
    ])
    const refusal = /pages may not subscribe to staff/
    await expect(fabric.settle(page.presence('staff'))).rejects.toThrow(refusal)
    await expect(join(fabric, page, 'eva', 'staff')).rejects.toThrow(refusal)
  })

  it('cannot be gained by publishing a forged presence report', async () => {
    using fabric = await started({ nodes: 2 })
    const client = await fabric.client(0)
    const { lines } = await watch(fabric, await fabric.client(1))
    const forged = [{ id: 'x', identity: 'services', data: '"eva"' }]

    await fabric.settle(client.publish(ROOM, { members: forged, joined: forged, left: [] }))
    const list = { kind: 'list', topic: ROOM, run: 'r', version: 1, members: forged }
    fabric.node(0).publish('mpreg.presence', list)
    await fabric.advance(1_000)

    expect(lines).toEqual(['present'])
  })

  it('hide identities that an unauthenticated node reports', async () => {
    using world = await withDial({ nodes: 2, settings: { ...tokens, anonymousAccess: 'nodes' } })
    const { fabric, next } = world
    next.authToken = 'public'
    await join(fabric, await fabric.client(0), 'eva')

    const lists = [0, 1].map((index) => fabric.node(index).presence(ROOM))

    expect(await fabric.settle(Promise.all(lists))).toMatchObject([
      [{ identity: 'pages' }],
      [{ identity: null }],
    ])
  })
})

describe('presence limits', () => {
  it('reject patterns, and data that is too large or too deeply nested', async () => {
    using fabric = await started({ nodes: 1 })
    const client = await fabric.client(0)
    const node = fabric.node(0)
    const deep = JSON.parse(`${'['.repeat(17)}${']'.repeat(17)}`)

    await expect(client.presence('room.*')).rejects.toMatchObject({ code: 'invalid_option' })
    await expect(join(fabric, client, 'eva', 'room.#')).rejects.toThrow(/without wildcards/)
    await expect(node.presence('room.*')).rejects.toThrow(/without wildcards/)
    expect(() => node.subscribe('room.*', ignore, { presence: 1 })).toThrow(/without wildcards/)
    await expect(join(fabric, client, 'ä'.repeat(512))).rejects.toThrow(/1026 bytes .* most 1024/)
    expect(() => node.subscribe(ROOM, ignore, { presence: deep })).toThrow(/deeper than 16/)
    expect(await names(fabric, client)).toEqual([])
  })

  it('reject a watch on a node that has stopped', async () => {
    using fabric = await started({ nodes: 1 })
    const node = fabric.node(0)
    await fabric.settle(node.stop())

    await expect(watch(fabric, node)).rejects.toThrow('the node has stopped')
  })

  it('reject joining a full topic, too many watches, and a member list too large for one message', async () => {
    const settings = {
      pubsubSubscriptionsPerConnectionMax: 1,
      clientMessageBytesMax: 65_536,
      peerMessageBytesMax: 65_536,
    }
    using fabric = await started({ nodes: 1, settings })
    const client = await fabric.client(0)
    for (let presence = 0; presence < 2_000; presence++)
      fabric.node(0).subscribe(ROOM, ignore, { presence })

    await expect(join(fabric, client, 'eva')).rejects.toThrow(/room.7 has 2000 members/)
    await expect(names(fabric, client)).rejects.toThrow(/members of room.7 do not fit/)
    await fabric.settle(client.watchPresence('room.8', ignore))
    await expect(names(fabric, client)).rejects.toThrow(/1 watches on this connection/)
    expect(countsOf(fabric, 0)).toMatchObject({ members: 2_000, watches: 1, refused: 2 })
  })
})
