/** What the history says about the rollout of one release: its processes, and the work of each. */
import { callerLabel } from '../../../core/base/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { OTHER_WORK, type WorkChange, type WorkRow } from '../../../core/wire/index.ts'
import type { Series } from '../detectors/slices.ts'
import { seriesKey, seriesOf } from '../detectors/work-judge.ts'

export interface TimedRow extends WorkRow {
  /** The start of the row's interval, in Unix seconds. */
  readonly at: number
}

/** The measurements of the whole fabric, from some minutes before a rollout until now. */
export interface RolloutHistory {
  /** All times are Unix seconds. The first and the last one are borders of intervals. */
  readonly from: number
  readonly startedAt: number
  readonly until: number
  /** The oldest come first. */
  readonly rows: readonly TimedRow[]
  readonly changes: readonly WorkChange[]
  /** The starts of the intervals that are left out. Their work is unknown, not absent. */
  readonly omitted?: ReadonlySet<number>
}

/** The operations whose rows have the release of the process that asked for them. */
export const REQUESTS: ReadonlySet<string | undefined> = new Set([
  'send',
  'publish',
  'start',
  'signal',
  'acquire',
])
/** Kubernetes waits up to five minutes before it restarts a process that keeps crashing. */
const PAUSE_SECONDS_MAX = 330

/**
 * Returns when the latest rollout of a release began. After a longer absence, as with a rollback to
 * it, a release begins anew.
 * @param seenAt The times at which the release started or worked.
 */
export function latestStart(seenAt: readonly number[]): number | undefined {
  const times = seenAt.toSorted((a, b) => a - b)
  return times.findLast(
    (at, index) => index === 0 || at - (times[index - 1] ?? 0) > PAUSE_SECONDS_MAX,
  )
}

export function isStartOf(release: string, { kind, labels }: WorkChange): boolean {
  return (kind === 'release' || kind === 'start') && labels.release === release
}

/** Whether the application's code does this work, rather than asking for it. */
export function isExecuted({ kind, labels: { operation } }: WorkRow): boolean {
  return kind === 'call' || kind === 'route' ? operation === undefined : operation === 'handle'
}

/**
 * Whether a row shows how another release fares. Lost calls have no release, and the requests of
 * clients may have been served by any.
 */
function isControl({ cell, labels }: WorkRow, release: string): boolean {
  if (labels.release === release) return false
  if (REQUESTS.has(labels.operation) && labels.caller === undefined) return false
  return labels.release !== undefined || cell.count > 0
}

export function keyOf(row: WorkRow): string {
  return seriesKey(seriesOf(row))
}

export function countOf(rows: readonly WorkRow[]): number {
  return rows.reduce((sum, { cell }) => sum + cell.count, 0)
}

export class Rollout {
  readonly release: string
  readonly history: RolloutHistory
  /** The start of the interval in which the release first started. */
  readonly firstAt: number
  /** The starts of the release's nodes and applications, the oldest first. */
  readonly starts: readonly WorkChange[]
  readonly own: readonly TimedRow[]
  readonly previous: string | undefined
  readonly #warmUpSeconds: number
  /** The services whose nodes have recorded the work and the starts of the release. */
  readonly #services: ReadonlySet<string | undefined>
  readonly #bySeries: ReadonlyMap<string, readonly TimedRow[]>
  readonly #subjects: ReadonlySet<string>

  constructor(release: string, history: RolloutHistory, warmUpSeconds: number) {
    const { changes, rows, startedAt } = history
    this.release = release
    this.history = history
    this.firstAt = Math.floor(startedAt / WORK_INTERVAL_SECONDS) * WORK_INTERVAL_SECONDS
    this.starts = changes
      .filter((change) => isStartOf(release, change) && change.at >= this.firstAt)
      .sort((a, b) => a.at - b.at)
    this.own = rows.filter(({ at, labels }) => labels.release === release && at >= this.firstAt)
    this.#warmUpSeconds = warmUpSeconds
    this.#services = new Set([...this.own, ...this.starts].map(({ labels }) => labels.service))
    this.#bySeries = Map.groupBy(rows, keyOf)
    this.previous = this.#findPrevious()
    const inherited = rows.filter(({ labels }) => this.isOfEither(labels.release))
    this.#subjects = new Set(inherited.map(callerLabel))
  }

  /** Returns the same rollout with other rows for one series. */
  withRows(series: Series, replacement: readonly TimedRow[]): Rollout {
    const replaced = new Set(this.rowsOf(series))
    const kept = this.history.rows.filter((row) => !replaced.has(row))
    const rows = [...kept, ...replacement].sort((a, b) => a.at - b.at)
    return new Rollout(this.release, { ...this.history, rows }, this.#warmUpSeconds)
  }

  isOfEither(release: string | undefined): boolean {
    return release === this.release || release === this.previous
  }

  /** Whether this release or the previous one takes part in the work. Other services do not. */
  concerns(series: Series): boolean {
    return this.#subjects.has(callerLabel(series))
  }

  rowsOf(series: Series): readonly TimedRow[] {
    return this.#bySeries.get(seriesKey({ ...series, reason: undefined })) ?? []
  }

  /**
   * Returns the rows that show how other releases fare. Those of other services count only where
   * this service has none, so that they can reveal a shared outage, but cannot hide one.
   */
  controlAmong(rows: readonly TimedRow[]): TimedRow[] {
    const control = rows.filter((row) => isControl(row, this.release))
    const ofService = control.filter((row) => this.#isOfService(row))
    const lastAt = ofService.at(-1)?.at ?? Number.NEGATIVE_INFINITY
    return control.filter((row) => row.at > lastAt || this.#isOfService(row))
  }

  /** Returns how much of the time from `since` until the rollout the history covers. */
  secondsBefore(since: number): number {
    const omitted = [...(this.history.omitted ?? [])].filter((at) => at >= since)
    return this.firstAt - since - omitted.length * WORK_INTERVAL_SECONDS
  }

  /** Returns the series that either release has executed. */
  executedSeries(): Series[] {
    return this.series().filter((series) =>
      this.rowsOf(series).some((row) => isExecuted(row) && this.isOfEither(row.labels.release)),
    )
  }

  series(): Series[] {
    return [...this.#bySeries.values()]
      .map((rows) => rows[0] as TimedRow)
      .filter(({ name }) => name !== OTHER_WORK)
      .map(seriesOf)
  }

  /** Whether the process that did a row's work had finished its warm-up before the interval. */
  isWarm({ at, labels: { node, program } }: TimedRow): boolean {
    const start = this.starts.findLast(
      ({ at: startedAt, labels }) =>
        startedAt < at + WORK_INTERVAL_SECONDS &&
        (labels.program === undefined ? labels.node === node : labels.program === program),
    )
    return at >= (start?.at ?? this.history.startedAt) + this.#warmUpSeconds
  }

  /** Returns the end of the last interval in which another release did some of the same work. */
  sharedUntil(): number {
    const executed = new Set(this.own.filter(isExecuted).map(keyOf))
    const last = this.history.rows.findLast(
      (row) =>
        row.labels.release === this.previous && row.cell.count > 0 && executed.has(keyOf(row)),
    )
    return Math.max(this.firstAt, (last?.at ?? 0) + WORK_INTERVAL_SECONDS)
  }

  /** Returns when the processes of the rollout are warm. Those that scale it out later are not. */
  warmAt(): number {
    const endedAt = this.sharedUntil() + WORK_INTERVAL_SECONDS
    const last = this.starts.findLast(({ at }) => at <= endedAt)
    return (last?.at ?? this.history.startedAt) + this.#warmUpSeconds
  }

  /** A handler is recorded by the node with its queue, which may be of any service. */
  #isOfService({ labels: { operation, service } }: TimedRow): boolean {
    const isUnknown = service === undefined || this.#services.has(undefined)
    return isUnknown || operation === 'handle' || this.#services.has(service)
  }

  /** Prefers the release that last did the same work, since one service may have several roles. */
  #findPrevious(): string | undefined {
    const executed = new Set(this.own.filter(isExecuted).map(keyOf))
    const earlier = this.history.rows.filter(
      ({ at, cell, labels }) =>
        at <= this.firstAt && cell.count > 0 && labels.release !== this.release,
    )
    const same = earlier
      .filter((row) => this.#isOfService(row))
      .filter(executed.size === 0 ? isExecuted : (row) => executed.has(keyOf(row)))
    const last = same.filter(({ at }) => at === same.at(-1)?.at).map(({ labels }) => labels.release)
    // Just after a rollback, two releases share the last interval, and the later start decides.
    const [start] = this.history.changes
      .filter((one) => last.some((name) => name !== undefined && isStartOf(name, one)))
      .filter(({ at }) => at < this.history.startedAt)
      .sort((a, b) => b.at - a.at)
    return start?.labels.release ?? last.at(-1)
  }
}
