import { describe, expect, it } from 'vitest'
import { createTestRouter } from '../../../../../test/support/message-router.ts'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import { type QueueEntry, RawJson } from '../../../../core/wire/index.ts'
import type { QueueConsensusRequest } from '../../../wire/index.ts'
import { sendResult } from '../../front/send-result.ts'
import type { QueueRegistry } from '../../registry/queue-registry.ts'
import type { RemoteSendInit } from '../federation.ts'
import { type QueueContext, QueueDirectory } from '../queue-directory.ts'
import type { ClusterSendInit } from './cluster-send-options.ts'
import { ClusterSends } from './cluster-sends.ts'

const CLUSTERS = ['lyon', 'oslo', 'rome']
const ENTRIES = CLUSTERS.map(
  (cluster) =>
    ({
      cluster_id: cluster,
      node_id: `ws://${cluster}:1`,
      queue_name: 'prices',
      metadata: {},
    }) as QueueEntry,
)

/**
 * A node of the cluster `home` with the queue `stock`, which holds one message, linked to one node
 * in each of the others, all with the queue `prices`.
 */
function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const delivered: string[] = []
  const full = new Set<string>()
  const cut = new Set<string>()
  const stock = {
    config: { max_size: 1 },
    statistics: () => ({ current_queue_size: full.has('home') ? 1 : 0 }),
  }
  const nodeId = 'ws://home:1'
  const { deliver, router, sent } = createTestRouter({
    ...{
      env,
      nodeId,
      clusterId: 'home',
      isConnected: (id) => !cut.has(new URL(id).hostname),
      allowsCluster: (cluster) => cluster !== 'mars',
    },
  })
  const questions = () =>
    sent.map(({ message }) => message.payload.parse() as QueueConsensusRequest)
  const context: QueueContext = {
    env,
    ownNames: new Set(),
    clusterId: 'home',
    queues: {
      get: (name: string) => (name === 'stock' ? stock : undefined),
    } as unknown as QueueRegistry,
    catalog: {
      queues: (name, cluster) =>
        ENTRIES.filter(
          ({ cluster_id, queue_name }) =>
            queue_name === name && (cluster === undefined || cluster_id === cluster),
        ),
      list: () => ENTRIES,
      node: (id) => (id === 'ws://near:1' ? {} : undefined),
      isVersioned: () => true,
      observe: () => () => {},
    },
    fabric: {
      nodeId,
      router,
      siblings: () => [],
      links: { has: () => true, isConnected: () => true },
      nodeProblem: (id) =>
        cut.has(new URL(id).hostname)
          ? { code: 'node_failed', text: 'does not answer' }
          : undefined,
      refusalOf: () => undefined,
      allowsCluster: (cluster) => cluster !== 'mars',
    },
  }
  const sends = new ClusterSends({
    ...context,
    voteKeys: () => undefined,
    federation: {
      directory: new QueueDirectory(context),
      async send(_queue, payload, { messageId = '', targetCluster = '' }: RemoteSendInit = {}) {
        if (full.has(targetCluster))
          return sendResult(env.clock, messageId, 'Queue at maximum capacity')
        delivered.push(`${targetCluster} ${(payload as RawJson).text}`)
        return sendResult(env.clock, messageId)
      },
    },
  })
  /** An answer to the latest question. */
  function vote(
    cluster: string,
    says: boolean,
    more: { id?: string; voter?: string; payload?: object; reason?: string } = {},
  ) {
    const consensus_id = more.id ?? questions().at(-1)?.consensus_id ?? ''
    const { payload = { queue: 'prices', vote: says }, reason, voter = cluster } = more
    hear(cluster, {
      kind: 'queue_consensus_vote',
      consensus_id,
      voter_cluster: voter,
      vote: says,
      response_payload: payload,
      timestamp: 1,
      reason,
    })
  }
  function hear(
    cluster: string,
    body: Readonly<Record<string, unknown>> & { readonly consensus_id: string },
  ) {
    const { consensus_id } = body
    deliver((...args) => sends.receive(...args), `ws://${cluster}:1`, {
      message_id: consensus_id,
      topic: 'mpreg.queue.consensus.vote',
      message_type: 'control',
      delivery: 'at_least_once',
      payload: new RawJson(JSON.stringify(body)),
      timestamp: 1,
      headers: {
        correlation_id: consensus_id,
        source_cluster: cluster,
        target_cluster: 'home',
        routing_path: [`ws://${cluster}:1`],
        federation_path: [cluster],
        hop_budget: 5,
        priority: 'normal',
        metadata: new RawJson('{}'),
      },
    })
  }
  const ask = (init: ClusterSendInit = {}) =>
    sends.send('prices', new RawJson('{"eur":1.0}'), { clusters: CLUSTERS, quorum: 0.67, ...init })
  return { ask, cut, delivered, env, full, hear, questions, router, sends, sent, vote }
}

describe('a message that clusters vote on', () => {
  it('is asked about in the words of the protocol', async () => {
    const { ask, questions, sent } = setUp()
    void ask({ messageId: 'm1', topic: 'price.eur' })
    expect(sent.map(({ to }) => to)).toEqual(['ws://lyon:1', 'ws://oslo:1', 'ws://rome:1'])
    const [message] = sent.map((one) => one.message)
    const question = questions()[0] as QueueConsensusRequest
    expect(message?.payload.text).toBe(
      `{"kind":"queue_consensus_request","consensus_id":"${question.consensus_id}","dispatch_id":"m1","queue_name":"prices","topic":"price.eur","delivery_guarantee":"at_least_once","source_cluster":"home","target_cluster":"lyon","required_weight_threshold":0.67,"byzantine_fault_threshold":1,"timestamp":1700000000.0,"payload_digest":"63cfbd339e5d18030132eada48f8d1eda69fa697d8a101928c9f451f566ffe37"}`,
    )
    expect(message).toMatchObject({
      message_id: question.consensus_id,
      topic: 'mpreg.queue.consensus.request',
      message_type: 'control',
      delivery: 'at_least_once',
      headers: {
        correlation_id: question.consensus_id,
        source_cluster: 'home',
        target_cluster: 'lyon',
        hop_budget: 5,
      },
    })
    expect(new Set(questions().map(({ consensus_id }) => consensus_id)).size).toBe(1)
  })

  it('goes to two of three equal clusters as soon as they have agreed, and to the third if it agrees later', async () => {
    const { ask, delivered, sends, vote } = setUp()
    const sending = ask()
    vote('lyon', true)
    expect(delivered).toEqual([])
    vote('rome', true)
    expect(await sending).toMatchObject({
      success: true,
      delivered_clusters: ['lyon', 'rome'],
      failed_clusters: [],
      error_code: null,
      clusters: [
        { vote: 'yes' },
        { cluster_id: 'oslo', vote: null, delivered: null },
        { vote: 'yes' },
      ],
    })
    vote('oslo', true)
    expect(delivered).toEqual(['lyon {"eur":1.0}', 'rome {"eur":1.0}', 'oslo {"eur":1.0}'])
    expect(sends.snapshot()).toMatchObject({
      dispatches: { delivered: 1 },
      dispatches_pending: 0,
    })
  })

  it('fails without waiting once one yes and two no are in, and says who did not agree, and why', async () => {
    const { ask, delivered, env, vote } = setUp()
    const startedMs = env.clock.monotonic()
    const sending = ask()
    vote('lyon', true)
    vote('oslo', false, { reason: 'Queue at maximum capacity' })
    vote('rome', false)
    expect(await sending).toMatchObject({
      success: false,
      error_code: 'consensus_failed',
      error_message:
        'clusters with 33 % of the weight agreed, and 67 % are needed; no from oslo (Queue at maximum capacity), rome',
      delivered_clusters: [],
    })
    expect(env.clock.monotonic()).toBe(startedMs)
    expect(delivered).toEqual([])
  })

  it('does not count a vote whose voter is not the cluster that it comes from, nor one of a stranger', async () => {
    const { ask, env, sends, vote } = setUp()
    const sending = ask({ timeoutSeconds: 5 })
    vote('lyon', true)
    vote('lyon', true, { voter: 'rome' })
    vote('mars', true)
    await env.advance(5_000)
    expect(await sending).toMatchObject({
      error_code: 'consensus_timeout',
      clusters: [{ vote: 'yes' }, { vote: null }, { vote: null }],
    })
    expect(sends.snapshot().votes_ignored).toBe(2)
  })

  it('fails when time is up, and names who did not answer', async () => {
    const { ask, cut, env, sent, vote } = setUp()
    cut.add('oslo')
    const sending = ask({ timeoutSeconds: 10, quorum: 1 })
    vote('lyon', true)
    await env.advance(10_000)
    expect(await sending).toMatchObject({
      error_code: 'consensus_timeout',
      error_message:
        'not decided in 10 s: clusters with 33 % of the weight agreed, and 100 % are needed; no answer from oslo (ws://oslo:1 does not answer), rome',
    })
    // Asked again after 1, 3 and 7 s.
    expect(sent.filter(({ to }) => to === 'ws://rome:1')).toHaveLength(4)
    expect(sent.filter(({ to }) => to === 'ws://lyon:1')).toHaveLength(1)
    await env.advance(600_000)
    expect([sent.length, env.pendingTimers]).toEqual([5, 0])
  })

  it('reaches a cluster whose way is open again before time is up', async () => {
    const { ask, cut, delivered, env, vote } = setUp()
    cut.add('rome')
    const sending = ask({ quorum: 1 })
    vote('lyon', true)
    vote('oslo', true)
    cut.clear()
    await env.advance(1_000)
    vote('rome', true)
    expect(await sending).toMatchObject({ success: true })
    expect(delivered).toHaveLength(3)
  })

  it('does without a cluster that answers twice and differently, until its votes are trusted again', async () => {
    const { ask, env, sends, vote } = setUp()
    const first = ask({ quorum: 1 })
    vote('rome', true)
    vote('rome', true)
    expect(sends.snapshot().untrusted_clusters).toBe(0)
    vote('rome', false)
    vote('lyon', true)
    vote('oslo', true)
    expect(await first).toMatchObject({
      success: true,
      delivered_clusters: ['lyon', 'oslo'],
      clusters: [{}, {}, { vote: 'contradictory' }],
    })
    const weights = async () => {
      const sending = ask({ timeoutSeconds: 1 })
      await env.advance(1_000)
      return (await sending).clusters.map(({ weight }) => weight)
    }
    expect(await weights()).toEqual([1, 1, 0])
    expect([sends.trust('rome'), sends.trust('rome')]).toEqual([true, false])
    expect(await weights()).toEqual([1, 1, 1])
  })

  it('fails with the reason of the queue that does not take it after all', async () => {
    const { ask, full, sends, vote } = setUp()
    full.add('lyon')
    const sending = ask({ messageId: 'm1' })
    for (const cluster of CLUSTERS) vote(cluster, true)
    expect(await sending).toMatchObject({
      success: false,
      error_code: 'delivery_failed',
      error_message: '2 of 3 clusters have the message, but not lyon (Queue at maximum capacity)',
      delivered_clusters: ['oslo', 'rome'],
      failed_clusters: ['lyon'],
    })
    expect(sends.record('m1')).toMatchObject({
      state: 'over',
      failure: { code: 'delivery_failed' },
    })
  })

  it('ends with its node', async () => {
    const { ask, env, sends } = setUp()
    const sending = ask()
    sends.close()
    expect(await sending).toMatchObject({ error_code: 'stopping' })
    expect(env.pendingTimers).toBe(0)
  })

  it.each<[ClusterSendInit, string]>([
    [{ quorum: 0 }, 'quorum must be a share of the weight above 0 and up to 1, got 0'],
    [
      { weights: { lion: 2 } },
      'weights must be given only for clusters that the message is sent to, got "lion"',
    ],
    [{ weights: { lyon: -1 } }, 'weights must be numbers from 0'],
    [{ timeoutSeconds: 0 }, 'timeout_seconds must be a number of seconds above 0'],
    [{ messageId: 'a', after: ['a'] }, 'after must be ids of other messages'],
    [{ options: { priority: 0.5 } }, 'priority must be a whole number'],
  ])('is refused with %j', (wrong, why) => {
    const { ask, sent } = setUp()
    expect(() => ask(wrong)).toThrow(why)
    expect(sent).toEqual([])
  })

  it('needs clusters by name, since one that is cut off has to count', () => {
    expect(() => setUp().sends.send('prices', 1, { quorum: 0.67 })).toThrow(
      'clusters must be the clusters that vote',
    )
  })
})

describe('a node that other clusters ask', () => {
  const question = {
    kind: 'queue_consensus_request',
    queue_name: 'stock',
    target_cluster: 'home',
    source_cluster: 'lyon',
  }

  it('answers in the words of the protocol, and the same each time', () => {
    const { full, hear, sends, sent } = setUp()
    const ask = (consensus_id: string, more = {}) => {
      hear('lyon', { ...question, consensus_id, ...more })
      return sent.at(-1)?.message
    }
    const yes =
      '{"kind":"queue_consensus_vote","consensus_id":"c1","voter_cluster":"home","vote":true,"response_payload":{"queue":"stock","vote":true},"timestamp":1700000000.0}'
    const answer = ask('c1')
    expect(answer?.payload.text).toBe(yes)
    expect(answer).toMatchObject({
      message_id: 'c1',
      topic: 'mpreg.queue.consensus.vote',
      message_type: 'control',
      headers: { correlation_id: 'c1', source_cluster: 'home', target_cluster: 'lyon' },
    })
    full.add('home')
    expect(ask('c1')?.payload.text).toBe(yes)
    expect(ask('c2')?.payload.parse()).toMatchObject({
      vote: false,
      reason: 'Queue at maximum capacity',
    })
    expect(ask('c3', { queue_name: 'none' })?.payload.parse()).toMatchObject({
      vote: false,
      reason: 'Queue none does not exist',
    })
    ask('c4', { target_cluster: 'oslo' })
    expect(sends.snapshot()).toMatchObject({ votes_yes: 1, votes_no: 2, votes_ignored: 1 })
    expect(sent).toHaveLength(4)
  })

  it('passes a vote on to the node of its cluster that waits for it, as Python nodes answer the whole cluster', () => {
    const { router, sends, sent, vote } = setUp()
    vote('lyon', true, { id: 'c1@ws://near:1' })
    vote('lyon', true, { id: 'c1@ws://gone:1' })
    expect(sent.map(({ to }) => to)).toEqual(['ws://near:1'])
    expect(router.counts.control.passed_on).toBe(1)
    expect(sends.snapshot()).toMatchObject({ votes_ignored: 1 })
  })
})

describe('a message for all clusters', () => {
  it('goes to each that has the queue, and fails if one of them does not take it, unless fewer are enough', async () => {
    const { delivered, full, sends } = setUp()
    expect(await sends.send('prices', 1)).toMatchObject({
      success: true,
      consensus_id: null,
      delivered_clusters: CLUSTERS,
    })
    expect(delivered).toHaveLength(3)
    full.add('oslo')
    expect(await sends.send('prices', 1)).toMatchObject({
      error_code: 'delivery_failed',
      failed_clusters: ['oslo'],
    })
    expect(await sends.send('prices', 1, { clustersRequired: 2 })).toMatchObject({
      success: true,
      failed_clusters: ['oslo'],
    })
    expect(await sends.send('prices', 1, { clusters: ['lyon', 'mars'] })).toMatchObject({
      error_code: 'delivery_failed',
      error_message:
        '1 of 2 clusters have the message, but not mars (nothing is sent to this cluster from here)',
    })
    expect(await sends.send('prices', 1, { clusters: ['mars'] })).toMatchObject({
      error_code: 'no_target_clusters',
    })
  })

  it('follows those before it: it is sent when they have arrived, and not if one of them fails or takes too long', async () => {
    const { ask, delivered, env, sends, vote } = setUp()
    const follow = (id: string, after: string, timeoutSeconds = 60) =>
      sends.send('prices', id, { messageId: id, after: [after], timeoutSeconds })
    const first = ask({ messageId: 'first' })
    const second = follow('second', 'first')
    const third = follow('third', 'second')
    const hasty = follow('hasty', 'first', 1)
    await env.advance(1_000)
    expect(await hasty).toMatchObject({
      error_code: 'dependency_timeout',
      error_message: 'it follows first, which has not arrived in 1 s',
    })
    expect(delivered).toEqual([])
    for (const cluster of CLUSTERS) vote(cluster, true)
    await Promise.all([first, second, third])
    expect(delivered.filter((line) => line.startsWith('oslo'))).toEqual([
      'oslo {"eur":1.0}',
      'oslo "second"',
      'oslo "third"',
    ])
    expect(await follow('last', 'hasty')).toMatchObject({ error_code: 'dependency_failed' })
    expect(sends.snapshot()).toMatchObject({
      dispatches: { dependency_failed: 1, dependency_timeout: 1 },
      dispatches_pending: 0,
    })
  })

  it('is refused while a thousand others are under way, and joins itself when it is repeated', async () => {
    const { ask, sends } = setUp()
    const first = ask({ messageId: 'm0' })
    for (let n = 1; n < 1_000; n++) void ask({ messageId: `m${n}` })
    expect(ask({ messageId: 'm0' })).toBe(first)
    expect(await ask()).toMatchObject({ error_code: 'too_many_dispatches' })
    sends.close()
  })
})
