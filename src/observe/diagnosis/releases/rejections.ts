/**
 * Finds the dependencies that reject the requests of a release. A status such as 400 is no failure,
 * and the application may swallow it, so no detector has seen it. Here each suspicious kind of
 * answer is replayed as if it were a failure, and is then blamed by the same rules as one.
 */
import { mergeCells } from '../../../core/telemetry/index.ts'
import type { ReleaseFinding } from '../../../core/wire/index.ts'
import { type AnswerShift, isMiss, negativeKinds, proportionOf } from '../accounts/answers.ts'
import { shareOf } from '../accounts/significance.ts'
import { growthOf } from '../accounts/time.ts'
import { shiftText } from '../detectors/answer-wording.ts'
import { BASELINE_OPERATIONS_MIN } from '../detectors/baselines.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { FAILURES, proportionIn } from '../detectors/measures.ts'
import type { Series } from '../detectors/slices.ts'
import { callerText } from '../detectors/wording.ts'
import {
  type Blame,
  Blamer,
  CONTROL_OPERATIONS,
  isWorse,
  latestOf,
  latestOperations,
  SAMPLE_OPERATIONS,
  SUSPICION_EVIDENCE,
} from './blame.ts'
import { countOf, type Rollout, type RolloutHistory, type TimedRow } from './rollout.ts'

interface Rejection {
  readonly series: Series
  readonly blame: Blame
  readonly finding: ReleaseFinding
}

interface Suspect extends AnswerShift {
  readonly series: Series
  readonly caller: string | undefined
  /** The rows of all releases, in which this answer is the only failure. */
  readonly rows: readonly TimedRow[]
  /** The latest of them that the checked release has. */
  readonly latest: readonly TimedRow[]
}

/**
 * These say that the request itself is wrong. The others say that something is absent, locked or
 * already there, which a release may ask on purpose, so they count only for nearly all requests.
 */
const INVALID =
  /^HTTP 4(?!0[489]|1[026]|23)|^SQLSTATE (?:22|4[45]|P0|23(?!505|P01|000 \(ER_DUP))|ER_NO_DEFAULT/
const NEARLY_ALL = 0.9
const RISE_MIN = 0.05
/** Each suspect costs a replay. */
const SUSPECTS_MAX = 10

/** @param replay Returns what the detectors find in a history. */
export async function rejectionsIn(
  rollout: Rollout,
  replay: (history: RolloutHistory) => Promise<Degradation[]>,
): Promise<Rejection[]> {
  const suspects = rollout
    .series()
    .filter(({ kind, operation }) => kind === 'dependency' && operation === undefined)
    .flatMap((series) => suspectsOf(rollout, series))
    .sort((a, b) => growthOf(b.frequency) - growthOf(a.frequency))
  const found: Rejection[] = []
  for (const suspect of suspects.slice(0, SUSPECTS_MAX)) {
    const { caller, rows, series } = suspect
    const all = await replay({ ...rollout.history, rows })
    const degradation = all.find(({ symptom }) => symptom === 'failures')
    const where = caller === undefined ? 'the application' : callerText(caller)
    const finding = {
      code: 'work_failing',
      summary: `In ${where}, ${shiftText(series.name, suspect, 'the')}.`,
      work: { kind: series.kind, name: series.name },
      since: degradation?.since ?? rollout.firstAt,
    }
    found.push({ series, finding, blame: blameFor(rollout, suspect, degradation) })
  }
  return found
}

function blameFor(
  rollout: Rollout,
  { latest, rows, series }: Suspect,
  degradation: Degradation | undefined,
): Blame {
  const control = rollout.controlAmong(rows)
  const last = latestOperations(control, CONTROL_OPERATIONS, 1)
  const past = control.filter(({ at }) => at < rollout.firstAt)
  const isAlike = (some: readonly TimedRow[]) =>
    !isWorse(FAILURES, latest, some, SUSPICION_EVIDENCE)
  // Stray rejections can date an onset too early, which makes the old replicas look healthier.
  const isShared = (some: readonly TimedRow[]) => isAlike(some) && isWorse(FAILURES, some, past)
  if (isShared(last) || isShared(latestOf(control, 1))) return 'other'
  if (degradation === undefined) return isAlike(last) ? 'other' : 'undecided'
  return new Blamer(rollout.withRows(series, rows), [degradation]).blameFor(degradation)
}

function suspectsOf(rollout: Rollout, series: Series): Suspect[] {
  const { firstAt, release } = rollout
  const isOwn = ({ labels }: TimedRow) => labels.release === release
  const isPast = (row: TimedRow) => row.at < firstAt && !isOwn(row)
  const all = rollout
    .rowsOf(series)
    .filter(({ cell }) => cell.count > 0 && cell.answers !== undefined)
  const byCaller = Map.groupBy(all, ({ labels }) => labels.caller)
  const ofGoneCallers = [...byCaller.values()].filter((rows) => !rows.some(isOwn))
  return [...byCaller].flatMap(([caller, ofCaller]) => {
    const merged = mergeCells(ofCaller.filter(isOwn).map(({ cell }) => cell))
    const isNew = !ofCaller.some(isPast)
    const predecessors = (isNew ? ofGoneCallers : [ofCaller]).map((rows) => rows.filter(isPast))
    // Misses count only by the time or the failures that they cause.
    const kinds = negativeKinds(merged).filter((one) => (isNew ? INVALID.test(one) : !isMiss(one)))
    return kinds.flatMap((kind) => {
      // A new or renamed caller is compared with all earlier callers.
      const chosen = isNew
        ? all.filter((row) => !isOwn(row) || row.labels.caller === caller)
        : ofCaller
      const rows = chosen.map((row) => asFailures(row, kind))
      const isStrict = INVALID.test(kind) && !isNew
      const own = rows.filter((row) => isOwn(row) && (isStrict || rollout.isWarm(row)))
      const [past, latest] = [rows.filter(isPast), latestOperations(own, SAMPLE_OPERATIONS)]
      const frequency = { before: failedShare(past), now: failedShare(latest) }
      const isSuspect =
        countOf(past) >= BASELINE_OPERATIONS_MIN &&
        (isStrict
          ? growthOf(frequency) >= RISE_MIN
          : frequency.now >= NEARLY_ALL && !wasUsual(kind, predecessors)) &&
        isWorse(FAILURES, latest, past, SUSPICION_EVIDENCE)
      return isSuspect ? { series, caller, kind, frequency, rows, latest } : []
    })
  })
}

/** Whether one of these callers got this answer for most of its requests, as a probe does. */
function wasUsual(kind: string, callers: readonly (readonly TimedRow[])[]): boolean {
  return callers.some((rows) => failedShare(rows.map((row) => asFailures(row, kind))) >= 0.5)
}

function asFailures(row: TimedRow, kind: string): TimedRow {
  const { bad, total } = proportionOf(kind, row.cell)
  const { caller: _, ...labels } = row.labels
  return { ...row, labels, cell: { count: total, ...(bad > 0 && { failures: bad }) } }
}

function failedShare(rows: readonly TimedRow[]): number {
  return shareOf(proportionIn(rows, FAILURES, 0))
}
