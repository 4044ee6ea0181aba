import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { createMemoryNetwork, type MemoryNetwork } from '../../../../test/support/memory-network.ts'
import { createVirtualEnv, type VirtualEnv } from '../../../core/base/index.ts'
import {
  type Connection,
  type ConnectionHandlers,
  createAccess,
  type OutboundObject,
} from '../../../core/transport/index.ts'
import {
  type CatalogDelta,
  encodeJson,
  encodeRpcError,
  encodeServerFrame,
  type FunctionEntry,
  type GoodbyeBody,
  type NodeEntry,
  OutboundFrame,
  parseFrame,
  type StatusBody,
} from '../../../core/wire/index.ts'
import { STATUSES_UNLISTED_MAX } from './constants.ts'
import { DialRefused } from './dial-refused.ts'
import type { DirectoryChange } from './directory.ts'
import { Peers } from './peers.ts'
import type { Liveness, PeersDeps, PeersOptions, RoleHandler } from './ports.ts'

type Json = Record<string, unknown>

type Change = DirectoryChange & { readonly delta: { readonly functions: readonly FunctionEntry[] } }

/**
 * Creates the parts of a catalog that this module needs: nodes, functions, observers and departure.
 */
function fakeCatalog() {
  const observers: ((change: Change) => void)[] = []
  const nodes = new Map<string, NodeEntry>()
  const functions = new Map<string, FunctionEntry[]>()
  const departed: string[] = []
  const notify = (added: NodeEntry[], removed: NodeEntry[], kind: string): void => {
    const node_removals = removed.map(({ node_id, cluster_id }) => ({ node_id, cluster_id }))
    for (const observer of observers)
      observer({ delta: { nodes: added, node_removals, functions: [] }, source: { kind }, now: 0 })
  }
  const catalog: PeersDeps['catalog'] = {
    instanceOf: () => undefined,
    observe(observer) {
      observers.push(observer as (change: Change) => void)
      return () => {}
    },
    departNode(nodeId) {
      departed.push(nodeId)
      const entry = nodes.get(nodeId)
      nodes.delete(nodeId)
      functions.delete(nodeId)
      if (entry !== undefined) notify([], [entry], 'departure')
      return {
        node_removals:
          entry === undefined ? [] : [{ node_id: nodeId, cluster_id: entry.cluster_id }],
      } as unknown as CatalogDelta
    },
    entriesOf: (nodeId) =>
      (functions.get(nodeId) ?? []).map((entry) => ({ kind: 'functions', entry })),
    offersFunctions: (nodeId) => functions.has(nodeId),
  }
  return {
    catalog,
    departed,
    nodes,
    expire(nodeId: string) {
      const entry = nodes.get(nodeId)
      nodes.delete(nodeId)
      if (entry !== undefined) notify([], [entry], 'expiry')
    },
    addNode(entry: NodeEntry, funs: readonly string[] = []) {
      nodes.set(entry.node_id, entry)
      functions.set(
        entry.node_id,
        funs.map(
          (name) =>
            ({
              identity: { name, function_id: name, version: '1.0.0' },
              resources: ['gpu'],
            }) as unknown as FunctionEntry,
        ),
      )
      notify([entry], [], 'gossip')
    },
  }
}

function descriptor(node_id: string, cluster_id: string, more: Partial<NodeEntry> = {}): NodeEntry {
  return {
    node_id,
    cluster_id,
    scope: 'zone',
    resources: ['cpu'],
    capabilities: ['rpc'],
    transport_endpoints: [],
    tags: [],
    advertised_at: 1000,
    ttl_seconds: 120,
    region: 'eu',
    ...more,
  }
}

interface TestNode {
  readonly url: string
  readonly peers: Peers
  readonly catalog: ReturnType<typeof fakeCatalog>
  readonly received: { readonly from: string; readonly frame: Json }[]
  readonly events: string[]
  readonly diagnostics: string[]
  readonly roles: Map<string, RoleHandler>
  readonly liveness: Map<string, Liveness>
  clients: number
  dial(url: string, expected?: string): Promise<unknown>
  hear(...nodes: NodeEntry[]): void
}

interface World {
  readonly env: VirtualEnv
  readonly network: MemoryNetwork
  node(port: number, options?: Partial<PeersOptions> & NodeOptions): Promise<TestNode>
  raw(url: string, token?: string): Promise<RawPeer>
}

interface NodeOptions {
  readonly clusterId?: string
  readonly instanceId?: string
  readonly tokens?: Readonly<Record<string, string>>
  /** The protocol that inbound connections to this node report. */
  readonly protocol?: string
}

/** A peer on a raw connection, whose frames the test writes directly. */
interface RawPeer {
  readonly connection: Connection
  readonly frames: Json[]
  closed: { readonly code: number; readonly reason: string } | undefined
  status(url: string, more?: Partial<StatusBody>, u?: string): void
  goodbye(url: string, more?: Partial<GoodbyeBody>, u?: string): void
}

function world(): World {
  const env = createVirtualEnv({ seed: 4 })
  const network = createMemoryNetwork({ env, delayMs: 5 })
  return {
    env,
    network,

    async node(
      port,
      { clusterId = 'c', instanceId = `instance-${port}`, tokens, protocol, ...options } = {},
    ) {
      const url = `ws://127.0.0.1:${port}`
      const catalog = fakeCatalog()
      const node: TestNode = {
        url,
        catalog,
        received: [],
        events: [],
        diagnostics: [],
        liveness: new Map(),
        roles: new Map([
          [
            'fabric-gossip',
            (from, frame) => void node.received.push({ from, frame: frame as Json }),
          ],
        ]),
        clients: 0,
        peers: new Peers(
          {
            env,
            self: { nodeId: url, clusterId, instanceId },
            catalog: catalog.catalog,
            local: {
              functions: () => [
                { name: 'echo', function_id: 'echo', version: '1.0.0', resources: [] },
              ],
              resources: () => ['cpu'],
              advertisedUrls: () => [],
              activeClients: () => node.clients,
              metrics: () => ({ queue_metrics: { total_queues: 0, success_rate: 1 } }),
              descriptor: () => descriptor(url, clusterId),
            },
            handlers: { get: (role) => node.roles.get(role) },
            membership: { stateOf: (nodeId) => node.liveness.get(nodeId) },
            diagnostics: {
              enabled: () => true,
              line: (_, text) => void node.diagnostics.push(text),
            },
            dials: { temporary: (dialUrl) => network.dial(dialUrl, { kind: 'internal' }) },
          },
          { gossipIntervalSeconds: 0.5, goodbyeGraceSeconds: 5, ...options },
        ),
        async dial(target, expected = target) {
          const connection = await network.dial(target, { kind: 'internal' })
          const dialing = node.peers.dialed(connection, expected, 'peer_reconcile')
          const outcome = dialing.catch((error: unknown) => error)
          let done = false
          void outcome.then(() => {
            done = true
          })
          await env.runUntil(() => done, 10_000)
          return outcome
        },
        hear(...nodes) {
          for (const entry of nodes) catalog.addNode(entry, ['echo'])
        },
      }
      const access = tokens === undefined ? undefined : createAccess(env, { peerTokens: tokens })
      node.peers.events.observe((event) => {
        if (event.type === 'connection_lost')
          node.events.push(`lost ${event.node_url} ${event.why}`)
        else
          node.events.push(
            `${event.type === 'connection_established' ? 'established' : 'restarted'} ${event.node_url}`,
          )
      })
      await network.listen(
        { protocol: 'ws', host: '127.0.0.1', port, ...(access === undefined ? {} : { access }) },
        (connection) => {
          if (protocol !== undefined)
            Object.defineProperty(connection, 'protocol', { value: protocol })
          const inbound = node.peers.accepted(connection)
          connection.attach({
            message(text) {
              const frame = parseFrame(text)
              if (inbound.receive(frame, text) === 'not_served') {
                connection.send(
                  encodeRpcError('unknown', {
                    code: 1004,
                    message: 'Invalid RPC request role',
                    details: null,
                  }),
                )
              }
            },
            malformed() {},
            close: (info) => inbound.closed(info),
          })
        },
      )
      return node
    },

    async raw(url, token) {
      const connection = await network.dial(url, token === undefined ? {} : { authToken: token })
      const raw: RawPeer = {
        connection,
        frames: [],
        closed: undefined,
        status(server_url, more = {}, u = 'u1') {
          connection.send(
            encodeServerFrame(u, {
              what: 'STATUS',
              server_url,
              cluster_id: 'c',
              timestamp: 1000,
              ...more,
            }),
          )
        },
        goodbye(departing_node_url, more = {}, u = 'g1') {
          const body = {
            what: 'GOODBYE',
            departing_node_url,
            cluster_id: 'c',
            reason: 'maintenance',
            ...more,
          } as const
          connection.send(encodeServerFrame(u, body))
        },
      }
      connection.attach({
        message: (text) => void raw.frames.push(JSON.parse(text) as Json),
        malformed() {},
        close: ({ code, reason }) => {
          raw.closed = { code, reason }
        },
      })
      return raw
    },
  }
}

/** Abbreviates each frame to `STATUS`, `r:STATUS`, `1003 text`, or its role. */
const brief = (frames: readonly Json[]): string[] =>
  frames.map((frame) => {
    const error = frame.error as { code: number; message: string } | null | undefined
    if (error) return `${error.code} ${error.message}`
    if ('r' in frame) return `r:${String(frame.r)}`
    return frame.role === 'server' ? (frame.server as { what: string }).what : String(frame.role)
  })

const gossip = (sender: string): OutboundObject =>
  new OutboundFrame({ role: 'fabric-gossip', payload: { sender_id: sender } }, (value) =>
    JSON.stringify(value),
  )

const RAW = 'ws://127.0.0.1:7777'

describe('accepting a peer', () => {
  it.each([
    ['ws', false],
    ['tcp', false],
    ['wss', true],
    ['tcps', true],
  ])(
    'from another cluster over %s, when TLS is required for foreign clusters, succeeds: %s',
    async (protocol, isTaken) => {
      const { env, node, raw } = world()
      const federation = {
        federationMode: 'permissive_bridging',
        allowedForeignClusterIds: ['abroad'],
        explicitBridges: [],
      } as const
      const a = await node(9001, { protocol, federation, foreignTlsRequired: true })
      const [stranger, sibling] = [await raw(a.url), await raw(a.url)]
      stranger.status(RAW, { cluster_id: 'abroad' })
      sibling.status('ws://127.0.0.1:7778')
      await env.advance(100)
      expect(brief(stranger.frames)[0]).toBe(
        isTaken
          ? 'STATUS'
          : `1003 Connection rejected: cluster abroad requires TLS, and this connection is ${protocol}.`,
      )
      expect(brief(sibling.frames)[0]).toBe('STATUS')
    },
  )

  it('answers STATUS with its own STATUS, then r:STATUS, before anything else is sent over the link', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    a.peers.events.observe((event) => {
      if (event.type === 'connection_established')
        a.peers.sender.send(event.node_url, gossip(a.url))
    })
    const peer = await raw(a.url)
    peer.status(RAW, { instance_id: 'i1' }, 'abc')
    await env.advance(100)
    expect(brief(peer.frames)).toEqual(['STATUS', 'r:STATUS', 'fabric-gossip'])
    expect(peer.frames[0]?.server).toMatchObject({
      server_url: a.url,
      cluster_id: 'c',
      instance_id: 'instance-9001',
      peer_count: 1,
      funs: ['echo'],
      locs: ['cpu'],
      function_catalog: [{ name: 'echo', function_id: 'echo', version: '1.0.0', resources: [] }],
      advertised_urls: [a.url],
      extensions: [
        'sync/1',
        'swim/1',
        'roles/1',
        'routes/1',
        'bundles/1',
        'status/1',
        'callers/1',
        'backlog/1',
        'backlog/2',
        'tokens/1',
        'silences/1',
        'users/1',
        'queue-news/1',
        'output/1',
        'queue-names/1',
        'queue-routes/1',
        'limits/1',
      ],
    })
    expect(peer.frames[1]).toEqual({
      r: 'STATUS',
      error: null,
      u: 'abc',
      intermediate_results: [],
      execution_summary: null,
    })
    expect(a.peers.sender.connected()).toEqual([RAW])
  })

  it('encodes floating-point metrics as floats', async () => {
    const { env, node, network } = world()
    const a = await node(9001)
    const connection = await network.dial(a.url)
    const texts: string[] = []
    connection.attach({ message: (text) => void texts.push(text), malformed() {}, close() {} })
    connection.send(encodeServerFrame('u', { what: 'STATUS', server_url: RAW, cluster_id: 'c' }))
    await env.advance(50)
    expect(texts[0]).toContain('"queue_metrics":{"total_queues":0,"success_rate":1.0}')
  })

  it('refuses a foreign cluster with a reason, closes the connection and keeps no state for it', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.status(RAW, { cluster_id: 'abroad' })
    await env.advance(100)
    expect(brief(peer.frames)).toEqual([
      '1003 Connection rejected: cluster_id mismatch. Local: c, Remote: abroad. Cross-federation connections not allowed in current federation mode.',
    ])
    expect(peer.closed?.code).toBe(1000)
    expect(a.peers.sender.connected()).toEqual([])
    expect(a.peers.statusOf(RAW)).toBeUndefined()
    expect(a.events).toEqual([])
    expect(a.peers.refusals()).toMatchObject([
      { reason: 'federation', node_url: RAW, cluster_id: 'abroad' },
    ])
  })

  it("answers every STATUS on a link, and keeps the link's identity whatever later frames claim", async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.status(RAW, { instance_id: 'i1' })
    peer.status(RAW, { instance_id: 'i1', active_clients: 7 }, 'u2')
    peer.status('ws://127.0.0.1:6666', { instance_id: 'i1' }, 'u3')
    peer.status(RAW, { instance_id: 'i2' }, 'u4')
    await env.advance(100)
    expect(brief(peer.frames)).toEqual([
      'STATUS',
      'r:STATUS',
      'r:STATUS',
      '1003 Status refused',
      '1003 Status refused',
    ])
    expect(a.peers.statusOf(RAW)?.active_clients).toBe(7)
    expect(a.peers.sender.connected()).toEqual([RAW])
    expect(a.peers.snapshot().rebinds_refused).toBe(2)
  })

  it('answers an invalid server frame with an error code, and keeps the connection open', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.connection.send('{"role":"server","server":{"what":"HELLO"},"u":"h"}')
    peer.connection.send('{"role":"server","server":{"what":"STATUS"},"u":"s"}')
    peer.status(RAW)
    await env.advance(100)
    expect(brief(peer.frames)).toEqual([
      '1000 Unknown server message type: HELLO',
      '1002 Internal server error',
      'STATUS',
      'r:STATUS',
    ])
    expect(peer.closed).toBeUndefined()
  })

  it('buffers fabric frames that arrive before a STATUS, and handles them afterwards in order', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.connection.send(gossip(RAW).text)
    await env.advance(50)
    expect(a.received).toEqual([])
    expect(peer.frames).toEqual([])
    peer.status(RAW)
    peer.connection.send(gossip('ws://somebody.else:1').text)
    await env.advance(50)
    expect(a.received.map(({ from, frame }) => [from, (frame.payload as Json).sender_id])).toEqual([
      [RAW, RAW],
      [RAW, 'ws://somebody.else:1'],
    ])
    peer.connection.send('{"role":"unheard-of"}')
    await env.advance(50)
    expect(brief(peer.frames).at(-1)).toBe('1004 Invalid RPC request role')
  })

  it('buffers only a few frames before a STATUS', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    for (let i = 0; i < 10; i++) peer.connection.send(gossip(`ws://${'x'.repeat(100_000)}`).text)
    await env.advance(50)
    expect(a.peers.snapshot().fabric_frames_refused).toBe(8)
    peer.status(RAW)
    await env.advance(50)
    expect(a.received).toHaveLength(2)
  })

  it('handles frames immediately on a second connection of a linked node, identified by address and credential, not by the frame', async () => {
    const { env, node, raw } = world()
    const a = await node(9001, { tokens: { one: 'first-token', two: 'second-token' } })
    const linked = await raw(a.url, 'first-token')
    linked.status(RAW)
    await env.advance(50)
    const served = async (token: string) => {
      const before = a.received.length
      const more = await raw(a.url, token)
      more.connection.send(gossip(RAW).text)
      await env.advance(50)
      return a.received.length > before
    }
    expect(await served('second-token')).toBe(false)
    expect(await served('first-token')).toBe(true)

    const fromElsewhere = {
      ...linked.connection,
      address: '10.0.0.9',
      identity: { method: 'bearer', name: 'one' },
      remote: '10.0.0.9:1',
    }
    const frame = gossip(RAW)
    const before = a.received.length
    a.peers
      .accepted(fromElsewhere as unknown as Connection)
      .receive(parseFrame(frame.text), frame.text)
    expect(a.received).toHaveLength(before)
    const fromThere = { ...fromElsewhere, address: 'memory' }
    a.peers.accepted(fromThere as unknown as Connection).receive(parseFrame(frame.text), frame.text)
    expect(a.received).toHaveLength(before + 1)
    linked.connection.close()
    await env.advance(50)
    expect(await served('first-token')).toBe(false)
  })

  it('isolates a handler that throws', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    a.roles.set('fabric-message', () => {
      throw new Error('broken')
    })
    const peer = await raw(a.url)
    peer.status(RAW)
    peer.connection.send('{"role":"fabric-message"}')
    await env.advance(50)
    expect(a.peers.snapshot().handler_failures).toBe(1)
    expect(peer.connection.isOpen).toBe(true)
  })

  it('refuses a peer that claims the id of this node', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.status(a.url, { instance_id: 'impostor' })
    await env.advance(50)
    expect(brief(peer.frames)).toEqual([
      `1003 Connection rejected: ${a.url} is the node id of this node.`,
    ])
  })

  it('stays bounded when given 4,000 made-up URLs', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    for (let i = 0; i < 4_000; i++) {
      const peer = await raw(a.url)
      peer.status(`ws://invented:${i}`, { instance_id: `i${i}` })
      if (i % 100 === 99) {
        await env.advance(20)
      }
      peer.connection.close()
    }
    await env.advance(1000)
    const snapshot = a.peers.snapshot()
    expect(snapshot.links).toMatchObject({ peers: 0, accepted: 0 })
    expect(snapshot.statuses.peers).toBeLessThanOrEqual(STATUSES_UNLISTED_MAX)
    expect(snapshot.statuses.forgotten_total).toBeGreaterThan(2_000)
    expect(a.peers.events.recent()).toHaveLength(100)
    expect(a.peers.events.reconnects().length).toBeLessThanOrEqual(1000)
    expect(a.peers.directory.size).toBe(0)
  })
})

describe('recorded frames of Python nodes', () => {
  const recorded = (name: string): string =>
    readFileSync(
      new URL(`../../../../test/vectors/peer-frames/${name}.json`, import.meta.url),
      'utf8',
    ).trim()

  it('are understood, so that a STATUS links one Python node and a GOODBYE from another is recorded', async () => {
    const { env, node, raw } = world()
    const a = await node(9001, { clusterId: 'p2p' })
    const peer = await raw(a.url)
    peer.connection.send(recorded('status'))
    const leaving = await raw(a.url)
    leaving.connection.send(recorded('goodbye'))
    await env.advance(50)
    expect(brief(peer.frames)).toEqual(['STATUS', 'r:STATUS'])
    expect(a.peers.links()).toMatchObject([
      {
        node_url: 'ws://127.0.0.1:21040',
        instance_id: '01M85RQSA77PY2JK7JWAH9H1Y3',
        extensions: [],
      },
    ])
    expect(a.peers.statusOf('ws://127.0.0.1:21040')).toMatchObject({
      locs: ['cpu'],
      metrics: { route_metrics: { routes_purged: 0 } },
    })
    expect(brief(leaving.frames)).toEqual(['r:GOODBYE_PROCESSED'])
    expect(a.peers.departures.list()).toMatchObject([
      { node_url: 'ws://127.0.0.1:21050', reason: 'graceful_shutdown' },
    ])
  })

  it('is not told the limit of the frames, which a node with extensions is', async () => {
    const { env, node, raw } = world()
    const a = await node(9001, { clusterId: 'p2p', frameBytesMax: 500_000 })
    const [python, other] = [await raw(a.url), await raw(a.url)]
    const status = JSON.parse(recorded('status'))
    python.connection.send(recorded('status'))
    Object.assign(status.server, { server_url: 'ws://other:1', extensions: ['roles/1'] })
    other.connection.send(JSON.stringify(status))
    await env.advance(50)
    expect(JSON.stringify(python.frames)).not.toContain('frame_bytes')
    expect(JSON.stringify(other.frames)).toContain('"read":500000')
  })

  it('make a dial fail when they contain a refusal', async () => {
    const { node, network } = world()
    const a = await node(9001, { clusterId: 'p2p' })
    await network.listen({ protocol: 'ws', host: 'x', port: 9100 }, (connection) => {
      connection.attach({
        message: () => {
          connection.send(recorded('response-error'))
          connection.close(1000)
        },
        malformed() {},
        close() {},
      })
    })
    expect(await a.dial('ws://x:9100')).toMatchObject({
      reason: 'refused_by_peer',
      detail: 'Peer is marked departed',
    })
  })
})

describe('connections inside one process', () => {
  /** Creates both ends of a connection that passes frames as objects, without encoding them. */
  function objectPair(env: VirtualEnv): readonly [Connection, Connection] {
    const handlers: (ConnectionHandlers | undefined)[] = []
    const ends: Connection[] = []
    for (const at of [0, 1]) {
      let open = true
      const end: Partial<Connection> = {
        remote: `object-${at}`,
        identity: { method: 'none' },
        get isOpen() {
          return open
        },
        attach: (own) => {
          handlers[at] = own
        },
        send: () => {
          throw new Error('nothing is printed here')
        },
        sendObject: ({ value }) => {
          env.timers.after(1, () => handlers[1 - at]?.object?.(value))
          return true
        },
        close: () => {
          open = false
        },
      }
      ends.push(end as Connection)
    }
    return ends as unknown as readonly [Connection, Connection]
  }

  it('complete the handshake and carry frames without serialising them', async () => {
    const { env, node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    const [near, far] = objectPair(env)
    const inbound = b.peers.accepted(far)
    far.attach({
      message() {},
      object: (value) => void inbound.receive(value as Json, undefined),
      malformed() {},
      close() {},
    })
    const dialing = a.peers.dialed(near, b.url, 'peer_reconcile')
    await env.advance(10)
    expect(await dialing).toMatchObject({ nodeId: b.url })
    expect(a.peers.sender.roundTripMs(b.url)).toBe(2)
    expect(inbound.link?.nodeId).toBe(a.url)
    expect(a.peers.sender.send(b.url, gossip(a.url))).toBe(true)
    await env.advance(10)
    expect(b.received).toMatchObject([{ from: a.url, frame: { payload: { sender_id: a.url } } }])
  })

  it('use the round-trip time of their pings until a better measurement exists', async () => {
    const { env, node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    const [near, far] = objectPair(env)
    Object.assign(far, { roundTripMs: 7 })
    const inbound = b.peers.accepted(far)
    far.attach({
      message() {},
      object: (value) => void inbound.receive(value as Json, undefined),
      malformed() {},
      close() {},
    })
    void a.peers.dialed(near, b.url, 'peer_reconcile')
    await env.advance(10)
    const known = () => [b.peers.sender.roundTripMs(a.url), b.peers.links()[0]?.round_trip_ms]
    expect(known()).toEqual([7, 7])
    b.peers.noteRoundTrip(a.url, 2)
    expect(known()).toEqual([2, 2])
  })
})

describe('dialing a peer', () => {
  it('sends STATUS first, gets STATUS and r:STATUS back, and measures the round trip', async () => {
    const { env, node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    const link = await a.dial(b.url)
    expect(link).toMatchObject({
      kind: 'dialed',
      nodeId: b.url,
      clusterId: 'c',
      instanceId: 'instance-9002',
    })
    await env.advance(50)
    expect([a.events, b.events]).toEqual([[`established ${b.url}`], [`established ${a.url}`]])
    expect(a.peers.sender.roundTripMs(b.url)).toBe(10)
    expect(b.peers.sender.roundTripMs(a.url)).toBeUndefined()
    expect(a.peers.sender.has(b.url, 'sync/1')).toBe(true)
    expect(a.peers.sender.clusterOf(b.url)).toBe('c')
  })

  it("fails with the peer's message when it is refused", async () => {
    const { node } = world()
    const [a, b] = [await node(9001), await node(9002, { clusterId: 'abroad' })]
    const error = await a.dial(b.url)
    expect(error).toBeInstanceOf(DialRefused)
    expect(error).toMatchObject({ reason: 'refused_by_peer', lasting: true })
    expect((error as Error).message).toContain('cluster_id mismatch. Local: abroad, Remote: c')
    expect(a.peers.sender.connected()).toEqual([])
  })

  it('refuses a foreign cluster even if that cluster would accept the link', async () => {
    const { node } = world()
    const permissive = {
      federationMode: 'permissive_bridging',
      allowedForeignClusterIds: [],
      explicitBridges: [],
    } as const
    const [a, b] = [
      await node(9001),
      await node(9002, { clusterId: 'abroad', federation: permissive }),
    ]
    expect(await a.dial(b.url)).toMatchObject({ reason: 'refused_by_federation' })
  })

  it('gives up on a peer that does not answer, and on one that closes the connection', async () => {
    const { env, node, network } = world()
    const a = await node(9001)
    await network.listen({ protocol: 'ws', host: 'x', port: 9100 }, (connection) => {
      connection.attach({ message() {}, malformed() {}, close() {} })
    })
    await network.listen({ protocol: 'ws', host: 'x', port: 9101 }, (connection) => {
      connection.attach({
        message: () => connection.close(1001, 'going'),
        malformed() {},
        close() {},
      })
    })
    const before = env.clock.monotonic()
    expect(await a.dial('ws://x:9100')).toMatchObject({ reason: 'timeout', lasting: false })
    expect(env.clock.monotonic() - before).toBeGreaterThanOrEqual(5000)
    expect(await a.dial('ws://x:9101')).toMatchObject({
      reason: 'closed',
      detail: '1001 going',
      lasting: false,
    })
    await env.advance(50)
    expect(env.pendingTimers).toBe(0)
  })

  it("buffers gossip that arrives before the peer's STATUS, and never replies to the peer's frames", async () => {
    const { env, node, network } = world()
    const a = await node(9001)
    const heard: string[] = []
    let accepted: Connection | undefined
    await network.listen({ protocol: 'ws', host: 'x', port: 9100 }, (connection) => {
      accepted = connection
      connection.attach({
        message: (text) => {
          heard.push(text)
          if (heard.length > 1) return
          connection.send(gossip('ws://x:9100').text)
          connection.send(
            encodeServerFrame('s', {
              what: 'STATUS',
              server_url: 'ws://x:9100',
              cluster_id: 'c',
              instance_id: 'i',
            }),
          )
          connection.send('{"role":"unheard-of"}')
        },
        malformed() {},
        close() {},
      })
    })
    await a.dial('ws://x:9100')
    await env.advance(100)
    expect(a.received.map(({ from }) => from)).toEqual(['ws://x:9100'])
    accepted?.send(
      encodeServerFrame('s2', {
        what: 'STATUS',
        server_url: 'ws://x:9100',
        cluster_id: 'c',
        instance_id: 'i',
      }),
    )
    accepted?.send('no json')
    await env.advance(100)
    expect(heard).toHaveLength(1)
    expect(a.peers.snapshot()).toMatchObject({
      frames_unknown_role: 1,
      frames_malformed: 1,
      statuses_received: 2,
    })
  })

  it('stores a peer under its node id when it was dialed under an alias, and links it once', async () => {
    const { env, node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    const first = await a.dial('ws://localhost:9002')
    expect(first).toMatchObject({ nodeId: b.url })
    expect(a.peers.resolve('ws://localhost:9002')).toBe(b.url)
    expect(a.peers.sender.connected()).toEqual([b.url])
    const second = await a.dial('ws://other-name:9002')
    expect(second).toMatchObject({ nodeId: b.url, isOpen: true })
    await env.advance(2000)
    expect(first).toMatchObject({ isOpen: false })
    expect([a.peers.sender.isConnected(b.url), b.peers.sender.isConnected(a.url)]).toEqual([
      true,
      true,
    ])
    expect(b.events).toEqual([`established ${a.url}`])
    expect(a.events).toEqual([`established ${b.url}`])
    expect(a.peers.snapshot()).toMatchObject({
      aliases: 2,
      dials_duplicate: 1,
      links: { dialed: 1 },
    })
  })

  it('drops a dial that leads back to this node, and remembers the URL as an alias of this node', async () => {
    const { env, node } = world()
    const a = await node(9001)
    expect(await a.dial('ws://localhost:9001')).toMatchObject({ reason: 'self' })
    await env.advance(50)
    expect(a.peers.resolve('ws://localhost:9001')).toBe(a.url)
    expect(a.peers.sender.connected()).toEqual([])
    expect(a.events).toEqual([])
  })

  it('creates no more links once the node is stopping', async () => {
    const { env, node } = world()
    const [a, b, c] = [await node(9001), await node(9002), await node(9003)]
    await a.dial(b.url)
    await env.advance(50)
    a.peers.stop()
    await env.advance(50)
    expect(a.events).toEqual([`established ${b.url}`, `lost ${b.url} stopping`])
    expect(b.events).toEqual([`established ${a.url}`, `lost ${a.url} closed`])
    expect(await a.dial(c.url)).toMatchObject({ reason: 'stopping' })
    expect(await c.dial(a.url)).toMatchObject({ reason: 'refused_by_peer' })
  })
})

describe('connection events', () => {
  it('fire once per peer, however many links it has, and include the reason', async () => {
    const { env, node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    await a.dial(b.url)
    await b.dial(a.url)
    await env.advance(50)
    expect(a.peers.linkKinds(b.url)).toEqual({ dialed: true, accepted: true })
    expect([a.events, b.events]).toEqual([[`established ${b.url}`], [`established ${a.url}`]])
    const dialed = (await a.dial(b.url)) as { connection: Connection }
    dialed.connection.close(1001, 'bye')
    await env.advance(50)
    expect(a.events).toHaveLength(1)
    expect(a.peers.sender.isConnected(b.url)).toBe(true)
    a.peers.disconnect(b.url, 'operator')
    await env.advance(50)
    expect(a.events).toEqual([`established ${b.url}`, `lost ${b.url} dropped`])
    expect(b.events).toEqual([`established ${a.url}`, `lost ${a.url} closed`])
    expect(b.peers.events.recent().at(-1)).toMatchObject({
      code: 1000,
      reason: 'operator',
      local_node_url: b.url,
    })
  })

  it('report a killed connection once, list the peer as disconnected, and identify it again on the next dial', async () => {
    const { env, node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    a.hear(descriptor(a.url, 'c'), descriptor(b.url, 'c'))
    const link = (await a.dial(b.url)) as { connection: Connection }
    await env.advance(50)
    link.connection.close(1006, 'torn')
    await env.advance(50)
    expect(a.events).toEqual([`established ${b.url}`, `lost ${b.url} closed`])
    expect(a.peers.views.listPeers()).toMatchObject([{ url: b.url, status: 'disconnected' }])
    expect(a.peers.statusOf(b.url)).toMatchObject({
      metrics: { disconnected: true },
      active_clients: 0,
      funs: ['echo'],
      advertised_urls: [],
    })
    const { timestamp } = a.peers.statusOf(b.url) ?? { timestamp: Number.NaN }
    await env.advance(500)
    a.peers.dialFailed(b.url, 'peer_reconcile')
    expect(a.peers.statusOf(b.url)?.timestamp).toBe(timestamp)
    await a.dial(b.url)
    expect(a.peers.statusOf(b.url)?.status).toBe('ok')
    expect(a.peers.events.reconnects()).toMatchObject([
      {
        node_url: b.url,
        established: 2,
        lost: 1,
        reconnects: 1,
        last_why: 'closed',
        last_code: 1006,
        last_reason: 'torn',
      },
    ])
  })

  it('reach every listener even if one throws', async () => {
    const { node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    const seen: string[] = []
    a.peers.events.observe(() => {
      throw new Error('no')
    })
    a.peers.events.observe((event) => void seen.push(event.type))
    await a.dial(b.url)
    expect(seen).toEqual(['connection_established'])
    expect(a.peers.snapshot().events.listener_failures).toBe(1)
  })

  it('detect that another process answers at a URL, even before the old link has closed', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const old = await raw(a.url)
    old.status(RAW, { instance_id: 'i1' })
    await env.advance(50)
    const young = await raw(a.url)
    young.status(RAW, { instance_id: 'i2' })
    await env.advance(50)
    expect(a.events).toEqual([
      `established ${RAW}`,
      `lost ${RAW} restarted`,
      `restarted ${RAW}`,
      `established ${RAW}`,
    ])
    expect(old.closed).toBeDefined()
    expect(a.peers.instanceOf(RAW)).toBe('i2')
    expect(a.peers.snapshot().statuses.restarts_total).toBe(1)
  })

  it('do not fire when a link is replaced by a newer one from the same process', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const first = await raw(a.url)
    first.status(RAW, { instance_id: 'i1' })
    await env.advance(50)
    const second = await raw(a.url)
    second.status(RAW, { instance_id: 'i1' })
    first.connection.send(gossip(RAW).text)
    await env.advance(500)
    first.connection.send(gossip(RAW).text)
    await env.advance(2000)
    expect(a.received).toHaveLength(2)
    expect(a.events).toEqual([`established ${RAW}`])
    expect(a.peers.sender.isConnected(RAW)).toBe(true)
    expect(first.closed?.reason).toBe('replaced by a newer link')
    expect(a.peers.snapshot().links).toMatchObject({ accepted: 1, links_replaced: 1 })
  })
})

describe('goodbye', () => {
  it('removes the node at once, refuses its process for the grace period, and admits a new process', async () => {
    const { env, node, raw } = world()
    const [a, b] = [await node(9001), await node(9002)]
    a.hear(descriptor(a.url, 'c'), descriptor(b.url, 'c'))
    const departures: string[] = []
    a.peers.onDeparture(({ departure, delta }) =>
      departures.push(`${departure.node_url} ${departure.reason} ${delta?.node_removals.length}`),
    )
    await b.dial(a.url)
    await a.dial(b.url)
    await b.peers.goodbye('maintenance')
    await env.advance(1000)
    expect([...a.peers.directory.nodes()].map(({ node_id }) => node_id)).toEqual([a.url])
    expect(a.peers.sender.connected()).toEqual([])
    expect(a.catalog.departed).toEqual([b.url])
    expect(departures).toEqual([`${b.url} maintenance 1`])
    expect(a.events.at(-1)).toBe(`lost ${b.url} goodbye`)
    expect(a.events.filter((event) => event.startsWith('lost'))).toHaveLength(1)
    expect(a.peers.views.listPeers()).toEqual([])
    expect(a.peers.views.hiddenPeers()).toEqual([
      { url: b.url, cluster_id: 'c', reason: 'departed' },
    ])

    expect(await b.dial(a.url)).toMatchObject({
      reason: 'refused_by_peer',
      detail: 'Peer is marked departed',
    })
    expect(await a.dial(b.url)).toMatchObject({ reason: 'departed' })
    const nameless = await raw(a.url)
    nameless.status(b.url)
    await env.advance(50)
    expect(brief(nameless.frames)).toEqual(['1003 Peer is marked departed'])
    expect(nameless.closed?.code).toBe(1000)

    const restarted = await raw(a.url)
    restarted.status(b.url, { instance_id: 'fresh' })
    await env.advance(50)
    expect(brief(restarted.frames)).toEqual(['STATUS', 'r:STATUS'])
    a.hear(descriptor(b.url, 'c'))
    expect(a.peers.views.listPeers()).toMatchObject([{ url: b.url, status: 'ok' }])
  })

  it('is answered before the connection closes, even if it is the first frame', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const linked = await raw(a.url)
    linked.status(RAW, { instance_id: 'i1' })
    linked.goodbye(RAW, {}, 'g7')
    const first = await raw(a.url)
    first.goodbye('ws://127.0.0.1:7778', { instance_id: 'i2' })
    await env.advance(100)
    expect(brief(linked.frames)).toEqual(['STATUS', 'r:STATUS', 'r:GOODBYE_PROCESSED'])
    expect(linked.frames[2]?.u).toBe('g7')
    expect(linked.closed?.code).toBe(1000)
    expect(brief(first.frames)).toEqual(['r:GOODBYE_PROCESSED'])
    expect(first.closed?.code).toBe(1000)
    expect(a.peers.departures.isDeparted(RAW, 'i1')).toBe(true)
  })

  it('admits the departed process again after the grace period', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.goodbye(RAW, { instance_id: 'i1', timestamp: 9_999_999_999 })
    await env.advance(5_100)
    const again = await raw(a.url)
    again.status(RAW, { instance_id: 'i1' })
    await env.advance(50)
    expect(brief(again.frames)).toEqual(['STATUS', 'r:STATUS'])
  })

  it('from an unknown URL changes nothing, and nothing is recorded without a grace period', async () => {
    const { env, node, raw } = world()
    const a = await node(9001, { goodbyeGraceSeconds: 0 })
    a.hear(descriptor(a.url, 'c'))
    const peer = await raw(a.url)
    peer.goodbye(RAW)
    await env.advance(50)
    expect(a.catalog.departed).toEqual([])
    expect(a.peers.directory.size).toBe(1)
    expect(a.events).toEqual([])
    expect(a.peers.departures.list()).toEqual([])
    expect(a.peers.departures.isDeparted(RAW)).toBe(false)
  })

  it('reaches linked peers over their links, and other known nodes over a temporary connection', async () => {
    const { env, node } = world()
    const [a, b, c] = [await node(9001), await node(9002), await node(9003)]
    a.hear(
      descriptor(a.url, 'c'),
      descriptor(b.url, 'c'),
      descriptor(c.url, 'c'),
      descriptor('ws://127.0.0.1:9999', 'c'),
    )
    c.hear(descriptor(a.url, 'c'))
    await a.dial(b.url)
    let report: unknown
    void a.peers.goodbye('graceful_shutdown').then((value) => {
      report = value
    })
    await env.advance(1000)
    expect(report).toEqual({ linked: 1, dialed: 1, dial_failures: 1, not_told: 0 })
    expect(b.peers.departures.list()).toMatchObject([
      { node_url: a.url, instance_id: 'instance-9001', reason: 'graceful_shutdown' },
    ])
    expect(c.peers.departures.list()).toMatchObject([{ node_url: a.url }])
    expect(c.peers.directory.has(a.url)).toBe(false)
    expect(env.pendingTimers).toBe(0)
  })

  it('is ignored, counted and answered with an error if it names a third party, another process or the receiver itself', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    a.hear(descriptor(RAW, 'c'))
    const victim = await raw(a.url)
    victim.status(RAW, { instance_id: 'i1' })
    const attacker = await raw(a.url)
    attacker.status('ws://127.0.0.1:6666', { instance_id: 'evil' })
    attacker.goodbye(RAW, { instance_id: 'i1' })
    const stranger = await raw(a.url)
    stranger.goodbye(RAW, { instance_id: 'guess' })
    const nameless = await raw(a.url)
    nameless.goodbye(RAW)
    const itself = await raw(a.url)
    itself.goodbye(a.url)
    await env.advance(50)
    expect(brief(attacker.frames)).toEqual(['STATUS', 'r:STATUS', '1003 Goodbye ignored'])
    expect(brief(stranger.frames)).toEqual(['1003 Goodbye ignored'])
    expect(a.peers.snapshot()).toMatchObject({
      goodbyes_received: 4,
      goodbyes_ignored: { third_party: 1, foreign_instance: 2, own_id: 1 },
    })
    expect(a.peers.directory.has(RAW)).toBe(true)
    expect(a.peers.sender.isConnected(RAW)).toBe(true)
    expect(a.peers.departures.list()).toEqual([])
  })

  it('also removes a linked node with an expired descriptor from the directory', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    a.hear(descriptor(RAW, 'c'))
    const peer = await raw(a.url)
    peer.status(RAW, { instance_id: 'i1' })
    await env.advance(50)
    a.catalog.expire(RAW)
    expect(a.peers.directory.has(RAW)).toBe(true)
    peer.goodbye(RAW)
    await env.advance(50)
    expect(a.peers.directory.has(RAW)).toBe(false)
  })

  it('from a foreign cluster is refused, just like its STATUS', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.goodbye(RAW, { cluster_id: 'abroad' })
    await env.advance(50)
    expect(brief(peer.frames)[0]).toContain('1003 Connection rejected: cluster_id mismatch')
    expect(a.peers.departures.list()).toEqual([])
  })
})

describe('sending to peers', () => {
  it('uses the outbound link, falls back to the inbound one, and returns false if there is none', async () => {
    const { env, node, raw } = world()
    const [a, b] = [await node(9001), await node(9002)]
    expect(a.peers.sender.send(b.url, gossip(a.url))).toBe(false)
    await a.dial(b.url)
    await b.dial(a.url)
    await env.advance(50)
    expect(a.peers.sender.send(b.url, gossip(a.url))).toBe(true)
    await env.advance(50)
    expect(b.received).toMatchObject([{ from: a.url }])
    const peer = await raw(a.url)
    peer.status(RAW)
    await env.advance(50)
    expect(a.peers.sender.send(RAW, gossip(a.url))).toBe(true)
    expect(a.peers.snapshot().links).toMatchObject({
      frames_sent: 2,
      sends_without_link: 1,
      reference_peers: 1,
    })
  })

  it('never sends more than 1 MiB to a Python node on a link that it dialed', async () => {
    const { env, node, raw } = world()
    const a = await node(9001, { frameBytesMax: 20 * 1024 * 1024 })
    const peer = await raw(a.url)
    peer.status(RAW)
    const ts = await raw(a.url)
    ts.status('ws://127.0.0.1:7778', { extensions: ['sync/1'] })
    await env.advance(50)
    const { sender } = a.peers
    const large = new OutboundFrame({ filler: 'é'.repeat(600_000) }, (value) =>
      JSON.stringify(value),
    )
    expect(sender.frameBytesMax(RAW)).toBe(900_000)
    expect(sender.frameBytesMax('ws://127.0.0.1:7778')).toBe(20 * 1024 * 1024)
    expect(sender.send(RAW, large)).toBe(false)
    expect(sender.send('ws://127.0.0.1:7778', large)).toBe(true)
    expect(a.peers.snapshot().links).toMatchObject({ sends_too_large: 1, sends_failed: 0 })
  })

  it('stops after repeated failures, until the peer has a new link', async () => {
    const { env, node, raw } = world()
    const a = await node(9001, { breaker: { failureThreshold: 2, recoveryTimeoutMs: 60_000 } })
    const peer = await raw(a.url)
    peer.status(RAW, { instance_id: 'i1' })
    await env.advance(50)
    const unprintable = new OutboundFrame({}, () => {
      throw new Error('unprintable')
    })
    for (let i = 0; i < 2; i++) expect(a.peers.sender.send(RAW, unprintable)).toBe(false)
    expect(a.peers.links()).toMatchObject([{ node_url: RAW, breaker: 'open', sends_failed: 2 }])
    expect(a.peers.sender.send(RAW, gossip(a.url))).toBe(false)
    expect(a.peers.snapshot().links.sends_refused_by_breaker).toBe(1)
    const again = await raw(a.url)
    again.status(RAW, { instance_id: 'i1' })
    await env.advance(50)
    expect(a.peers.sender.send(RAW, gossip(a.url))).toBe(true)
  })
})

describe('sending the status', () => {
  const statuses = (peer: RawPeer): number =>
    brief(peer.frames).filter((frame) => frame === 'STATUS').length

  it('happens every round for Python nodes, and for others on a change or after 100 s', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const [reference, resting] = [await raw(a.url), await raw(a.url)]
    reference.status(RAW)
    resting.status('ws://127.0.0.1:7779', { extensions: ['sync/1', 'status/1'] })
    await env.advance(50)
    const rounds = async (n: number): Promise<void> => {
      for (let i = 0; i < n; i++) {
        await env.advance(1000)
        a.peers.broadcastStatus()
      }
      await env.advance(10)
    }
    await rounds(10)
    expect([reference, resting].map(statuses)).toEqual([11, 1])
    a.clients = 5
    await rounds(5)
    expect([reference, resting].map(statuses)).toEqual([16, 2])
    await rounds(100)
    expect(statuses(resting)).toBe(3)
  })

  it('happens immediately when the wall clock jumps', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.status(RAW, { extensions: ['sync/1', 'status/1'] })
    await env.advance(10_000)
    a.peers.broadcastStatus()
    env.shiftWall(-175)
    a.peers.broadcastStatus()
    await env.advance(10_000)
    a.peers.broadcastStatus()
    await env.advance(10)
    expect(statuses(peer)).toBe(2)
  })

  it('happens at least every 125 s, however long the rounds are', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    const peer = await raw(a.url)
    peer.status(RAW, { extensions: ['sync/1', 'status/1'] })
    await env.advance(50)
    for (let i = 0; i < 4; i++) {
      await env.advance(70_000)
      a.peers.broadcastStatus()
    }
    await env.advance(10)
    expect(statuses(peer)).toBe(5)
  })

  it('uses the outbound link if there is one', async () => {
    const { env, node } = world()
    const [a, b] = [await node(9001), await node(9002)]
    await a.dial(b.url)
    await b.dial(a.url)
    await env.advance(100_000)
    const before = b.peers.snapshot().statuses_received
    expect(a.peers.broadcastStatus()).toBe(1)
    await env.advance(50)
    expect(b.peers.snapshot().statuses_received - before).toBe(1)
    expect(a.peers.sender.roundTripMs(b.url)).toBe(10)
  })
})

describe('peers that must present a credential', () => {
  it('are refused without one', async () => {
    const { env, node, raw } = world()
    const a = await node(9001, { requirePeerIdentity: true })
    const peer = await raw(a.url)
    peer.status(RAW)
    const departing = await raw(a.url)
    departing.goodbye(RAW)
    await env.advance(50)
    const refusal =
      '1003 Connection rejected: a peer credential is required. Set peer_auth_tokens and peer_auth_token on both nodes.'
    expect(brief(peer.frames)).toEqual([refusal])
    expect(brief(departing.frames)).toEqual([refusal])
    expect(a.peers.snapshot().refused.identity_required).toBe(2)
  })

  it('cannot use one credential for two nodes, or replace a linked node by using another credential', async () => {
    const { env, node, raw } = world()
    const tokens = { first: 'a'.repeat(40), second: 'b'.repeat(40) }
    const a = await node(9001, { requirePeerIdentity: true, tokens })
    const first = await raw(a.url, tokens.first)
    first.status(RAW, { instance_id: 'i1' })
    await env.advance(50)
    const again = await raw(a.url, tokens.first)
    again.status('ws://127.0.0.1:7778')
    const thief = await raw(a.url, tokens.second)
    thief.status(RAW, { instance_id: 'i2' })
    const farewell = await raw(a.url, tokens.second)
    farewell.goodbye(RAW, { instance_id: 'i1' })
    await env.advance(50)
    expect(brief(first.frames)).toEqual(['STATUS', 'r:STATUS'])
    expect(brief(again.frames)).toEqual([
      `1003 Connection rejected: credential 'first' is in use by ${RAW}.`,
    ])
    expect(brief(thief.frames)).toEqual([
      `1003 Connection rejected: ${RAW} is linked with another credential.`,
    ])
    expect(brief(farewell.frames)).toEqual([
      `1003 Connection rejected: ${RAW} is linked with another credential.`,
    ])
    expect(a.events).toEqual([`established ${RAW}`])
    first.connection.close()
    await env.advance(50)
    const later = await raw(a.url, tokens.first)
    later.status('ws://127.0.0.1:7778')
    await env.advance(50)
    expect(brief(later.frames)).toEqual(['STATUS', 'r:STATUS'])
  })

  it('may share a credential if the operator allows it', async () => {
    const { env, node, raw } = world()
    const tokens = { shared: 'a'.repeat(40) }
    const a = await node(9001, { requirePeerIdentity: true, credentialPerNode: false, tokens })
    for (const port of [7001, 7002]) {
      const peer = await raw(a.url, tokens.shared)
      peer.status(`ws://127.0.0.1:${port}`)
    }
    await env.advance(50)
    expect(a.peers.sender.connected()).toHaveLength(2)
  })
})

describe('the client view of peers', () => {
  const own = (a: TestNode, more: Partial<NodeEntry> = {}) => descriptor(a.url, 'c', more)
  const printed = (value: unknown): Json => JSON.parse(encodeJson(value)) as Json

  it('lists no node for scope local and the local cluster for scope zone, and shows the scope of foreign peers', async () => {
    const { node } = world()
    const a = await node(9001)
    a.hear(
      own(a),
      descriptor('ws://b:1', 'c'),
      descriptor('ws://x:1', 'abroad'),
      descriptor('ws://y:1', 'abroad', { region: 'us' }),
    )
    const { region: _, ...nowhere } = descriptor('ws://z:1', 'abroad')
    a.hear(nowhere)
    const scopes = (request: Json) =>
      a.peers.views.listPeers(request).map(({ url, scope }) => `${url} ${scope}`)
    expect(scopes({ scope: 'local' })).toEqual([])
    expect(scopes({ scope: 'zone' })).toEqual(['ws://b:1 zone'])
    expect(scopes({ scope: 'zone', cluster_id: 'abroad' })).toEqual([])
    expect(scopes({ cluster_id: 'abroad' })).toEqual([
      'ws://x:1 region',
      'ws://y:1 global',
      'ws://z:1 region',
    ])
    expect(scopes({ scope: 'region' })).toEqual([
      'ws://b:1 zone',
      'ws://x:1 region',
      'ws://z:1 region',
    ])
    expect(scopes({ scope: 'global' })).toEqual(scopes({}))
    expect(scopes({})).toEqual([
      'ws://b:1 zone',
      'ws://x:1 region',
      'ws://y:1 global',
      'ws://z:1 region',
    ])
    expect(() => scopes({ scope: 'planet' })).toThrow('Unsupported discovery scope: planet')
  })

  it('answers list_peers with the fields of the protocol', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    a.hear(own(a), descriptor(RAW, 'c'))
    expect(a.peers.views.listPeers()).toMatchObject([
      { status: 'unknown', status_timestamp: null, load: null, advertised_urls: [RAW] },
    ])
    const peer = await raw(a.url)
    peer.status(RAW, {
      active_clients: 3,
      peer_count: 2,
      metrics: { messages_processed: 17 },
      advertised_urls: ['ws://public:1'],
    })
    await env.advance(50)
    expect(encodeJson(a.peers.views.listPeers())).toBe(
      `[{"url":"${RAW}","cluster_id":"c","funs":["echo"],"locs":["cpu","gpu"],"last_seen":1000.0,"status":"ok","status_timestamp":1000.0,"scope":"zone","region":"eu","advertised_urls":["ws://public:1"],"transport_endpoints":[],"load":{"active_clients":3,"peer_count":2,"status":"ok","status_timestamp":1000.0,"messages_processed":17,"rpc_responses_skipped":0,"server_messages":0,"other_messages":0,"load_score":3.0}}]`,
    )
  })

  it('raises the load score of a peer with an old status', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    a.hear(own(a), descriptor(RAW, 'c'))
    const peer = await raw(a.url)
    peer.status(RAW, { active_clients: 3 })
    await env.advance(50)
    expect(a.peers.views.loadScoreOf(RAW)).toBe(3)
    await env.advance(1_600)
    expect(a.peers.views.loadScoreOf(RAW)).toBe(503)
    peer.connection.close()
    await env.advance(1_600)
    expect(a.peers.views.loadScoreOf(RAW)).toBe(1500)
  })

  it('lists a dead peer as disconnected, then hides it with a reason', async () => {
    const { env, node, raw } = world()
    const a = await node(9001)
    a.hear(own(a), descriptor(RAW, 'c'))
    const peer = await raw(a.url)
    peer.status(RAW)
    await env.advance(60_000)
    expect(a.peers.views.listPeers()).toMatchObject([{ status: 'ok' }])
    peer.connection.close(1006)
    await env.advance(1_900)
    expect(a.peers.views.listPeers()).toMatchObject([{ status: 'disconnected' }])
    expect(a.peers.views.hiddenPeers()).toEqual([])
    await env.advance(200)
    expect(a.peers.views.listPeers()).toEqual([])
    expect(a.peers.views.hiddenPeers()).toMatchObject([
      { url: RAW, reason: 'disconnected', stale_after_seconds: 2 },
    ])
    // Other nodes report the peer as alive, so the loss of this node's link does not mean that the
    // peer is down.
    a.liveness.set(RAW, 'alive')
    expect(a.peers.views.listPeers()).toMatchObject([{ url: RAW, status: 'unknown', load: null }])
    expect(a.peers.views.loadScoreOf(RAW)).toBeUndefined()
    a.liveness.set(RAW, 'suspect')
    expect(a.peers.views.hiddenPeers()).toMatchObject([{ url: RAW, reason: 'disconnected' }])
    expect(a.diagnostics.at(-1)).toMatch(
      /^\[DIAG_PEER_SNAPSHOT] node=ws:\/\/127\.0\.0\.1:9001 action=exclude_disconnected peer=ws:\/\/127\.0\.0\.1:7777 age=2\.\d{3} stale_after=2\.000$/,
    )
  })

  it('demotes a peer immediately when the dial loop cannot reach it', async () => {
    const { node } = world()
    const a = await node(9001)
    a.hear(own(a), descriptor(RAW, 'c'))
    a.peers.dialFailed(RAW, 'startup_seed')
    expect(a.peers.views.listPeers()).toMatchObject([{ status: 'unknown' }])
    a.peers.dialFailed(RAW, 'peer_reconcile')
    expect(a.peers.views.listPeers()).toMatchObject([{ status: 'disconnected' }])
    expect(a.diagnostics).toEqual([
      `[DIAG_PEER_SNAPSHOT] node=${a.url} action=include peer=${RAW} peers=1`,
      `[DIAG_PEER_SNAPSHOT] node=${a.url} action=mark_disconnected_on_dial_failure peer=${RAW} context=peer_reconcile target_hint=2`,
    ])
    a.peers.dialFailed('ws://never-heard-of:1', 'peer_reconcile')
    expect(a.peers.statusOf('ws://never-heard-of:1')).toBeUndefined()
  })

  it('hides peers that failure detection has declared failed', async () => {
    const { node } = world()
    const a = await node(9001)
    a.hear(own(a), descriptor('ws://b:1', 'c'), descriptor('ws://d:1', 'c'))
    a.liveness.set('ws://b:1', 'failed')
    a.liveness.set('ws://d:1', 'suspect')
    expect(a.peers.views.listPeers().map(({ url }) => url)).toEqual(['ws://d:1'])
    expect(a.peers.views.hiddenPeers()).toEqual([
      { url: 'ws://b:1', cluster_id: 'c', reason: 'membership_failed' },
    ])
  })

  it('includes the local node in the cluster map, even before it is announced', async () => {
    const { node } = world()
    const a = await node(9001)
    a.clients = 2
    const map = printed(a.peers.views.clusterMap())
    expect(map).toMatchObject({ cluster_id: 'c', generated_at: 1_700_000_000 })
    expect(map.nodes).toEqual([
      {
        node_id: a.url,
        cluster_id: 'c',
        resources: ['cpu'],
        capabilities: ['rpc'],
        region: 'eu',
        scope: 'zone',
        transport_endpoints: [],
        advertised_urls: [a.url],
        advertised_at: 1000,
        load: {
          active_clients: 2,
          peer_count: 1,
          status: 'ok',
          status_timestamp: 1_700_000_000,
          messages_processed: 0,
          rpc_responses_skipped: 0,
          server_messages: 0,
          other_messages: 0,
          load_score: 2,
        },
      },
    ])
  })
})
