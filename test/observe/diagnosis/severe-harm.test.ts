/** How soon the detectors list severe harm, and that they stay silent about short disturbances. */
import { describe, expect, it } from 'vitest'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import type { WorkLabels, WorkRow } from '../../../src/core/wire/index.ts'
import type { JudgedCell } from '../../../src/observe/diagnosis/detectors/measures.ts'
import {
  afterHealthyMinute,
  Bench,
  healthy,
  NAMES,
  quote,
  row,
  slow,
  timed,
} from '../../support/judge-bench.ts'
import { Dice, Histogram } from './dice.ts'

interface Disturbance {
  /** The seconds from the beginning of an interval. */
  readonly from: number
  readonly seconds: number
  readonly harm: 'slow' | 'failing'
  readonly share: number
  /** It multiplies the arrivals meanwhile, as retries do. */
  readonly flood?: number
  /** The share of all operations that fail anyway. */
  readonly usualFailures?: number
}

const HEALTHY_SECONDS = 120
const SEEDS = Array.from({ length: 60 }, (_, index) => 1 + index)

/** Plays random arrivals, and returns the seconds from the disturbance to the first problem. */
function listedAfter(
  seed: number,
  draw: (dice: Dice) => Disturbance,
  bench = new Bench(),
): number | undefined {
  const dice = new Dice(createSeededRandom(`severe harm ${seed}`, () => 0))
  const { flood = 1, from, harm, seconds, share, usualFailures = 0 } = draw(dice)
  const [perSecond, usualMs] = [dice.between(5, 40), dice.between(5, 100)]
  const onset = HEALTHY_SECONDS + from
  const histogram = new Histogram()
  for (let at = 0; bench.now < onset + 60;) {
    const counts = { count: 0, failures: 0, failed_seconds: 0 }
    while (at < bench.now + 10) {
      const isDisturbed = at >= onset && at < onset + seconds
      const isBad = isDisturbed && dice.uniform() < share
      counts.count++
      histogram.add(usualMs * (0.7 + 0.6 * dice.uniform()) + (isBad && harm === 'slow' ? 500 : 0))
      if ((isBad && harm === 'failing') || dice.uniform() < usualFailures) {
        counts.failures++
        counts.failed_seconds |= 1 << Math.floor(at % 10)
      }
      at -= Math.log(1 - dice.uniform()) / (perSecond * (isDisturbed ? flood : 1))
    }
    const cell: JudgedCell = { ...counts, total: histogram.take() }
    if (bench.run(1, [quote(cell)]).length > 0) return bench.now - onset
  }
  return undefined
}

function medianAfter(harm: Disturbance['harm'], share: number): number | undefined {
  const draw = (dice: Dice) => ({ from: 10 * dice.uniform(), seconds: 60, harm, share })
  const times = SEEDS.map((seed) => listedAfter(seed, draw) ?? Number.POSITIVE_INFINITY)
  return times.sort((a, b) => a - b)[SEEDS.length / 2]
}

describe('severe harm', () => {
  it.each([
    ['slow', 1],
    ['failing', 1],
    ['failing', 0.4],
  ] as const)('is listed within two intervals: %s for a share of %d', (harm, share) => {
    expect(medianAfter(harm, share)).toBeLessThan(17.5)
  })

  it('does not include a tenth of the operations, which need the usual time', () => {
    expect(medianAfter('failing', 0.1)).toBeGreaterThan(20)
  })

  it.each([
    ['slow', 1],
    ['slow', 5],
    ['failing', 1],
    ['failing', 5],
  ] as const)('is not listed if it lasts up to 6 s: %s at %i times the traffic', (harm, flood) => {
    const draw = (dice: Dice): Disturbance => {
      const seconds = dice.between(2, 6)
      return { from: 10 - seconds * dice.uniform(), seconds, harm, flood, share: 1 }
    }
    expect(SEEDS.filter((seed) => listedAfter(seed, draw) !== undefined)).toEqual([])
  })

  it('is not concluded from usual failures that mark the seconds around a short outage', () => {
    const outage = { from: 9, seconds: 4, harm: 'failing', share: 1, usualFailures: 0.03 } as const
    const isEarly = (seed: number): boolean => {
      const bench = new Bench()
      listedAfter(seed, () => outage, bench)
      return bench.found.some((one) => one.isEarly)
    }
    expect(SEEDS.filter(isEarly)).toEqual([])
  })

  it('is not concluded from a batch that straddles two intervals', () => {
    const bench = afterHealthyMinute()
    bench.run(5, [])
    expect(bench.run(2, [slow]).filter((summary) => summary.includes(' take '))).toEqual([])
  })

  it('is not concluded from the slowness of a process that has just started', () => {
    const bench = afterHealthyMinute()
    bench.changed({ kind: 'start', summary: 'api-1 started', labels: { node: 'api-1' } })
    expect(bench.run(4, [slow])).toEqual([])
    expect(bench.run(1, [slow])).toHaveLength(1)
  })

  it('needs the usual time in work that has had such a hiccup', () => {
    const bench = afterHealthyMinute()
    expect(bench.run(2, [slow])).toHaveLength(1)
    expect(bench.run(30, [healthy])).toEqual([])
    expect(bench.run(2, [slow])).toEqual([])
  })
})

describe('severe harm whose cause may still be unknown', () => {
  const checkout = (ms: number, ownMs: number): WorkRow =>
    row('call', 'checkout', { ...timed(80, ms), own: timed(80, ownMs).total }, { node: 'web-1' })
  const nested = (count: number, ms: number, labels: WorkLabels = {}): WorkRow =>
    quote(timed(count, ms), { caller: 'call:checkout', ...labels })

  it('waits for a callee that is only mildly slower', () => {
    const bench = afterHealthyMinute([checkout(100, 10), nested(800, 9)])
    const rows = [checkout(1_510, 10), nested(800, 150)]
    expect(bench.run(3, rows)).toEqual([])
    expect(bench.run(1, rows)).toEqual([expect.stringMatching(/^Calls of 'quote' .*take 1\d0 ms/)])
  })

  it('does not wait if the work asks its callee more often', () => {
    const bench = afterHealthyMinute([checkout(19, 10), nested(80, 9)])
    expect(bench.run(2, [checkout(460, 10), nested(4_000, 9)])).toEqual([
      expect.stringMatching(/^Calls of 'checkout' .*each has 50, up from 1/),
    ])
  })

  it('waits for a surge if more work arrives', () => {
    const bench = afterHealthyMinute()
    const flooded = [quote(timed(400, 450))]
    expect(bench.run(3, flooded)).toEqual([])
    expect(bench.run(1, flooded)).toEqual([expect.stringMatching(/have risen to 40 a second/)])
  })

  it('forgets an early surge that is not confirmed', () => {
    const bench = afterHealthyMinute([quote(timed(100, 10))])
    bench.run(2, [quote(timed(230, 10))])
    expect(bench.found.map(({ symptom }) => symptom)).toEqual(['surged'])
    bench.run(4, [quote(timed(170, 10))])
    expect(bench.found).toEqual([])
  })

  it('waits while the event loop of its process is delayed', () => {
    const bench = afterHealthyMinute()
    bench.names = { ...NAMES, busyNodes: new Set(['api-1']) }
    expect(bench.run(3, [slow])).toEqual([])
    expect(bench.run(1, [slow])).toHaveLength(1)
  })

  it('keeps the head of its problem when timeouts follow', () => {
    const bench = afterHealthyMinute()
    const heads = [0, 0, 0, 80, 80, 80, 80, 80].map((abandoned) => {
      bench.run(1, [quote({ ...timed(80, 450), ...(abandoned > 0 && { losses: { abandoned } }) })])
      return bench.roots().map(({ finding }) => finding.code)
    })
    expect(heads.slice(1)).toEqual(Array.from({ length: 7 }, () => ['work_slower']))
  })
})
