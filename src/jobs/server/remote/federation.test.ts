import { describe, expect, it } from 'vitest'
import { createTestRouter } from '../../../../test/support/message-router.ts'
import { createQueues, type Queue } from '../../../../test/support/queues.ts'
import type { CatalogChange } from '../../../cluster/fabric/index.ts'
import { createVirtualEnv, macroTurn } from '../../../core/base/index.ts'
import { TopicExchange } from '../../../core/pubsub/index.ts'
import { type FabricMessage, type QueueEntry, RawJson } from '../../../core/wire/index.ts'
import { openMemoryStorage } from '../../storage/index.ts'
import {
  type QueueAck,
  type QueueRequest,
  type QueueSubscribe,
  queuePayloads,
} from '../../wire/index.ts'
import { QUEUES_PRESETS } from '../front/config.ts'
import type { LocalCatalogDeps } from '../registry/local-catalog.ts'
import { QueueFederation, type RemoteSendInit } from './federation.ts'

const SELF = 'ws://self:1'
const NEAR = 'ws://near:1'
const FAR = 'ws://far:1'

/** A node of the cluster `home` with links to NEAR, of its own cluster, and FAR, of `away`. */
function setUp(entries: QueueEntry[] = [], storage?: LocalCatalogDeps['storage']) {
  const suspected = new Set<string>()
  const env = createVirtualEnv({ seed: 1 })
  const exchange = new TopicExchange(env, {
    backlog: { bytesMax: 0, retentionSeconds: 0, messagesPerTopicMax: 0 },
    subscriptionsPerOwnerMax: 10,
  })
  const queues = createQueues(
    { clusterId: 'home', env, exchange, storage },
    QUEUES_PRESETS.reliable,
  )
  const linked = new Set([NEAR, FAR])
  const known = new Set([NEAR, FAR])
  let heard: ((change: CatalogChange) => void) | undefined
  const { deliver, router, sent } = createTestRouter({
    ...{
      env,
      nodeId: SELF,
      clusterId: 'home',
      isConnected: (id) => linked.has(id),
      allowsCluster: (cluster) => cluster === 'away',
    },
    nextHop: (_target, visited, cluster) =>
      cluster === 'away' && linked.has(FAR) && !visited.includes(FAR) ? FAR : undefined,
  })
  const federation = new QueueFederation({
    env,
    clusterId: 'home',
    ownNames: {
      has: (name) => entries.some((one) => one.queue_name === name && one.cluster_id === 'home'),
    },
    queues: queues.registry,
    catalog: {
      queues: (name, cluster) =>
        entries.filter(
          ({ cluster_id, queue_name }) =>
            queue_name === name && (cluster === undefined || cluster_id === cluster),
        ),
      list: () => entries,
      node: (id) => (known.has(id) ? {} : undefined),
      isVersioned: (id) => id === FAR,
      observe(observer) {
        heard = observer
        return () => {
          heard = undefined
        }
      },
    },
    fabric: {
      nodeId: SELF,
      router,
      nodeProblem: (id) =>
        suspected.has(id) ? { code: 'node_disconnected', text: 'is disconnected' } : undefined,
      siblings: () => [NEAR].filter((id) => linked.has(id)),
      links: { isConnected: (id) => linked.has(id), has: () => true },
      allowsCluster: (cluster) => cluster === 'away',
      refusalOf: (cluster) => (cluster === 'barred' ? 'function_blocked' : undefined),
    },
    knowsCluster: (id) => id === 'shut',
    claim: () => {},
    absent: () => [],
  })
  const hear = (
    from: string,
    payload: Parameters<typeof queuePayloads.encode>[0] | RawJson,
    more: Partial<FabricMessage['headers']> = {},
  ) =>
    deliver((...args) => federation.receive(...args), from, {
      message_id: 'm',
      topic: 't',
      message_type: 'queue',
      delivery: 'at_least_once',
      payload: payload instanceof RawJson ? payload : queuePayloads.encode(payload),
      timestamp: 0,
      headers: {
        correlation_id: 'm',
        source_cluster: 'away',
        target_cluster: 'home',
        routing_path: [from],
        federation_path: ['away'],
        hop_budget: 5,
        priority: 'normal',
        metadata: new RawJson('{}'),
        ...more,
      },
    })
  /** The catalog changes: a node goes, or queues come. */
  const change = ({
    gone = [],
    queues: come = [],
  }: {
    gone?: readonly string[]
    queues?: readonly QueueEntry[]
  }) => {
    entries.push(...come)
    for (const node of gone) known.delete(node)
    const delta = {
      node_removals: gone.map((node_id) => ({ node_id })),
      queue_removals: [],
      queues: come,
    }
    heard?.({ delta } as unknown as CatalogChange)
  }
  /** What was sent, decoded. */
  const payloads = () =>
    sent.map(({ message }) => message.payload.parse() as Readonly<Record<string, unknown>>)
  return { change, env, federation, queues, sent, linked, hear, payloads, suspected }
}

const request: QueueRequest = {
  kind: 'queue_request',
  request_id: 'r1',
  queue_name: 'jobs',
  topic: 't',
  payload: new RawJson('1.0'),
  delivery_guarantee: 'at_least_once',
  source_cluster: 'away',
  target_cluster: 'home',
  subscription_id: null,
  subscriber_id: null,
  ack_token: 'token',
  required_cluster_acks: 1,
  options: {
    priority: 0,
    delay_seconds: 0,
    visibility_timeout_seconds: null,
    max_retries: null,
    acknowledgment_timeout_seconds: null,
    required_acknowledgments: null,
    headers: {},
  },
  created_at: 0,
}
const subscribe: QueueSubscribe = {
  kind: 'queue_subscribe',
  subscription_id: 's1',
  subscriber_id: 's',
  queue_pattern: '*',
  topic_pattern: '#',
  delivery_guarantee: 'at_least_once',
  auto_acknowledge: true,
  source_cluster: 'away',
  target_cluster: 'home',
  created_at: 0,
}
const ackOf = (token: string): QueueAck => ({
  kind: 'queue_ack',
  ack_token: token,
  message_id: 'r',
  acknowledging_cluster: 'away',
  acknowledging_subscriber: '',
  success: true,
  error_message: null,
  ack_timestamp: 0,
})
const entry = (
  queue_name: string,
  node_id: string,
  cluster_id: string,
  health: QueueEntry['health'] = 'healthy',
): QueueEntry => ({
  queue_name,
  node_id,
  cluster_id,
  delivery_guarantees: [],
  health,
  current_subscribers: 0,
  metadata: {},
  scope: 'zone',
  tags: [],
  advertised_at: 0,
  ttl_seconds: 30,
})

describe('what comes in about queues', () => {
  it('is skipped and counted when nobody can read it, waits for it, or it has been here', () => {
    const { federation, hear, queues } = setUp()
    queues.create('jobs')
    hear(FAR, new RawJson('{"kind":"queue_gossip"}'))
    hear(FAR, new RawJson('7'))
    hear(FAR, new RawJson('{"kind":nonsense}'))
    hear(FAR, ackOf(`unknown@${SELF}`))
    hear(FAR, ackOf('unknown@ws://nobody:1'))
    hear(FAR, request, { routing_path: [SELF, FAR] })
    expect(federation.snapshot()).toMatchObject({
      malformed: 3,
      late_acknowledgments: 2,
      returned: 1,
      requests_enqueued: 0,
    })
  })

  it('stops here when no way leads on', () => {
    const { federation, hear, linked, sent } = setUp()
    hear(NEAR, request, { target_cluster: 'away', source_cluster: 'home' })
    expect(sent).toMatchObject([
      {
        to: FAR,
        message: { headers: { routing_path: [NEAR, SELF], federation_path: ['away', 'home'] } },
      },
    ])
    linked.delete(FAR)
    hear(NEAR, request, { target_cluster: 'away', source_cluster: 'home' })
    hear(NEAR, request, { target_cluster: 'mars' })
    hear(NEAR, request, { target_cluster: 'away', routing_path: ['a', 'b', 'c', 'd', 'e', NEAR] })
    expect(federation.snapshot()).toMatchObject({ passed_on: 1, stopped: 3 })
  })

  it('goes on to the node of this cluster that has the queue, by name of the node', () => {
    const { hear, sent } = setUp([entry('jobs', NEAR, 'home')])
    hear(FAR, request)
    expect(sent).toMatchObject([
      { to: NEAR, message: { headers: { metadata: { text: `{"target_node":"${NEAR}"}` } } } },
    ])
  })

  it('goes on to the node of this cluster that waits for it: by the id, or else to all that are linked', () => {
    const { federation, hear, linked, sent } = setUp()
    hear(FAR, ackOf(`t@${NEAR}`))
    hear(FAR, ackOf('made by a Python node'))
    hear(FAR, { ...request, subscription_id: `s@${NEAR}`, ack_token: null })
    expect(sent.map(({ to, message }) => [to, message.headers.metadata.text])).toEqual(
      Array.from({ length: 3 }, () => [NEAR, `{"target_node":"${NEAR}"}`]),
    )
    // It was for this node by name: nobody else is asked.
    hear(NEAR, ackOf('t'), { metadata: new RawJson(`{"target_node":"${SELF}"}`) })
    linked.clear()
    hear(FAR, ackOf(`t@${NEAR}`))
    expect(federation.snapshot()).toMatchObject({ passed_on: 3, late_acknowledgments: 2 })
  })

  it('is refused when it comes from a cluster that may not use queues here', () => {
    const { federation, hear, payloads, queues } = setUp()
    queues.create('jobs')
    hear(FAR, request, { source_cluster: 'barred' })
    hear(FAR, subscribe, { source_cluster: 'barred' })
    expect(payloads()).toMatchObject([
      {
        kind: 'queue_ack',
        success: false,
        error_message: expect.stringContaining('refuses queue_send'),
      },
    ])
    expect(queues.get('jobs')).toMatchObject({ subscriptionCount: 0 })
    expect(federation.snapshot()).toMatchObject({
      requests_refused: 2,
      requests_enqueued: 0,
      remote_subscriptions: 0,
    })
  })

  it('is refused for a guarantee or options that make no sense, by an answer', () => {
    const { hear, queues, sent } = setUp()
    queues.create('jobs')
    hear(FAR, { ...request, options: { ...request.options, delay_seconds: -1 } })
    const answer = JSON.parse(sent[0]?.message.payload.text ?? '') as QueueAck
    expect(answer).toMatchObject({
      success: false,
      ack_token: 'token',
      error_message: expect.stringContaining('delay_seconds'),
    })
  })

  it('reaches every node of this cluster with a matching queue when it is for the whole cluster', () => {
    const { hear, sent } = setUp([
      entry('jobs', NEAR, 'home'),
      entry('jobs2', NEAR, 'home'),
      entry('far', FAR, 'away'),
    ])
    hear(FAR, subscribe)
    expect(sent.map(({ to }) => to)).toEqual([NEAR])
    hear(
      FAR,
      { ...subscribe, subscription_id: 's2' },
      { metadata: new RawJson(`{"target_node":"${SELF}","acknowledges":true}`) },
    )
    expect(sent).toHaveLength(1)
  })

  it('does not let another node take over a subscription, or end it', () => {
    const { federation, hear, queues } = setUp()
    queues.create('jobs')
    hear(FAR, subscribe)
    hear(FAR, subscribe)
    hear(NEAR, subscribe)
    hear(NEAR, { ...subscribe, kind: 'queue_unsubscribe' })
    expect(federation.snapshot()).toMatchObject({
      remote_subscriptions: 1,
      subscriptions_refused: 1,
    })
    expect(queues.get('jobs')?.subscriptionCount).toBe(1)
    hear(FAR, { ...subscribe, kind: 'queue_unsubscribe' })
    expect(queues.get('jobs')?.subscriptionCount).toBe(0)
  })
})

describe('a subscriber on another node', () => {
  const acknowledging = { metadata: new RawJson(`{"target_node":"${SELF}","acknowledges":true}`) }
  /** It has one message of `jobs`. */
  async function served() {
    const all = setUp()
    all.queues.create('jobs', { max_retries: 0 })
    all.hear(FAR, subscribe, acknowledging)
    const queue = all.queues.get('jobs') as Queue
    queue.send('t', new RawJson('1'), 'at_least_once')
    await all.env.advance(0)
    const { ack_token: token } = all.payloads()[0] as { ack_token: string }
    return { ...all, queue, token }
  }

  it('acknowledges a message, or gives it back with a reason', async () => {
    const { env, federation, hear, payloads, queue, token } = await served()
    expect(queue.statistics()).toMatchObject({
      messages_acknowledged: 0,
      current_in_flight_count: 1,
    })
    hear(FAR, ackOf(token))
    expect(queue.statistics()).toMatchObject({
      messages_acknowledged: 1,
      current_in_flight_count: 0,
    })
    queue.send('t', new RawJson('2'), 'at_least_once')
    await env.advance(0)
    const { ack_token } = payloads()[1] as { ack_token: string }
    hear(FAR, { ...ackOf(ack_token), success: false, error_message: 'no paper' })
    expect(queue.deadLetters()).toMatchObject([{ detail: 'no paper' }])
    expect(federation.snapshot()).toMatchObject({ deliveries_sent: 2, late_acknowledgments: 0 })
  })

  it('is forgotten when its node goes, and what it had is for others at once', async () => {
    const { change, federation, queue, queues } = await served()
    change({ gone: [NEAR] })
    expect(federation.snapshot().remote_subscriptions).toBe(1)
    change({ gone: [FAR] })
    expect(federation.snapshot().remote_subscriptions).toBe(0)
    expect(queue.subscriptionCount).toBe(0)
    expect(queue.statistics()).toMatchObject({ current_in_flight_count: 0, dead_letters: 1 })
    expect(queues.create('later')).toBe(true)
    expect(queues.get('later')?.subscriptionCount).toBe(0)
  })

  it('that cannot be reached keeps its subscription while its node is known', async () => {
    const { change, env, federation, linked, queue } = await served()
    linked.delete(FAR)
    queue.send('t', new RawJson('2'), 'at_least_once')
    await env.advance(0)
    expect(federation.snapshot().remote_subscriptions).toBe(1)
    change({ gone: [] })
    expect(queue.deadLetters()).toMatchObject([
      { detail: expect.stringContaining('fabric_queue_send_failed') },
    ])
  })

  it('hears queues that are made later, and leaves nothing when this node stops', async () => {
    const { env, federation, queue, queues } = await served()
    queues.create('more')
    expect(queues.get('more')?.subscriptionCount).toBe(1)
    queues.remove('more')
    federation.close()
    expect(queue.subscriptionCount).toBe(0)
    queues.close()
    expect(env.pendingTimers).toBe(0)
  })
})

describe('a subscription', () => {
  it('gets what the queues of other nodes send it, says what became of it, and nothing once it has ended', async () => {
    const { env, federation, hear, payloads, sent } = setUp()
    const got: unknown[] = []
    const id = federation.subscriptions.subscribe({
      subscriberId: 's',
      queuePattern: '*',
      deliver({ payload }) {
        got.push(payload.text)
        if (payload.text === '2') throw new Error('no paper')
      },
    })
    const delivery = (text: string) => ({
      ...request,
      subscription_id: id,
      payload: new RawJson(text),
    })
    for (const text of ['1', '2']) {
      hear(FAR, delivery(text))
      await env.advance(0)
    }
    federation.subscriptions.unsubscribe(id)
    sent.length =
      sent.findLastIndex(({ message }) => message.payload.text.includes('queue_ack')) + 1
    hear(FAR, delivery('3'))
    await env.advance(0)
    expect(got).toEqual(['1', '2'])
    expect(payloads().map(({ success, error_message }) => [success, error_message])).toEqual([
      [true, null],
      [false, 'Error: no paper'],
      [false, 'the subscription has ended'],
    ])
  })

  it('reaches nodes that announce a matching queue later, and again one that comes back or could not be reached', async () => {
    const { change, env, federation, linked, queues, sent } = setUp()
    federation.subscriptions.subscribe({
      subscriberId: 's',
      queuePattern: 'jobs',
      deliver: () => {},
    })
    queues.create('jobs')
    expect(queues.get('jobs')?.subscriptionCount).toBe(1)
    change({ queues: [entry('other', NEAR, 'home'), entry('jobs', FAR, 'away')] })
    await env.advance(0)
    expect(sent.map(({ to }) => to)).toEqual([FAR])
    federation.linkMade(NEAR)
    federation.linkMade(FAR)
    await env.advance(0)
    expect(sent.map(({ to }) => to)).toEqual([FAR, FAR])
    linked.delete(NEAR)
    change({ queues: [entry('jobs', NEAR, 'home')] })
    await env.advance(0)
    linked.add(NEAR)
    await env.advance(4_999)
    expect(sent).toHaveLength(2)
    await env.advance(1)
    expect(sent.map(({ to }) => to)).toEqual([FAR, FAR, NEAR])
    federation.close()
    expect(queues.get('jobs')?.subscriptionCount).toBe(0)
    expect(env.pendingTimers).toBe(0)
  })

  it('is sent to a node once, however many of its queues match', () => {
    const { federation, payloads } = setUp([
      entry('ev1', FAR, 'away'),
      entry('ev2', FAR, 'away'),
      entry('other', FAR, 'away'),
    ])
    federation.subscriptions.subscribe({
      subscriberId: 's',
      queuePattern: 'ev*',
      deliver: () => {},
    })
    expect(payloads()).toMatchObject([
      { kind: 'queue_subscribe', queue_pattern: 'ev*', target_cluster: 'away' },
    ])
  })

  it('that a queue of this node does not take is none, and leaves nothing behind', () => {
    const { env, federation, queues, sent } = setUp([entry('jobs', FAR, 'away')])
    queues.create('first')
    queues.create('full')
    for (let n = 0; n < 10_000; n++)
      queues.get('full')?.subscribe({ subscriberId: 's', topicPattern: 'x' })
    const init = { subscriberId: 's', queuePattern: '*', deliver: () => {} }
    expect(() => federation.subscriptions.subscribe(init)).toThrow(
      'queue full has reached its limit of 10000 subscriptions',
    )
    expect(federation.snapshot().active_subscriptions).toBe(0)
    expect(queues.get('first')?.subscriptionCount).toBe(0)
    expect(sent).toEqual([])
    expect(env.pendingTimers).toBe(0)
  })

  it('is repeated now and then until it ends, and nodes recognise the repeat', async () => {
    const { env, federation, sent } = setUp([
      entry('jobs', FAR, 'away'),
      entry('jobs', NEAR, 'home'),
    ])
    const id = federation.subscriptions.subscribe({
      subscriberId: 's',
      queuePattern: 'jobs',
      deliver: () => {},
    })
    expect(sent.map(({ to }) => to)).toEqual([FAR, NEAR])
    await env.advance(60_000)
    expect(sent.map(({ to }) => to)).toEqual([FAR, NEAR, FAR])
    expect(federation.subscriptions.unsubscribe(id)).toBe(true)
    expect(sent.slice(3).map(({ message }) => JSON.parse(message.payload.text).kind)).toEqual([
      'queue_unsubscribe',
      'queue_unsubscribe',
    ])
    expect(env.pendingTimers).toBe(0)
  })
})

describe('a message', () => {
  it('has the id in the queue its sender got, and is taken once under it, whoever repeats it', async () => {
    const { federation, hear, queues, sent } = setUp()
    queues.create('jobs')
    queues.create('other')
    hear(FAR, request)
    hear(FAR, request)
    expect(queues.get('jobs')?.statistics()).toMatchObject({ current_queue_size: 1 })
    expect(await queues.get('jobs')?.receive({ subscriberId: 'w' })).toMatchObject([
      { message_id: 'r1' },
    ])
    hear(FAR, { ...request, queue_name: 'other' })
    expect(await queues.get('other')?.receive({ subscriberId: 'w' })).toMatchObject([
      { message_id: 'r1' },
    ])

    expect(await federation.send('jobs', 1, { messageId: 'mine' })).toMatchObject({
      success: true,
      message_id: 'mine',
    })
    expect(await federation.send('jobs', 1, { messageId: 'mine' })).toMatchObject({
      success: true,
      message_id: 'mine',
      delivered_to: ['home'],
    })
    hear(NEAR, { ...request, request_id: 'mine', source_cluster: 'home' })
    expect(federation.snapshot()).toMatchObject({ requests_enqueued: 2, requests_duplicate: 3 })
    expect(queues.get('jobs')?.statistics()).toMatchObject({
      messages_sent: 2,
      current_queue_size: 1,
    })
    await expect(federation.send('jobs', 1, { messageId: 'a b' })).rejects.toThrow(
      'message_id must be 1 to 128 visible ASCII characters',
    )
    sent.length = 0
    hear(FAR, { ...request, request_id: 'x'.repeat(1_000) })
    expect(JSON.parse(sent[0]?.message.payload.text ?? '')).toMatchObject({
      success: false,
      error_message: expect.stringContaining('request_id'),
    })
  })

  it('is taken once if it is repeated while the disk stores it, and each request is answered then', async () => {
    const storage = openMemoryStorage()
    const disk = Promise.withResolvers<void>()
    const add: typeof storage.queues.add = (...args) =>
      disk.promise.then(() => storage.queues.add(...args))
    const kept = { ...storage, queues: { ...storage.queues, add } }
    const { federation, hear, payloads, queues } = setUp([], () => kept)
    queues.create('jobs')
    hear(FAR, request)
    hear(FAR, { ...request, ack_token: 'again' })
    await macroTurn()
    expect(payloads()).toEqual([])
    disk.resolve()
    await macroTurn()
    expect(payloads()).toMatchObject([
      { ack_token: 'token', success: true },
      { ack_token: 'again', success: true },
    ])
    expect(queues.get('jobs')?.statistics().current_queue_size).toBe(1)
    expect(federation.snapshot()).toMatchObject({ requests_enqueued: 1, requests_duplicate: 1 })
  })

  it('that was refused is tried again when it is repeated, whether a client or another node repeats it', async () => {
    const { federation, hear, queues } = setUp()
    queues.create('jobs', { max_size: 1 })
    const queue = queues.get('jobs') as Queue
    queue.send('t', new RawJson('0'), 'at_least_once')
    expect(await federation.send('jobs', 1, { messageId: 'mine' })).toMatchObject({
      success: false,
    })
    hear(FAR, request)
    for (const { message_id } of await queue.receive({ subscriberId: 'w' }))
      queue.acknowledge(message_id, 'w')
    expect(await federation.send('jobs', 1, { messageId: 'mine' })).toMatchObject({ success: true })
    expect(await queue.receive({ subscriberId: 'w' })).toMatchObject([{ message_id: 'mine' }])
    queue.acknowledge('mine', 'w')
    hear(FAR, request)
    expect(await queue.receive({ subscriberId: 'w' })).toMatchObject([{ message_id: 'r1' }])
  })

  it('does not take the place of another of its id', async () => {
    const { hear, queues } = setUp()
    queues.create('jobs')
    hear(FAR, request)
    hear(FAR, { ...request, source_cluster: 'elsewhere' })
    const got = (await queues.get('jobs')?.receive({ subscriberId: 'w', max: 5 })) ?? []
    expect(new Set(got.map(({ message_id }) => message_id)).size).toBe(2)
    for (const { message_id } of got)
      expect(queues.get('jobs')?.acknowledge(message_id, 'w')).toBe(true)
  })
})

describe('a send', () => {
  it('prefers this cluster, then the healthy, then goes by cluster and node', () => {
    const { federation } = setUp([
      entry('a', FAR, 'away'),
      entry('a', NEAR, 'home', 'degraded'),
      entry('b', 'ws://z:1', 'away'),
      entry('b', FAR, 'away', 'degraded'),
      entry('b', 'ws://y:1', 'away'),
      entry('c', 'ws://m:1', 'mars'),
    ])
    expect([
      federation.directory.find('a')?.node_id,
      federation.directory.find('b')?.node_id,
      federation.directory.find('c'),
    ]).toEqual([NEAR, 'ws://y:1', undefined])
  })

  it('is refused while too many wait for their acknowledgement', async () => {
    const { federation } = setUp([entry('jobs', FAR, 'away')])
    for (let i = 0; i < 10_000; i++) void federation.send('jobs', i)
    expect(await federation.send('jobs', 'one more')).toMatchObject({
      success: false,
      error_message: expect.stringContaining('10000 sends are already waiting'),
    })
    expect(federation.snapshot()).toMatchObject({ sends_refused: 1, sends_pending: 10_000 })
    federation.close()
    expect(federation.snapshot()).toMatchObject({ sends_pending: 0 })
  })

  it('is given up at once when it must not be repeated, and after its retries otherwise', async () => {
    const { env, federation, linked } = setUp([entry('jobs', FAR, 'away')])
    linked.clear()
    const once = federation.send('jobs', 1, { guarantee: 'fire_and_forget' })
    const often = federation.send('jobs', 2, { options: { max_retries: 2 } })
    await env.advance(1_000)
    expect(await once).toMatchObject({ success: false, error_message: 'fabric_queue_send_failed' })
    expect(federation.snapshot()).toMatchObject({ sends_pending: 1, sends_repeated: 1 })
    await env.advance(10_000)
    expect(await often).toMatchObject({ success: false, error_message: 'fabric_queue_send_failed' })
    expect(federation.snapshot()).toMatchObject({
      sends_pending: 0,
      sends_repeated: 2,
      failed_deliveries: 2,
    })
  })

  it('leaves nobody waiting for its queue when the node stops', async () => {
    const { change, env, federation } = setUp()
    const answers: boolean[] = []
    void federation.directory.appears('jobs', 300_000).then((isThere) => answers.push(isThere))
    federation.close()
    expect(env.pendingTimers).toBe(0)
    change({ queues: [entry('jobs', FAR, 'away')] })
    await macroTurn()
    // No answer: whatever waits goes on when the node starts again.
    expect(answers).toEqual([])
  })

  it('is repeated under the same id when nobody answers', async () => {
    const { env, federation, hear, sent } = setUp([entry('jobs', FAR, 'away')])
    const sending = federation.send('jobs', 1)
    await env.advance(60_000)
    expect(sent).toHaveLength(2)
    expect(new Set(sent.map(({ message }) => message.message_id)).size).toBe(1)
    const { ack_token } = JSON.parse(sent[1]?.message.payload.text ?? '') as { ack_token: string }
    hear(FAR, ackOf(ack_token))
    expect(await sending).toMatchObject({ success: true, delivered_to: ['away'] })
    federation.close()
    expect(env.pendingTimers).toBe(0)
  })

  it('that its queue refuses has failed, and is not repeated', async () => {
    const { env, federation, hear, payloads, sent } = setUp([entry('jobs', FAR, 'away')])
    const sending = federation.send('jobs', 1)
    const { ack_token } = payloads()[0] as { ack_token: string }
    hear(FAR, { ...ackOf(ack_token), success: false, error_message: 'Queue at maximum capacity' })
    expect(await sending).toMatchObject({
      success: false,
      error_message: 'Queue at maximum capacity',
    })
    expect(federation.snapshot()).toMatchObject({
      sends_pending: 0,
      successful_deliveries: 0,
      failed_deliveries: 1,
    })
    await env.advance(200_000)
    expect(sent).toHaveLength(1)
    expect(env.pendingTimers).toBe(0)
  })

  it('has a number for every option, since Python nodes fail on a null, and is done with once it is acknowledged', async () => {
    const { federation, hear, payloads } = setUp([entry('jobs', FAR, 'away')])
    const sending = federation.send('jobs', 1)
    const { ack_token, options } = payloads()[0] as { ack_token: string; options: object }
    expect(options).toEqual({
      priority: 0,
      delay_seconds: 0,
      visibility_timeout_seconds: 30,
      max_retries: 3,
      acknowledgment_timeout_seconds: 300,
      required_acknowledgments: 1,
      headers: {},
    })
    expect(federation.snapshot().sends_pending).toBe(1)
    hear(FAR, ackOf(ack_token))
    expect(await sending).toMatchObject({ success: true })
    expect(federation.snapshot()).toMatchObject({
      sends_pending: 0,
      successful_deliveries: 1,
      failed_deliveries: 0,
    })
  })

  it('is repeated soon after the link it went over is lost, and not for the sake of another', async () => {
    const { env, federation, sent } = setUp([entry('jobs', FAR, 'away')])
    void federation.send('jobs', 1)
    federation.linkLost(NEAR)
    await env.advance(5_000)
    expect(sent).toHaveLength(1)
    federation.linkLost(FAR)
    await env.advance(1_000)
    expect(sent).toHaveLength(2)
    await env.advance(5_000)
    expect(sent).toHaveLength(2)
  })

  it('goes to the node that has the queue now when the first one is gone', async () => {
    const entries = [entry('jobs', FAR, 'away')]
    const { change, env, federation, sent } = setUp(entries)
    void federation.send('jobs', 1)
    change({ gone: [NEAR] })
    await env.advance(1_000)
    expect(sent).toHaveLength(1)
    entries.length = 0
    change({ gone: [FAR], queues: [entry('jobs', 'ws://heir:1', 'away')] })
    await env.advance(1_000)
    expect(sent.map(({ message }) => message.headers.metadata.text)).toEqual([
      `{"target_node":"${FAR}"}`,
      '{"target_node":"ws://heir:1"}',
    ])
  })
})

describe('a message that a stored queue has not answered', () => {
  const OTHER = 'ws://other:1'
  const stored = (node: string, cluster: string, claim: string): QueueEntry => ({
    ...entry('jobs', node, cluster),
    metadata: { stored: 'yes', claim },
  })

  /** NEAR gets `m-1` and is then suspected. OTHER has a younger queue of the name. */
  function setUpUnanswered() {
    const scene = setUp([
      stored(NEAR, 'home', 'a'),
      stored(OTHER, 'home', 'b'),
      stored(FAR, 'away', 'c'),
    ])
    scene.linked.add(OTHER)
    /** The node that the message is sent to. */
    const send = (init: RemoteSendInit = {}) => {
      const options = { max_retries: 0 }
      void scene.federation.send('jobs', 1, { messageId: 'm-1', options, ...init })
      return scene.sent.at(-1)?.to
    }
    expect(send()).toBe(NEAR)
    scene.suspected.add(NEAR)
    return { ...scene, send }
  }

  it('goes to the same node when it is repeated while the first send waits', () => {
    const { send } = setUpUnanswered()
    expect(send({ messageId: 'm-2' })).toBe(OTHER)
    expect(send()).toBe(NEAR)
    expect(send({ requiredClusterAcks: 0 })).toBe(NEAR)
  })

  it('can be sent to another cluster under its id', () => {
    const { send } = setUpUnanswered()
    expect(send({ targetCluster: 'away' })).toBe(FAR)
    expect(send()).toBe(NEAR)
  })

  it('follows the queue when its node comes back on another port', () => {
    const { change, linked, send } = setUpUnanswered()
    linked.add('ws://near:2')
    change({ queues: [stored('ws://near:2', 'home', 'a')] })
    expect(send()).toBe('ws://near:2')
  })

  it('stays with that queue for two minutes after the last try that could reach it', async () => {
    const { env, send, suspected } = setUpUnanswered()
    await env.advance(110_000)
    suspected.delete(NEAR)
    send()
    suspected.add(NEAR)
    await env.advance(110_000)
    expect(send()).toBe(NEAR)
    await env.advance(10_000)
    expect(send()).toBe(OTHER)
  })
})
