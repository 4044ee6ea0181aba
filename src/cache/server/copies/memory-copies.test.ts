import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { CACHE_LEVELS } from '../../wire/index.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { NO_METADATA } from '../levels.ts'
import type { Copy } from './copy.ts'
import { MemoryCopies } from './memory-copies.ts'

const LEVELS = new Set(CACHE_LEVELS)
const [ADA, BOB] = ['ws://ada:1', 'ws://bob:1']

function copyOf(
  identifier: string,
  value: unknown,
  writtenAt: number,
  more: Partial<Copy> = {},
): Copy {
  const key = cacheKeyOf({ namespace: 'n', identifier })
  const json = value === undefined ? undefined : new RawJson(JSON.stringify(value))
  return {
    key,
    value: json,
    metadata: NO_METADATA,
    writtenAt,
    clock: { [ADA]: 1 },
    writer: ADA,
    ...more,
  }
}
const text = (identifier: string): string => keyText(cacheKeyOf({ namespace: 'n', identifier }))
const dependingOn = (...identifiers: string[]): Partial<Copy> => ({
  metadata: {
    ...NO_METADATA,
    dependencies: identifiers.map((identifier) => cacheKeyOf({ namespace: 'n', identifier })),
  },
})

function created(bytesMax = 1_000_000, tombstoneSeconds = 100) {
  const env = createVirtualEnv({ seed: 1, startWall: 1_000 })
  let workedMs = 0
  const clock = { ...env.clock, monotonic: () => env.clock.monotonic() + workedMs }
  const work = (ms: number): void => {
    workedMs += ms
  }
  return {
    env: { ...env, work },
    copies: new MemoryCopies({ ...env, clock }, bytesMax, undefined, tombstoneSeconds),
  }
}

describe('copies in memory', () => {
  it('removes thousands of expired entries without blocking other work', async () => {
    const { advance, clock, random, timers } = createVirtualEnv({ seed: 1, startWall: 1_000 })
    let looks = 0
    const copies = new MemoryCopies(
      { clock: { ...clock, monotonic: () => clock.monotonic() + ++looks / 1_000 }, random, timers },
      10_000_000,
    )
    const metadata = { ...NO_METADATA, ttl_seconds: 0.5 }
    for (let number = 0; number < 4_000; number++)
      copies.keep(copyOf(`${number}`, 1, 1_000, { metadata }), LEVELS)
    await copies.start()
    const entries: number[] = []
    timers.after(1_000, () => void entries.push(copies.statistics().entries))
    await advance(1_000)
    entries.push(copies.statistics().entries)
    expect(entries[0]).toBeGreaterThan(0)
    expect(entries).toEqual([expect.any(Number), 0])
  })

  it('returns a copy exactly as it was stored', () => {
    const { copies } = created()
    const copy = copyOf('a:b', { x: 1 }, 5, {
      key: cacheKeyOf({ namespace: 'n', identifier: 'a:b', tags: ['t'] }),
      metadata: {
        ...NO_METADATA,
        ttl_seconds: 10_000,
        created_by: 'oak',
        geographic_hints: ['eu'],
      },
      clock: { [ADA]: 3, [BOB]: 1 },
      bornMs: -995_000,
    })
    expect(copies.keep(copy, LEVELS)).toBe('stored')
    expect(copies.peek(text('a:b'))).toEqual(copy)
    expect(copies.find(text('a:b'), LEVELS)).toEqual({
      copy,
      level: 'L1',
      receivedMs: 0,
      accesses: 1,
    })
    expect([...copies.all()]).toEqual([copy])
    expect([...copies.held()]).toMatchObject([[text('a:b'), { accesses: 1 }]])
  })

  it('remembers deletions for a while, so that older copies do not return', async () => {
    const { copies, env } = created()
    copies.keep(copyOf('a', 1, 5), LEVELS)
    expect([
      copies.keep(copyOf('a', undefined, 6), LEVELS),
      copies.find(text('a'), LEVELS),
    ]).toEqual(['stored', undefined])
    expect([
      copies.keep(copyOf('a', 1, 5), LEVELS, BOB),
      copies.keep(copyOf('a', 2, 7), LEVELS, BOB),
    ]).toEqual(['older', 'stored'])
    copies.keep(copyOf('b', undefined, 6), LEVELS)
    expect(copies.peek(text('b'))).toMatchObject({ value: undefined, writtenAt: 6 })
    await env.advance(101_000)
    expect([copies.peek(text('b')), copies.keep(copyOf('b', 1, 5), LEVELS, BOB)]).toEqual([
      undefined,
      'stored',
    ])
  })

  it('removes the dependents of an entry that is changed, deleted or dropped', async () => {
    const { copies } = created()
    const held = (): string[] =>
      [...copies.all()].filter(({ value }) => value !== undefined).map(({ key }) => key.identifier)
    const again = (): void => {
      copies.keep(copyOf('page', 1, 10, dependingOn('user')), LEVELS)
      copies.keep(copyOf('site', 1, 10, dependingOn('page')), LEVELS)
    }
    copies.keep(copyOf('user', 1, 1), LEVELS)
    again()
    copies.keep(copyOf('user', 1, 2), LEVELS)
    expect(held()).toEqual(['user', 'page', 'site'])
    copies.keep(copyOf('user', 2, 3), LEVELS)
    expect(held()).toEqual(['user'])
    again()
    copies.keep(copyOf('user', undefined, 4), LEVELS)
    expect(held()).toEqual([])
    again()
    // The entry that they depend on is not in this cache.
    expect([await copies.drop(({ key }) => key.identifier === 'user', BOB), held()]).toEqual([
      2,
      [],
    ])
    expect(copies.departure(text('site'))).toMatchObject({ reason: 'invalidated', by: BOB })
  })

  it('yields to other work while it drops many entries, and keeps what is written in the meantime', async () => {
    const { copies, env } = created()
    for (let n = 0; n < 1_000; n++) copies.keep(copyOf(`${n}`, 1, 5), LEVELS)
    let matched = 0
    const dropping = copies.drop(() => {
      env.work(0.1)
      matched++
      return true
    }, BOB)
    expect(matched).toBeLessThan(500)
    env.shiftWall(1)
    copies.keep(copyOf('999', 2, 6), LEVELS)
    await env.advance(1_000)
    expect([
      await dropping,
      copies.peek(text('999'))?.writtenAt,
      copies.statistics().entries,
    ]).toEqual([999, 6, 1])
  })

  it('records why an entry was removed', async () => {
    const { copies, env } = created(10_000)
    expect(copies.departure(text('a'))).toBeUndefined()
    copies.keep(copyOf('a', 1, 1_000, { metadata: { ...NO_METADATA, ttl_seconds: 5 } }), LEVELS)
    expect(copies.departure(text('a'))).toBeUndefined()
    await env.advance(6_000)
    expect([copies.find(text('a'), LEVELS), copies.departure(text('a'))]).toMatchObject([
      undefined,
      { reason: 'expired', at: 1_006 },
    ])
    copies.keep(copyOf('b', 1, 5), LEVELS)
    copies.keep(copyOf('b', undefined, 6, { writer: BOB }), LEVELS, BOB)
    expect(copies.departure(text('b'))).toEqual({ reason: 'deleted', at: 6, by: BOB })
    for (let n = 0; n < 100; n++) copies.keep(copyOf(`c${n}`, n, 5), LEVELS)
    const { bytes, bytesMax, entries, evictions } = copies.statistics()
    expect([bytes <= bytesMax, bytesMax <= 10_000, entries + evictions]).toEqual([true, true, 100])
    const gone = Array.from({ length: 100 }, (_, n) => copies.departure(text(`c${n}`))).filter(
      (departure) => departure !== undefined,
    )
    expect(gone).toHaveLength(evictions)
    expect(gone[0]).toMatchObject({ reason: 'evicted_by_memory', by: 'cache_capacity_mb' })
  })

  it('remembers fewer removed entries if their keys are long', () => {
    const { copies } = created()
    const names = Array.from({ length: 100 }, (_, number) => `${number}`.padEnd(100_000, 'x'))
    for (const name of names)
      for (const value of [1, undefined]) copies.keep(copyOf(name, value, value ?? 2), LEVELS)
    const known = names.map((name) => copies.departure(text(name)) !== undefined)
    expect(known.at(-1)).toBe(true)
    expect(known.filter(Boolean).length).toBeLessThan(20)
  })

  it('drops the old value when the new one is too large to store', () => {
    const { copies } = created(10_000)
    const large = 'x'.repeat(10_000)
    copies.keep(copyOf('a', 1, 1), LEVELS)
    expect([
      copies.keep(copyOf('a', large, 2), LEVELS),
      copies.peek(text('a'))?.value?.text,
    ]).toEqual(['too_large', '1'])
    expect([copies.keep(copyOf('a', large, 2), LEVELS, BOB), copies.peek(text('a'))]).toEqual([
      'too_large',
      undefined,
    ])
  })
})
