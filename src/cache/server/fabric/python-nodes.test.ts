/**
 * Nodes of the Python implementation accept only single operations and whole digests, and rely on
 * other nodes to forward operations.
 */
import { describe, expect, it } from 'vitest'
import { createVirtualEnv, type VirtualEnv } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import type { CacheKey } from '../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import { MemoryCopies } from '../copies/memory-copies.ts'
import { keyText } from '../keys.ts'
import { NO_METADATA, ORDINARY } from '../levels.ts'
import { putOperation } from './operations.ts'
import { type CachePayload, Replication } from './replication.ts'

const SELF = 'ws://self:1'
const PYTHON = 'ws://python:1'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const copies = new MemoryCopies(env, 1_000_000)
  const sent: CachePayload[] = []
  const replication = new Replication({
    env,
    nodeId: SELF,
    clusterId: 'oak',
    copies,
    coordinates: { latitude: 0, longitude: 0 },
    network: {
      peers: () => [
        {
          nodeId: PYTHON,
          clusterId: 'oak',
          listsChanges: false,
          comparesRoots: false,
          since: undefined,
          profile: undefined,
        },
      ],
      send(_nodeId, _id, payload) {
        sent.push(payload)
        return true
      },
      isBusy: () => false,
    },
  })
  return { copies, env, replication, sent }
}

const keyOf = (identifier: string): CacheKey => ({
  namespace: 'quotes',
  identifier,
  version: 'v1.0.0',
  tags: [],
})
const copyAt = (env: VirtualEnv, identifier: string, value: string | undefined, age = 0): Copy => ({
  key: keyOf(identifier),
  value: value === undefined ? undefined : new RawJson(value),
  metadata: NO_METADATA,
  writtenAt: env.clock.wall() - age,
  clock: { [SELF]: 1 },
  writer: SELF,
})

describe('a node of the Python implementation', () => {
  it('gets one operation per message, and never null as a value', async () => {
    const { env, replication, sent } = setUp()
    replication.changed(copyAt(env, 'a', '1'), ORDINARY)
    replication.changed(copyAt(env, 'b', 'null'), ORDINARY)
    replication.changed(copyAt(env, 'c', undefined), ORDINARY)
    await env.advance(50)
    expect(sent).toMatchObject([
      {
        operation: { operation_type: 'put', value: { text: '1' }, value_hash: '', ttl_hops: 0 },
        target_node: PYTHON,
      },
      { operation: { operation_type: 'invalidate', invalidation_pattern: 'quotes:b:v1.0.0' } },
      { operation: { operation_type: 'delete' } },
    ])
    expect(sent.some((payload) => 'more' in payload)).toBe(false)
  })

  it('is compared by its digest, and answered with one', async () => {
    const { copies, env, replication, sent } = setUp()
    copies.keep(copyAt(env, 'newer here', '1'), new Set(['L1']))
    copies.keep(copyAt(env, 'newer there', '1', 50), new Set(['L1']))
    copies.keep(copyAt(env, 'deleted here', undefined), new Set(['L1']))
    replication.start()
    await env.advance(5_000)
    const asked = sent.find((payload) => payload.kind === 'cache_digest_request')
    expect(asked).toEqual({
      kind: 'cache_digest_request',
      request_id: expect.any(String),
      reply_to: SELF,
      target_node: PYTHON,
    })

    const timestamp = env.clock.wall() - 20
    const entries = ['newer here', 'newer there', 'deleted here', 'only there'].map(
      (identifier) => {
        const key = keyOf(identifier)
        return [
          keyText(key),
          { key, version: 1, timestamp, value_hash: '', size_bytes: 1, node_id: PYTHON },
        ] as const
      },
    )
    const digest = {
      node_id: PYTHON,
      timestamp,
      entries: Object.fromEntries(entries),
      total_entries: 4,
      total_size_bytes: 4,
      digest_hash: 'x',
    }
    const request_id = asked !== undefined && 'request_id' in asked ? asked.request_id : ''
    sent.length = 0
    replication.receive(PYTHON, {
      kind: 'cache_digest_response',
      request_id,
      reply_to: SELF,
      responder: PYTHON,
      digest,
    })
    await env.advance(50)
    expect(
      sent.map(
        (payload) =>
          payload.kind === 'cache_operation' && [
            payload.operation.operation_type,
            payload.operation.key.identifier,
          ],
      ),
    ).toEqual([
      ['put', 'newer here'],
      ['delete', 'deleted here'],
    ])
    expect(copies.peek(keyText(keyOf('newer there')))?.value).toBeUndefined()

    sent.length = 0
    replication.receive(PYTHON, {
      kind: 'cache_digest_request',
      request_id: 'r',
      reply_to: PYTHON,
      target_node: SELF,
    })
    expect(sent).toMatchObject([
      { kind: 'cache_digest_response', request_id: 'r', digest: { total_entries: 1 } },
    ])
    expect(sent[0]).not.toHaveProperty('recent')
  })

  it('is told of a deletion that it missed when it still sends the entry', async () => {
    const { env, replication, sent } = setUp()
    replication.changed(copyAt(env, 'a', undefined), ORDINARY)
    await env.advance(50)
    sent.length = 0
    const operation = putOperation(copyAt(env, 'a', '1', 10), 'old', env.clock)
    replication.receive(PYTHON, { kind: 'cache_operation', operation, target_node: SELF })
    await env.advance(50)
    expect(sent).toMatchObject([
      { operation: { operation_type: 'delete', key: keyOf('a') }, target_node: PYTHON },
    ])
  })
})
