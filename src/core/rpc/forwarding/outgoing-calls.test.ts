import { describe, expect, it } from 'vitest'
import {
  entryOn,
  json,
  loneForwarder,
  OWN_TRACEPARENT,
  planVia,
} from '../../../../test/support/lone-forwarder.ts'
import { macroTurn } from '../../base/index.ts'
import type { WorkOrigin } from '../../telemetry/index.ts'
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import { ownCaller } from './internal-calls.ts'

const b = entryOn('b')
const far = entryOn('far')
const refusal = (error: object | null) => ({ success: false, error })
const NOT_FOUND = { error: 'fabric_route_not_found' }
const unsent = (target_cluster: string, reason: string) => ({
  error: 'fabric_forward_failed',
  command: 'f',
  target_cluster,
  reason,
})

describe('an answered call', () => {
  it('is reported to the observer, the balancer, the log and its span, and leaves nothing behind', async () => {
    const node = loneForwarder()
    await node.env.advance(100)
    const { abort, results } = node.call(b, { command: { kwargs: { n: 1 } } })
    expect(node.counts()).toEqual({ calls_sent: 1, calls_pending: 1 })
    expect(node.sent).toMatchObject([
      { to: 'b', body: { kwargs: { n: 1 }, target_node: 'b', federation_remaining_hops: null } },
    ])
    expect(node.sent[0]?.headers.metadata).toEqual({
      deadline_ms: 10_000,
      traceparent: OWN_TRACEPARENT,
    })
    await node.env.advance(30)
    const path = ['me', 'x', 'b']
    node.answer({ result: 7, routing_path: path }, { metadata: json({ trace_hops: [1] }) })
    abort(new Error('too late'))
    await node.env.advance(20_000)

    expect(results).toEqual([7])
    expect(node.counts()).toEqual({ calls_sent: 1, calls_answered: 1 })
    expect(node.endings).toEqual([['answered', 30, 130]])
    const where = { hop: 'b', target: 'b', cluster: 'moss', hopCount: 2 }
    expect(node.outcomes).toEqual([{ requestId: 'u', fun: 'f', ...where, durationMs: 30 }])
    const attributes = { 'mpreg.next_hop': 'b', 'mpreg.path': path }
    expect(node.spans).toEqual([{ event: 'call', attributes, reported: '[1]', isEnded: true }])
    expect(node.lines).toEqual([
      `debug call f id=${node.sent[0]?.body.request_id} of=u target=b cluster=moss next=b`,
    ])
  })

  it.each([
    [[], undefined],
    [['b'], undefined],
    [['me', 'b'], 1],
  ])('with the path %j has a hop count of %s', (routing_path, hopCount) => {
    const node = loneForwarder()
    node.call(b)
    node.answer({ routing_path })
    expect(node.outcomes[0]?.hopCount).toBe(hopCount)
    expect(node.spans[0]?.attributes['mpreg.path']).toEqual(
      routing_path.length === 0 ? undefined : routing_path,
    )
  })

  it('records where it went, and is timed until its first part if it has one', async () => {
    const node = loneForwarder()
    const { running } = node.call(b)
    expect([running.forwardedTo, running.forwardedAs]).toEqual(['b', node.sent[0]?.body.request_id])
    running.firstPartMs = 10
    await node.env.advance(30)
    node.answer()
    expect(node.outcomes).toMatchObject([{ durationMs: 10 }])
  })

  it('is not logged if it only asks a node for its problems', () => {
    const node = loneForwarder()
    node.call(b, { command: { fun: 'node_problems' } })
    expect(node.lines).toEqual([])
  })

  it('does not run again if the function itself threw an error that looks like "not found"', () => {
    const node = loneForwarder()
    node.world.others = [entryOn('a')]
    const error = { ...NOT_FOUND, error_type: 'Error', more: 'x'.repeat(600) }
    const { results } = node.call(b)
    node.answer(refusal(error))
    expect(results).toEqual([error])
    expect(node.endings).toEqual([['failed', 0, 0]])
    expect(node.spans[0]?.failure).toBe(JSON.stringify(error).slice(0, 500))
  })

  it('gets a general error if the answer reports a failure without one', () => {
    const node = loneForwarder()
    const { results } = node.call(b)
    node.answer(refusal(null))
    const { request_id } = node.sent[0]?.body ?? {}
    expect(results).toEqual([{ error: 'fabric_rpc_failed', request_id }])
    expect(node.spans[0]?.failure).toBe('fabric_rpc_failed')
  })

  it('is reported as refused only if the answer names both the node and its reason', () => {
    const node = loneForwarder()
    for (const more of [{ reason: 'r' }, { refused_by: 'x' }, { reason: 'r', refused_by: 'x' }]) {
      node.call(b, { command: { routing_topic: 'alone' } })
      node.answer(refusal({ error: 'fabric_forward_failed', ...more }))
    }
    expect(node.refusals).toEqual([{ fun: 'f', target: 'b', reason: 'r', by: 'x' }])
  })
})

describe('a call without an answer', () => {
  it('fails one second after its deadline', async () => {
    const node = loneForwarder()
    const { results } = node.call(b, { timeoutMs: 500 })
    await node.env.advance(1_499)
    expect(results).toEqual([])
    await node.env.advance(1)
    expect(results).toMatchObject([{ code: 'node_lost', message: 'no answer from b' }])
    expect(node.outcomes).toMatchObject([{ durationMs: 1_500, error: results[0] }])
    expect(node.spans).toMatchObject([{ failure: 'no answer from b', isEnded: true }])
    node.answer()
    expect(node.counts()).toEqual({ calls_sent: 1, late_answers: 1 })
  })

  it('fails when its link, its target or this node is lost, but not for the loss of others', () => {
    const node = loneForwarder()
    node.world.detour = 'a'
    const calls = [far, entryOn('farther'), b].map((target) => node.call(target).results)
    const lost = (why: string, target: string) => [
      { message: `${why} before ${target} answered; the call may or may not have been executed` },
    ]
    node.forwarder.nodeLost('a')
    node.forwarder.linkLost('far')
    node.forwarder.nodeLost('far')
    expect(calls).toMatchObject([lost('far was found dead', 'far'), [], []])
    node.forwarder.linkLost('a')
    expect(calls.slice(1)).toMatchObject([lost('the link to a broke', 'farther'), []])
    node.forwarder.close()
    expect(calls[2]).toMatchObject(lost('this node stopped', 'b'))
    node.forwarder.flushCalls()
    expect(node.counts()).toEqual({ calls_sent: 1, calls_lost: 3 })
    expect(node.env.pendingTimers).toBe(0)
  })

  it.each([
    ['failed', new RpcError({ code: RPC_CODES.timedOut, message: 'timed out' }), 1],
    ['abandoned', new RpcError({ code: RPC_CODES.internal, message: 'broken' }), 0],
    ['abandoned', new Error('disconnected'), 0],
  ])('counts as %s for its target when the caller ends with %s', (ending, reason, reports) => {
    const node = loneForwarder()
    const { abort, results } = node.call(b)
    abort(reason)
    expect(results).toEqual([reason])
    expect(node.endings).toEqual([[ending, 0, 0]])
    expect(node.outcomes).toHaveLength(reports)
    expect(node.counts()).toEqual({ calls_sent: 1, calls_cancelled: 1 })
    const { request_id } = node.sent[0]?.body ?? {}
    expect(node.sent[1]?.body).toMatchObject({ kind: 'rpc-cancel', request_id, target_node: 'b' })
  })
})

describe('a call that cannot have run', () => {
  it('tries each other node once, and then returns the last answer', () => {
    const node = loneForwarder()
    node.world.others = [b, entryOn('a')]
    node.world.full.add('b')
    const { results } = node.call(b, { command: { routing_topic: 'alone' } })
    node.answer(refusal(NOT_FOUND))
    expect(results).toEqual([NOT_FOUND])
    expect(node.counts()).toEqual({ calls_sent: 1, calls_moved: 1, calls_answered: 1 })
    expect(node.outcomes.map(({ error, target }) => [target, error?.message])).toEqual([
      ['b', 'it could not be sent'],
      ['a', undefined],
    ])
    expect(node.spans).toMatchObject([{ failure: 'unsent', isEnded: true }, { isEnded: true }])
    expect(node.lines.filter((line) => line.includes(' on '))).toEqual([
      'debug call f on b unsent; next a',
      'debug call f on a not_found; no other node',
    ])
  })

  it('stays with its node if no other may replace it', () => {
    const node = loneForwarder()
    node.world.others = [entryOn('a')]
    node.world.full.add('b')
    expect(node.call(b, { isOnly: true }).results).toEqual([unsent('moss', 'no_peer_for_next_hop')])
  })

  it('is not sent once its time is over', () => {
    const node = loneForwarder()
    expect(node.call(b, { timeoutMs: 0 }).results).toMatchObject([
      { message: 'the call timed out before it was sent' },
    ])
    expect(node.sent).toEqual([])
  })

  it('is not sent if the bytes of both kinds of arguments, with the envelope, exceed the limit', () => {
    const node = loneForwarder()
    // The arguments have 6,004 bytes, the named ones 6,008, and the envelope 4,096.
    const command = { args: ['€'.repeat(2_000)], kwargs: { k: '€'.repeat(2_000) } }
    node.world.frameBytesMax = 12_000
    expect(node.call(b, { command }).results).toEqual([
      new RangeError(
        'the arguments have about 16108 bytes, more than the link to b carries; send less',
      ),
    ])
    node.world.frameBytesMax = 16_096
    expect(node.call(b, { command: { args: ['x'.repeat(11_994)] } }).results).toEqual([])
    expect(node.call(b, { command: { args: ['x'.repeat(11_995)] } }).results).toHaveLength(1)
  })
})

describe('a call to a node without a link', () => {
  it('opens a link instead of taking another route, and traces the wait', async () => {
    const node = loneForwarder()
    node.world.dialable.add('far')
    node.world.nextHop = 'a'
    node.call(far)
    await macroTurn()
    expect(node.sent).toMatchObject([{ to: 'far' }])
    expect(node.spans[1]).toEqual({
      event: 'dial',
      attributes: { 'mpreg.linked': true },
      isEnded: true,
    })
  })

  it('fails with the error of the dial', async () => {
    const node = loneForwarder()
    node.world.dialError = new Error('stopping')
    const { results } = node.call(far)
    await macroTurn()
    expect(results).toEqual([node.world.dialError])
  })

  it('fails with the error of the dial that follows a failed detour', async () => {
    const node = loneForwarder()
    node.world.detour = 'a'
    node.world.dialError = new Error('stopping')
    const { results } = node.call(far)
    node.answer(refusal({ error: 'fabric_route_loop' }))
    await macroTurn()
    expect(results).toEqual([node.world.dialError])
  })

  it('is not sent if its caller gives up during the dial', async () => {
    const node = loneForwarder()
    node.world.dialable.add('far')
    const { abort, results } = node.call(far)
    const reason = new Error('disconnected')
    abort(reason)
    await macroTurn()
    expect([results, node.sent]).toEqual([[reason], []])
  })

  it('is refused at once if routing is disabled', () => {
    const node = loneForwarder()
    node.world.isRoutingEnabled = false
    expect(node.call(far).results).toEqual([{ error: 'fabric_routing_disabled', command: 'f' }])
    expect(node.spans).toMatchObject([{ failure: 'fabric_routing_disabled', isEnded: true }])
  })

  it.each(['fabric_route_loop', 'fabric_hop_budget_exhausted'])(
    'is sent over a new link after a detour ended with %s, but only once',
    async (error) => {
      const node = loneForwarder()
      node.world.detour = 'a'
      node.world.dialable.add('far')
      const { results } = node.call(far)
      expect(node.dials).toEqual([])
      node.answer(refusal({ error }))
      expect(node.counts()).toEqual({ calls_sent: 1, calls_answered: 1 })
      expect(node.spans[0]?.isEnded).toBe(true)
      await macroTurn()
      node.answer(refusal({ error }))
      expect(node.sent.map(({ to }) => to)).toEqual(['a', 'far'])
      expect(results).toEqual([{ error }])
    },
  )

  it('returns the error of its detour if no link can be opened', async () => {
    const node = loneForwarder()
    node.world.detour = 'a'
    const { results } = node.call(far)
    node.answer(refusal({ error: 'fabric_route_loop' }))
    await macroTurn()
    expect(results).toEqual([{ error: 'fabric_route_loop' }])
  })

  it('follows the plan to another cluster, unbundled, and is not repeated after a loop', () => {
    const node = loneForwarder()
    node.world.plan = planVia('a')
    node.call(entryOn('far', 'fern'))
    const { results } = node.call(entryOn('far', 'fern'))
    const body = { target_cluster: 'fern', federation_path: ['moss'], federation_remaining_hops: 3 }
    expect(node.sent).toMatchObject(Array(2).fill({ to: 'a', body }))
    expect(node.plans[0]).toEqual({ targetCluster: 'fern', visitedNodes: ['me'], fun: 'f' })
    node.answer(refusal({ error: 'fabric_route_loop' }))
    expect(results).toEqual([{ error: 'fabric_route_loop' }])
  })

  it('takes no detour to another cluster, and says why there is no plan', async () => {
    const node = loneForwarder()
    node.world.detour = 'a'
    node.world.nextHop = 'a'
    const { results } = node.call(entryOn('far', 'fern'))
    await macroTurn()
    expect(results).toEqual([unsent('fern', 'no_fabric_path')])
  })
})

describe('the request for a call', () => {
  it('leaves the choice of the cluster to a hub', () => {
    const node = loneForwarder()
    node.world.hub = 'b'
    node.call(b)
    expect(node.sent[0]?.body.target_cluster).toBeNull()
  })

  it('carries the caller, the origin and the proof of the tenant, and is not bundled', () => {
    const node = loneForwarder({
      tenants: { prove: () => 'proof', holds: () => true },
      callerTrust: { namesCallers: true } as never,
    })
    const caller = { ...ownCaller('moss'), credential: 'pages', viewerTenant: 'acme' }
    const options = { caller, origin: { text: 'web shop' } as WorkOrigin }
    node.call(b, options)
    node.call(b, options)
    const metadata = { caller: ['pages'], origin: 'web shop', viewer_tenant: ['acme', 'proof'] }
    expect(node.sent).toMatchObject([{ headers: { metadata } }, { headers: { metadata } }])
  })

  it('shares a bundle only with calls for the same target and from the same origin', () => {
    const node = loneForwarder()
    node.world.detour = 'b'
    for (const target of [b, b, far, b]) node.call(target)
    node.call(b, { origin: { text: 'web' } as WorkOrigin })
    node.forwarder.flushCalls()
    expect(node.sent.map(({ body }) => [body.target_node, body.count])).toEqual([
      ['b', undefined],
      ['b', 2],
      ['far', undefined],
      ['b', undefined],
    ])
    expect(node.counts()).toEqual({ calls_sent: 5, calls_bundled: 2, calls_pending: 5 })
  })

  it('goes alone from 8 KiB of arguments, and does not overtake the calls before it', () => {
    const node = loneForwarder()
    // The brackets, the quotes and the empty named arguments add six characters.
    for (const size of [0, 0, 8_185, 8_186]) node.call(b, { command: { args: ['x'.repeat(size)] } })
    expect(node.sent.map(({ body }) => body.count)).toEqual([undefined, 2, undefined])
  })
})

describe('a call with partial results', () => {
  const report = { result: { first: 0, last: true, progress: null, parts: [1, 2] } }
  const following = (part: (value: unknown) => Promise<void>, takesParts = true) => ({
    reporter: { takesParts, part, progress() {} },
  })

  it('asks for 100 parts ahead, or none if the caller follows only progress', () => {
    const node = loneForwarder()
    for (const takesParts of [true, false]) node.call(b, following(macroTurn, takesParts))
    expect(node.sent.map(({ headers }) => headers.metadata.parts_ahead)).toEqual([100, 0])
  })

  it('fails if its answer arrives although parts are missing', async () => {
    const node = loneForwarder()
    const { results } = node.call(b, following(macroTurn))
    node.answer({ result: { ...report.result, first: 1, parts: [] } }, {}, ':parts')
    node.answer()
    await macroTurn()
    expect(results).toMatchObject([{ message: expect.stringContaining('were lost in transit') }])
  })

  it('acknowledges the parts along their path, and resolves only after they were consumed', async () => {
    const node = loneForwarder()
    const consumed = Promise.withResolvers<void>()
    const { results } = node.call(
      b,
      following(() => consumed.promise),
    )
    node.answer({ ...report, routing_path: ['me', 'a', 'x', 'b'] }, {}, ':parts')
    node.answer({ result: 'done' })
    await macroTurn()
    expect(results).toEqual([])
    consumed.resolve()
    await macroTurn()
    expect(results).toEqual(['done'])
    const request_id = `${node.sent[0]?.body.request_id}:room`
    const routing_path = ['b', 'x', 'a', 'me']
    expect(node.sent.slice(1)).toMatchObject([
      { to: 'a', body: { request_id, success: true, result: 2, reply_to: 'b', routing_path } },
    ])
    expect(node.counts()).toEqual({ calls_sent: 1, calls_answered: 1 })
    node.answer(report, {}, ':parts')
    expect(node.counts().late_answers).toBe(1)
  })

  it.each([
    ['a cancellation', [], { kind: 'rpc-cancel' }],
    ['a refusal of further parts', ['b'], { kind: 'rpc-response', result: null }],
  ])('stops its function with %s if a part cannot be passed on', async (_, old, body) => {
    const node = loneForwarder()
    node.world.old = new Set(old)
    const error = new Error('disconnected')
    const { results } = node.call(
      b,
      following(() => Promise.reject(error)),
    )
    node.answer(report, {}, ':parts')
    await macroTurn()
    expect(results).toEqual([error])
    expect(node.sent.slice(1)).toMatchObject([{ to: 'b', body }])
  })
})
