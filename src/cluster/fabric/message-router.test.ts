import { describe, expect, it } from 'vitest'
import { createTestRouter } from '../../../test/support/message-router.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { createLog } from '../../core/telemetry/index.ts'
import {
  encodeFabricMessage,
  type FabricHeaders,
  type FabricMessage,
  RawJson,
  scanFabricFrame,
} from '../../core/wire/index.ts'
import { queuePayloads } from '../../jobs/wire/index.ts'

const SELF = 'ws://127.0.0.1:1'
const NEAR = 'ws://near:1'
const PYTHON = 'ws://python:1'
const FAR = 'ws://far:1'
const UNLINKED = 'ws://unlinked:1'
const CLUSTERS: Readonly<Record<string, string>> = {
  [SELF]: 'home',
  [NEAR]: 'home',
  [PYTHON]: 'home',
  [UNLINKED]: 'home',
  [FAR]: 'away',
}

/**
 * Sets up a node of the cluster `home`. It is linked to NEAR and PYTHON in its own cluster, and to
 * FAR in `away`. The cluster `shut` is not allowed.
 */
function setUp() {
  const lines: string[] = []
  const linked = new Set([NEAR, PYTHON, FAR])
  const outOfHops: string[] = []
  const { clock } = createVirtualEnv({ seed: 1 })
  const log = createLog({
    clock,
    level: 'DEBUG',
    debugScopes: [],
    format: 'text',
    sink: (line) => lines.push(line),
  }).root
  const { router, sent } = createTestRouter({
    ...{ env: { clock, log }, nodeId: SELF, clusterId: 'home' },
    isConnected: (id) => linked.has(id),
    isVersioned: (id) => id !== PYTHON,
    resolve: (url) => (url === 'ws://NEAR:1/' ? NEAR : url),
    clusterOf: (id) => CLUSTERS[id],
    allowsCluster: (cluster) => cluster !== 'shut',
    nextHop(_target, visited, cluster) {
      if (cluster === 'lost') return UNLINKED
      return (cluster === 'away' ? [FAR] : [NEAR, PYTHON]).find(
        (id) => linked.has(id) && !visited.includes(id),
      )
    },
    outOfHops: (cluster) => outOfHops.push(cluster),
  })
  const receive = (given: Partial<FabricMessage>, headers: Partial<FabricHeaders> = {}) => {
    const text = encodeFabricMessage(messageOf(given, headers))
    const result = scanFabricFrame(text, 0)
    if ('rejected' in result) throw new Error(result.rejected)
    return router.receive(NEAR, result.scan.message, result.scan)
  }
  return { lines, linked, outOfHops, receive, router, sent }
}

function messageOf(
  given: Partial<FabricMessage>,
  headers: Partial<FabricHeaders> = {},
): FabricMessage {
  return {
    ...{
      message_id: 'm',
      topic: 't',
      message_type: 'queue',
      delivery: 'at_least_once',
      payload: new RawJson('{"a":1.0}'),
      timestamp: 0,
    },
    ...given,
    headers: {
      ...{
        correlation_id: 'm',
        source_cluster: 'home',
        target_cluster: null,
        routing_path: [NEAR],
        federation_path: ['home'],
      },
      ...{ hop_budget: 5, priority: 'normal', metadata: new RawJson('{}') },
      ...headers,
    },
  }
}

const message = { id: 'm', topic: 't', type: 'queue', payload: new RawJson('{"a":1.0}') } as const
const to = (node: string) => ({ metadata: new RawJson(`{"target_node":"${node}"}`) })

describe('an outgoing system message', () => {
  it('is sent over the link to its target, with the target in its headers', () => {
    const { router, sent } = setUp()
    expect(router.send({ ...message, metadata: ',"acknowledges":true' }, { node: NEAR })).toBe(NEAR)
    expect(router.send(message, { cluster: 'away' })).toBe(FAR)
    expect(
      sent.map(({ message: { headers } }) => [headers.target_cluster, headers.metadata.text]),
    ).toEqual([
      [null, `{"target_node":"${NEAR}","acknowledges":true}`],
      ['away', '{}'],
    ])
  })

  it('reaches a node whose URL is spelled differently in the settings', () => {
    const { receive, router } = setUp()
    expect(router.send(message, { node: 'ws://NEAR:1/' })).toBe(NEAR)
    expect(receive({}, to('WS://localhost:1/'))).toBe(true)
  })

  it('is relayed if there is no direct link, preferably by the given node, and never by one that would treat it as its own', () => {
    const { linked, router } = setUp()
    expect(router.send(message, { node: UNLINKED }, PYTHON)).toBe(PYTHON)
    expect(router.send(message, { node: UNLINKED })).toBe(NEAR)
    linked.delete(NEAR)
    expect(router.send(message, { node: UNLINKED })).toBeUndefined()
    // Python nodes can relay cache messages, because they read the target node from the payload.
    expect(router.send({ ...message, type: 'cache' }, { node: UNLINKED })).toBe(PYTHON)
  })

  it('that cannot be sent is counted and logged with the reason', () => {
    const { lines, linked, router } = setUp()
    linked.delete(FAR)
    for (const node of [SELF, FAR]) router.send(message, { node })
    for (const cluster of ['lost', 'shut']) router.send(message, { cluster })
    expect(router.counts.queue).toMatchObject({
      sent: 0,
      loop: 1,
      no_way: 1,
      not_sent: 1,
      cluster_not_allowed: 1,
    })
    expect(lines.map((line) => /reason=\S+/.exec(line)?.[0])).toEqual([
      'reason=loop',
      'reason=no_way',
      'reason=not_sent',
      'reason=cluster_not_allowed',
    ])
  })
})

describe('an incoming message', () => {
  it('is handled locally if it targets this node or any node of its cluster', () => {
    const { receive, sent } = setUp()
    expect([receive({}), receive({}, { target_cluster: 'home' }), receive({}, to(SELF))]).toEqual([
      true,
      true,
      true,
    ])
    expect(sent).toEqual([])
  })

  it('is forwarded to its target node or cluster, and only its headers are re-encoded', () => {
    const { receive, sent } = setUp()
    expect([receive({}, to(FAR)), receive({}, { target_cluster: 'away' })]).toEqual([false, false])
    expect(sent.map((one) => one.to)).toEqual([FAR, FAR])
    expect(sent[0]?.text).toContain('"payload":{"a":1.0}')
    expect(sent[0]?.message.headers).toMatchObject({ routing_path: [NEAR, SELF], ...to(FAR) })
  })

  it('is forwarded to a target named only in its payload, as in messages from Python nodes', () => {
    const { receive, sent } = setUp()
    const cache = { message_type: 'cache' } as const
    receive({
      ...cache,
      payload: new RawJson(
        `{"kind":"cache_entry_request","reply_to":"${NEAR}","target_node":"${FAR}"}`,
      ),
    })
    receive({
      ...cache,
      payload: new RawJson(
        `{"kind":"cache_entry_response","reply_to":"${FAR}","responder":"${NEAR}"}`,
      ),
    })
    receive({
      message_type: 'control',
      topic: 'mpreg.fabric.raft.rpc',
      payload: new RawJson(`{"target_id":"${FAR}"}`),
    })
    expect(sent.map((one) => one.to)).toEqual([FAR, FAR, FAR])
    expect(
      receive({ ...cache, payload: new RawJson('{"kind":"cache_operation","target_node":null}') }),
    ).toBe(true)
    expect(
      receive({ message_type: 'control', payload: new RawJson(`{"target_id":"${FAR}"}`) }),
    ).toBe(true)
  })

  it('is dropped if it loops, has no hops left, or has no route', () => {
    const { linked, outOfHops, receive, router, sent } = setUp()
    expect(receive({}, { routing_path: [SELF, NEAR] })).toBe(false)
    receive({}, { ...to(FAR), routing_path: [FAR, NEAR] })
    receive(
      {},
      { ...to(FAR), target_cluster: 'away', routing_path: ['a', 'b', 'c', 'd', 'e', NEAR] },
    )
    linked.delete(FAR)
    receive({}, to(FAR))
    expect(sent).toEqual([])
    expect(router.counts.queue).toMatchObject({ passed_on: 0, loop: 2, hop_budget: 1, no_way: 1 })
    expect(outOfHops).toEqual(['away'])
  })

  it('that is unreadable or of an unexpected kind is counted, and logged once a minute per sender', () => {
    const { lines, router } = setUp()
    const read = (text: string) =>
      router.read(messageOf({ payload: new RawJson(text) }), queuePayloads)
    expect(read('{"kind":"queue_ack","ack_token":"a"}')).toMatchObject({ ack_token: 'a' })
    for (const text of [
      '{"kind":nonsense}',
      '7',
      '{"kind":"queue_gossip"}',
      '{"kind":"cache_digest_request"}',
    ])
      read(text)
    expect(router.counts.queue.malformed).toBe(4)
    expect(lines).toEqual([expect.stringContaining(`ignored a message of ${NEAR}`)])
  })

  it('can be handed to another node, which replaces its target and keeps its other metadata', () => {
    const { router, sent } = setUp()
    const traced = messageOf(
      {},
      { metadata: new RawJson('{"traceparent":"00-1","target_node":"ws://gone:1"}') },
    )
    expect(router.passOn(FAR, traced, undefined, { node: NEAR })).toBe(false)
    expect(
      router.passOn(
        FAR,
        { ...traced, headers: { ...traced.headers, routing_path: [FAR] } },
        undefined,
        { node: NEAR },
      ),
    ).toBe(true)
    expect(sent.map((one) => one.message.headers.metadata.text)).toEqual([
      `{"traceparent":"00-1","target_node":"${NEAR}"}`,
    ])
  })
})
