import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { cacheResponse, decodeCacheRequest } from '../../wire/index.ts'
import { MemoryCopies } from '../copies/memory-copies.ts'
import { CacheLevels } from '../levels.ts'
import { CacheRequests } from './requests.ts'

interface Answer {
  readonly status: string
  readonly error_message?: string
  readonly entry?: { readonly value: Readonly<Record<string, unknown>> }
}

function created(bytesMax = 1_000_000) {
  const env = createVirtualEnv({ seed: 1 })
  const copies = new MemoryCopies(env, bytesMax)
  const levels = new CacheLevels({ env, nodeId: () => 'ws://a:1', copies, others: () => undefined })
  const requests = new CacheRequests({ env, clusterId: 'oak', copies, levels })

  async function ask(members: object): Promise<Answer> {
    const text = JSON.stringify({ role: 'cache-request', u: '1', ...members })
    return JSON.parse(
      cacheResponse.write(
        await requests.answer(decodeCacheRequest(JSON.parse(text), text, env.clock.wall())),
      ),
    )
  }
  const key = { namespace: 'shop', identifier: 'visits' }
  return {
    env,
    ask,
    key,
    value: async () => (await ask({ operation: 'get', key })).entry?.value,
    put: (value: unknown, metadata = {}) => ask({ operation: 'put', key, value, metadata }),
    atomic: async (operation_type: string, operation: object = {}) =>
      (await ask({ operation: 'atomic', key, atomic_operation: { operation_type, ...operation } }))
        .entry?.value,
    structure: async (structure_type: string, operation: string, operands: object = {}) =>
      (
        await ask({
          operation: 'structure',
          key,
          structure_operation: { structure_type, operation, ...operands },
        })
      ).entry?.value,
    namespace: async (operation_type: string, operation: object = {}) => {
      const answer = await ask({
        operation: 'namespace',
        namespace_operation: { operation_type, namespace: 'shop', ...operation },
      })
      return answer.entry?.value ?? { error_message: answer.error_message }
    },
  }
}

describe('atomic operations', () => {
  it('handle ten concurrent increments, failed tests, create-only writes and a maximum value', async () => {
    const { atomic, put, value } = created()
    await Promise.all(Array.from({ length: 10 }, () => atomic('increment', { increment_by: 1 })))
    expect(await value()).toBe(10)
    expect(await atomic('test_and_set', { expected_value: 9, new_value: 0 })).toMatchObject({
      success: false,
      old_value: 10,
      error_message: 'Test condition failed',
    })
    expect(
      await atomic('test_and_set', { new_value: 1, conditions: { if_not_exists: true } }),
    ).toMatchObject({
      success: false,
      error_message: 'Key already exists',
    })
    await put(2.5)
    const constraints = [{ constraint_type: 'max_value', value: 3 }]
    expect(
      await atomic('increment', { increment_by: 1, conditions: { constraints } }),
    ).toMatchObject({
      success: false,
      constraint_violations: ['Value 3.5 exceeds maximum 3'],
    })
    expect(await value()).toBe(2.5)
  })

  it('compare values rather than their formatting, and delete with null', async () => {
    const { atomic, put, value } = created()
    await put({ a: 1, b: [2] })
    expect(
      await atomic('compare_and_swap', { expected_value: { b: [2], a: 1 }, new_value: 'taken' }),
    ).toMatchObject({ success: true })
    expect(
      await atomic('compare_and_swap', { expected_value: 'taken', new_value: null }),
    ).toMatchObject({ success: true })
    expect(await value()).toBeUndefined()
    expect(await atomic('compare_and_swap', { expected_value: null, new_value: 1 })).toMatchObject({
      success: true,
      old_value: null,
    })
  })

  it('append and prepend only to strings and lists', async () => {
    const { atomic, put, value } = created()
    await atomic('append', { new_value: 'b' })
    await atomic('prepend', { new_value: 'a' })
    expect(await value()).toBe('ab')
    await put([1])
    await atomic('append', { new_value: [2, 3] })
    await atomic('prepend', { new_value: 'zero' })
    expect(await value()).toEqual(['zero', 1, 2, 3])
    await put(7)
    expect(await atomic('append', { new_value: 'x' })).toMatchObject({
      error_message: 'Incompatible types for append/prepend',
    })
    expect(await atomic('increment', { increment_by: 9007199254740991 })).toMatchObject({
      new_value: 9007199254740998,
    })
    await put('seven')
    expect(await atomic('increment', { increment_by: 1 })).toMatchObject({
      error_message: 'Value is not numeric',
    })
  })

  it('refuse to violate a constraint, and give the reason for each', async () => {
    const { ask, atomic, key } = created()
    const conditions = { min_length: 3, type_check: 'str', regex_pattern: '^[a-z]+$' }
    expect(await atomic('test_and_set', { new_value: 'A1', conditions })).toMatchObject({
      constraint_violations: ['Length 2 is below minimum 3', 'Value does not match ^[a-z]+$'],
    })
    expect(await atomic('test_and_set', { new_value: 'abc', conditions })).toMatchObject({
      success: true,
    })
    const unknown = { operation_type: 'test_and_set', new_value: 1, conditions: { shoe_size: 3 } }
    expect(
      (await ask({ operation: 'atomic', key, atomic_operation: unknown })).error_message,
    ).toContain('there is no constraint shoe_size; there are min_value')
  })

  it('keep the remaining TTL of an entry, unless they set another', async () => {
    const { atomic, env, put, value } = created()
    await put(1, { ttl_seconds: 60 })
    await env.advance(50_000)
    await atomic('increment', { increment_by: 1 })
    await env.advance(11_000)
    expect(await value()).toBeUndefined()
    await put(1, { ttl_seconds: 60 })
    await atomic('extend_ttl', { ttl_seconds: 120 })
    await env.advance(100_000)
    expect(await value()).toBe(1)
  })
})

describe('structures', () => {
  it('handle indexes, slices, ranks and an empty queue, and keep the remaining TTL of an entry', async () => {
    const { env, put, structure, value } = created()
    await put(['x'], { ttl_seconds: 60 })
    expect(await structure('list', 'get', { index: -1 })).toMatchObject({
      success: false,
      error_message: 'Invalid index',
    })
    expect(await structure('list', 'slice', { range_spec: { start: 0, end: 0 } })).toMatchObject({
      success: true,
      value: [],
    })
    await env.advance(50_000)
    expect(await structure('list', 'append', { values: ['y'] })).toMatchObject({
      value: 1,
      size: 2,
      exists: true,
    })
    await env.advance(9_000)
    expect(await value()).toEqual(['x', 'y'])
    await env.advance(2_000)
    expect(await value()).toBeUndefined()

    const scored_values = [
      { value: 'a', score: 2 },
      { value: 'b', score: 1 },
    ]
    await structure('sorted_set', 'add', { scored_values })
    expect(
      await structure('sorted_set', 'range', { range_spec: { start: 0, end: 1 } }),
    ).toMatchObject({ value: ['b'] })
    expect(await structure('sorted_set', 'rank', { values: ['a'] })).toMatchObject({ value: 1 })
    await put([])
    expect(await structure('queue', 'dequeue')).toMatchObject({
      success: false,
      error_message: 'Queue is empty',
    })
  })

  it('have members of any type, and preserve the formatting of numbers', async () => {
    const { ask, key, put, structure } = created()
    await put([])
    await structure('set', 'add', { values: [{ a: 1, b: 2 }, 1, '1', null] })
    expect(await structure('set', 'add', { values: [{ b: 2, a: 1 }, 1] })).toMatchObject({
      value: true,
      size: 4,
    })
    expect(await structure('set', 'contains', { values: ['1', null] })).toMatchObject({
      value: true,
    })
    expect(await structure('set', 'remove', { values: ['2'] })).toMatchObject({
      success: false,
      error_message: 'Member not found',
    })
    expect(
      await structure('set', 'intersection', { options: { other_sets: [[1, 2], [1]] } }),
    ).toMatchObject({ value: [1] })
    expect(await structure('set', 'fly')).toMatchObject({
      success: false,
      error_message: 'Unsupported set operation: fly',
    })
    const wrong = { structure_type: 'map', operation: 'keys' }
    expect(await ask({ operation: 'structure', key, structure_operation: wrong })).toMatchObject({
      status: 'error',
      error_message:
        'Cache request error: the entry is an array, and this operation needs an object',
    })
  })

  it('change fields of objects by their path', async () => {
    const { put, structure, value } = created()
    await put({ name: 'Ada', seen: { count: 1 } })
    const field_updates = {
      'seen.count': { operation: 'increment', value: 2 },
      'seen.at': 'home',
      name: 'Eve',
    }
    expect(await structure('map', 'set_field', { field_updates })).toMatchObject({ value: 3 })
    expect(await value()).toEqual({ name: 'Eve', seen: { count: 3, at: 'home' } })
    expect(await structure('map', 'get', { fields: ['none'] })).toMatchObject({
      success: false,
      error_message: 'Key not found',
    })
    expect(await structure('map', 'remove_fields', { fields: ['name', 'none'] })).toMatchObject({
      value: 1,
      size: 1,
    })
  })
})

describe('an entry of another type', () => {
  it.each(['counter', 'set', 'list', 'map', 'sorted_set', 'queue', 'stack'])(
    'cannot be used as a %s, and stays unchanged',
    async (kind) => {
      const { ask, key, put, value } = created()
      const operations = ['increment', 'set', 'add', 'append', 'enqueue', 'push', 'clear', 'reset']
      await put('Ada')
      for (const operation of operations) {
        const structure_operation = {
          structure_type: kind,
          operation,
          values: [1],
          fields: ['name'],
        }
        const { status } = await ask({ operation: 'structure', key, structure_operation })
        expect([operation, status]).toEqual([operation, 'error'])
      }
      expect(await value()).toBe('Ada')
    },
  )
})

describe('namespaces', () => {
  it('are listed in pages, counted, selected by conditions, and cleared', async () => {
    const { ask, namespace } = created()
    for (const identifier of ['c', 'a', 'b']) {
      await ask({
        operation: 'put',
        key: { namespace: 'shop', identifier },
        value: 1,
        metadata: { ttl_seconds: identifier === 'a' ? 10 : 100 },
      })
    }
    await ask({ operation: 'put', key: { namespace: 'other', identifier: 'a' }, value: 1 })
    const first = await namespace('scan', { max_entries: 2 })
    expect(first).toMatchObject({
      keys: ['shop:a:v1.0.0', 'shop:b:v1.0.0'],
      cursor: 'shop:b:v1.0.0',
    })
    expect(
      await namespace('scan', { max_entries: 2, data: { cursor: first.cursor } }),
    ).toMatchObject({
      keys: ['shop:c:v1.0.0'],
      cursor: null,
    })
    expect(await namespace('count', { conditions: { ttl_remaining: { $lt: 50 } } })).toMatchObject({
      count: 1,
    })
    expect(await namespace('clear', { pattern: 'a', dry_run: true })).toMatchObject({
      count: 1,
      cleared_count: 0,
    })
    expect(await namespace('clear')).toMatchObject({ cleared_count: 3 })
    expect(await namespace('count')).toMatchObject({ count: 0 })
    expect(await namespace('count', { namespace: 'other' })).toMatchObject({ count: 1 })
    expect(await namespace('fly')).toEqual({
      error_message: 'Cache request error: Unsupported namespace operation: fly',
    })
  })

  it('can be restored from a backup', async () => {
    const { namespace, put, value } = created()
    await put({ price: 1 }, { ttl_seconds: 60 })
    const { data } = await namespace('backup')
    await put('changed')
    expect(await namespace('restore', { data, merge_strategy: 'keep_existing' })).toMatchObject({
      count: 0,
    })
    expect(await namespace('restore', { data })).toMatchObject({ count: 1 })
    expect(await value()).toEqual({ price: 1 })
  })

  it('have each entry in exactly one part of a backup, however large the values are', async () => {
    const { ask, namespace } = created(50_000_000)
    const lengths = { a: 3_000_000, b: 3_000_000, c: 5_000_000, d: 1, e: 1, f: 1 }
    for (const [identifier, length] of Object.entries(lengths)) {
      const key = { namespace: 'shop', identifier }
      await ask({ operation: 'put', key, value: 'x'.repeat(length) })
    }
    const parts: string[][] = []
    let cursor: unknown
    do {
      const part = await namespace('backup', { max_entries: 4, data: { cursor } })
      const { entries } = part.data as { entries: { key: { identifier: string } }[] }
      parts.push(entries.map(({ key }) => key.identifier))
      cursor = part.cursor
    } while (cursor !== null && parts.length < 10)
    expect(parts).toEqual([['a'], ['b'], ['c'], ['d', 'e', 'f']])
  })
})
