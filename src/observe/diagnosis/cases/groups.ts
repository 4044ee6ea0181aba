/** Turns the samples of all nodes into one fair group of bad cases and one of good cases. */
import type { CaseSample, RankedCase } from '../../../core/telemetry/index.ts'

export interface GroupRules {
  readonly symptom: 'failed' | 'slow'
  readonly slowFromMs: number
  /** When the bad cases ended, and the present time, in Unix seconds. */
  readonly since: number
  readonly until: number
  readonly now: number
  /** Whether cases with one id belong together, like the deliveries of one message. */
  readonly sharesIds: boolean
}

export interface Groups {
  readonly bad: readonly RankedCase[]
  readonly good: readonly RankedCase[]
  /** Whether both are from the same time. Otherwise they differ in whatever has changed since. */
  readonly isConcurrent: boolean
}

/** Smaller groups can hardly show a difference. */
export const GROUP_MIN = 8
const GROUP_MAX = 100

export function groupsOf(samples: readonly CaseSample[], rules: GroupRules): Groups {
  const { now, since, slowFromMs, symptom, until } = rules
  const isSlow = ({ ms }: RankedCase): boolean => ms >= slowFromMs
  const succeeded = samples.filter(({ isFailed }) => !isFailed)
  // A stratum with the threshold in its range counts for one side, because its floor may be high.
  const slow = succeeded.filter(({ cases }) => 2 * cases.filter(isSlow).length > cases.length)
  const fast = succeeded.filter((sample) => !slow.includes(sample))
  const isInRange = ({ at }: RankedCase): boolean => at >= since && at <= until
  const [bad, good] =
    symptom === 'failed'
      ? [
          merged(
            samples.filter(({ isFailed }) => isFailed),
            isInRange,
          ),
          merged(succeeded, () => true),
        ]
      : [merged(slow, (one) => isSlow(one) && isInRange(one)), merged(fast, (one) => !isSlow(one))]
  const distinct = (cases: readonly RankedCase[]): RankedCase[] =>
    (rules.sharesIds ? [...new Map(cases.map((one) => [one.id, one])).values()] : cases).slice(
      0,
      GROUP_MAX,
    )

  // The sample of rare work reaches further back. With these floors, both groups fade alike.
  const badNow = bad.cases.filter(({ rank }) => rank > Math.min(good.floor, now))
  const times = badNow.map(({ at }) => at)
  const [first, last] = [Math.min(...times), Math.max(...times)]
  const goodNow = good.cases.filter(
    ({ at, rank }) => rank > Math.min(bad.floor, now) && at >= first && at <= last,
  )
  const concurrent = { bad: distinct(badNow), good: distinct(goodNow), isConcurrent: true }
  if (Math.min(concurrent.bad.length, concurrent.good.length) >= GROUP_MIN) return concurrent
  return { bad: distinct(bad.cases), good: distinct(good.cases), isConcurrent: false }
}

/** Returns the wanted cases above the highest floor, the highest rank first. */
function merged(samples: readonly CaseSample[], isWanted: (one: RankedCase) => boolean) {
  const floor = Math.max(0, ...samples.map((sample) => sample.floor))
  const cases = samples.flatMap((sample) => sample.cases).filter((one) => one.rank > floor)
  return { floor, cases: cases.filter(isWanted).sort((a, b) => b.rank - a.rank) }
}
