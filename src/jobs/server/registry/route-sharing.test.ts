import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { RouteShare, RouteStrategy } from '../../wire/index.ts'
import { RouteSharing, type SharingQueues } from './route-sharing.ts'

type Member = Partial<RouteShare> & Partial<ReturnType<SharingQueues['loadOf']>>

/** Which queue each of `count` publications goes to. */
function chosen(
  strategy: RouteStrategy,
  members: Readonly<Record<string, Member>>,
  count: number,
): string {
  const { random } = createVirtualEnv({ seed: 1 })
  const sharing = new RouteSharing(random, {
    loadOf: (queue) => ({ waiting: 0, isFull: false, ...members[queue] }),
    isRepeated: () => false,
  })
  const shares = Object.entries(members).map(([queue, { priority = 0, weight = 1 }]) => ({
    queue,
    share: { strategy, priority, weight },
  }))
  for (const { queue, share } of [...shares].reverse()) sharing.add('#', queue, share)
  let out = ''
  for (let n = 0; n < count; n++) {
    const found = shares.filter(({ queue, share }) => sharing.isChosen('#', queue, share, `m${n}`))
    expect(found).toHaveLength(1)
    out += found[0]?.queue
  }
  return out
}

describe('queues that share a topic', () => {
  it('take turns, by their weight', () => {
    expect(chosen('round_robin', { a: {}, b: {}, c: {} }, 7)).toBe('abcabca')
    expect(chosen('round_robin', { a: { weight: 3 }, b: {} }, 8)).toBe('aabaaaba')
  })

  it('leave it to those with the highest priority that have room', () => {
    expect(chosen('priority_weighted', { a: {}, b: { priority: 2 }, c: { priority: 2 } }, 4)).toBe(
      'bcbc',
    )
    expect(chosen('priority_weighted', { a: {}, b: { priority: 2, isFull: true } }, 2)).toBe('aa')
    expect(
      chosen('priority_weighted', { a: { isFull: true }, b: { priority: 2, isFull: true } }, 2),
    ).toBe('bb')
  })

  it('leave it to the one in which least waits, for its weight', () => {
    expect(chosen('load_balanced', { a: { waiting: 5 }, b: { waiting: 4 } }, 2)).toBe('bb')
    expect(chosen('load_balanced', { a: { waiting: 5, weight: 2 }, b: { waiting: 4 } }, 2)).toBe(
      'aa',
    )
  })

  it('are drawn at random, by their weight', () => {
    const drawn = chosen('random_selection', { a: { weight: 9 }, b: {} }, 1_000)
    expect(drawn.replaceAll('a', '').length).toBeGreaterThan(50)
    expect(drawn.replaceAll('a', '').length).toBeLessThan(200)
  })
})

it('gives a repeated publication to the queue that has it', () => {
  const sharing = new RouteSharing(createVirtualEnv({ seed: 1 }).random, {
    loadOf: () => ({ waiting: 0, isFull: false }),
    isRepeated: (queue) => queue === 'b',
  })
  const share = { strategy: 'round_robin', priority: 0, weight: 1 } as const
  for (const queue of ['a', 'b']) sharing.add('#', queue, share)
  expect(['a', 'b'].map((queue) => sharing.isChosen('#', queue, share, 'm'))).toEqual([false, true])
})
