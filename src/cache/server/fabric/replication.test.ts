import { describe, expect, it } from 'vitest'
import { simulateCaches } from '../../../../test/support/simulated-caches.ts'
import { RawJson } from '../../../core/wire/index.ts'
import type { CacheOperation } from '../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import { keyText } from '../keys.ts'
import { NO_METADATA, ORDINARY } from '../levels.ts'

const init = { namespace: 'quotes', identifier: 'eurusd' }
const key = { ...init, version: 'v1.0.0', tags: [] }
const PYTHON = 'ws://python:1'

function operation(more: Partial<CacheOperation> = {}): CacheOperation {
  return {
    operation_type: 'put',
    operation_id: 'op-1',
    key,
    timestamp: 1_700_000_000,
    source_node: PYTHON,
    vector_clock: { [PYTHON]: 1 },
    ttl_hops: 0,
    value: new RawJson('{"v":1.0}'),
    metadata: NO_METADATA,
    value_hash: '',
    invalidation_pattern: '',
    consistency_level: 'eventual',
    ...more,
  }
}

describe('caches of a cluster', () => {
  it('accept a value with a correct hash or without one, and ignore a value with a wrong hash', () => {
    const { node } = simulateCaches({ nodes: 1 })
    const { copies, replication } = node(0)
    const values = {
      none: '{"v":1.0}',
      right: '{"v":1.0}',
      unsorted: '{"name":"Zoë","id":7}',
      wrong: '{"v":1.0}',
    }
    const hashes = {
      none: '',
      right: 'f3c8be97307d3826',
      unsorted: '7d0067246d7c49c0',
      wrong: '0000000000000000',
    }
    for (const [identifier, text] of Object.entries(values)) {
      const put = {
        operation_id: identifier,
        value: new RawJson(text),
        value_hash: hashes[identifier as keyof typeof hashes],
      }
      const message = {
        operation: operation({ ...put, key: { ...key, identifier } }),
        target_node: null,
      }
      replication.receive(PYTHON, { kind: 'cache_operation', ...message })
    }
    expect(
      Object.keys(values).map(
        (identifier) => copies.peek(keyText({ ...key, identifier }))?.value?.text,
      ),
    ).toEqual(['{"v":1.0}', '{"v":1.0}', '{"name":"Zoë","id":7}', undefined])
    expect(replication.snapshot().operations).toMatchObject({
      received: 4,
      applied: 3,
      rejected: 1,
    })
  })

  it('apply an operation once, and forward only operations that are still allowed to travel', async () => {
    const { node, sent, time } = simulateCaches({ nodes: 3 })
    const { replication } = node(0)
    const receive = (op: CacheOperation) =>
      replication.receive(PYTHON, { kind: 'cache_operation', operation: op, target_node: null })
    const operationsSent = () =>
      sent.filter(({ payload }) => payload.kind === 'cache_operation').length
    receive(operation())
    receive(operation())
    await time.advance(100)
    expect(replication.snapshot()).toMatchObject({ duplicate: 1, operations: { applied: 1 } })
    expect(operationsSent()).toBe(0)
    receive(operation({ operation_id: 'op-2', ttl_hops: 5, timestamp: 1_700_000_001 }))
    await time.advance(100)
    expect(operationsSent()).toBe(2)
  })

  it('do not let a deleted entry return from a node that missed the deletion', async () => {
    const { heal, node, partition, time } = simulateCaches({ nodes: 2 })
    await node(1).cache.put(init, 1)
    await time.advance(100)
    expect(node(0).copies.peek(keyText(key))?.value?.text).toBe('1')
    partition([0], [1])
    await time.advance(2_000)
    await node(0).cache.delete(init, { timeoutMs: 1 })
    heal()
    await time.advance(5_000)
    expect([await node(0).cache.get(init), await node(1).cache.get(init)]).toEqual([
      undefined,
      undefined,
    ])
  })

  it('see a change by another node immediately, and agree on simultaneous writes', async () => {
    const { node, time } = simulateCaches({ nodes: 5 })
    await node(3).cache.put(init, 'old')
    await time.advance(100)
    const read = (index: number) => {
      const reading = node(index).cache.get(init)
      return time.advance(100).then(() => reading)
    }
    const all = async () => [
      await read(0),
      await read(1),
      await read(2),
      await read(3),
      await read(4),
    ]
    expect(await all()).toEqual(Array(5).fill('old'))
    await node(4).cache.put(init, 'new')
    await time.advance(100)
    expect(await all()).toEqual(Array(5).fill('new'))

    await Promise.all([node(0).cache.put(init, 'a'), node(1).cache.put(init, 'b')])
    expect(node(0).copies.peek(keyText(key))?.writtenAt).toBe(
      node(1).copies.peek(keyText(key))?.writtenAt,
    )
    await time.advance(100)
    expect(await all()).toEqual(Array(5).fill('b'))
  })

  it('send a value to the requested number of replicas, and only a change notice to all other nodes', async () => {
    const { node, sent, time } = simulateCaches({ nodes: 6 })
    await node(0).cache.put(init, 1, { replicas: 3 })
    await node(0).cache.put({ ...init, identifier: 'private' }, 1, { replication: 'none' })
    await time.advance(49)
    const holders = (identifier: string) =>
      [1, 2, 3, 4, 5].filter(
        (index) => node(index).copies.peek(keyText({ ...key, identifier }))?.value !== undefined,
      )
    expect([holders('eurusd').length, holders('private').length]).toEqual([3, 0])
    expect(sent.map(({ to }) => to).sort()).toEqual([1, 2, 3, 4, 5])
  })

  it('learn what a node wrote while it was isolated, and see its later writes immediately', async () => {
    const { heal, node, partition, time } = simulateCaches({ nodes: 2, members: () => [] })
    const readByOther = async () => {
      const reading = node(1).cache.get(init)
      await time.advance(100)
      return reading
    }
    await node(0).cache.put(init, 1)
    await time.advance(100)
    partition([0], [1])
    await time.advance(10_000)
    for (const value of [2, 3, 4]) await node(0).cache.put(init, value)
    expect(await readByOther()).toBe(1)
    heal()
    await time.advance(10_000)
    expect(await readByOther()).toBe(4)
    for (const value of [5, 6]) await node(0).cache.put(init, value)
    await time.advance(100)
    expect(await readByOther()).toBe(6)
  })

  it('invalidate by pattern everywhere, including on a node that was unreachable', async () => {
    const { heal, node, partition, time } = simulateCaches({ nodes: 3 })
    await node(0).cache.put(init, 1)
    await time.advance(100)
    partition([2])
    await time.advance(2_000)
    await node(0).cache.invalidate('quotes:*')
    await time.advance(100)
    expect(node(1).copies.peek(keyText(key))?.value).toBeUndefined()
    expect(node(2).copies.peek(keyText(key))?.value?.text).toBe('1')
    heal()
    await time.advance(5_000)
    expect(node(2).copies.peek(keyText(key))?.value).toBeUndefined()
  })

  it('send nothing more once two nodes know the same changes', async () => {
    const { node, sent, time } = simulateCaches({ nodes: 2 })
    for (let i = 0; i < 50; i++) await node(0).cache.put({ ...init, identifier: `${i}` }, i)
    await time.advance(5_000)
    sent.length = 0
    await time.advance(80_000)
    expect(new Set(sent.map(({ payload }) => payload.kind))).toEqual(
      new Set(['cache_digest_request', 'cache_digest_response']),
    )
    const answers = sent.flatMap(({ payload }) =>
      payload.kind === 'cache_digest_response' ? [payload.recent] : [],
    )
    for (const answer of answers) expect(answer).toMatchObject({ slots: [], changes: [] })
  })

  it('drop the old entries of a node that was unreachable for longer than deletions are kept, and do not read from it until then', async () => {
    const { heal, node, partition, time } = simulateCaches({ nodes: 3 })
    await node(1).cache.put(init, 1)
    await node(1).cache.put({ ...init, identifier: 'kept' }, 1)
    await time.advance(2_000_000)
    partition([0])
    await time.advance(2_000)
    const deletion = node(1).cache.delete(init)
    await time.advance(4_000_000)
    await deletion
    expect(node(0).copies.peek(keyText(key))?.value?.text).toBe('1')
    heal()
    const reading = node(2).cache.get(init)
    await time.advance(10_000)
    expect([await reading, node(0).copies.peek(keyText(key))?.value]).toEqual([
      undefined,
      undefined,
    ])
    expect([0, 1, 2].map((index) => node(index).replication.snapshot().returns)).toEqual([1, 0, 0])
    expect(node(2).copies.peek(keyText({ ...key, identifier: 'kept' }))?.value?.text).toBe('1')
  })

  it('catch up on everything they missed, however much it is', async () => {
    const { heal, node, partition, time } = simulateCaches({ nodes: 2 })
    partition([0], [1])
    await time.advance(2_000)
    for (let i = 0; i < 3_000; i++) {
      await node(0).cache.put({ ...init, identifier: `${i}` }, i)
      await time.advance(10)
    }
    heal()
    await time.advance(5_000)
    expect(node(1).replication.snapshot().changes_known).toBe(3_000)
  })

  it('keep their entries when more is written at once than they can compare', async () => {
    const { node, time } = simulateCaches({ nodes: 3 })
    await node(0).cache.put(init, 1)
    await time.advance(60_000)
    const { copies, replication } = node(0)
    const copy = copies.peek(keyText(key)) as Copy
    const writtenAt = time.clock.wall()
    for (let i = 0; i <= 50_000; i++) {
      replication.changed(
        { ...copy, key: { ...key, identifier: `${i}` }, writtenAt },
        { ...ORDINARY, cache_levels: ['L1'] },
      )
    }
    await time.advance(30_000)
    expect(copies.peek(keyText(key))?.value?.text).toBe('1')
    expect(replication.snapshot().returns).toBe(0)
  })

  it('do not wait for the answer of a node whose link broke', async () => {
    const { crash, node, time } = simulateCaches({ nodes: 3 })
    const { cache, replication } = node(0)
    const missing = () => {
      let isDone = false
      void cache.get({ ...init, identifier: `${time.clock.monotonic()}` }).then(() => {
        isDone = true
      })
      return () => isDone
    }
    const askedBefore = missing()
    crash(1)
    replication.linked('ws://n1:1', false)
    const askedAfter = missing()
    await time.advance(50)
    expect([askedBefore(), askedAfter()]).toEqual([true, true])
  })

  it('briefly remember that no node has an entry, until one writes it', async () => {
    const { node, sent, time } = simulateCaches({ nodes: 2 })
    const read = async () => {
      const reading = node(0).cache.get(init)
      await time.advance(100)
      return reading
    }
    expect([await read(), await read()]).toEqual([undefined, undefined])
    expect(sent.filter(({ payload }) => payload.kind === 'cache_entry_request')).toHaveLength(1)
    await node(1).cache.put(init, 1, { replication: 'none' })
    await time.advance(100)
    expect(await read()).toBe(1)
  })
})
