/**
 * Decides which degradations a release has caused. The detectors have found them by comparing work
 * with its past. Here the other releases serve as the control group, as in a canary analysis.
 */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkKind, WorkRow } from '../../../core/wire/index.ts'
import { stagesOf } from '../accounts/load.ts'
import { evidenceNeeded, evidenceOfRise, shareOf } from '../accounts/significance.ts'
import { criteriaAgainst } from '../detectors/baselines.ts'
import { affectedValues, type Degradation, effectOf, weightsOf } from '../detectors/degradation.ts'
import { isOfLevel } from '../detectors/levels.ts'
import { attemptsIn, isSized, MEASURES, type Measure, proportionIn } from '../detectors/measures.ts'
import { rowsIn, type Scope, type Series } from '../detectors/slices.ts'
import { countOf, isExecuted, REQUESTS, type Rollout, type TimedRow } from './rollout.ts'

/**
 * `undecided` means that only processes which are still warming up have shown the effect, or that
 * the other releases have done too little work to show whether they have the fault too.
 */
export type Blame = 'release' | 'other' | 'undecided'

/** The failures of rare work are counted among this many of its latest operations. */
export const SAMPLE_OPERATIONS = 50
/** A larger sample of the other releases would reach back to before a fault that they share. */
export const CONTROL_OPERATIONS = 20
/** A suspicion only postpones a good verdict, so half of the evidence for a finding is enough. */
export const SUSPICION_EVIDENCE = 3
/** The present state of some work is read from this many of its intervals. */
const LATEST_INTERVALS = 3
const WARM_INTERVALS_MIN = 2
/** The test is repeated throughout a warm-up, in which a few outliers must not confirm it. */
const WARM_EVIDENCE_MIN = 12
/**
 * If other releases did this many operations in the last seconds before an onset, they show that
 * the fault came with the release. Otherwise only their work after the onset can show that.
 */
const CONTROL_OPERATIONS_MIN = 8
const CONTROL_SECONDS = 2 * WORK_INTERVAL_SECONDS
/** This much evidence is a sign that the other releases have a fault too, though no proof. */
const SIGN_EVIDENCE = 1
/** Work goes on, or has been replaced, if this share of its rate is left. */
const CONTINUED_SHARE = 0.5
/**
 * Only the busiest callers of stopped work are examined, because each costs a pass over all rows.
 */
const CALLERS_MAX = 20

const REMOTE_KINDS: ReadonlySet<string> = new Set(['dependency', 'database'])

export class Blamer {
  readonly #rollout: Rollout
  readonly #all: readonly Degradation[]
  /** The subjects that a fault of all releases affects, and their callers, as `KIND:NAME`. */
  readonly #troubled: ReadonlySet<string>
  /** The same for the faults of dependencies and databases, whichever releases have them. */
  readonly #dependent: ReadonlySet<string>
  /** The same for the faults that the other releases may or may not have. */
  readonly #doubted: ReadonlySet<string>

  constructor(rollout: Rollout, all: readonly Degradation[]) {
    this.#rollout = rollout
    this.#all = all
    this.#troubled = subjectsAndCallers(all.filter((one) => this.#isShared(one)))
    this.#dependent = subjectsAndCallers(all.filter(({ series }) => REMOTE_KINDS.has(series.kind)))
    this.#doubted = subjectsAndCallers(all.filter((one) => this.#lacksControl(one)))
  }

  blameFor(degradation: Degradation): Blame {
    const { firstAt, release } = this.#rollout
    const { scope, series, since, symptom } = degradation
    if (!this.#rollout.concerns(series) || this.#isShared(degradation)) return 'other'
    const isWaiting = effectOf(degradation) === 'waiting'
    if (isWaiting && this.#isFloodedFromOutside(series)) return 'other'
    const measure = measureOf(degradation)
    const own = this.#rowsIn(degradation).filter(({ labels }) => labels.release === release)
    if (measure !== undefined && proportionIn(own, measure, 0).bad > 0)
      return this.#lacksControl(degradation)
        ? 'undecided'
        : this.#blameByOwnRows(degradation, measure, own)
    // Work that is lost, stuck or missing has no release, so the time of its onset must decide.
    if (since < firstAt - WORK_INTERVAL_SECONDS || this.#troubled.has(callerLabel(series)))
      return 'other'
    if (symptom === 'stopped' && !this.hasDropped(series, scope, since)) return 'other'
    if (this.#followsDoubt(series)) return 'undecided'
    if (symptom === 'stopped') return 'release'
    const isOfOwnProcess = affectedValues(degradation, 'release').includes(release)
    if (series.kind === 'resource' && !isOfOwnProcess) return 'other'
    // A backlog from the warm-up is worked off afterwards.
    const warmAt = this.#rollout.warmAt() + WARM_INTERVALS_MIN * WORK_INTERVAL_SECONDS
    return isWaiting && this.#rollout.history.until < warmAt ? 'undecided' : 'release'
  }

  /** Whether work has stopped although its reason goes on, and no new name has taken its place. */
  hasDropped(series: Series, scope: Scope | undefined, since: number): boolean {
    const rollout = this.#rollout
    const past = (rowsIn(rollout.rowsOf(series), scope) as TimedRow[]).filter(
      ({ at }) => at < rollout.firstAt,
    )
    const dropped = [...Map.groupBy(past, ({ labels }) => labels.caller).values()]
      .sort((a, b) => countOf(b) - countOf(a))
      .slice(0, CALLERS_MAX)
      .filter(
        (rows) => this.#isStillDue(rows.at(-1) as TimedRow, since) && !this.#isRenamed(rows, since),
      )
    return dropped.length > 0 && countOf(dropped.flat()) >= countOf(past) * CONTINUED_SHARE
  }

  #blameByOwnRows(degradation: Degradation, measure: Measure, own: readonly TimedRow[]): Blame {
    const rollout = this.#rollout
    const healthy = this.#rowsIn(degradation).filter(({ at }) => at < degradation.since)
    const isAffected = (rows: readonly TimedRow[], evidence: number): boolean =>
      healthy.length === 0 || isWorse(measure, rows, healthy, evidence)
    const affected = own.filter(({ at }) => at >= degradation.since)
    // Failures are harm during a warm-up too, but only for as long as they last.
    if (!isSized(measure) || measure.name === 'bytes')
      return isAffected(latestOf(affected, 1), 0) ? 'release' : 'undecided'
    const warm = affected.filter((row) => rollout.isWarm(row))
    const intervals = new Set(warm.map(({ at }) => at)).size
    const isSlow = intervals >= WARM_INTERVALS_MIN && isAffected(latestOf(warm, 1), 0)
    return isSlow && isAffected(warm, WARM_EVIDENCE_MIN) ? 'release' : 'undecided'
  }

  /** Whether other releases have the fault too, and this one has not clearly made it worse. */
  #isShared(degradation: Degradation): boolean {
    const { firstAt, release } = this.#rollout
    const { since } = degradation
    const measure = measureOf(degradation)
    if (measure === undefined) return false
    const rows = this.#rowsIn(degradation)
    const others = this.#rollout.controlAmong(rows).filter(({ at }) => at >= since)
    if (others.length === 0) return false
    const healthy = rows.filter(({ at }) => at < since)
    // The interval of the onset is affected only in part, so it understates the fault.
    const control = latestOf(others.filter(({ at }) => at > since))
    const isOlder = since < firstAt - WORK_INTERVAL_SECONDS
    if (!isOlder && ![others, latestOf(others, 1)].some((some) => isWorse(measure, some, healthy)))
      return false
    const own = latestOf(rows.filter(({ labels }) => labels.release === release))
    // A control group that is healthy on the whole met the fault only in its last moments.
    const isComparable = isOlder || isWorse(measure, control, healthy)
    return !(isComparable && isWorse(measure, own, control))
  }

  /**
   * Whether the cause may lie outside the release, and the other releases have done too little
   * since the onset to rule that out. Their earlier work proves nothing about a new outage.
   */
  #lacksControl(degradation: Degradation): boolean {
    const { release } = this.#rollout
    const { series, since } = degradation
    const measure = measureOf(degradation)
    const rows = this.#rowsIn(degradation)
    const others = this.#rollout.controlAmong(rows)
    const own = rows.filter(({ at, labels }) => at >= since && labels.release === release)
    if (measure === undefined || others.length === 0 || own.length === 0) return false
    const lastAt = Math.min(since, this.#rollout.sharedUntil()) - CONTROL_SECONDS
    const healthy = rows.filter(({ at }) => at < lastAt)
    const showsSigns = (some: readonly TimedRow[]) => isWorse(measure, some, healthy, SIGN_EVIDENCE)
    const isRemote = this.#dependent.has(callerLabel(series))
    if (!isRemote && !showsSigns(others.filter(({ at }) => at >= since))) return false
    const last = latestOf(others, 1)
    if (showsSigns(last) && !isWorse(measure, own, last)) return true
    const recent = others.filter(({ at }) => at >= lastAt)
    const isBusy = countOf(recent.filter(({ at }) => at <= since)) >= CONTROL_OPERATIONS_MIN
    return !isWorse(measure, own, isBusy ? recent : recent.filter(({ at }) => at > since))
  }

  /** Whether some work, or the work that gives rise to it, has a fault that may be shared. */
  #followsDoubt(series: Series): boolean {
    const sources = this.#rollout.rowsOf(series).flatMap((row) => sourceOf(row) ?? [])
    return [series, ...sources].some((one) => this.#doubted.has(callerLabel(one)))
  }

  #rowsIn({ scope, series }: Degradation): readonly TimedRow[] {
    const rows = this.#rollout.rowsOf(series)
    const isOfRequester = ['caller', 'key', 'service'].includes(scope?.label ?? '')
    return isOfRequester ? (rowsIn(rows, scope) as TimedRow[]) : rows
  }

  #isFloodedFromOutside(subject: Series): boolean {
    const { arrival } = stagesOf(subject.kind, undefined)
    return this.#all
      .filter(({ series }) => callerLabel(series) === callerLabel(subject))
      .some(
        ({ flood, series, since, symptom }) =>
          (flood !== undefined || (symptom === 'surged' && series.operation === arrival)) &&
          !this.#isSentInExcess({ ...subject, operation: arrival }, since - WORK_INTERVAL_SECONDS),
      )
  }

  /** Whether the release asks for more of this work than its own traffic explains. */
  #isSentInExcess(series: Series, since: number): boolean {
    const latest = this.#rollout.rowsOf(series).filter(({ at }) => at >= since)
    const [busiest] = latest.toSorted((a, b) => b.cell.count - a.cell.count)
    if (busiest?.labels.release !== this.#rollout.release) return false
    const source = sourceOf(busiest)
    const hasSurged = ({ series: other, symptom }: Degradation): boolean =>
      symptom === 'surged' && source !== undefined && callerLabel(other) === callerLabel(source)
    return !this.#all.some(hasSurged)
  }

  /** @param row The work as the previous release did it. */
  #isStillDue(row: TimedRow, since: number): boolean {
    const rollout = this.#rollout
    const source = sourceOf(row)
    if (source === undefined) {
      // Without a source among the measured work, only the release's own timers can have ended.
      const { operation, program, release } = row.labels
      const isOwnProgram = rollout.starts.some(({ labels }) => labels.program === program)
      return REQUESTS.has(operation)
        ? release !== undefined && release === rollout.previous
        : program !== undefined && isOwnProgram
    }
    if (this.#troubled.has(callerLabel(source))) return false
    const rows = rollout.rowsOf(source)
    const usual = this.#usualRate(rows)
    return usual > 0 && this.#rateSince(rows, since) >= usual * CONTINUED_SHARE
  }

  /** Whether the same work has a new name, or the same name has a new caller. */
  #isRenamed(past: readonly TimedRow[], since: number): boolean {
    const { firstAt, history } = this.#rollout
    const { kind, labels, name } = past[0] as TimedRow
    const alike = history.rows.filter(
      (row) => row.kind === kind && row.labels.operation === labels.operation,
    )
    const known = new Set(alike.filter(({ at }) => at < firstAt).map(edgeOf))
    const source = JSON.stringify(sourceOf(past[0] as TimedRow))
    const successors = alike.filter(
      (row) =>
        !known.has(edgeOf(row)) && (row.name === name || JSON.stringify(sourceOf(row)) === source),
    )
    return this.#rateSince(successors, since) >= this.#usualRate(past) * CONTINUED_SHARE
  }

  #usualRate(rows: readonly TimedRow[]): number {
    const { firstAt } = this.#rollout
    const past = rows.filter(({ at }) => at < firstAt)
    return rateOf(past, this.#rollout.secondsBefore(past[0]?.at ?? 0))
  }

  #rateSince(rows: readonly TimedRow[], since: number): number {
    const later = rows.filter(({ at }) => at >= since)
    return rateOf(later, this.#rollout.history.until - since)
  }
}

/**
 * Whether some work differs from other work by the detectors' smallest effect, and not by chance.
 */
export function isWorse(
  measure: Measure,
  rows: readonly WorkRow[],
  usual: readonly WorkRow[],
  evidence = evidenceNeeded(1, 1),
): boolean {
  return criteriaAgainst(measure, usual).some((criterion) => {
    const seen = proportionIn(rows, measure, criterion.fromBucket)
    return shareOf(seen) >= criterion.shareMin && evidenceOfRise(seen, criterion.usual) > evidence
  })
}

/** Returns the rows of the latest intervals that have any. */
export function latestOf(rows: readonly TimedRow[], intervals = LATEST_INTERVALS): TimedRow[] {
  const [first = 0] = [...new Set(rows.map(({ at }) => at))].slice(-intervals)
  return rows.filter(({ at }) => at >= first)
}

/**
 * Like {@link latestOf}, but goes further back if the intervals have fewer operations than this.
 */
export function latestOperations(
  rows: readonly TimedRow[],
  operations: number,
  intervals = LATEST_INTERVALS,
): TimedRow[] {
  let first = rows.length
  for (let left = operations; first > 0 && left > 0;) left -= rows[--first]?.cell.count ?? 0
  const from = Math.min(rows[first]?.at ?? 0, latestOf(rows, intervals)[0]?.at ?? 0)
  return rows.filter(({ at }) => at >= from)
}

/** Returns undefined for symptoms that belong to no process, such as the wait in a queue. */
function measureOf(degradation: Degradation): Measure | undefined {
  const { symptom } = degradation
  if (isOfLevel(degradation) || symptom === 'wait') return undefined
  return MEASURES.find(({ name }) => name === symptom)
}

/** Returns the work that gives rise to a row's work, if that is measured. */
function sourceOf(row: WorkRow): Series | undefined {
  const { kind, labels, name } = row
  if (kind === 'step')
    return { kind: 'run', name: name.slice(0, name.indexOf('/')), operation: 'start' }
  const { arrival, service } = stagesOf(kind, labels.operation)
  if (labels.operation === service && service !== arrival) return { kind, name, operation: arrival }
  if (labels.caller === undefined || (isExecuted(row) && kind !== 'call')) return undefined
  const caller = callingWork(labels.caller) as { kind: WorkKind; name: string }
  if (caller.kind === 'publication') return { ...caller, operation: 'deliver' }
  const isHandled = caller.kind === 'message' || caller.kind === 'step'
  return { ...caller, operation: isHandled ? 'handle' : undefined }
}

function subjectsAndCallers(degradations: readonly Degradation[]): Set<string> {
  return new Set(
    degradations.flatMap((one) => [
      callerLabel(one.series),
      ...weightsOf(one, 'caller').map(([caller]) => caller),
    ]),
  )
}

function edgeOf({ labels, name }: WorkRow): string {
  return JSON.stringify([name, labels.caller])
}

function rateOf(rows: readonly WorkRow[], seconds: number): number {
  return seconds > 0 ? rows.reduce((sum, { cell }) => sum + attemptsIn(cell), 0) / seconds : 0
}
