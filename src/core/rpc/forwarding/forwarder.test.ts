import { beforeEach, describe, expect, it } from 'vitest'
import { createVirtualEnv, macroTurn, type TraceSpan } from '../../base/index.ts'
import { createTracer } from '../../telemetry/index.ts'
import {
  type BundleScan,
  type CallBundle,
  type Command,
  type FabricHeaders,
  type FabricMessage,
  type FabricRpcRequest,
  type FunctionEntry,
  type OutboundFrame,
  RawJson,
  rpcPayloads,
  scanBundle,
  scanCall,
  scanFabricFrame,
  type TraceHop,
} from '../../wire/index.ts'
import { Cancellation, RunningCall } from '../call.ts'
import { Forwarder } from './forwarder.ts'
import type { Plan, PlanRequest } from './plan.ts'

const PLACE = { clusterId: 'moss', hopsMax: 5 }
const LINK_BYTES_MAX = 1e6
const nodes = ['ws://a', 'ws://b', 'ws://c', 'ws://d']
/** The nodes that do not support bundles. */
let plain: Set<string>
/** The text of every frame sent over a link, in order. */
let said: { readonly from: string; readonly to: string; readonly text: string }[]
/** The arguments with which `echo` ran, on any node. */
let runs: string[]
/** The links that refuse every frame. */
let cut: Set<string>
/** The links that can be dialed on demand. */
let direct: Set<string>
/** The number of dials requested, whether or not they succeed. */
let dialled = 0
/** When true, requests run out of hops in transit. */
let strayed: boolean
/** The largest request bundle that a link accepts, in characters. */
let tooLarge: number
/** The functions that exist on the last node. */
let known: Set<string>
/**
 * The abort reasons of calls that ended early. A call with the argument "hold" runs until it is
 * aborted.
 */
let aborted: string[]
/** The requests made to the planner, on any node. */
let planned: PlanRequest[]
/** The nodes that do not support tracing. */
let untraced: Set<string>
/** The nodes whose operator allows no calls. */
let barred: Set<string>
/** The nodes that are about to stop. */
let stopping: Set<string>
/** The nodes that neither route their own calls nor forward others. */
let isolated: Set<string>
/** The clusters that no call may go to. */
let closed: Set<string>
/** The refusals that were reported to the first node. */
let refusals: unknown[]
/** The alternative targets that the first node may try next. */
let others: FunctionEntry[]
let forwarders: Map<string, Forwarder>
const env = createVirtualEnv({ seed: 1 })

/**
 * Creates one node of a chain, in which each node is linked only to its neighbours. Frames arrive
 * as text at the end of the event loop turn.
 */
function forwarder(nodeId: string, fabric: ReadonlyMap<string, Forwarder>): Forwarder {
  const at = nodes.indexOf(nodeId)
  const neighbours = [nodes[at - 1], nodes[at + 1]].filter((node) => node !== undefined)
  const isLinked = (node: string): boolean =>
    neighbours.includes(node) || (dialled > 0 && direct.has(`${nodeId} ${node}`))
  return new Forwarder(env, {
    place: {
      ...PLACE,
      get hopsMax() {
        return strayed ? 1 : PLACE.hopsMax
      },
      nodeId,
    },
    links: {
      isConnected: (node) => isLinked(node) && !cut.has(`${nodeId} ${node}`),
      send(to, frame: OutboundFrame) {
        // Drops frames that an earlier test left in flight.
        if (fabric !== forwarders) return false
        if (!isLinked(to) || cut.has(`${nodeId} ${to}`)) return false
        const { text } = frame
        if (text.includes('rpc-requests') && text.length > tooLarge) return false
        said.push({ from: nodeId, to, text })
        void macroTurn().then(() => fabric === forwarders && hear(to, nodeId, text))
        return true
      },
      has: (node, extension) => extension === 'roles/1' || !plain.has(node),
      frameBytesMax: () => LINK_BYTES_MAX,
    },
    routes: {
      isRoutingEnabled: !isolated.has(nodeId),
      nextHop: (target, visited) =>
        neighbours.find(
          (node) =>
            !visited.includes(node) && nodes.indexOf(target) > at === nodes.indexOf(node) > at,
        ),
      detour: () => undefined,
      plan: (request) => {
        planned.push(request)
        return NO_WAY
      },
      connect: async () => false,
      dial: async () => {
        dialled++
        return direct.size > 0
      },
    },
    placements: {
      sent: () => undefined,
      next: (_selector, tried) =>
        at === 0 ? others.find(({ node_id }) => !tried.has(node_id)) : undefined,
    },
    admission: {
      allowsCluster: (cluster) => !closed.has(cluster),
      requestRefusal: () => (barred.has(nodeId) ? 'function_blocked' : undefined),
    },
    observer: {
      tracer: untraced.has(nodeId) ? undefined : tracerOf(nodeId),
      onRefused: (refused) => refusals.push(refused),
    },
    registry: {
      find: ({ fun }) => (at === nodes.length - 1 && known.has(fun) ? ({} as never) : undefined),
    },
    executor: {
      get isStopping() {
        return stopping.has(nodeId)
      },
      executeCommand(cmd: Command, _id, _remainingMs, _source, outcome) {
        runs.push(String(cmd.args[0]))
        const abort = (reason: string) => void aborted.push(reason)
        if (cmd.args[0] === 'hold') return abort
        if (cmd.args[0] === 'later') {
          void macroTurn().then(() => outcome.succeeded('"later"'))
          return abort
        }
        if (cmd.args[0] === 'flood') outcome.succeeded(JSON.stringify('x'.repeat(LINK_BYTES_MAX)))
        else if (cmd.args[0] === 'bad')
          outcome.failed(new TypeError('no good'), { code: 1, message: 'no good', details: null })
        else outcome.succeeded(JSON.stringify(cmd.args[0]))
        return abort
      },
    },
  })
}

function tracerOf(nodeId: string) {
  return createTracer({ clock: env.clock, node: () => nodeId, recorder: () => undefined })
}

function hear(nodeId: string, from: string, text: string): void {
  const one = forwarders.get(nodeId) as Forwarder
  const bundle = scanBundle(text)
  if (bundle !== undefined) return one.receiveBundle(from, bundle.bundle, bundle)
  const call = scanCall(text)
  if (call !== undefined) return one.receive(from, call.message, call)
  const general = scanFabricFrame(text, 0)
  if ('scan' in general) one.receive(from, general.scan.message, general.scan)
}

beforeEach(() => {
  plain = new Set()
  said = []
  runs = []
  cut = new Set()
  aborted = []
  planned = []
  tooLarge = Number.POSITIVE_INFINITY
  strayed = false
  direct = new Set()
  known = new Set(['echo'])
  untraced = new Set()
  barred = new Set()
  stopping = new Set()
  isolated = new Set()
  closed = new Set()
  refusals = []
  others = []
  const fabric = new Map<string, Forwarder>()
  for (const node of nodes) fabric.set(node, forwarder(node, fabric))
  forwarders = fabric
})

/** A plan without a route, because there is only one cluster. */
const NO_WAY: Plan = {
  target_cluster: 'fern',
  next_cluster: null,
  next_peer_url: null,
  planned_path: [],
  federation_path: [],
  remaining_hops: 0,
  reason: 'no_fabric_path',
  steps: [],
}

const entry = { node_id: 'ws://d', cluster_id: 'moss' } as FunctionEntry

function call(
  argument: string,
  fun = 'echo',
  cancellation = new Cancellation(),
  span?: TraceSpan,
  topic: string | null = null,
  first = entry,
): Promise<unknown> {
  const cmd: Command = {
    name: 'c',
    fun,
    args: [argument],
    kwargs: {},
    locs: [],
    function_id: null,
    version_constraint: null,
    target_cluster: null,
    routing_topic: topic,
  }
  const caller = {
    connectionId: '',
    remote: '',
    viewerCluster: 'moss',
    viewerTenant: null,
    credential: null,
    identity: null,
    isAdmin: false,
  }
  const running = new RunningCall(
    'u',
    'c',
    caller,
    env.clock.monotonic() + 5000,
    { name: fun, versionText: '1.0.0' },
    cancellation,
    env.clock.monotonic,
  )
  running.span = span
  const from = forwarders.get('ws://a') as Forwarder
  return from
    .functionAt(first)
    .call(cmd, cmd.args, cmd.kwargs, running)
    .then((value) => (value as RawJson).parse())
}

/** Makes the forwarder busy, so that the next calls are held back for bundling. */
async function busy(): Promise<void> {
  await Promise.all([call('w1'), call('w2')])
  said = []
  runs = []
}

const many = Array.from({ length: 100 }, (_, n) => `x${n}`)

describe('calls made in the same event loop turn', () => {
  it('are bundled over every hop, run once each, and are answered in a bundle', async () => {
    await busy()
    expect(await Promise.all(many.map((x) => call(x)))).toEqual(many)
    expect(runs).toEqual(many)
    // Four bundles cross three links in each direction. The first answer of an idle node is sent
    // alone.
    const together = said.filter(({ text }) => text.startsWith('{"role":"fabric-bundle",'))
    expect(together).toHaveLength(24)
    expect(said.length).toBeLessThanOrEqual(33)
    expect(forwarders.get('ws://b')?.snapshot().relayed).toBe(2 * (100 + 2))
    expect(forwarders.get('ws://a')?.snapshot()).toMatchObject({
      calls_pending: 0,
      calls_bundled: 100,
    })
  })

  it('are sent individually, under their topic, if they name a topic', async () => {
    await busy()
    const cancellation = new Cancellation()
    expect(
      await Promise.all([
        call('x'),
        call('y', 'echo', cancellation, undefined, 'orders.eu'),
        call('z'),
      ]),
    ).toEqual(['x', 'y', 'z'])
    const sent = said.filter(({ from, text }) => from === 'ws://a' && text.includes('"y"'))
    expect(sent.map(({ text }) => JSON.parse(text))).toMatchObject([
      { role: 'fabric-message', payload: { topic: 'orders.eu' } },
    ])
  })

  it('use the ordinary frame format if there is only one', async () => {
    for (const x of ['one', 'two']) expect(await call(x)).toBe(x)
    expect(said).toHaveLength(12)
    expect(said.every(({ text }) => text.startsWith('{"role":"fabric-message",'))).toBe(true)
  })

  it.each([
    ['ws://b', 'next to the caller'],
    ['ws://c', 'on the way'],
    ['ws://d', 'at the end'],
    ['ws://a', 'itself the caller'],
  ])(
    'are sent individually to a node that does not support bundles (%s, %s), and all are answered',
    async (node) => {
      plain.add(node)
      await busy()
      expect(await Promise.all(many.map((x) => call(x)))).toEqual(many)
      expect([...runs].sort()).toEqual([...many].sort())
      expect(said.some(({ text, to }) => to === node && text.includes('fabric-bundle'))).toBe(false)
    },
  )

  it('have separate outcomes, so one that fails or finds no function does not affect the others', async () => {
    await busy()
    const [good, bad, unknown] = await Promise.all([call('good'), call('bad'), call('x', 'other')])
    expect(good).toBe('good')
    expect(bad).toEqual({
      error: 'no good',
      command: 'echo',
      error_type: 'TypeError',
      code: 1,
      message: 'no good',
      details: null,
    })
    expect(unknown).toEqual({ error: 'fabric_route_not_found', command: 'other' })
  })

  it('are not run again when their bundle arrives twice', async () => {
    await busy()
    const done = Promise.all(many.map((x) => call(x)))
    const first = said.length
    await done
    const copy = said.slice(first).find(({ to }) => to === 'ws://d')
    hear('ws://d', 'ws://c', copy?.text as string)
    await macroTurn()
    expect(runs).toEqual(many)
    expect(forwarders.get('ws://d')?.snapshot().requests_duplicate).toBe(32)
  })

  it('are answered over another route if their link is gone, and fail if their link is cut', async () => {
    await busy()
    cut.add('ws://a ws://b')
    expect(await Promise.all(['p', 'q'].map((x) => call(x)))).toMatchObject([
      { error: 'fabric_forward_failed' },
      { error: 'fabric_forward_failed' },
    ])
    expect(runs).toEqual([])
  })

  it('are still sent, followed by the cancellation, if one is cancelled before the turn ends', async () => {
    await busy()
    const cancellation = new Cancellation()
    const answers = Promise.allSettled([
      call('first'),
      call('off', 'echo', cancellation),
      call('last'),
    ])
    // The calls have been routed, but the event loop turn is not over yet.
    await null
    expect(said).toEqual([])
    cancellation.abort(new Error('enough'))
    const order = said.map(({ text }) => (text.includes('rpc-cancel') ? 'cancel' : 'calls'))
    expect(order).toEqual(['calls', 'cancel'])
    expect((await answers).map((one) => ('value' in one ? one.value : one.reason.message))).toEqual(
      ['first', 'enough', 'last'],
    )
  })

  it('are retried once over a direct link if they were lost on an indirect route without running', async () => {
    // The second to last node has no route onward.
    cut.add('ws://c ws://d')
    dialled = 0
    expect(await call('lost')).toMatchObject({
      error: expect.stringMatching(/^fabric_(route_not_found|route_loop|hop_budget_exhausted)$/),
    })
    strayed = true
    expect(await call('again')).toMatchObject({ error: 'fabric_hop_budget_exhausted' })
    expect(dialled).toBe(1)
    expect(runs).toEqual([])
    cut.clear()
    dialled = 0
    direct = new Set(['ws://a ws://d', 'ws://d ws://a'])
    expect(await call('found')).toBe('found')
    expect(runs).toEqual(['found'])
  })

  it("are sent individually if one is large, or if together they exceed the link's limit", async () => {
    await busy()
    const big = 'b'.repeat(9_000)
    expect(await Promise.all([call('p'), call(big), call('q')])).toEqual(['p', big, 'q'])
    expect(said.some(({ text }) => text.includes('fabric-bundle') && text.includes(big))).toBe(
      false,
    )
    tooLarge = 600
    await busy()
    expect(await Promise.all(['r', 's', 't', 'u'].map((x) => call(x)))).toEqual([
      'r',
      's',
      't',
      'u',
    ])
    expect(runs).toEqual(['r', 's', 't', 'u'])
  })

  it('count as malformed if their metadata is not JSON, or if their bundle has too many calls', async () => {
    await busy()
    await Promise.all(['p', 'q'].map((x) => call(x)))
    const { text } = said.find(({ to }) => to === 'ws://d') as { readonly text: string }
    const crowd = scanBundle(text.replace('"count":2', '"count":300'))
    forwarders.get('ws://d')?.receiveBundle('ws://c', crowd?.bundle as never, crowd)
    await call('lone')
    const lone = said.findLast(
      ({ to, text }) => to === 'ws://d' && text.includes('fabric-message'),
    ) as { readonly text: string }
    hear(
      'ws://d',
      'ws://c',
      lone.text
        .replace(/"metadata":\{[^}]*\}/, '"metadata":{x}')
        .replaceAll(/[0-9A-Z]{26}/g, 'ANOTHER'),
    )
    expect(forwarders.get('ws://d')?.snapshot().malformed).toBe(2)
    expect(runs).toEqual(['p', 'q', 'lone'])
  })

  it('do not run if their bundle is for another cluster or exceeds the bundle limit', async () => {
    await busy()
    await Promise.all(['p', 'q'].map((x) => call(x)))
    const { text } = said.find(({ to }) => to === 'ws://d') as { readonly text: string }
    const { bundle } = scanBundle(text) as BundleScan
    const [first] = bundle.calls.parse() as Readonly<Record<string, unknown>>[]
    const crowd = (count: number) =>
      ({
        ...bundle,
        count,
        calls: new RawJson(
          JSON.stringify(
            Array.from({ length: count }, (_, n) => ({ ...first, request_id: `r${n}` })),
          ),
        ),
      }) as CallBundle
    runs = []
    const runner = forwarders.get('ws://d') as Forwarder
    runner.receiveBundle('ws://c', crowd(257))
    runner.receiveBundle('ws://c', {
      ...crowd(2),
      headers: { ...bundle.headers, target_cluster: 'fern' },
    })
    expect(runs).toEqual([])
    expect(runner.snapshot().malformed).toBe(2)
    runner.receiveBundle('ws://c', crowd(256))
    expect(runs).toHaveLength(256)
  })

  it('are counted and ignored if their bundle is from another cluster or unreadable', async () => {
    await busy()
    const done = Promise.all(['p', 'q'].map((x) => call(x)))
    await done
    const { text } = said.find(({ to }) => to === 'ws://d') as { readonly text: string }
    const foreign = scanBundle(text.replace('"source_cluster":"moss"', '"source_cluster":"fern"'))
    const broken = scanBundle(text.replace('"deadline_ms":', '"deadline":'))
    for (const scan of [foreign, broken])
      forwarders.get('ws://d')?.receiveBundle('ws://c', scan?.bundle as never, scan)
    expect(forwarders.get('ws://d')?.snapshot().malformed).toBe(2)
    expect(runs).toEqual(['p', 'q'])
  })
})

describe('a call from another node', () => {
  const headers: FabricHeaders = {
    correlation_id: 'r',
    source_cluster: 'moss',
    target_cluster: null,
    routing_path: ['ws://a'],
    federation_path: ['moss'],
    hop_budget: null,
    priority: 'normal',
    metadata: new RawJson('{}'),
  }
  const message = (payload: RawJson, more: Partial<FabricHeaders>): FabricMessage => ({
    message_id: 'm',
    topic: 't',
    message_type: 'rpc',
    delivery: 'fire_and_forget',
    payload,
    headers: { ...headers, ...more },
    timestamp: 0,
  })

  const request = (more: Partial<FabricRpcRequest> = {}) =>
    rpcPayloads.encode({
      kind: 'rpc-request',
      request_id: 'r',
      command: 'echo',
      args: new RawJson('["x"]'),
      kwargs: new RawJson('{}'),
      resources: [],
      function_id: null,
      version_constraint: null,
      target_cluster: 'moss',
      target_node: 'ws://d',
      reply_to: 'ws://a',
      federation_path: [],
      federation_remaining_hops: null,
      ...more,
    })
  const at = (node: string) => forwarders.get(node) as Forwarder

  it('can be cancelled by the node that made it, but not by another node that knows its id', async () => {
    void call('hold')
    while (runs.length === 0) await macroTurn()
    const sent = said.find(({ to }) => to === 'ws://d') as { readonly text: string }
    const { request_id } = (
      JSON.parse(sent.text) as { payload: { payload: { request_id: string } } }
    ).payload.payload
    const cancel = rpcPayloads.encode({
      kind: 'rpc-cancel',
      request_id,
      target_node: 'ws://d',
      reason: '',
    })
    const runner = forwarders.get('ws://d') as Forwarder
    runner.receive('ws://c', message(cancel, { routing_path: ['ws://b', 'ws://c'] }))
    expect(aborted).toEqual([])
    runner.receive('ws://c', message(cancel, { routing_path: ['ws://a', 'ws://b', 'ws://c'] }))
    expect(aborted).toEqual(['the caller is no longer waiting'])
  })

  it.each([
    ['no number of hops', null, null, PLACE.hopsMax],
    ['more hops than this node allows', 50, 60, PLACE.hopsMax],
    ['few hops left', 50, 2, 2],
    ['a small budget', 3, null, 3],
  ])(
    "that claims %s is forwarded within this node's hop limit",
    (_, hop_budget, federation_remaining_hops, expected) => {
      const payload = request({
        target_cluster: 'fern',
        target_node: 'ws://fern',
        federation_path: ['moss'],
        federation_remaining_hops,
      })
      forwarders.get('ws://b')?.receive('ws://a', message(payload, { hop_budget }))
      expect(planned).toMatchObject([{ targetCluster: 'fern', remainingHops: expected }])
    },
  )

  it.each(['x', 'later'])(
    'is not affected by a cancellation once it is answered (%s)',
    async (argument) => {
      const cancel = rpcPayloads.encode({
        kind: 'rpc-cancel',
        request_id: 'r',
        target_node: 'ws://d',
        reason: '',
      })
      at('ws://d').receive(
        'ws://c',
        message(request({ args: new RawJson(JSON.stringify([argument])) }), {
          routing_path: ['ws://a', 'ws://c'],
        }),
      )
      for (let turn = 0; turn < 3; turn++) await macroTurn()
      expect(runs).toEqual([argument])
      at('ws://d').receive('ws://c', message(cancel, { routing_path: ['ws://a', 'ws://c'] }))
      expect(aborted).toEqual([])
    },
  )

  it('is cancelled once, through the nodes on its route', async () => {
    const cancellation = new Cancellation()
    const answer = call('hold', 'echo', cancellation)
    while (runs.length === 0) await macroTurn()
    said = []
    cancellation.abort(new Error('enough'))
    await expect(answer).rejects.toThrow('enough')
    while (aborted.length === 0) await macroTurn()
    const cancel = said.find(({ to }) => to === 'ws://d') as { readonly text: string }
    hear('ws://d', 'ws://c', cancel.text)
    expect(aborted).toEqual(['the caller is no longer waiting'])
    expect(said.map(({ to }) => to)).toEqual(['ws://b', 'ws://c', 'ws://d'])
  })

  it('is not started by a stopping node, and is not answered if no answer is expected', async () => {
    at('ws://d').receive(
      'ws://c',
      message(request({ reply_to: '' }), { routing_path: ['ws://a', 'ws://c'] }),
    )
    expect([runs, said]).toEqual([['x'], []])
    stopping.add('ws://d')
    expect(await call('y')).toMatchObject({ error: 'fabric_route_not_found' })
    expect(runs).toEqual(['x'])
  })

  it('is not forwarded to a closed cluster, or by a node with routing disabled', async () => {
    closed.add('fern')
    at('ws://b').receive(
      'ws://a',
      message(request({ target_cluster: 'fern', target_node: 'ws://fern' }), {}),
    )
    expect(planned).toEqual([])
    expect(said).toMatchObject([
      { to: 'ws://a', text: expect.stringContaining('fabric_route_not_found') },
    ])
    isolated.add('ws://b')
    forwarders.set('ws://b', forwarder('ws://b', forwarders))
    await busy()
    const answers = await Promise.all(['p', 'q'].map((x) => call(x)))
    expect(answers).toMatchObject([
      { error: 'fabric_routing_disabled' },
      { error: 'fabric_routing_disabled' },
    ])
    expect(runs).toEqual([])
  })

  it('runs on a direct neighbour even if the calling node has routing disabled', async () => {
    isolated.add('ws://a')
    direct.add('ws://a ws://d')
    dialled = 1
    forwarders.set('ws://a', forwarder('ws://a', forwarders))
    expect(await call('x')).toBe('x')
    expect(runs).toEqual(['x'])
  })

  it('runs once, even if copies arrive by several routes', () => {
    at('ws://d').receive('ws://c', message(request(), { routing_path: ['ws://a', 'ws://c'] }))
    at('ws://d').receive('ws://b', message(request(), { routing_path: ['ws://a', 'ws://b'] }))
    expect(runs).toEqual(['x'])
    expect(at('ws://d').snapshot()).toMatchObject({ requests_executed: 1, requests_duplicate: 1 })
  })

  it('is not forwarded by a node that it has already visited, or back to such a node', () => {
    at('ws://b').receive(
      'ws://c',
      message(request(), { routing_path: ['ws://a', 'ws://b', 'ws://c'] }),
    )
    expect(said).toEqual([])
    at('ws://b').receive(
      'ws://c',
      message(request({ target_node: 'ws://a' }), { routing_path: ['ws://a', 'ws://c'] }),
    )
    expect(said).toMatchObject([
      { to: 'ws://c', text: expect.stringContaining('fabric_route_loop') },
    ])
    expect(at('ws://b').snapshot()).toMatchObject({ loops: 2, relayed: 0 })
  })

  it('that is unreadable is counted and not answered', () => {
    at('ws://d').receive('ws://c', message(new RawJson('{"kind":"rpc-gossip"}'), {}))
    expect(at('ws://d').snapshot().malformed).toBe(1)
    expect(said).toEqual([])
  })

  it('whose answer has no return route is counted', async () => {
    cut.add('ws://d ws://c')
    at('ws://d').receive(
      'ws://c',
      message(request(), { routing_path: ['ws://a', 'ws://b', 'ws://c'] }),
    )
    await macroTurn()
    expect(runs).toEqual(['x'])
    expect(at('ws://d').snapshot().replies_undeliverable).toBe(1)
  })

  it('is told of a refusal only if it is a request that expects an answer', () => {
    const refused = (payload: RawJson) =>
      at('ws://d').refusedCall(message(payload, {}), 'too many')?.text
    expect(refused(request())).toContain('too many')
    expect(refused(request({ reply_to: '' }))).toBeUndefined()
    expect(
      refused(
        rpcPayloads.encode({
          kind: 'rpc-cancel',
          request_id: 'r',
          target_node: 'ws://d',
          reason: '',
        }),
      ),
    ).toBeUndefined()
    expect(at('ws://d').snapshot().requests_refused).toBe(1)
  })

  it('leaves no state on the caller once it is answered, so no cancellation follows', async () => {
    const cancellation = new Cancellation()
    expect(await call('x', 'echo', cancellation)).toBe('x')
    said = []
    cancellation.abort(new Error('the request is over'))
    await macroTurn()
    expect(said).toEqual([])
    expect(forwarders.get('ws://a')?.snapshot().calls_cancelled).toBe(0)
  })
})

describe('a call that does not succeed', () => {
  const at = (node: string) => forwarders.get(node) as Forwarder
  const on = (node_id: string) => ({ ...entry, node_id }) as FunctionEntry
  const callOn = (node: string) => call('x', 'echo', undefined, undefined, null, on(node))

  it('is retried on another node if the first did not have the function', async () => {
    others = [on('ws://c'), on('ws://d')]
    expect(await callOn('ws://c')).toBe('x')
    expect(runs).toEqual(['x'])
    expect(at('ws://a').snapshot()).toMatchObject({ calls_moved: 1, calls_pending: 0 })
  })

  it('is not retried on another node if the first refuses it', async () => {
    others = [on('ws://c'), on('ws://d')]
    barred.add('ws://c')
    expect(await callOn('ws://c')).toMatchObject({
      error: 'fabric_forward_failed',
      refused_by: 'ws://c',
    })
    expect(runs).toEqual([])
    expect(refusals).toEqual([
      { fun: 'echo', target: 'ws://c', reason: 'function_blocked', by: 'ws://c' },
    ])
    expect(at('ws://a').snapshot().calls_moved).toBe(0)
  })

  it.each<[string, (node: Forwarder) => void, (node: Forwarder) => void]>([
    [
      'the link to ws://b broke',
      (node) => node.linkLost('ws://d'),
      (node) => node.linkLost('ws://b'),
    ],
    ['ws://d was found dead', (node) => node.nodeLost('ws://b'), (node) => node.nodeLost('ws://d')],
    ['this node stopped', () => {}, (node) => node.close()],
  ])(
    'fails immediately when %s, but not because of an unrelated loss',
    async (why, loseAnother, lose) => {
      const answer = call('hold')
      while (runs.length === 0) await macroTurn()
      loseAnother(at('ws://a'))
      expect(at('ws://a').snapshot()).toMatchObject({ calls_pending: 1, calls_lost: 0 })
      lose(at('ws://a'))
      await expect(answer).rejects.toThrow(
        `${why} before ws://d answered; the call may or may not have been executed`,
      )
      expect(at('ws://a').snapshot()).toMatchObject({ calls_pending: 0, calls_lost: 1 })
    },
  )

  it("fails immediately when its arguments or its answer exceed the link's limit", async () => {
    const fits = 'x'.repeat(LINK_BYTES_MAX / 2)
    expect(await call(fits)).toBe(fits)
    await expect(call('x'.repeat(LINK_BYTES_MAX))).rejects.toThrow(
      'more than the link to ws://b carries; send less',
    )
    expect(await call('flood')).toMatchObject({
      error_type: 'MessageTooLargeError',
      error: expect.stringContaining('ask for less'),
    })
    expect(runs).toEqual([fits, 'flood'])
  })
})

describe('a traced call', () => {
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'
  const begin = (hops: string | undefined) =>
    tracerOf('ws://a').start(
      { traceparent, tracestate: 'x=1', hops },
      { event: 'request', kind: 'server' },
    ) as TraceSpan
  const reported = (span: TraceSpan) =>
    (JSON.parse(span.context.hops as string) as TraceHop[])[0]?.hops[0] as TraceHop

  it('when sent alone, carries its trace context in the metadata next to the deadline', async () => {
    expect(await call('z', 'echo', undefined, begin(undefined))).toBe('z')
    const texts = said
      .filter(({ from, text }) => from === 'ws://a' && text.includes('traceparent'))
      .map(({ text }) => text)
    expect(texts).toHaveLength(1)
    expect(scanCall(texts[0] as string)?.message.headers.metadata.parse()).toEqual({
      deadline_ms: 5000,
      traceparent,
      tracestate: 'x=1',
    })
    expect(said.some(({ text }) => text.includes('trace_hops'))).toBe(false)
  })

  const WAY = [
    'forward ws://b',
    'forward ws://c',
    'execute ws://d',
    'return ws://c',
    'return ws://b',
  ]
  const wayOf = ({ hops }: TraceHop) =>
    hops.map((hop) => `${hop.event} ${hop.node}`).filter((step) => !step.startsWith('dial'))

  it("when bundled, carries its trace context in the bundle's metadata, and only that call is reported", async () => {
    await busy()
    const spans = [begin('[]'), begin('[]')] as const
    const [y, z] = spans
    await Promise.all([
      call('x'),
      call('y', 'echo', undefined, y),
      call('bad'),
      call('z', 'echo', undefined, z),
    ])
    for (const span of spans) span.end()
    expect(said.filter(({ text }) => text.includes('rpc-requests'))).toHaveLength(3)
    expect(said.filter(({ text }) => text.includes('rpc-responses'))).toHaveLength(3)
    const sent = scanBundle(said[0]?.text as string)?.bundle.headers.metadata.parse() as {
      traces: { call: number }[]
    }
    expect(sent.traces).toMatchObject([
      { call: 1, command: 'echo', metadata: { traceparent, tracestate: 'x=1' } },
      { call: 3, command: 'echo' },
    ])
    expect(spans.map((span) => wayOf(reported(span)))).toEqual([WAY, WAY])
    expect(reported(y).attributes).toMatchObject({
      'mpreg.next_hop': 'ws://b',
      'mpreg.path': nodes,
    })
  })

  it.each([['ws://b'], ['ws://c'], ['ws://d'], ['ws://a']])(
    'is reported even if %s does not support bundles',
    async (node) => {
      plain.add(node)
      await busy()
      const span = begin('[]')
      await Promise.all([call('x'), call('y', 'echo', undefined, span)])
      span.end()
      expect(wayOf(reported(span))).toEqual(WAY)
    },
  )

  it('is bundled with other calls through nodes that do not support tracing', async () => {
    untraced = new Set(['ws://c'])
    forwarders.set('ws://c', forwarder('ws://c', forwarders))
    await busy()
    const span = begin('[]')
    await Promise.all([call('x'), call('y', 'echo', undefined, span)])
    span.end()
    expect(wayOf(reported(span))).toEqual(WAY.filter((step) => !step.endsWith('c')))
  })

  it('is reported by every hop in both directions, on request', async () => {
    const span = begin('[]')
    await call('x', 'echo', undefined, span)
    span.end()
    const { attributes, event, hops } = reported(span)
    expect(event).toBe('call')
    expect(attributes).toMatchObject({ 'mpreg.next_hop': 'ws://b', 'mpreg.path': nodes })
    expect(hops.map((hop) => `${hop.event} ${hop.node}`)).toEqual([
      'dial ws://a',
      'forward ws://b',
      'forward ws://c',
      'execute ws://d',
      'return ws://c',
      'return ws://b',
    ])
  })

  it('passes through nodes that do not support tracing, which do not report', async () => {
    untraced = new Set(['ws://c'])
    forwarders.set('ws://c', forwarder('ws://c', forwarders))
    const span = begin('[]')
    await call('x', 'echo', undefined, span)
    span.end()
    const { attributes, hops } = reported(span)
    expect(attributes['mpreg.path']).toEqual(nodes)
    expect(hops.map((hop) => `${hop.event} ${hop.node}`)).toEqual([
      'dial ws://a',
      'forward ws://b',
      'execute ws://d',
      'return ws://b',
    ])
  })

  it('reports how far it got when it fails in transit', async () => {
    cut.add('ws://c ws://d')
    const span = begin('[]')
    await call('x', 'echo', undefined, span)
    span.end()
    const { error, hops } = reported(span)
    expect(error).toContain('fabric_route_not_found')
    expect(hops.map((hop) => `${hop.event} ${hop.node}`)).toEqual([
      'dial ws://a',
      'forward ws://b',
      'forward ws://c',
      'return ws://b',
    ])
  })
})
