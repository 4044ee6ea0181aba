import { describe, expect, it } from 'vitest'
import { createVirtualEnv, emptyClock } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { CACHE_LEVELS } from '../../wire/index.ts'
import type { Departure } from '../copies/copies.ts'
import type { Copy } from '../copies/copy.ts'
import { MemoryCopies } from '../copies/memory-copies.ts'
import { cacheKeyOf } from '../keys.ts'
import { NO_METADATA } from '../levels.ts'
import { explainEntry } from './explain.ts'

const KEY = 'users:17'
const LEVELS = new Set(CACHE_LEVELS)

async function created() {
  const env = createVirtualEnv({ seed: 1 })
  await env.advance(1_000_000)
  const copies = new MemoryCopies(env, 100_000)
  const copy = (
    ageSeconds: number,
    { ttl = null as number | null, value = '1' as string | undefined, writer = 'a' } = {},
  ): Copy => ({
    key: cacheKeyOf(KEY),
    value: value === undefined ? undefined : new RawJson(value),
    metadata: { ...NO_METADATA, ttl_seconds: ttl },
    writtenAt: env.clock.wall() - ageSeconds,
    clock: emptyClock,
    writer,
  })
  const explain = (elsewhere: Readonly<Record<string, Copy>> = {}, departure?: Departure) =>
    explainEntry(
      {
        clock: env.clock,
        nodeId: 'a',
        copies: { peek: copies.peek, departure: (text) => departure ?? copies.departure(text) },
        others: () => ({
          holders: async () =>
            Object.entries(elsewhere).map(([nodeId, held]) => ({ nodeId, copy: held })),
        }),
        clusterOf: () => 'oak',
        isLoading: () => false,
      },
      KEY,
    )
  return { env, copies, copy, explain }
}

describe('the explanation of an entry', () => {
  it('says where the copies are, how old they are, and which is out of date', async () => {
    const { copies, copy, explain } = await created()
    await copies.keep(copy(300, { ttl: 600 }), LEVELS)
    const { candidates, reason, verdict } = await explain({ b: copy(10, { writer: 'b' }) })
    expect([verdict, reason]).toEqual([
      'here',
      'this node has it, written 5 min ago by a; it expires in 5 min',
    ])
    expect(candidates.map(({ chosen, id, reasons }) => [id, chosen, reasons[0]?.text])).toEqual([
      [
        'a',
        true,
        'has it, written 5 min ago by a; it expires in 5 min, and another node has a newer version',
      ],
      ['b', false, 'has it, written 10 s ago by b; it does not expire'],
    ])
    expect(candidates[1]?.facts).toMatchObject({ age_seconds: 10, written_by: 'b', characters: 1 })
  })

  it.each([
    [
      { reason: 'evicted_by_memory', by: 'cache_capacity_mb' },
      'evicted',
      'the cache is as large as cache_capacity_mb allows 2 min ago',
    ],
    [
      { reason: 'invalidated', by: 'ws://b:1' },
      'invalidated',
      'it was invalidated 2 min ago, by ws://b:1',
    ],
    [{ reason: 'deleted', by: 'ws://b:1' }, 'deleted', 'it was deleted 2 min ago, by ws://b:1'],
    [{ reason: 'expired', by: 'ttl_seconds' }, 'expired', 'its time to live ended 2 min ago'],
  ] as const)('says why a read missed: %o', async (departure, verdict, text) => {
    const { env, explain } = await created()
    const explanation = await explain({}, { ...departure, at: env.clock.wall() - 125 })
    expect(explanation.verdict).toBe(verdict)
    expect(explanation.reason).toContain(text)
  })

  it('says that the entry never existed, or that a load found none', async () => {
    const { copies, copy, explain } = await created()
    expect(await explain()).toMatchObject({ verdict: 'never_stored', candidates: [], since: null })
    await copies.keep(copy(2, { value: 'null', ttl: 10 }), LEVELS)
    expect(await explain()).toMatchObject({
      verdict: 'none',
      reason: 'this node remembers that there is none, as loaded 2 s ago by a; that expires in 8 s',
    })
  })
})
