import { describe, expect, it } from 'vitest'
import {
  entryOn,
  headersOf,
  json,
  loneForwarder,
  messageWith,
  OWN_TRACEPARENT,
  planVia,
  requestOf,
  responseOf,
  TRACEPARENT,
} from '../../../../test/support/lone-forwarder.ts'
import { macroTurn } from '../../base/index.ts'
import { type CallBundle, type FabricHeaders, RawJson } from '../../wire/index.ts'
import { ownCaller } from '../index.ts'

const NOT_FOUND = { error: 'fabric_route_not_found' }
const NO_PATH = { error: 'fabric_forward_failed', target_cluster: 'fern', reason: 'no_fabric_path' }
const forB = requestOf({ target_node: 'b' })
const forFern = requestOf({ target_node: 'far', target_cluster: 'fern' })
/** Returns a payload in another order of members, as another implementation may write it. */
const reordered = (payload: object) => Object.fromEntries(Object.entries(payload).toReversed())
const layouts = [
  ['the usual', (payload: object) => payload],
  ['another', reordered],
] as const

describe.each(layouts)('a message in %s order of members', (_, laidOut) => {
  it('is relayed unchanged to the node that it addresses, with a log line and a span', () => {
    const node = loneForwarder()
    node.receive(laidOut(forB), { metadata: json({ traceparent: TRACEPARENT }) })
    const headers = { routing_path: ['a', 'me'], metadata: { traceparent: OWN_TRACEPARENT } }
    expect(node.sent).toMatchObject([{ to: 'b', body: forB, headers }])
    expect(node.counts()).toEqual({ relayed: 1 })
    expect(node.spans).toMatchObject([{ event: 'forward', isEnded: true }])
    expect(node.lines).toEqual([
      'debug request r f passed on next=b routing_path=a federation_path=moss',
    ])
  })

  it.each([
    [['oak'], 2, 4, ['oak'], 2],
    [[], null, 4, ['moss'], 4],
    [[], 9, 9, ['moss'], 5],
  ])(
    'crosses to another cluster with the path %j, within the lowest of its hop limits',
    (federation_path, federation_remaining_hops, hop_budget, visited, remainingHops) => {
      const node = loneForwarder()
      node.world.plan = planVia('b')
      const request = { ...forFern, federation_path, federation_remaining_hops }
      node.receive(laidOut(request), { hop_budget })
      expect(node.plans).toEqual([
        { targetCluster: 'fern', visited, remainingHops, visitedNodes: ['a', 'me'], fun: 'f' },
      ])
      expect(node.sent.map(({ body, to }) => [to, body])).toEqual([
        ['b', { ...forFern, federation_path: ['moss'], federation_remaining_hops: 3 }],
      ])
    },
  )

  it('runs here if it addresses this node, and can be cancelled', () => {
    const node = loneForwarder()
    node.receive(laidOut(requestOf()))
    node.receive(laidOut({ kind: 'rpc-cancel', request_id: 'r', target_node: 'me' }))
    expect([node.runs.length, node.stops.length]).toEqual([1, 1])
  })

  it('settles the call that it answers', () => {
    const node = loneForwarder()
    const { results } = node.call(entryOn('b'))
    node.receive(laidOut(responseOf({ request_id: node.sent[0]?.body.request_id, result: 7 })))
    expect(results).toEqual([7])
  })

  it('returns along the path of its request if it is an answer for another node', () => {
    const node = loneForwarder()
    const response = responseOf({ reply_to: 'x', routing_path: ['x', 'a', 'me', 'b'] })
    node.receive(laidOut(response), { routing_path: ['b'], metadata: json({ trace_hops: [] }) })
    expect(node.sent).toMatchObject([
      { to: 'a', body: response, headers: { metadata: { trace_hops: ['return'] } } },
    ])
    expect(node.counts()).toEqual({ relayed: 1 })
  })
})

describe('a request for a function that is not here', () => {
  const forAny = (more: object = {}) => requestOf({ command: 'g', target_node: null, ...more })

  it.each([null, 'me'])('with the target %s goes to a node that it has not visited', (target) => {
    const node = loneForwarder()
    node.world.others = [entryOn('a'), entryOn('me'), entryOn('b')]
    node.receive(forAny({ target_node: target }))
    expect(node.sent).toMatchObject([{ to: 'b', body: { command: 'g', target_node: 'b' } }])
  })

  it('goes to another cluster that has the function, directly if there is a link', () => {
    const node = loneForwarder()
    node.world.others = [entryOn('b', 'fern')]
    node.receive(forAny({ target_cluster: 'fern' }))
    expect(node.sent).toMatchObject([
      { to: 'b', body: { target_node: 'b', target_cluster: 'fern', federation_remaining_hops: 3 } },
    ])
  })

  it.each([
    ['no node has it', forAny(), [], NOT_FOUND],
    ['its node is unreachable', forAny(), [entryOn('far')], NOT_FOUND],
    ['it is bound to an unreachable node', forAny({ target_node: 'x' }), [entryOn('b')], NOT_FOUND],
    ['no node of its cluster is known', forAny({ target_cluster: 'fern' }), [], NO_PATH],
    ['there is no path to its cluster', forFern, [], NO_PATH],
  ])('is refused if %s', (_, request, others, error) => {
    const node = loneForwarder()
    node.world.others = others
    node.receive(request)
    expect(node.sent).toMatchObject([{ to: 'a', body: { success: false, error } }])
    expect(node.counts()).toEqual({ requests_refused: 1 })
    expect(node.lines).toEqual([
      `debug request r refused routing_path=a federation_path=moss ${JSON.stringify(node.sent[0]?.body.error)}`,
    ])
  })

  it.each([
    ['fabric_hop_budget_exhausted', { hop_budget: 0 }, { hop_budget_exhausted: 1 }],
    ['fabric_route_loop', { routing_path: ['b', 'a'] }, { loops: 1 }],
    ['fabric_route_not_found', {}, {}],
  ])('is answered with %s if it cannot be relayed', (error, headers, counts) => {
    const node = loneForwarder()
    node.world.full.add('b')
    node.receive(forB, headers)
    expect(node.sent).toMatchObject([{ to: 'a', body: { error: { error, command: 'f' } } }])
    expect(node.counts()).toEqual(counts)
  })
})

describe('a message that cannot go on', () => {
  it.each([
    [responseOf({ reply_to: 'b' }), { routing_path: ['me', 'a'] }, { loops: 1 }],
    [responseOf({ reply_to: 'b' }), { hop_budget: 0 }, { hop_budget_exhausted: 1 }],
    [responseOf({ reply_to: '' }), {}, { late_answers: 1 }],
    [{ kind: 'other' }, {}, { malformed: 1 }],
    [{ kind: 'rpc-cancel', request_id: 'r', target_node: 'b' }, { hop_budget: 0 }, {}],
    [{ kind: 'rpc-cancel', request_id: 'r', target_node: null }, {}, {}],
    [{ kind: 'rpc-cancel', request_id: 'r', target_node: '' }, {}, {}],
  ])('is dropped (%#)', (payload, headers, counts) => {
    const node = loneForwarder()
    node.world.nextHop = 'b'
    node.receive(payload, headers)
    expect([node.sent, node.counts()]).toEqual([[], counts])
  })
})

describe('a bundle', () => {
  const asked = (request_id: string, command = 'f') => ({
    request_id,
    command,
    args: [],
    kwargs: {},
    resources: [],
    function_id: null,
    version_constraint: null,
    deadline_ms: 250,
  })
  const requests = (target_node: string, more: Partial<FabricHeaders> = {}, count = 3) =>
    ({
      kind: 'rpc-requests',
      count,
      headers: headersOf(more),
      target_node,
      reply_to: 'a',
      calls: json(Array.from({ length: count }, (_, at) => asked(String(at)))),
    }) satisfies CallBundle
  const responses = (reply_to: string, more: Partial<FabricHeaders> = {}) =>
    ({
      kind: 'rpc-responses',
      count: 2,
      headers: headersOf({ routing_path: ['b'], ...more }),
      responder: 'b',
      reply_to,
      routing_path: ['a', 'me', 'b'],
      calls: json(
        ['0', '1'].map((id) => ({ request_id: id, success: true, result: 7, error: null })),
      ),
    }) satisfies CallBundle
  const callerTrust = {
    asksForCredentials: true,
    namesCallers: true,
    vouches: (node: string) => node === 'a',
    clusterOf: () => 'moss',
  }
  const traces = (metadata: object) => [{ call: 1, command: 'f', metadata }]
  const shared = { caller: ['pages'], origin: 'web' }
  const metadata = json({ traces: traces({ traceparent: TRACEPARENT }), ...shared })

  it('is relayed whole with its caller and origin, and a span for each traced call', () => {
    const node = loneForwarder({ callerTrust })
    node.forwarder.receiveBundle('a', requests('b', { metadata }))
    expect(node.sent.map(({ headers, to }) => [to, headers.metadata])).toEqual([
      ['b', { traces: traces({ traceparent: OWN_TRACEPARENT }), ...shared }],
    ])
    expect(node.spans).toMatchObject([{ event: 'forward', isEnded: true }])
    expect(node.counts()).toEqual({ relayed: 3 })
  })

  it('gives its caller, origin and deadline to each call when it is unpacked for a Python node', () => {
    const node = loneForwarder({ callerTrust })
    node.world.old.add('b')
    node.forwarder.receiveBundle('a', requests('b', { metadata }))
    const each = { deadline_ms: 250, ...shared }
    expect(node.sent.map(({ headers }) => headers.metadata)).toEqual([
      each,
      { ...each, traceparent: OWN_TRACEPARENT },
      each,
    ])
  })

  it('gives its caller and origin to each call that runs here', () => {
    const node = loneForwarder({ callerTrust }, { read: (text: string) => ({ text }) } as never)
    node.forwarder.receiveBundle('a', requests('me', { metadata }))
    const source = { caller: { credential: 'pages' }, origin: { text: 'web' } }
    expect(node.runs).toMatchObject(Array(3).fill({ remainingMs: 250, source }))
  })

  it('loses the name of its caller if the neighbour cannot vouch for it', () => {
    const node = loneForwarder({ callerTrust })
    node.forwarder.receiveBundle('x', requests('b', { metadata: json(shared) }))
    node.forwarder.receive('x', messageWith(forB, { metadata }))
    expect(node.sent.map(({ headers }) => headers.metadata.caller)).toEqual([undefined, undefined])
  })

  it.each([
    ['has no hops left', { hop_budget: 0 }, {}, { hop_budget_exhausted: 3 }],
    ['has been here before', { routing_path: ['me', 'a'] }, {}, { loops: 3 }],
    ['meets disabled routing', {}, { isRoutingEnabled: false }, { requests_refused: 3 }],
    ['meets a full link', {}, { full: new Set(['b']) }, {}],
  ])('is not relayed if it %s', (_, headers, world, counts) => {
    const node = loneForwarder()
    Object.assign(node.world, world)
    node.forwarder.receiveBundle('a', requests('b', headers))
    expect(node.sent.filter(({ to }) => to === 'b')).toEqual([])
    expect(node.counts()).toEqual(counts)
  })

  it('may hold 256 calls', () => {
    const node = loneForwarder()
    node.forwarder.receiveBundle('a', requests('b', {}, 256))
    expect(node.counts()).toEqual({ relayed: 256 })
  })

  it('is answered in order, with an answer of 8 KiB sent alone', () => {
    const node = loneForwarder()
    node.forwarder.receiveBundle('a', requests('me', {}, 4))
    for (const [at, size] of [0, 0, 8_189, 8_190].entries())
      node.runs[at]?.outcome.succeeded(JSON.stringify('x'.repeat(size)))
    expect(node.sent.map(({ body }) => body.request_id ?? body.count)).toEqual(['0', 2, '3'])
    expect(node.sent[1]?.headers.metadata).toEqual({})
  })

  it('does not share its answers with another bundle', async () => {
    const node = loneForwarder()
    node.forwarder.receiveBundle('a', requests('me', {}, 2))
    node.forwarder.receiveBundle('a', { ...requests('me', {}, 1), calls: json([asked('2')]) })
    for (const { outcome } of node.runs) outcome.succeeded('7')
    await macroTurn()
    expect(node.sent.map(({ body }) => body.request_id)).toEqual(['0', '1', '2'])
  })

  it('of answers returns whole along the path, and notes this hop for traced calls', () => {
    const node = loneForwarder()
    const reports = json({ traces: traces({ trace_hops: [] }) })
    node.forwarder.receiveBundle('b', responses('a', { metadata: reports }))
    expect(node.sent.map(({ headers, to }) => [to, headers.metadata])).toEqual([
      ['a', { traces: traces({ trace_hops: ['return'] }) }],
    ])
    expect(node.counts()).toEqual({ relayed: 2 })
  })

  it('of answers is counted if it comes too late or cannot be read', () => {
    const node = loneForwarder()
    node.forwarder.receiveBundle('b', responses('me'))
    node.forwarder.receiveBundle('b', { ...responses('me'), calls: new RawJson('[') })
    expect([node.sent, node.counts()]).toEqual([[], { late_answers: 2, malformed: 1 }])
  })
})

describe("a user's call", () => {
  const user = { id: 'ada', data: undefined }

  it('is not sent to a neighbour that knows no users, such as a Python node', () => {
    const node = loneForwarder()
    const { results } = node.call(entryOn('b'), { caller: { ...ownCaller('moss'), user } })
    expect(node.sent).toEqual([])
    expect(results).toMatchObject([{ rpcCode: 403 }])
  })
})
