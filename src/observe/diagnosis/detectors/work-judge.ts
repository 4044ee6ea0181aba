/**
 * Judges the table of measurements. It is given each interval's rows of some subjects, merged over
 * the nodes, and returns what has got worse.
 *
 * Start reading here. `series-watch.ts` follows one series, with the detectors in `own-past.ts`,
 * `traffic.ts` and `siblings.ts`. `attribution.ts` and `preceding-change.ts` explain a deviation,
 * and `degradation-findings.ts` turns it into a finding. `levels.ts` prepares open work, resources
 * and the database for the same detectors, and `harm.ts` decides what is listed. `limits.ts` judges
 * bounded resources.
 */

import { callerLabel, identityOf } from '../../../core/base/index.ts'
import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import { severityOf, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  OPEN_WORK,
  OTHER_WORK,
  type WorkChange,
  type WorkKind,
  type WorkRow,
  type WorkSubject,
} from '../../../core/wire/index.ts'
import { childEntries, type Entry, ownEntry } from '../accounts/entries.ts'
import { Ledger } from '../accounts/ledger.ts'
import { idleSteps } from '../accounts/loops.ts'
import { evidenceNeeded } from '../accounts/significance.ts'
import type { Degradation } from './degradation.ts'
import { harmOf } from './harm.ts'
import { judgedLevels, NOTHING_OPEN, waitOf } from './levels.ts'
import { outlastsPast } from './long-steps.ts'
import type { JudgedRow } from './measures.ts'
import { arrivalsOf, evenArrivals, type SeriesOfSubject } from './open-work.ts'
import { measuredHarmOf } from './outage.ts'
import { RENAMED, recentRollout, renamedSteps } from './renamed-steps.ts'
import { SeriesBudget } from './series-budget.ts'
import { type SavedWatch, SeriesWatch } from './series-watch.ts'
import { isReconnecting, type Series } from './slices.ts'

export interface JudgedInterval {
  /** Unix seconds. */
  readonly start: number
  readonly rows: readonly WorkRow[]
  /** What the children of the subjects have done. By default, they are among the rows. */
  readonly children?: readonly Entry[]
  /** The names of the nodes whose rows are missing. Their work is unknown, not absent. */
  readonly missingNodes?: ReadonlySet<string>
  /** Returns false if rows of the subject may be missing for another reason. */
  readonly isComplete?: (subject: WorkSubject) => boolean
  /** Returns whether the node of this name has left the fabric. */
  readonly hasLeft?: (node: string) => boolean
  /** How many judges share the cluster's subjects, and with them the budget of false alarms. */
  readonly judges?: number
  /** Set for the rows of workers that run only while they are called. */
  readonly isOfWorkers?: boolean
}

const SERIES_MAX = 2_000
/** An application may call any number of hosts, which must not crowd out its own work. */
const DEPENDENCIES_MAX = 500
/** Further waits of one queue or workflow share a series, in which the largest is judged. */
const WAITS_MAX = 8
const SLICES_MAX = 10_000
/** A series without work is forgotten after this time, or after an hour if room is short. */
const KEPT_SECONDS = 8 * 86_400
/** A healthy program may keep one connection for months, and that is its past. */
const CONNECTIONS_KEPT_SECONDS = 180 * 86_400
const KEPT_WHEN_FULL_SECONDS = 3_600
const PRUNE_INTERVALS = 60
const CHANGES_MAX = 500
const CHANGES_KEPT_SECONDS = 3_600
/** A start is irrelevant to warm-ups after this time. */
const WARM_SECONDS = 300
/** A slice has about this many measures. */
const TESTS_PER_SLICE = 3
/** Older work than this was open before its first row arrived. */
const NEWLY_OPEN_MS = 30_000
/** The same for work that may have come from another wait, and has kept its age. */
const MOVED_OPEN_MS = 300_000
const WITNESS_INTERVALS_MIN = 4
const NO_NODES: ReadonlySet<string> = new Set()

export class WorkJudge {
  readonly #watches = new Map<string, SeriesWatch>()
  /** The number of waits with a series of their own, by the key of the subject's open work. */
  readonly #waits = new Map<string, number>()
  /** The accounts of the watched subjects, by their `callerLabel`. */
  readonly #ledgers = new Map<string, Ledger>()
  readonly #budget = new SeriesBudget()
  /** The degradations of the latest interval, by their symptom and series. */
  #latest = new Map<string, Degradation>()
  #changes: WorkChange[] = []
  #watchedSince: number
  #intervals = 0
  #slices = 0
  #dependencies = 0
  #hasBursts = false
  #overflows = 0

  /** @param now Unix seconds. */
  constructor(now: number) {
    this.#watchedSince = now
  }

  /** The number of rows that went unjudged because a limit on series was reached. */
  get overflows(): number {
    return this.#overflows
  }

  get isIdle(): boolean {
    return this.#watches.size === 0
  }

  /** Since when this judge or its predecessors have watched the fabric, in Unix seconds. */
  get watchedSince(): number {
    return this.#watchedSince
  }

  /** The changes of the last hour, the oldest first. */
  get changes(): readonly WorkChange[] {
    return this.#changes
  }

  /** Takes note of a change. One that is already known is ignored. */
  changed(change: WorkChange): void {
    const isSame = ({ at, summary }: WorkChange): boolean =>
      summary === change.summary && Math.abs(at - change.at) < WORK_INTERVAL_SECONDS
    if (!this.#changes.some(isSame)) this.#changes = [...this.#changes, change].slice(-CHANGES_MAX)
  }

  /** Must be called once for each interval, including those without rows, unless it is idle. */
  judge(interval: JudgedInterval): Degradation[] {
    const {
      hasLeft = () => false,
      isComplete,
      judges = 1,
      missingNodes = NO_NODES,
      start,
    } = interval
    if (++this.#intervals % PRUNE_INTERVALS === 0) this.#prune(start)
    this.#forgetRenamed(interval)
    const { folded, rowsOf } = this.#divide(interval)
    this.#keepBooks(interval)
    const watchedIntervals = Math.max(1, (start - this.#watchedSince) / WORK_INTERVAL_SECONDS)
    const needed = evidenceNeeded(this.#slices * TESTS_PER_SLICE * judges, watchedIntervals)
    const starts = this.#changes.filter(
      (change) => isStart(change) && start - change.at < WARM_SECONDS,
    )
    const past = { changes: this.#changes, hasLeft }
    const hasRoom = this.#slices < SLICES_MAX && !this.#budget.isFull
    const found: Degradation[] = []
    const hasBursts = this.#hasBursts
    this.#slices = 0
    this.#dependencies = 0
    this.#hasBursts = false
    this.#waits.clear()
    for (const watch of this.#watches.values()) {
      const conditions = {
        evidenceNeeded: needed,
        watchedIntervals,
        judgesStreaks: true,
        isInBatches: interval.isOfWorkers === true && watch.series.kind === 'run',
        hasRoom,
        hasBursts,
        startedAt: startedAt(watch, starts),
        isComplete:
          !folded.has(watch.series.kind) &&
          !watch.involves(missingNodes) &&
          isComplete?.(watch.series) !== false,
      }
      const related = this.#relatedTo(watch.series)
      // Nodes send no row for a subject without open work.
      const isEmpty =
        watch.series.operation === OPEN_WORK &&
        conditions.isComplete &&
        (arrivalsOf(watch.series, related)?.whole.lastAt ?? 0) >= start - WORK_INTERVAL_SECONDS
      const rows = rowsOf.get(watch) ?? (isEmpty ? [NOTHING_OPEN] : [])
      found.push(...watch.observe({ at: start, rows }, conditions, past, related))
      this.#keepOnset(watch)
      this.#slices += watch.slices
      if (watch.series.kind === 'dependency') this.#dependencies++
      this.#countWait(watch.series)
      this.#hasBursts ||= watch.hasBursts
    }
    const degradations = this.#withAccounts(found, start)
    for (const series of this.#budget.excess(this.#watchesWithLedgers())) this.forget(series)
    return degradations
  }

  eraseErrors(erased: ErasedErrors): void {
    for (const watch of this.#watches.values()) watch.eraseErrors(erased)
    erased.eraseIn(this.#latest)
  }

  /** A ledger is counted with the first series of its subject. */
  *#watchesWithLedgers(): Generator<[SeriesWatch, Ledger | undefined]> {
    const ledgers = new Map(this.#ledgers)
    for (const watch of this.#watches.values()) {
      const subject = callerLabel(watch.series)
      yield [watch, ledgers.get(subject)]
      ledgers.delete(subject)
    }
  }

  /** Returns entries for the judges of renamed or idle steps. Call it once in each interval. */
  entriesForSteps(now: number): Entry[] {
    const since = recentRollout(this.#changes, now)
    return [...this.#ledgers].flatMap(([subject, ledger]) =>
      subject.startsWith('run:')
        ? [...idleSteps(ledger), ...(since === undefined ? [] : renamedSteps(ledger, since))]
        : [],
    )
  }

  #forgetRenamed({ children = [] }: JudgedInterval): void {
    for (const { line } of children)
      if (line.operation === RENAMED)
        this.forget({ kind: 'step', name: line.name, operation: 'handle' })
  }

  /** The failures of rare work are far apart, and the first ones must not count as its past. */
  #keepOnset({ series, streakSince }: SeriesWatch): void {
    if (streakSince !== undefined) this.#ledgers.get(callerLabel(series))?.keepOnset(streakSince)
  }

  #withAccounts(found: readonly Degradation[], now: number): Degradation[] {
    const earlier = this.#latest
    this.#latest = new Map()
    return found.map((one) => {
      const key = `${one.symptom} ${seriesKey(one.series)}`
      const latest = this.#accounted(one, earlier.get(key), now)
      this.#latest.set(key, latest)
      return latest
    })
  }

  /** @param previous The same degradation in the previous interval. */
  #accounted(one: Degradation, previous: Degradation | undefined, now: number): Degradation {
    const { series, since, symptom } = one
    const ledger = this.#ledgers.get(callerLabel(series))
    const books = ledger?.booksSince(since, series.operation)
    // Between the failures of rare work, the account of the latest one stands.
    const isIdle = symptom === 'failures' && books?.now.own(series.operation).count === 0
    const accounted = { ...one, books: (isIdle && previous?.books) || books }
    const harm = measuredHarmOf(accounted, now + WORK_INTERVAL_SECONDS)
    const wasOutage = severityOf('info', [previous?.harm]) === 'critical'
    const pastSeconds = (ledger?.intervals ?? 0) * WORK_INTERVAL_SECONDS - (now - since)
    return {
      ...accounted,
      harm: harm && { ...harm, wasOutage },
      wasHarmful: previous !== undefined && harmOf(previous, []) === 'warning',
      ...(outlastsPast(accounted, pastSeconds) && { isMinor: true }),
    }
  }

  #keepBooks({ children, rows, start }: JudgedInterval): void {
    const all = [...rows.map(ownEntry), ...(children ?? childEntries(rows))]
    const entries = Map.groupBy(all, ({ of }) => of)
    const watched = new Set<string>()
    for (const { series } of this.#watches.values())
      if (hasAccount(series)) watched.add(callerLabel(series))
    for (const subject of this.#ledgers.keys())
      if (!watched.has(subject)) this.#ledgers.delete(subject)
    for (const subject of watched) {
      const ledger = this.#ledgers.get(subject) ?? new Ledger()
      this.#ledgers.set(subject, ledger)
      ledger.observe(start, entries.get(subject) ?? [])
    }
  }

  /** Takes the present level as the usual one, unless work fails or is lost. */
  accept({ series, symptom }: Degradation): void {
    this.#watches.get(seriesKey(series))?.accept(symptom)
  }

  /** Returns the state of the chosen series, for {@link adopt} on another node. */
  save(isChosen: (series: Series, lastAt: number) => boolean): SavedWatch[] {
    const chosen = [...this.#watches.values()]
      .filter(({ lastAt, series }) => isChosen(series, lastAt))
      .map((watch) => watch.save())
    // All series of a subject have one owner, so one of them carries the ledger.
    return [...Map.groupBy(chosen, ({ series }) => callerLabel(series))].flatMap(
      ([subject, all]) => {
        const isSuspicious = all.some(
          ({ episodes, recent }) =>
            recent.length > 0 || episodes.some(({ until }) => until === undefined),
        )
        const ledger = this.#ledgers.get(subject)?.save(isSuspicious)
        return all.map((saved, index) => (index === 0 && ledger ? { ...saved, ledger } : saved))
      },
    )
  }

  forget(series: Series): void {
    this.#watches.delete(seriesKey(series))
  }

  /** Continues another judge's watch, unless this judge has seen more of the series. */
  adopt(saved: SavedWatch, now: number): void {
    const key = seriesKey(saved.series)
    const known = this.#watches.get(key)
    const subject = callerLabel(saved.series)
    if (saved.ledger && saved.ledger.intervals > (this.#ledgers.get(subject)?.intervals ?? 0))
      this.#ledgers.set(subject, new Ledger(saved.ledger))
    if (known === undefined ? this.#reserve(saved.series) : known.intervals < saved.intervals)
      this.#watches.set(key, new SeriesWatch(saved.series, now, saved))
  }

  /** Takes note that another judge has watched the fabric since this time, in Unix seconds. */
  succeed(watchedSince: number): void {
    this.#watchedSince = Math.min(this.#watchedSince, watchedSince)
  }

  #divide({ rows, start }: JudgedInterval) {
    const rowsOf = new Map<SeriesWatch, JudgedRow[]>()
    /** The kinds for which a node's table was full, so that any name may lack rows. */
    const folded = new Set<WorkKind>()
    const levels: WorkRow[] = []
    const add = (series: Series, row: JudgedRow): void => {
      const watch = this.#watchOf(series, start, row)
      if (watch === undefined) return
      const known = rowsOf.get(watch)
      if (known === undefined) rowsOf.set(watch, [row])
      else known.push(row)
    }
    for (const row of rows) {
      const { cell, kind, labels, name } = row
      if (cell.level !== undefined) levels.push(row)
      else if (name === OTHER_WORK) folded.add(kind)
      else if (kind === 'call' && labels.operation === 'request') {
        // A lost call is part of its function's traffic, but did not run where it was lost.
        const { node, service: _, ...origin } = labels
        add(
          { kind, name, operation: undefined },
          { cell, labels: { ...(node && { entry: node }), ...origin } },
        )
      } else {
        add(seriesOf(row), row)
        if (kind === 'cache' && labels.operation === 'load')
          add({ kind, name, operation: 'read' }, { labels, cell: { count: 0, loads: cell.count } })
      }
    }
    for (const same of Map.groupBy(levels, (row) => seriesKey(seriesOf(row))).values())
      for (const [series, row] of this.#readings(same)) add(series, row)
    return { rowsOf, folded }
  }

  /** @param rows The levels of one subject and operation. */
  *#readings(rows: readonly WorkRow[]): Generator<[Series, JudgedRow]> {
    const series = seriesOf(rows[0] as WorkRow)
    const subject = { arrivals: evenArrivals(series, this.#relatedTo(series)), allWaits: rows }
    for (const [reason, part] of this.#byWait(series, rows))
      for (const row of judgedLevels(series, part, subject)) yield [{ ...series, reason }, row]
  }

  /** Keeps the waits of a subject apart, so that a large and ordinary one cannot hide another. */
  #byWait(series: Series, rows: readonly WorkRow[]): Map<string | undefined, WorkRow[]> {
    const room = WAITS_MAX - (this.#waits.get(seriesKey(series)) ?? 0)
    const added = new Set<string>()
    return Map.groupBy(rows, (row) => {
      const reason = waitOf(row)
      if (reason === undefined || this.#watches.has(seriesKey({ ...series, reason }))) return reason
      if (added.size < room) added.add(reason)
      return added.has(reason) ? reason : undefined
    })
  }

  #countWait(series: Series): void {
    if (series.reason === undefined) return
    const key = seriesKey({ ...series, reason: undefined })
    this.#waits.set(key, (this.#waits.get(key) ?? 0) + 1)
  }

  #relatedTo({ kind, name, service }: Series): SeriesOfSubject {
    return (operation) => this.#watches.get(seriesKey({ kind, name, service, operation }))?.sliced
  }

  /** Returns the watch whose past shows that this series has so far had nothing to report. */
  #witnessOf(series: Series, { cell }: JudgedRow): SeriesWatch | undefined {
    if (isReconnecting(series))
      return this.#watches.get(seriesKey({ ...series, operation: undefined }))
    if (series.operation !== OPEN_WORK) return undefined
    const hasOtherWaits = this.#waits.has(seriesKey({ ...series, reason: undefined }))
    if ((cell.age_ms ?? 0) > (hasOtherWaits ? MOVED_OPEN_MS : NEWLY_OPEN_MS)) return undefined
    const arrivals = arrivalsOf(series, this.#relatedTo(series))
    const watch = arrivals && this.#watches.get(seriesKey(arrivals.series))
    return watch && watch.intervals >= WITNESS_INTERVALS_MIN ? watch : undefined
  }

  #watchOf(series: Series, at: number, first: JudgedRow): SeriesWatch | undefined {
    const key = seriesKey(series)
    const known = this.#watches.get(key)
    if (known !== undefined) return known
    const heir = this.#withPastOfNameless(series, at)
    if (heir !== undefined) return heir
    if (!this.#reserve(series)) {
      this.#overflows++
      return undefined
    }
    const related = this.#witnessOf(series, first)
    const watch = related?.intervals
      ? SeriesWatch.idleBeside(related, series, at)
      : new SeriesWatch(series, at)
    this.#watches.set(key, watch)
    return watch
  }

  /** In the baselines that 0.8.0 has stored, a route has no service. The first one takes them. */
  #withPastOfNameless(series: Series, at: number): SeriesWatch | undefined {
    if (series.service === undefined) return undefined
    const nameless = { ...series, service: undefined }
    const saved = this.#watches.get(seriesKey(nameless))?.save()
    if (saved === undefined) return undefined
    const watch = new SeriesWatch(series, at, { ...saved, series })
    this.forget(nameless)
    this.#watches.set(seriesKey(series), watch)
    const ledger = this.#ledgers.get(callerLabel(nameless))
    if (ledger !== undefined) this.#ledgers.getOrInsert(callerLabel(series), ledger)
    return watch
  }

  /** Returns false if there is no room for another series of this kind. */
  #reserve(series: Series): boolean {
    if (this.#isFull || this.#isOverQuota(series)) return false
    if (series.kind === 'dependency') this.#dependencies++
    return true
  }

  get #isFull(): boolean {
    return this.#watches.size >= SERIES_MAX || this.#budget.isFull
  }

  #isOverQuota({ kind }: Series): boolean {
    return kind === 'dependency' && this.#dependencies >= DEPENDENCIES_MAX
  }

  #prune(now: number): void {
    // A fault enlarges its series for a while, which must not cost rare work its baselines.
    const hasFault = () => this.#watches.values().some(({ isDegraded }) => isDegraded)
    const hasNoRoom = this.#watches.size >= SERIES_MAX || (this.#isFull && !hasFault())
    for (const [key, watch] of this.#watches) {
      const isFull = hasNoRoom || this.#isOverQuota(watch.series)
      const kept = watch.series.kind === 'connection' ? CONNECTIONS_KEPT_SECONDS : KEPT_SECONDS
      const isOld = now - watch.lastAt > (isFull ? KEPT_WHEN_FULL_SECONDS : kept)
      const isUnused =
        watch.series.reason !== undefined && now - watch.lastOpenAt > KEPT_WHEN_FULL_SECONDS
      // Names that came once and never again must not keep out those that matter.
      const isStray = (isFull || this.#isFull) && watch.intervals < 3
      if (isOld || isUnused || isStray) this.#watches.delete(key)
      else watch.prune(now)
    }
    this.#changes = this.#changes.filter(({ at }) => now - at < CHANGES_KEPT_SECONDS)
  }
}

function hasAccount({ kind }: Series): boolean {
  return kind !== 'resource' && kind !== 'database' && kind !== 'storage'
}

function isStart({ kind }: WorkChange): boolean {
  return kind === 'start' || kind === 'release' || kind === 'version'
}

/** A new version warms up only its functions, and a new program does not empty a node's cache. */
function startedAt(watch: SeriesWatch, starts: readonly WorkChange[]): number {
  const { kind, name } = watch.series
  const latest = starts.findLast(
    ({ labels: { node = '', program }, subjects }) =>
      (subjects?.some((subject) => subject.name === name) ?? true) &&
      (program === undefined || kind !== 'cache') &&
      watch.involves(new Set([node])),
  )
  return latest?.at ?? Number.NEGATIVE_INFINITY
}

export function seriesOf(row: WorkRow): Series {
  return { ...identityOf(row), operation: row.labels.operation }
}

export function seriesKey(series: Series): string {
  const { operation = '', reason } = series
  return `${operation} ${callerLabel(series)}${reason === undefined ? '' : `\n${reason}`}`
}
