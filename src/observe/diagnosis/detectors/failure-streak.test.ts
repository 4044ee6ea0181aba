/** When rare work that always fails is reported, and for how long. */

import { expect, it } from 'vitest'
import { Bench, row, timed } from '../../../../test/support/judge-bench.ts'
import { sampleOf } from '../../../../test/support/sampled.ts'
import { createSeededRandom } from '../../../core/base/index.ts'
import type { WorkRow } from '../../../core/wire/index.ts'

function checkout(isFailed: boolean, count = 1): WorkRow[] {
  const cell = (example: string) => ({
    ...timed(count, 9),
    ...(isFailed && { failures: count, errors: { [example]: { count, example } } }),
  })
  return [
    row('route', 'POST /checkout', cell('HTTP 500'), { node: 'a' }),
    row('dependency', 'pay.test', cell('HTTP 403'), { node: 'a', caller: 'route:POST /checkout' }),
  ]
}

/**
 * Plays one request for each letter, of which `F` fails. For each request, it returns the different
 * lists of problems that were shown until the next one.
 */
function play(bench: Bench, outcomes: string, intervals: () => number): string[] {
  return [...outcomes].map((outcome) => {
    const lists = Array.from({ length: intervals() }, (_, step) => {
      bench.run(1, step === 0 ? checkout(outcome === 'F') : [])
      const roots = bench.roots().map(({ finding }) => `${finding.severity} ${finding.subject}`)
      return roots.filter((one) => !one.startsWith('info')).join()
    })
    return [...new Set(lists)].join(' / ')
  })
}

const OUTAGE = 'critical pay.test'

it.each(sampleOf([1, 3, 30, 90, 360].flatMap((pause) => [0, 5, 40].map((past) => [pause, past]))))(
  'reports one request in %i intervals, after %i good ones, from its third failure to its repair',
  (pause, past) => {
    const bench = new Bench()
    bench.run(2, [row('route', 'POST /checkout', timed(1, 9), { node: 'a' })])
    const seen = play(bench, `${'.'.repeat(past)}FFFFFF..`, () => pause)
    expect(seen.slice(0, past + 2).join('')).toBe('')
    expect(seen.slice(past + 2, past + 6)).toEqual(Array(4).fill(OUTAGE))
    expect(seen.at(-1)).toBe('')
  },
)

it.each(sampleOf([1, 2, 3, 4, 5]))(
  'keeps that problem while requests come at random: seed %i',
  (seed) => {
    const random = createSeededRandom(`pauses ${seed}`, () => 0)
    const pause = () => 1 + Math.floor(-90 * Math.log(1 - random.int(2 ** 30) / 2 ** 30))
    const seen = play(new Bench(), `${'.'.repeat(20)}${'F'.repeat(20)}`, pause)
    expect(seen.slice(22)).toEqual(Array(18).fill(OUTAGE))
  },
)

it('keeps the streak when another node takes over the work', () => {
  const bench = new Bench()
  play(bench, '......FF', () => 90)
  bench.handOver()
  expect(play(bench, 'FF', () => 90)).toEqual([OUTAGE, OUTAGE])
})

it('does not report a streak that the usual failures make likely', () => {
  expect(play(new Bench(), `${'...F'.repeat(15)}.FFFF..`, () => 30).join('')).toBe('')
})

it('does not report the requests that one hiccup has met', () => {
  const bench = new Bench()
  play(bench, '......', () => 90)
  bench.run(1, checkout(true, 4))
  expect(bench.run(30, [])).toEqual([])
})

it('does not report a few failed attempts of work that then succeeds', () => {
  const bench = new Bench()
  expect(bench.run(4, checkout(true).slice(1))).toEqual([])
  expect(bench.found).toMatchObject([{ isStreak: true }])
})
