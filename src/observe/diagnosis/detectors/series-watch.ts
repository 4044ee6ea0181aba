/**
 * Watches one series over time: runs the detectors, explains their deviations, and decides when a
 * degradation is reported and when it has become the new normal.
 */

import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { DUPLICATE_SEND, OPEN_WORK, type WorkChange } from '../../../core/wire/index.ts'
import type { SavedLedger } from '../accounts/ledger.ts'
import { explainDeviation, explainTraffic, type SliceDeviation } from './attribution.ts'
import { type Degradation, type Flood, isHabit, type Symptom } from './degradation.ts'
import { silenceSecondsOf } from './failure-streak.ts'
import { explainLevel, isOfLevel, NOTHING_OPEN } from './levels.ts'
import { RELIEVED_SHARE } from './limits.ts'
import { FAILURES } from './measures.ts'
import {
  explainOpenWork,
  getsDuplicates,
  isNextStage,
  type SeriesOfSubject,
  usedToEnd,
} from './open-work.ts'
import type { IntervalRows } from './own-past.ts'
import {
  type FabricPast,
  firstRollouts,
  harmlessRollouts,
  precedingChanges,
} from './preceding-change.ts'
import { isPrivateTopic } from './private-topics.ts'
import { relapseIn } from './relapse.ts'
import { type Outlier, outliersIn } from './siblings.ts'
import { type SavedSlices, type SeriesConditions, SlicedSeries } from './sliced-series.ts'
import { isReconnecting, isRequester, type Series, type Slice } from './slices.ts'
import { BURST_INTERVALS_MAX, idlePast } from './traffic.ts'

/** The time during which a symptom lasts. All times are Unix seconds. */
export interface Episode {
  readonly symptom: Symptom
  readonly since: number
  /** When the detectors first reported it, other than early. */
  readonly foundAt?: number | undefined
  /** When they first reported it as severe harm, if that was earlier. */
  readonly earlyAt?: number | undefined
  readonly until?: number | undefined
  readonly change?: WorkChange | undefined
  /** The deploys that are not to blame. The intervals that show this are soon forgotten. */
  readonly harmless?: readonly string[] | undefined
  readonly flood?: Flood | undefined
}

/** Everything that another node needs to continue the watch. */
export interface SavedWatch extends SavedSlices {
  readonly series: Series
  /** The number of intervals with work. Of two copies, the one with more is kept. */
  readonly intervals: number
  readonly episodes: readonly Episode[]
  readonly accepted: readonly string[]
  /** The latest intervals, if a deviation has been found or is suspected. */
  readonly recent: readonly IntervalRows[]
  /** The account of the subject. One of its series has it. */
  readonly ledger?: SavedLedger
}

const DAY_SECONDS = 86_400
/** Failures and losses are never accepted as usual. */
const UNACCEPTABLE: ReadonlySet<Symptom> = new Set([
  'failures',
  'expired',
  'dropped',
  'refused',
  'abandoned',
])
/** An episode recurs if one began within this time of the same hour on an earlier day. */
const SAME_HOUR_SECONDS = 3_600
const PAST_EPISODES_MAX = 16
const ACCEPTED_MAX = 64
/** Siblings are compared in each of the first intervals, and later only this often. */
const YOUNG_INTERVALS = 30
const COMPARISON_INTERVALS = 30
/** A series is new if it appears after the fabric has been watched for this many intervals. */
const SETTLED_INTERVALS = 6
/** Open work that appears for the first time is given this many empty readings as its past. */
const IDLE_READINGS = 6
/** Work that has lasted less than this may be the session of one user. */
const SESSION_INTERVALS = 360
/** Symptoms that begin within this time of each other come of one fault. */
const SAME_ONSET_SECONDS = 3 * WORK_INTERVAL_SECONDS
const NONE: readonly never[] = []
/** The measures that are frozen with another, and accepted with it unless they are found apart. */
const COMPANIONS: Partial<Record<Symptom, readonly Symptom[]>> = {
  time: ['own_time'],
  age: ['amount', 'turnover'],
}
const NO_SYMPTOMS: ReadonlySet<Symptom> = new Set()

export class SeriesWatch {
  /** The start of the latest interval with a level above 0, in Unix seconds. */
  lastOpenAt: number
  readonly #sliced: SlicedSeries
  #intervals: number
  #isNew = false
  /** The end of the first interval with work, in Unix seconds, if this watch saw it. */
  #firstAt = Number.NEGATIVE_INFINITY
  #open = new Map<Symptom, Episode>()
  /** They are kept here, because the rows that have shown them are soon forgotten. */
  #signalSenders: Degradation['signalSenders']
  #past: readonly Episode[]
  #frozen = NO_SYMPTOMS
  /** Standing differences that have been accepted, by {@link differenceOf}. */
  #accepted: readonly string[]
  #outliers: readonly Outlier[] = NONE
  #found: readonly Degradation[] = NONE
  /** Intervals from the previous owner, which are judged again to restore its deviations. */
  #inherited: readonly IntervalRows[]

  constructor(series: Series, at: number, saved?: SavedWatch) {
    this.lastOpenAt = at
    this.#sliced = new SlicedSeries(series, at, saved)
    this.#intervals = saved?.intervals ?? 0
    this.#accepted = saved?.accepted ?? NONE
    this.#inherited = saved?.recent ?? NONE
    this.#past = saved?.episodes.filter(({ until }) => until !== undefined) ?? NONE
    for (const episode of saved?.episodes ?? [])
      if (episode.until === undefined) this.#open.set(episode.symptom, episode)
  }

  /** Begins to watch work that has so far been absent, although the related work was watched. */
  static idleBeside(related: SeriesWatch, series: Series, at: number): SeriesWatch {
    const intervals = Math.max(0, (at - related.#firstAt) / WORK_INTERVAL_SECONDS)
    const whole = { traffic: idlePast(intervals) }
    const readings = series.operation === OPEN_WORK ? IDLE_READINGS : 0
    const recent = Array.from({ length: readings }, () => ({ at, rows: [NOTHING_OPEN] }))
    const nothing = { values: NONE, episodes: NONE, accepted: NONE, recent }
    const watch = new SeriesWatch(series, at, { ...nothing, series, intervals: readings, whole })
    if (readings > 0) watch.#firstAt = related.#firstAt
    return watch
  }

  get sliced(): SlicedSeries {
    return this.#sliced
  }

  get series(): Series {
    return this.#sliced.series
  }

  /** The number of intervals with work. */
  get intervals(): number {
    return this.#intervals
  }

  /** The start of the latest interval with work, in Unix seconds. */
  get lastAt(): number {
    return this.#sliced.whole.lastAt
  }

  /** When the failures since the latest success began, in Unix seconds. */
  get streakSince(): number | undefined {
    return this.#sliced.whole.detectorOf(FAILURES)?.streak?.since
  }

  get hasBursts(): boolean {
    return this.#sliced.whole.traffic.hasBursts
  }

  get slices(): number {
    return this.#sliced.slices.length
  }

  /** Whether one of these nodes took part in the latest intervals with work. */
  involves(nodes: ReadonlySet<string>): boolean {
    const involves = ({ rows }: IntervalRows): boolean =>
      rows.some(({ labels }) => nodes.has(labels.node ?? labels.entry ?? ''))
    return nodes.size > 0 && this.#sliced.recent.slice(-3).some(involves)
  }

  /** Takes the next interval, which may be empty, and returns the degradations to report. */
  observe(
    interval: IntervalRows,
    conditions: SeriesConditions,
    past: FabricPast,
    related: SeriesOfSubject,
  ): readonly Degradation[] {
    const sliced = this.#sliced
    for (const earlier of this.#inherited)
      sliced.observe(earlier, { ...conditions, isRepeated: true }, this.#frozen)
    this.#inherited = NONE
    sliced.observe(interval, conditions, this.#frozen)
    this.#endReplacedFault()
    if (interval.rows.some(({ cell }) => (cell.fullness ?? 1) < RELIEVED_SHARE))
      this.#accepted = this.#accepted.filter((one) => one !== 'full')
    if (interval.rows[0]?.cell.level) this.lastOpenAt = interval.at
    if (interval.rows.length > 0) {
      if (this.#intervals++ === 0) {
        this.#isNew = conditions.watchedIntervals > SETTLED_INTERVALS
        this.#firstAt = interval.at + WORK_INTERVAL_SECONDS
      }
      if (this.#isComparisonDue()) this.#outliers = outliersIn(sliced, conditions.evidenceNeeded)
    } else if (interval.at - this.lastAt > COMPARISON_INTERVALS * WORK_INTERVAL_SECONDS) {
      this.#outliers = NONE
    }
    const found = this.#inSubject(this.#explained(interval.at, conditions), related)
    if (found.length === 0 && this.#open.size === 0) return NONE

    const now = interval.at + WORK_INTERVAL_SECONDS
    this.#found = this.#tracked(found, past, now)
    for (const { since, symptom } of this.#found)
      if (now - since >= DAY_SECONDS) this.accept(symptom)
    return this.#found.filter((one) => this.#isReported(one, now))
  }

  /** Takes the present level of a symptom as the usual one, unless work fails or is lost. */
  accept(symptom: Symptom): void {
    const found = this.#found.find((one) => one.symptom === symptom)
    if (found === undefined || isUnacceptable(found)) return
    const outlier = this.#outliers.find(({ measure }) => measure.name === symptom)
    const differences = [found, ...(outlier ? [{ symptom, scope: outlier.scope }] : [])]
    this.#accepted = [...this.#accepted, ...differences.map(differenceOf)].slice(-ACCEPTED_MAX)
    const companions = COMPANIONS[symptom]?.filter((one) => !this.#open.has(one))
    for (const { detectors, traffic } of this.#sliced.slices) {
      if (traffic.deviation?.direction === symptom) traffic.accept()
      for (const detector of detectors) {
        const { name } = detector.measure
        if (name === symptom || companions?.includes(name)) detector.accept()
      }
    }
    this.#open.delete(symptom)
    this.#frozen = new Set(this.#open.keys())
    this.#found = this.#found.filter((one) => one !== found)
  }

  prune(now: number): void {
    this.#sliced.prune(now)
  }

  save(): SavedWatch {
    const { recent, series } = this.#sliced
    const isSuspicious = this.isSuspicious && this.#inherited.length === 0
    return {
      ...this.#sliced.save(),
      ...(isSuspicious && { workers: NONE }),
      series,
      intervals: this.#intervals,
      episodes: [...this.#past, ...this.#open.values()],
      accepted: this.#accepted,
      recent: isSuspicious ? recent.map(({ at, rows }) => ({ at, rows })) : this.#inherited,
    }
  }

  get isDegraded(): boolean {
    return this.#open.size > 0
  }

  get isSuspicious(): boolean {
    return (
      this.isDegraded ||
      this.#sliced.slices.some(({ detectors }) => detectors.some((one) => one.isSuspicious))
    )
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.#sliced.recent, this.#inherited, this.#found])
  }

  /**
   * Ends the symptoms of a fault if the latest failures are those of another. The detectors then
   * find that one as usual, so it gets its own onset, change and account.
   */
  #endReplacedFault(): void {
    const onset = this.#open.get('failures')?.since
    if (onset === undefined) return
    const episode = this.#sliced.recent.filter(({ at }) => at >= onset)
    const since = relapseIn(episode, this.#sliced.whole.traffic.isEven)
    if (since === undefined) return
    this.#outliers = NONE
    for (const detector of this.#sliced.slices.flatMap(({ detectors }) => detectors)) {
      const began = detector.deviation?.since ?? Number.POSITIVE_INFINITY
      if (detector.measure === FAILURES || Math.abs(began - onset) <= SAME_ONSET_SECONDS)
        detector.restartAt(since)
    }
  }

  /** Adds what only the subject's other series know. */
  #inSubject(found: readonly Degradation[], related: SeriesOfSubject): readonly Degradation[] {
    const { kind, name, operation } = this.series
    if (found.length === 0) return found
    if (operation === OPEN_WORK) return found.flatMap((one) => this.#stuck(one, related))
    const isYoung = this.#intervals < SESSION_INTERVALS
    const isPrivate = kind === 'publication' && isPrivateTopic(name, related, isYoung)
    const hasOnlyDuplicates = operation === 'handle' && getsDuplicates(related)
    return found.map((one) => ({
      ...one,
      isYoung,
      isPrivate,
      ...(hasOnlyDuplicates && one.symptom === 'stopped' && { reason: DUPLICATE_SEND }),
    }))
  }

  /** Until some work has ended, it is not known what that work usually waits for. */
  #stuck(one: Degradation, related: SeriesOfSubject): Degradation[] {
    const known = this.#open.get(one.symptom)
    const earlier = { flood: known?.flood, signalSenders: known && this.#signalSenders }
    const stuck = explainOpenWork({ ...one, ...earlier }, related, this.#sliced.recent)
    this.#signalSenders = stuck.signalSenders
    if (known !== undefined || (usedToEnd(one, related) && !isNextStage(stuck))) return [stuck]
    for (const detector of this.#sliced.whole.detectors) detector.accept()
    return []
  }

  #isComparisonDue(): boolean {
    const intervals = this.#intervals
    return (
      this.slices > 1 &&
      (this.#outliers.length > 0 ||
        intervals < YOUNG_INTERVALS ||
        intervals % COMPARISON_INTERVALS === 0)
    )
  }

  /** Returns one degradation for each symptom, from the clearest of its deviations. */
  #explained(at: number, conditions: SeriesConditions): readonly Degradation[] {
    const sliced = this.#sliced
    const deviations = this.#deviations(at, conditions)
    const traffic = sliced.slices.filter((slice) => slice.traffic.deviation !== undefined)
    if (deviations.length + traffic.length + this.#outliers.length === 0) return NONE
    for (const deviation of this.#outliers) {
      const { measure, scope } = deviation
      if (!this.#accepted.includes(differenceOf({ symptom: measure.name, scope })))
        deviations.push({ measure, deviation, scope, past: undefined })
    }
    const found = new Map<Symptom, Degradation>()
    for (const [name, alike] of Map.groupBy(deviations, ({ measure }) => measure.name)) {
      const clearest = alike.find(({ deviation }) => !deviation.isEarly) ?? alike[0]
      found.set(name, explainDeviation(sliced, clearest as SliceDeviation))
    }
    for (const one of this.#explainedTraffic(traffic, at, conditions)) found.set(one.symptom, one)
    // Beside a slow child, the work's own time may show a second fault. harm.ts decides that.
    if (found.has('time') && !found.get('time')?.isNested) found.delete('own_time')
    if (found.has('no_subscriber') || this.#accepted.includes('unheard')) found.delete('unheard')
    if (this.#accepted.includes('full')) found.delete('full')
    const all = [...found.values()]
    return all.some(isOfLevel) ? [explainLevel(all, sliced.recent) ?? []].flat() : all
  }

  /** Returns the deviations of the comparison with the past, the clearest first. */
  #deviations(at: number, conditions: SeriesConditions): SliceDeviation[] {
    const { slices, whole } = this.#sliced
    const deviations: SliceDeviation[] = []
    for (const slice of slices) {
      for (const detector of slice.detectors) {
        if (detector.deviation === undefined) continue
        detector.expire(at, silenceSecondsOf(this.#sliced.recent, conditions))
        // Work that arrives in batches is meant to wait.
        if (detector.measure.name === 'wait' && !whole.traffic.isEven) detector.accept()
        const { deviation, measure } = detector
        if (deviation === undefined) continue
        if (measure.name === 'bytes' && this.#mixesAnswers(slice)) continue
        deviations.push({ measure, deviation, scope: slice.scope, past: slice })
      }
    }
    return deviations.sort((a, b) => b.deviation.evidence - a.deviation.evidence)
  }

  /** Whether a slice has the answers to several programs, whose mix determines their size. */
  #mixesAnswers({ scope }: Slice): boolean {
    const sliced = this.#sliced
    if (this.series.kind !== 'call' || (scope && isRequester(scope.label, this.series)))
      return false
    return sliced.varies('program')
  }

  /** Names the program whose traffic changed, unless that of several programs did. */
  #explainedTraffic(
    slices: readonly Slice[],
    at: number,
    { hasBursts }: SeriesConditions,
  ): Degradation[] {
    const { whole } = this.#sliced
    return [...Map.groupBy(slices, ({ traffic }) => traffic.deviation?.direction).values()].flatMap(
      (all) => {
        const lasting = all.filter(({ traffic }) => !traffic.deviation?.isEarly)
        const alike = lasting.length > 0 ? lasting : all
        const parts = alike.filter((slice) => slice !== whole)
        const slice = parts.length !== 1 && alike.includes(whole) ? whole : (parts[0] as Slice)
        const { deviation } = slice.traffic
        if (deviation === undefined) return []
        // Consumers share a queue's messages, so one of them takes more when another one leaves.
        const isShared = slice.scope !== undefined && !isRequester(slice.scope.label, this.series)
        if (isShared && this.series.kind === 'message' && !alike.includes(whole)) return []
        const now = at + WORK_INTERVAL_SECONDS
        // If no program sends more than it used to, another one has joined, such as a batch job.
        const hasJoined = parts.length === 0 && this.#sliced.varies('program')
        // Bursts of work say nothing about how a program treats its connections.
        const isBursty = isReconnecting(this.series) ? this.hasBursts : hasBursts
        const mayBeBurst =
          isBursty && now - deviation.since <= BURST_INTERVALS_MAX * WORK_INTERVAL_SECONDS
        const isMinor =
          deviation.direction === 'surged' && (hasJoined || mayBeBurst || deviation.isEarly)
        return { ...explainTraffic(this.#sliced, slice, deviation, now), isMinor }
      },
    )
  }

  /**
   * Gives each degradation the onset and the change of its episode, and ends the other episodes.
   */
  #tracked(
    found: readonly Degradation[],
    { changes, hasLeft }: FabricPast,
    now: number,
  ): Degradation[] {
    const before = this.#open
    this.#open = new Map()
    const tracked = found.map((one) => {
      const { symptom } = one
      const known = before.get(symptom)
      const since = known?.since ?? one.since
      const foundAt = known?.foundAt ?? (one.isEarly ? undefined : now)
      const isListedEarly = known === undefined && one.isEarly && symptom !== 'surged'
      const earlyAt = isListedEarly ? now : known?.earlyAt
      const { flood } = one
      const healthyAt = this.#sliced.recent.findLast(({ at }) => at < since)?.at ?? since
      // What happened before the baseline began cannot explain a departure from it. But work
      // that is new, and has been wrong from its beginning, may have come with a deploy.
      const isInborn = this.#isNew && since <= this.#firstAt
      const { earlier = [], later = [] } = Object.groupBy(changes, ({ at, kind }) =>
        one.isStanding || at > this.#firstAt || (isInborn && kind !== 'start')
          ? 'later'
          : 'earlier',
      )
      const harmless = known?.harmless ?? [
        ...harmlessRollouts(one, later),
        ...firstRollouts(one, earlier, later),
      ]
      const fitting = precedingChanges(
        { ...one, since, flood },
        { changes: later, hasLeft },
        healthyAt,
        harmless,
      )
      const change = known?.change ?? fitting[0]
      const otherChanges = fitting.filter(({ summary }) => summary !== change?.summary)
      this.#open.set(symptom, { symptom, since, foundAt, earlyAt, change, flood, harmless })
      return {
        ...one,
        since,
        change,
        flood,
        otherChanges,
        knownSeconds: now - (foundAt ?? now),
        wasEarly: earlyAt !== undefined,
        isNew: this.#isNew,
      }
    })
    const ended = [...before.values()]
      .filter(({ change, symptom }) => !this.#open.has(symptom) && change === undefined)
      // Short bursts are frequent, and must not displace the scheduled jobs.
      .filter(({ foundAt, symptom }) => symptom !== 'surged' || foundAt !== undefined)
      .map((episode) => ({ ...episode, until: now }))
    this.#past = [...this.#past, ...ended].slice(-PAST_EPISODES_MAX)
    this.#frozen = new Set(
      [...this.#open.keys()].flatMap((one) => [one, ...(COMPANIONS[one] ?? [])]),
    )
    return this.#earliestLast(tracked)
  }

  /**
   * Of two symptoms that explain each other, the walk makes the last one the head of the problem.
   * The order of their evidence varies, so one that was reported early keeps that place.
   */
  #earliestLast(found: readonly Degradation[]): Degradation[] {
    const earlyAtOf = ({ symptom }: Degradation): number => this.#open.get(symptom)?.earlyAt ?? 0
    const isFailing = ({ symptom }: Degradation): number => Number(symptom === 'failures')
    const early = found
      .filter(({ wasEarly }) => wasEarly)
      .sort((a, b) => earlyAtOf(b) - earlyAtOf(a) || isFailing(a) - isFailing(b))
    return [...found.filter(({ wasEarly }) => !wasEarly), ...early]
  }

  #isReported(degradation: Degradation, now: number): boolean {
    const { change, since, symptom } = degradation
    if (isUnacceptable(degradation) || change !== undefined) return true
    // What happened at this hour on an earlier day and passed by itself is a scheduled job, unless
    // it now lasts much longer.
    return !this.#past.some((earlier) => {
      const days = Math.round((since - earlier.since) / DAY_SECONDS)
      return (
        earlier.symptom === symptom &&
        days >= 1 &&
        days <= 7 &&
        Math.abs(since - earlier.since - days * DAY_SECONDS) <= SAME_HOUR_SECONDS &&
        now - since <= 2 * ((earlier.until ?? 0) - earlier.since)
      )
    })
  }
}

function isUnacceptable(degradation: Degradation): boolean {
  const { series, symptom } = degradation
  // Connections that break are normal for browsers and phones, and lose no work by themselves.
  // Nor can an operator always fix another party's service, or stop a stranger's logins.
  const isOfOthers = ['connection', 'dependency', 'admission'].includes(series.kind)
  return UNACCEPTABLE.has(symptom) && !isHabit(degradation) && !isOfOthers
}

function differenceOf({ scope, symptom }: Pick<Degradation, 'scope' | 'symptom'>): string {
  return scope === undefined || symptom === 'unheard'
    ? symptom
    : `${symptom} ${scope.label} ${scope.value}`
}
