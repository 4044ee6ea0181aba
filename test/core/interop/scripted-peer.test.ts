/**
 * Tests one running node against a scripted peer that replays recorded messages of a Python node.
 * The tests cover both link directions, in virtual time.
 */
import { describe, expect, it } from 'vitest'
import { encodeJson } from '../../../src/core/wire/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { PEER_PORT, startBesidePeer } from './beside-peer.ts'
import { kindOf, problemsOf } from './reference-shape.ts'
import type { Heard, Json, ScriptedPeer } from './scripted-peer.ts'

const kinds = (heard: readonly Heard[]) => heard.map(({ frame }) => kindOf(frame as never))
const payload = (heard: Heard | undefined) =>
  (heard?.frame.payload as Json | undefined)?.payload as Json

/** Returns the last STATUS that the peer received. */
function lastStatus(peer: ScriptedPeer): {
  readonly metrics: Json
  readonly monitoring_url?: string
} {
  const told = peer.heard.findLast(({ frame }) => kindOf(frame as never) === 'server:STATUS')
  if (told === undefined) throw new Error('the peer was told no STATUS')
  return told.frame.server as { metrics: Json; monitoring_url?: string }
}

function expectReferenceShapes(peer: ScriptedPeer): void {
  const problems = peer.heard.flatMap(({ text }) => problemsOf(text))
  expect([...new Set(problems)]).toEqual([])
}

describe('a peer that replays recorded messages', () => {
  it('gets STATUS, then the acknowledgement, then a snapshot in reply to its STATUS', async () => {
    const { env, node, peer } = await startBesidePeer()
    await peer.dial(node.url)
    peer.say({ ...peer.status(), u: 'first' })
    await env.advance(200)
    const onDialed = peer.heard.filter((heard) => heard.onDialed)
    expect(kinds(onDialed).slice(0, 3)).toEqual([
      'server:STATUS',
      'response',
      'fabric-gossip:catalog_update',
    ])
    expect(onDialed[1]?.frame).toEqual({
      r: 'STATUS',
      error: null,
      u: 'first',
      intermediate_results: [],
      execution_summary: null,
    })
    expect(onDialed[2]?.frame.payload).toMatchObject({ ttl: 0, max_hops: 0, hop_count: 0 })
    expectReferenceShapes(peer)
  })

  it('gets STATUS first and then a snapshot from a node that dials it', async () => {
    const { env, peer } = await startBesidePeer({ peers: [`ws://127.0.0.1:${PEER_PORT}`] })
    await env.advance(1_000)
    const onAccepted = peer.heard.filter((heard) => !heard.onDialed)
    expect(kinds(onAccepted)[0]).toBe('server:STATUS')
    expect(kinds(onAccepted)).toContain('fabric-gossip:catalog_update')
    expect(kinds(onAccepted)).not.toContain('response')
    expectReferenceShapes(peer)
  })

  it('can also send requests, publications and subscriptions over the link that it accepted', async () => {
    const { env, node, peer } = await startBesidePeer({ peers: [`ws://127.0.0.1:${PEER_PORT}`] })
    node.register('add', (a: number, b: number) => a + b)
    const published: unknown[] = []
    node.subscribe(
      ['orders.#'],
      ({ text }) => void published.push((JSON.parse(text) as Json).payload),
    )
    await env.advance(1_000)
    const answerTo = (u: string) =>
      peer.heard.find(({ frame, onDialed }) => !onDialed && frame.u === u)?.frame

    peer.say(
      { role: 'rpc', u: 'r1', cmds: [{ name: 'sum', fun: 'add', args: [1, 2] }] },
      'accepted',
    )
    const pattern = { pattern: 'news.#', exact_match: false }
    const subscription = {
      subscription_id: 's1',
      patterns: [pattern],
      subscriber: 'peer',
      created_at: 1,
      get_backlog: false,
    }
    peer.say({ role: 'pubsub-subscribe', u: 'r2', subscription }, 'accepted')
    const message = {
      topic: 'orders.new',
      payload: 7,
      timestamp: env.clock.wall(),
      message_id: 'm1',
      publisher: 'peer',
    }
    peer.say({ role: 'pubsub-publish', u: 'r3', message }, 'accepted')
    await env.advance(1_000)
    expect(answerTo('r1')).toMatchObject({ r: { sum: 3 }, error: null })
    expect(answerTo('ack_r2')).toMatchObject({ success: true })
    expect(published).toEqual([7])

    const notifications = () =>
      peer.heard.filter(({ frame }) => frame.role === 'pubsub-notification').length
    node.publish('news.today', 'sun')
    await env.advance(100)
    expect(notifications()).toBe(1)
    peer.say({ role: 'pubsub-unsubscribe', u: 'r4', subscription_id: 's1' }, 'accepted')
    await env.advance(100)
    node.publish('news.today', 'rain')
    await env.advance(100)
    expect(notifications()).toBe(1)
  })

  it('relays functions of a disallowed cluster, and callers are told that this is why they are not found', async () => {
    const { env, node, peer } = await startBesidePeer({ peers: [`ws://127.0.0.1:${PEER_PORT}`] })
    await env.advance(1_000)
    const snapshot = peer.recorded('catalog-snapshot-functions', node.url)
    const delta = payload({ frame: snapshot } as Heard)
    const functions = (delta.functions as Json[]).map((entry) => ({
      ...entry,
      identity: { ...(entry.identity as Json), name: 'third.price' },
      cluster_id: 'third',
      node_id: 'ws://third:1',
    }))
    peer.say(
      { ...snapshot, payload: { ...(snapshot.payload as Json), payload: { ...delta, functions } } },
      'accepted',
    )
    await env.advance(500)
    expect(node.explain.function('third.price')).toMatchObject({
      verdict: 'blocked',
      reason: expect.stringContaining("offered by cluster 'third', which this node does not allow"),
    })
  })

  it('from another cluster is also held to the rules for calls over the link that it accepted', async () => {
    const { env, node, peer } = await startBesidePeer(
      {
        peers: [`ws://127.0.0.1:${PEER_PORT}`],
        federationConfig: {
          federationMode: 'explicit_bridging',
          explicitBridges: [{ remoteClusterId: 'elsewhere' }],
          securityPolicy: { blockedFunctionsCrossFederation: ['secret'] },
        },
      },
      { clusterId: 'elsewhere' },
    )
    let calls = 0
    node.register('secret', () => ++calls)
    await env.advance(1_000)
    peer.say({ role: 'rpc', u: 'r1', cmds: [{ name: 'x', fun: 'secret', args: [] }] }, 'accepted')
    await env.advance(100)
    const answer = peer.heard.find(({ frame }) => frame.u === 'r1')?.frame
    expect(answer).toMatchObject({
      r: null,
      error: { details: { reason: 'function_blocked', source_cluster: 'elsewhere' } },
    })
    expect(calls).toBe(0)
  })

  it('gets a STATUS with the measured values and nothing about absent systems, and its own STATUS is accepted', async () => {
    const { env, node, peer } = await startBesidePeer({ peers: [`ws://127.0.0.1:${PEER_PORT}`] })
    node.announceMonitoring('http://127.0.0.1:50001')
    await env.advance(1_000)
    peer.say(peer.recorded('catalog-snapshot-functions', node.url), 'accepted')
    peer.say({ role: 'telepathy' }, 'accepted')
    await env.advance(1_500)
    peer.say(peer.status(), 'accepted')
    await env.advance(500)

    const told = peer.heard.filter(
      (heard) => !heard.onDialed && kindOf(heard.frame as never) === 'server:STATUS',
    )
    const { metrics, monitoring_url } = lastStatus(peer)
    expect(monitoring_url).toBe('http://127.0.0.1:50001')
    // The peer has answered every STATUS except the last, and has sent two of its own plus two
    // other messages.
    const answers = told.length - 1
    expect(metrics).toEqual({
      messages_processed: answers + 4,
      rpc_responses_skipped: answers,
      server_messages: 2,
      other_messages: 2,
      route_metrics: {
        announcements_accepted: 0,
        announcements_rejected: 0,
        withdrawals_received: 0,
        withdrawals_applied: 0,
        hold_down_rejects: 0,
        suppression_rejects: 0,
        routes_purged: 0,
        rejection_reasons: {},
        routes_active_total: 0,
        destinations_tracked: 0,
        routes_per_destination: {},
        convergence_seconds_avg: 0,
        convergence_seconds_max: 0,
      },
    })
    expect(told.at(-1)?.text).toContain(
      '"convergence_seconds_avg":0.0,"convergence_seconds_max":0.0',
    )
    expectReferenceShapes(peer)
    expect(peer.links).toBe(1)
    const [listed] = node.listPeers()
    expect(JSON.parse(encodeJson(listed))).toMatchObject({
      url: peer.url,
      status: 'ok',
      load: { status: 'ok', active_clients: 1, load_score: 1 },
    })
  })

  it('gets the queue counters in the STATUS of a node with queues, with floats written as floats, and is listed correctly', async () => {
    const { env, node, peer } = await startBesidePeer({
      enableDefaultQueue: true,
      peers: [`ws://127.0.0.1:${PEER_PORT}`],
    })
    await env.advance(500)
    peer.say(peer.recorded('catalog-snapshot-functions', node.url), 'accepted')
    peer.say(peer.status(), 'accepted')
    const { queues } = node
    await addQueue(node, 'jobs')
    queues?.get('jobs')?.subscribe({ subscriberId: 's', topicPattern: '#', deliver: () => {} })
    await queues?.sendAnywhere('jobs', 1, { topic: 't' })
    await env.advance(1_500)
    const { metrics } = lastStatus(peer)
    expect(metrics.queue_metrics).toEqual({
      total_queues: 1,
      total_messages_sent: 1,
      total_messages_received: 1,
      total_messages_acknowledged: 1,
      total_messages_failed: 0,
      active_subscriptions: 1,
      success_rate: 1,
    })
    expect(metrics.route_metrics).toMatchObject({ routes_active_total: 0 })
    const told = peer.heard
      .filter(({ frame }) => kindOf(frame as never) === 'server:STATUS')
      .at(-1)?.text
    expect(told).toContain('"success_rate":1.0}')
    const nodes = peer.heard.flatMap(
      ({ frame }) =>
        ((frame.payload as Json | undefined)?.payload as { nodes?: Json[] } | undefined)?.nodes ??
        [],
    )
    expect(nodes.find(({ node_id }) => node_id === node.url)).toMatchObject({
      capabilities: ['queue', 'rpc'],
    })
    expectReferenceShapes(peer)
    expect(JSON.parse(encodeJson(node.listPeers()))).toMatchObject([
      { url: peer.url, load: { load_score: 1 } },
    ])
  })

  it('gets one STATUS per round as the formula prescribes: every half second with one peer and a gossip interval of 0.5 s', async () => {
    const { env, peer } = await startBesidePeer({ peers: [`ws://127.0.0.1:${PEER_PORT}`] })
    const statuses = () =>
      peer.heard.filter(({ frame }) => kindOf(frame as never) === 'server:STATUS').length
    await env.advance(5_000)
    const before = statuses()
    await env.advance(10_000)
    expect(statuses() - before).toBe(20)
  })

  it('gets metrics about the routes that it announced', async () => {
    const { env, node, peer } = await startBesidePeer(
      {
        peers: [`ws://127.0.0.1:${PEER_PORT}`],
        federationConfig: { federationMode: 'permissive_bridging' },
      },
      { clusterId: 'elsewhere' },
    )
    await env.advance(1_000)
    peer.say(peer.recorded('route-advertisement', node.url), 'accepted')
    await env.advance(1_000)
    expect(lastStatus(peer).metrics.route_metrics).toMatchObject({
      announcements_accepted: 1,
      routes_active_total: 1,
      routes_per_destination: { elsewhere: 1 },
    })
    expectReferenceShapes(peer)
  })

  it('joins, gossips, calls, is called and leaves', async () => {
    const { env, node, peer } = await startBesidePeer({}, {}, (own) =>
      own.register('whoami_q', () => 'q'),
    )
    await peer.dial(node.url)
    peer.say(peer.status())
    peer.say(peer.recorded('catalog-snapshot-functions'))
    await env.advance(1_000)
    expect(node.listPeers().map(({ url }) => url)).toEqual([peer.url])

    // The peer calls a function of the node over the link that the peer dialled.
    peer.say(peer.recorded('rpc-request'))
    await env.advance(100)
    const response = peer.heard.find(
      ({ frame }) => kindOf(frame as never) === 'fabric-message:rpc:rpc-response',
    )
    expect(payload(response)).toMatchObject({ success: true, result: 'q', responder: node.url })

    // The node calls a function that the peer announced, and the peer runs it.
    const calling = node.call('whoami_p')
    await env.advance(100)
    const request = peer.heard.find(
      ({ frame }) => kindOf(frame as never) === 'fabric-message:rpc:rpc-request',
    )
    expect(payload(request)).toMatchObject({
      command: 'whoami_p',
      target_node: peer.url,
      reply_to: node.url,
    })
    const answer = peer.recorded('rpc-response')
    const id = payload(request).request_id as string
    const inner = answer.payload as Json
    peer.say({
      ...answer,
      payload: {
        ...inner,
        message_id: id,
        payload: { ...(inner.payload as Json), request_id: id },
        headers: { ...(inner.headers as Json), correlation_id: id },
      },
    })
    await env.advance(100)
    expect(await calling).toBe('p')

    // Publications reach the peer once it has subscribed, and its own publications reach
    // subscribers on the node.
    const got: string[] = []
    node.subscribe(['p2p.#'], (message) => void got.push(message.text))
    peer.say(peer.recorded('catalog-topic'))
    peer.say(peer.recorded('pubsub-broadcast'))
    await env.advance(1_000)
    node.publish('p2p.there', { x: 2 })
    await env.advance(100)
    expect(got[0]).toContain('"payload":{"x":1}')
    const publications = peer.heard.filter(({ frame }) =>
      kindOf(frame as never).startsWith('fabric-message:pubsub'),
    )
    expect(publications).toHaveLength(1)

    // The peer leaves, and is refused until its grace period is over.
    peer.say(peer.recorded('goodbye'))
    await env.advance(500)
    expect(
      peer.heard.at(-1)?.frame.r ?? peer.heard.find(({ frame }) => frame.r === 'GOODBYE_PROCESSED'),
    ).toBeDefined()
    expect(node.listPeers()).toEqual([])
    expect(peer.links).toBe(0)
    expectReferenceShapes(peer)
  })

  it('keeps its links through five idle minutes with the default gossip interval', async () => {
    const { env, node, peer } = await startBesidePeer({
      gossipInterval: 5,
      peers: [`ws://127.0.0.1:${PEER_PORT}`],
    })
    await peer.dial(node.url)
    peer.say(peer.status())
    await env.advance(2_000)
    const linksBefore = peer.links
    // The Python implementation keeps the links that it dialled alive by sending STATUS.
    const stop = env.timers.every(5_000, () => peer.say(peer.status(), 'dialed'))
    await env.advance(300_000)
    stop()
    expect(peer.links).toBe(linksBefore)
    expect(peer.closes).toEqual([])
    expectReferenceShapes(peer)
  })

  it('gets no frame over 1 MiB on a link that it dialled, even if there are 5,000 functions to announce', async () => {
    const { env, node, peer } = await startBesidePeer({}, {}, (own) => {
      for (let i = 0; i < 5_000; i++) own.register(`bulk.f${i}`, () => i)
    })
    await peer.dial(node.url)
    peer.say(peer.status())
    await env.advance(10_000)
    expect(Math.max(...peer.heard.map(({ text }) => Buffer.byteLength(text)))).toBeLessThan(
      1024 * 1024,
    )
    const told = new Set<string>()
    for (const { frame } of peer.heard) {
      const delta = (frame.payload as Json | undefined)?.payload as
        | { functions?: { identity: { name: string } }[] }
        | undefined
      for (const { identity } of delta?.functions ?? []) told.add(identity.name)
    }
    expect([...told].filter((name) => name.startsWith('bulk.'))).toHaveLength(5_000)
    expect(peer.closes).toEqual([])
  })

  it('is refused if it belongs to a foreign cluster, and nothing about it is kept', async () => {
    const { env, node, peer } = await startBesidePeer({}, { clusterId: 'elsewhere' })
    await peer.dial(node.url)
    peer.say(peer.status())
    peer.say(peer.recorded('catalog-snapshot-functions'))
    await env.advance(500)
    expect(peer.heard.find(({ frame }) => frame.error)?.frame.error).toMatchObject({
      code: 1003,
      message: expect.stringContaining('cluster_id mismatch'),
    })
    expect(peer.links).toBe(0)
    expect(node.listPeers()).toEqual([])
  })

  it('has its unreadable messages counted and skipped, and keeps its link', async () => {
    const { env, node, peer } = await startBesidePeer()
    await peer.dial(node.url)
    peer.say(peer.status())
    await env.advance(200)
    const strange = peer.recorded('catalog-node')
    peer.say({ ...strange, payload: { ...(strange.payload as Json), message_type: 'telepathy' } })
    peer.say({ role: 'fabric-message', payload: { message_id: 'x' } })
    await env.advance(200)
    expect(peer.links).toBe(1)
    expect(node.snapshot().fabric?.gossip.unreadable_messages).toBe(1)
    expect(node.snapshot().reach?.malformed).toBe(1)
  })
  it('gets an answer with its own headers and the path of the request when it calls over a link that it dialled', async () => {
    const { env, node, peer } = await startBesidePeer({}, {}, (own) =>
      own.register('whoami_q', () => 'q'),
    )
    await peer.dial(node.url)
    peer.say(peer.status())
    await env.advance(200)
    const request = peer.recorded('rpc-request')
    const envelope = request.payload as Json
    const asked = envelope.payload as Json
    peer.say({
      ...request,
      payload: {
        ...envelope,
        payload: {
          ...asked,
          command: 'echo',
          function_id: null,
          version_constraint: null,
          args: ['hello'],
          kwargs: {},
          reply_to: peer.url,
        },
        headers: { ...(envelope.headers as Json), routing_path: [peer.url] },
      },
    })
    await env.advance(200)
    const answer = peer.heard.find(
      ({ frame }) => kindOf(frame as never) === 'fabric-message:rpc:rpc-response',
    )?.frame.payload as Json
    expect(answer.message_id).toBe(envelope.message_id)
    expect(answer.headers).toMatchObject({ routing_path: [node.url] })
    expect(answer.payload).toMatchObject({
      request_id: asked.request_id,
      success: true,
      result: 'hello',
      routing_path: [peer.url, node.url],
    })
    expectReferenceShapes(peer)
  })
})
