import { describe, expect, it } from 'vitest'
import { createClientCache } from './cache.ts'
import type { ClientCache } from './cache-api.ts'

type Use = (cache: ClientCache) => Promise<unknown>

const KEY = { namespace: 'a', identifier: '1' }
const PLAIN = { key: KEY, options: { include_metadata: false } }
const outcome = (success: boolean, value?: unknown) => ({ entry: { value: { success, value } } })

function setUp(answer: unknown) {
  const frames: Record<string, unknown>[] = []
  const cache = createClientCache(async (_kind, members) => {
    frames.push(JSON.parse(`{${members()}}`))
    if (answer instanceof Error) throw answer
    return answer as never
  })
  return { cache, frames }
}

describe('cache requests of one turn', () => {
  it('share a frame, and each gets its own value', async () => {
    const { cache, frames } = setUp({ values: [0, null, null] })
    expect(await Promise.all([cache.get('a:1'), cache.put('a:2', 5), cache.get('a:3')])).toEqual([
      0,
      undefined,
      undefined,
    ])
    expect(frames).toEqual([{ operation: 'many', requests: ['a:1', ['a:2', 5], 'a:3'] }])
  })

  it('get the values that follow in later answers', async () => {
    const { cache } = setUp({ values: [1, null, null], later: [1], late: [Promise.resolve(2)] })
    expect(await Promise.all(['a:1', 'a:2', 'a:3'].map((key) => cache.get(key)))).toEqual([
      1,
      2,
      undefined,
    ])
  })

  it('fail together', async () => {
    const { cache } = setUp(new Error('lost'))
    expect(await Promise.allSettled([cache.get('a:1'), cache.get('a:2')])).toMatchObject([
      { status: 'rejected' },
      { status: 'rejected' },
    ])
  })

  it('are split after 200 requests or 12,000 characters', async () => {
    const { cache, frames } = setUp({ values: [] })
    await Promise.all(Array.from({ length: 201 }, () => cache.get('a:1')))
    await Promise.all(Array.from({ length: 3 }, () => cache.get(`a:${'x'.repeat(5_996)}`)))
    expect(frames.map(({ requests }) => (requests as unknown[]).length)).toEqual([200, 1, 2, 1])
  })

  it('keep their order when one needs its own frame', async () => {
    const { cache, frames } = setUp({ values: [] })
    await Promise.all([cache.put('a:1', 1), cache.delete('a:1'), cache.get('a:1')])
    expect(frames.map(({ operation }) => operation)).toEqual(['many', 'delete', 'many'])
  })
})

describe('the cache', () => {
  it.each<[string, Use, unknown, unknown, object]>([
    [
      'a versioned key',
      (c) => c.get({ ...KEY, version: 'v2.0.0' }),
      5,
      5,
      { ...PLAIN, operation: 'get', key: { ...KEY, version: 'v2.0.0' } },
    ],
    [
      'a write with options',
      (c) =>
        c.put('a:1', 5, {
          ttlSeconds: 2,
          costMs: 3,
          tags: ['t'],
          dependsOn: [KEY, 'a:1'],
          timeoutMs: 4,
        }),
      undefined,
      undefined,
      {
        operation: 'put',
        value: 5,
        key: { ...KEY, tags: ['t'] },
        options: { include_metadata: false, timeout_ms: 4 },
        metadata: {
          ttl_seconds: 2,
          computation_cost_ms: 3,
          dependencies: [KEY, { ...KEY, version: 'v1.0.0' }],
        },
      },
    ],
    [
      'putIfAbsent',
      (c) => c.putIfAbsent('a:1', 5),
      outcome(true),
      true,
      {
        ...PLAIN,
        operation: 'atomic',
        atomic_operation: {
          operation_type: 'test_and_set',
          new_value: 5,
          conditions: { if_not_exists: true },
        },
      },
    ],
    [
      'replace',
      (c) => c.replace('a:1', 4, 5),
      outcome(false),
      false,
      {
        ...PLAIN,
        operation: 'atomic',
        atomic_operation: { operation_type: 'compare_and_swap', expected_value: 4, new_value: 5 },
      },
    ],
    [
      'extend',
      (c) => c.extend('a:1', 9),
      outcome(true),
      true,
      {
        ...PLAIN,
        operation: 'atomic',
        atomic_operation: { operation_type: 'extend_ttl', ttl_seconds: 9 },
      },
    ],
    ['delete', (c) => c.delete('a:1'), { status: 'hit' }, true, { ...PLAIN, operation: 'delete' }],
    [
      'invalidate',
      (c) => c.invalidate('a:*'),
      { invalidated: 3 },
      3,
      { operation: 'invalidate', invalidation_pattern: 'a:*', options: PLAIN.options },
    ],
    [
      'keys',
      (c) => c.keys('a'),
      ['a:1:v1.0.0'],
      ['a:1'],
      { operation: 'query', key: { namespace: 'a' }, invalidation_pattern: '*' },
    ],
    [
      'a raw request',
      (c) => c.request('get', { key: 'a:1' }),
      undefined,
      undefined,
      { operation: 'get', key: KEY },
    ],
    [
      'a counter',
      (c) => c.counter('a:1').add(),
      outcome(true, 8),
      8,
      {
        ...PLAIN,
        operation: 'structure',
        structure_operation: { structure_type: 'counter', operation: 'increment', values: [1] },
      },
    ],
    [
      'a field of a map',
      (c) => c.mapOf('a:1').add('f'),
      outcome(true, 8),
      8,
      {
        ...PLAIN,
        operation: 'structure',
        structure_operation: {
          structure_type: 'map',
          operation: 'increment_field',
          fields: ['f'],
          values: [1],
        },
      },
    ],
    [
      'an empty list',
      (c) => c.listOf('a:1').pop(),
      outcome(false, null),
      undefined,
      {
        ...PLAIN,
        operation: 'structure',
        structure_operation: { structure_type: 'list', operation: 'pop' },
      },
    ],
  ])('sends the request for %s, and returns its outcome', async (_, use, answer, result, frame) => {
    const { cache, frames } = setUp(answer)
    expect(await use(cache)).toEqual(result)
    expect(frames).toEqual([frame])
  })

  it('refuses incomplete keys, null values and unknown options', async () => {
    const { cache, frames } = setUp({ values: [] })
    const uses: Use[] = [
      (c) => c.get('a'),
      (c) => c.get(':1'),
      (c) => c.delete('a:'),
      (c) => c.put('a:1', null),
      (c) => c.get('a:1', { nonsense: 1 } as never),
    ]
    for (const use of uses)
      await expect(use(cache)).rejects.toMatchObject({ code: 'invalid_option' })
    expect(frames).toEqual([])
  })
})
