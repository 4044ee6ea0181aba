import { describe, expect, it } from 'vitest'
import { createSeededRandom } from '../random.ts'
import type { CallEnding } from './replica.ts'
import { ReplicaBalancer } from './replica-balancer.ts'

type Behaviour = { readonly ms: number; readonly ending?: CallEnding }
const IDS = ['a', 'b', 'c']
const HEALTHY: Behaviour = { ms: 8 }

/** Sends calls at a steady rate, with latencies that vary by a factor of four. */
class Traffic {
  readonly balancer = new ReplicaBalancer()
  nowMs = 0
  readonly #random = createSeededRandom('balancer', () => 0)
  #open: { readonly dueMs: number; end(): void }[] = []

  /** Returns the share of the calls that each replica got. */
  run(seconds: number, behaviours: readonly Behaviour[], everyMs = 10): number[] {
    const counts = IDS.map(() => 0)
    const calls = (seconds * 1000) / everyMs
    for (let call = 0; call < calls; call++) {
      this.nowMs += everyMs
      for (const { dueMs, end } of this.#open) if (dueMs <= this.nowMs) end()
      this.#open = this.#open.filter(({ dueMs }) => dueMs > this.nowMs)
      const index = this.balancer.choose('f', IDS, this.nowMs)
      const { ms, ending = 'answered' } = behaviours[index] as Behaviour
      const elapsedMs = ms * 2 ** (2 * this.#random.next() - 1)
      const replica = this.balancer.sent('f', IDS[index] as string)
      const dueMs = this.nowMs + elapsedMs
      this.#open.push({ dueMs, end: () => replica?.ended(ending, elapsedMs, dueMs) })
      counts[index] = (counts[index] as number) + 1
    }
    return counts.map((count) => count / calls)
  }
}

const withOne = (position: number, behaviour: Behaviour) =>
  IDS.map((_, index) => (index === position ? behaviour : HEALTHY))

it.each([0.2, 8, 500])('gives three equal replicas of %d ms about a third each', (ms) => {
  const shares = new Traffic().run(30, [{ ms }, { ms }, { ms }])
  expect(Math.min(...shares)).toBeGreaterThan(0.3)
})

describe.each<[string, Behaviour]>([
  ['is 100 times slower', { ms: 800 }],
  ['fails at once', { ms: 0.1, ending: 'failed' }],
  ['hangs until its callers give up', { ms: 3000, ending: 'abandoned' }],
])('a replica that %s', (_, behaviour) => {
  it.each([0, 1, 2])(
    'gets only probes in position %i, and its share back when it recovers',
    (at) => {
      const traffic = new Traffic()
      traffic.run(5, withOne(at, HEALTHY))
      const share = traffic.run(20, withOne(at, behaviour))[at]
      expect(share).toBeGreaterThan(0.005)
      expect(share).toBeLessThan(0.025)
      traffic.run(20, withOne(at, HEALTHY))
      expect(traffic.run(5, withOne(at, HEALTHY))[at]).toBeGreaterThan(0.3)
    },
  )
})

it('spreads calls evenly when every replica fails', () => {
  const failing: Behaviour = { ms: 1, ending: 'failed' }
  expect(Math.min(...new Traffic().run(30, [failing, failing, failing]))).toBeGreaterThan(0.3)
})

it('prefers a slow replica that works to fast ones that have begun to fail', () => {
  const traffic = new Traffic()
  traffic.run(5, [HEALTHY, HEALTHY, { ms: 400 }])
  const failing: Behaviour = { ms: 0.1, ending: 'failed' }
  expect(traffic.run(20, [failing, failing, { ms: 400 }])[2]).toBeGreaterThan(0.9)
})

it('forgets what it saw of a replica after an idle minute', () => {
  const traffic = new Traffic()
  traffic.run(5, withOne(0, { ms: 0.1, ending: 'failed' }), 100)
  const shareAfter = (ms: number) =>
    traffic.balancer.explain('f', IDS, traffic.nowMs + ms).ratings[0]?.share
  expect(shareAfter(50_000)).toBeLessThan(0.1)
  expect(shareAfter(61_000)).toBeGreaterThan(0.3)
})

it('judges each function by itself, and explains a choice without using a turn', () => {
  const traffic = new Traffic()
  traffic.run(10, withOne(1, { ms: 800 }))
  const { balancer, nowMs } = traffic
  const { next, ratings } = balancer.explain('f', IDS, nowMs)
  expect(ratings[1]?.latencyMs).toBeGreaterThan(300)
  expect(balancer.explain('f', IDS, nowMs).next).toBe(next)
  expect(balancer.choose('f', IDS, nowMs)).toBe(next)
  expect(IDS.map(() => balancer.choose('g', IDS, nowMs))).toEqual([0, 1, 2])
})

it('keeps a bounded number of functions and of departed replicas', () => {
  const balancer = new ReplicaBalancer()
  for (let pod = 0; pod < 100; pod++) balancer.choose('f', [`pod-${pod}`, 'stable'], 0)
  expect(balancer.sent('f', 'pod-0')).toBeUndefined()
  expect(balancer.sent('f', 'stable')?.outstanding).toBe(1)
  for (let index = 0; index < 2000; index++) balancer.choose(`g${index}`, IDS, 0)
  expect(balancer.sent('f', 'stable')).toBeUndefined()
})
