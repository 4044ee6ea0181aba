/**
 * Tracks the problems of a fabric. Each fault is listed once, from when it is first seen until it
 * ends, and ended problems are kept for 30 days.
 *
 *     const book = new ProblemBook(env)
 *     book.update(findings)      // every few seconds, with all current findings
 *     book.present()               // most severe first, each cause with its consequences
 *
 * A problem that ends and recurs within a few minutes counts as the same problem. A problem that
 * turns out to be caused by another is no longer listed, and its id then resolves to its cause.
 */

import { type Cancel, copiedText, type Env, identityOf } from '../../../core/base/index.ts'
import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import {
  type AcknowledgementTerms,
  ALERT_LASTING_SECONDS,
  commands,
  type Finding,
  isSaid,
  latestAcknowledgement,
  latestTime,
  timeAfter,
  verdictOf,
  withoutDoubt,
  withTraces,
} from '../../../core/telemetry/index.ts'
import type { FabricHealth, Problem, Silence } from '../../../core/wire/index.ts'
import { isFigure, rankOf, SEVERITIES } from '../../../core/wire/index.ts'
import { type RootCause, rootCauses } from '../causes/root-causes.ts'
import { withOnset } from '../detectors/wording.ts'
import { KnownChains } from '../waits/known-chains.ts'
import { Aftermath } from './aftermath.ts'
import { type Crowd, crowded } from './crowds.ts'
import { impactOf } from './impact.ts'
import { findingId, problemId, readProblemId } from './problem-id.ts'

export type ProblemHealth = Pick<
  FabricHealth,
  'status' | 'since' | 'known_since' | 'critical' | 'warnings' | 'last_problem'
>

/** What the book makes a problem of. */
export interface ListedRoot extends Crowd {
  /** It covers all consequences, also if another node gives only the first ones. */
  readonly impact: string | undefined
}

interface Entry {
  problem: Problem
  /** The finding id with which the problem's id begins. */
  readonly idPrefix: string
  alerts: readonly string[]
  findingIds: readonly string[]
  consequenceIds?: readonly string[]
  /**
   * When the problem last became more severe, in Unix seconds. Earlier acknowledgements no longer
   * count.
   */
  worsenedAt: number
  /**
   * When an acknowledgement was last withdrawn, in Unix seconds. Other nodes may still report that
   * acknowledgement.
   */
  withdrawnAt: number
  /** Set if the node stopped while the problem was ongoing, so it may have continued since. */
  readonly isUnfinished?: boolean
  /** What was last reported to the observers, and when (in monotonic ms). */
  reported: { readonly state: string; readonly words: string; readonly atMs: number } | undefined
}

/** Problems that have ended are kept for as long as the measurements that show them. */
export const PROBLEMS_KEPT_SECONDS = 30 * 86_400
/**
 * A problem that recurs within this time is treated as never having ended. Refused calls count as
 * current for the same time.
 */
export const FLICKER_SECONDS = 300
/**
 * A problem that disappears for less than this keeps its start time, because two checks may simply
 * miss it.
 */
const PAUSE_SECONDS = 15
const PRESENT_MAX = 500
const PAST_MAX = 1_000
export const CONSEQUENCES_MAX = 50
const NODES_MAX = 100
const TEXT_MAX = 2_000
/** Two nodes are assumed to notice the same fault within this time of each other. */
const NOTICED_SECONDS = 600
const FIRST_LOOK_SECONDS = 10
/** An alert may come an interval before the finding that links it to a fault which is listed. */
const FIGURE_ALONE_SECONDS = ALERT_LASTING_SECONDS + 15
/**
 * Minimum interval between reports when only the wording has changed. The texts contain elapsed
 * times, so they change constantly.
 */
const REPORTED_AGAIN_MS = 30_000

export class ProblemBook {
  readonly #clock: Env['clock']
  readonly #silenceOf: (problem: Problem) => Silence | undefined
  /** The current problems by finding id, most severe first. */
  #present = new Map<string, Entry>()
  /** Former problems that another finding now explains, each with the id of that finding. */
  #explained = new Map<string, { readonly entry: Entry; readonly cause: string }>()
  /** Maps each listed finding to its problem, which may be a group covering several nodes. */
  #listed = new Map<string, Entry>()
  #roots: readonly ListedRoot[] = []
  readonly #chains = new KnownChains()
  readonly #aftermath = new Aftermath()
  /** The ended problems, in the order in which they ended. */
  #past: Entry[] = []
  readonly #observers = new Set<(problem: Problem) => void>()
  #knownSince: number
  readonly #startedAt: number
  #status: FabricHealth['status'] = 'healthy'
  #statusSince: number

  /**
   * @param silenceOf Returns the silence for planned work that covers a problem, if there is one.
   */
  constructor(
    { clock }: Pick<Env, 'clock'>,
    silenceOf: (problem: Problem) => Silence | undefined = () => undefined,
  ) {
    this.#clock = clock
    this.#silenceOf = silenceOf
    this.#startedAt = clock.wall()
    this.#knownSince = this.#startedAt
    this.#statusSince = this.#knownSince
  }

  /** What the current problems were made of. */
  get roots(): readonly ListedRoot[] {
    return this.#roots
  }

  /**
   * Updates the problems from the complete set of current findings of all nodes.
   * @param given The {@link roots} of another book, which stand for the findings that it has.
   */
  update(findings: readonly Finding[], given: readonly ListedRoot[] = []): void {
    const now = this.#clock.wall()
    this.#roots = this.#rootCauses(this.#chains.attach(findings, now), given)
    const seen = new Map<string, Entry>()
    /** Maps each finding to the finding that now explains or includes it. */
    const causes = new Map<string, string>()
    for (const { members, ...root } of this.#roots) {
      const idPrefix = findingId(root.finding)
      const entry =
        this.#present.get(idPrefix) ??
        this.#explained.get(idPrefix)?.entry ??
        this.#reopened(idPrefix, now, root.finding.since)
      // A cause takes over the traces of a problem that it explains, whose id now leads to it.
      const inherited = root.consequences.map((one) => this.#present.get(findingId(one))?.problem)
      const traces = tracesAmong([
        entry?.problem,
        ...inherited,
        root.finding,
        ...members,
        ...root.consequences,
      ])
      const updated = entryOf(root, members, entry, now)
      if (traces !== undefined) updated.problem = withTraces(updated.problem, traces)
      seen.set(idPrefix, updated)
      for (const other of [...members, ...root.consequences]) causes.set(findingId(other), idPrefix)
    }
    const gone = [...this.#present].filter(([idPrefix]) => !seen.has(idPrefix))
    const explained = [...this.#explained].map(
      ([idPrefix, { entry }]) => [idPrefix, entry] as const,
    )
    this.#explained = new Map(
      [...gone, ...explained].flatMap(([idPrefix, entry]) => {
        const cause = causes.get(idPrefix)
        return cause === undefined || seen.has(idPrefix)
          ? []
          : [[idPrefix, { entry, cause }] as const]
      }),
    )
    this.#past.push(...gone.filter(([idPrefix]) => !causes.has(idPrefix)).map(([, entry]) => entry))
    this.#present = seen
    this.#listed = new Map(
      [...seen.values()].flatMap((entry) =>
        entry.findingIds.map((idPrefix) => [idPrefix, entry] as const),
      ),
    )
    this.#past = this.#past
      .filter(({ problem }) => now - (problem.until ?? now) <= PROBLEMS_KEPT_SECONDS)
      .slice(-PAST_MAX)
    const is = verdictOf([...this.#present.values()].map(({ problem }) => problem))
    if (is !== this.#status) this.#statusSince = now
    this.#status = is
    for (const [, entry] of gone) this.#end(entry, now)
    this.markSilenced()
  }

  /** Marks the problems that a silence covers. Call it whenever the silences change, too. */
  markSilenced(): void {
    for (const entry of this.#present.values()) {
      const { silenced: _, ...problem } = entry.problem
      const silenced = this.#silenceOf(problem)
      entry.problem = silenced === undefined ? problem : { ...problem, silenced }
      this.#report(entry)
    }
  }

  /**
   * Returns the current problems, in the order of {@link rankOf}. Within a rank, older problems
   * precede newer ones.
   */
  present(): readonly Problem[] {
    return [...this.#present.values()]
      .map(({ problem }) => problem)
      .sort((a, b) => rankOf(a) - rankOf(b) || a.since - b.since || (a.id < b.id ? -1 : 1))
  }

  /** Returns the ended problems that are still kept, most recently ended first. */
  past(): readonly Problem[] {
    return this.#past
      .map(({ problem }) => problem)
      .sort((a, b) => (b.until ?? 0) - (a.until ?? 0) || (a.id < b.id ? -1 : 1))
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.#present, this.#explained, this.#past, this.#roots])
  }

  find(id: string): Problem | undefined {
    return this.#entryAt(id)?.problem
  }

  /**
   * Acknowledges a problem and returns it, or returns undefined if it is unknown or has ended. The
   * first acknowledgement stays until a caller supplies a different note or expiry.
   */
  acknowledge(id: string, by: string, terms: AcknowledgementTerms = {}): Problem | undefined {
    const entry = this.#entryAt(id)
    if (entry === undefined || entry.problem.until !== null) return undefined
    const { acknowledged: known } = entry.problem
    if (known === null || !isSaid(known, terms)) {
      const { note, until } = terms
      entry.problem = {
        ...entry.problem,
        acknowledged: {
          at: timeAfter(this.#clock.wall(), known?.at ?? 0, entry.withdrawnAt),
          by: copiedText(by, TEXT_MAX),
          ...(note !== undefined && { note: copiedText(note, TEXT_MAX) }),
          ...(until !== undefined && { until }),
        },
      }
      this.#report(entry)
    }
    return entry.problem
  }

  /** Returns the ids of the problems whose acknowledgement has expired. */
  unattended(): readonly string[] {
    const now = this.#clock.wall()
    return [...this.#present.values()].flatMap(({ problem: { acknowledged, id } }) =>
      (acknowledged?.until ?? Number.POSITIVE_INFINITY) <= now ? [id] : [],
    )
  }

  /**
   * Withdraws an acknowledgement and returns the problem, or returns undefined if it is unknown or
   * has ended.
   */
  withdraw(id: string): Problem | undefined {
    const entry = this.#entryAt(id)
    if (entry === undefined || entry.problem.until !== null) return undefined
    const { acknowledged } = entry.problem
    if (acknowledged !== null) {
      const { at, until = Number.POSITIVE_INFINITY } = acknowledged
      // For an expired acknowledgement, use its expiry time, so that all nodes record the same
      // time.
      entry.withdrawnAt = timeAfter(Math.min(this.#clock.wall(), until), at)
      entry.problem = { ...entry.problem, acknowledged: null }
      this.#report(entry)
    }
    return entry.problem
  }

  /** Returns the id of the problem that an alert belongs to, or null if there is none. */
  problemOf(alertId: string): string | null {
    const entry = [...this.#present.values()].find(({ alerts }) => alerts.includes(alertId))
    return entry?.problem.id ?? null
  }

  /** Returns the ids of the alerts about a problem and its consequences. */
  alertsOf(id: string): readonly string[] {
    return this.#entryAt(id)?.alerts ?? []
  }

  /** Returns the {@link findingId} of each finding in a problem. A group of nodes has several. */
  findingIdsOf(id: string): readonly string[] {
    return this.#entryAt(id)?.findingIds ?? []
  }

  /** Returns the ids of a problem's findings, followed by those of its consequences. */
  faultIdsOf(id: string): readonly string[] {
    const { consequenceIds = [], findingIds = [] } = this.#entryAt(id) ?? {}
    return [...findingIds, ...consequenceIds]
  }

  /** Returns the finding with the acknowledgement state of its problem. */
  marked(finding: Finding): Finding {
    const entry = this.#listed.get(findingId(finding))
    if (entry === undefined) return finding
    const { problem, withdrawnAt } = entry
    const { acknowledged: _, ...marked } = {
      ...finding,
      ...(withdrawnAt > 0 && { withdrawnAt }),
    }
    return problem.acknowledged === null
      ? marked
      : { ...marked, acknowledged: problem.acknowledged }
  }

  health(): ProblemHealth {
    const severities = [...this.#present.values()].map(({ problem }) => problem.severity)
    return {
      status: this.#status,
      since: this.#statusSince,
      known_since: this.#knownSince,
      critical: severities.filter((severity) => severity === 'critical').length,
      warnings: severities.filter((severity) => severity === 'warning').length,
      last_problem:
        this.#past.findLast(({ problem }) => problem.severity !== 'info')?.problem ?? null,
    }
  }

  /** Calls the observer when a problem begins, changes or ends. */
  observe(observer: (problem: Problem) => void): Cancel {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /** Restores the problems from before the node restarted. */
  restore(problems: readonly Problem[]): void {
    const now = this.#clock.wall()
    // Problems that were ongoing are restored as ended. The next update reopens those that persist.
    const entries = problems.map((problem): Entry => {
      const until = problem.until ?? problem.last_at
      return {
        problem: { ...problem, until },
        idPrefix: idPrefixOf(problem),
        alerts: [],
        findingIds: [],
        worsenedAt: 0,
        withdrawnAt: 0,
        isUnfinished: problem.until === null,
        reported: undefined,
      }
    })
    this.#past = [...entries, ...this.#past]
      .filter(({ problem }) => now - (problem.until ?? now) <= PROBLEMS_KEPT_SECONDS)
      .sort((a, b) => (a.problem.until ?? now) - (b.problem.until ?? now))
      .slice(-PAST_MAX)
    this.#knownSince = Math.min(this.#knownSince, ...this.#past.map(({ problem }) => problem.since))
    this.#statusSince = Math.max(
      this.#knownSince,
      ...this.#past.map(({ problem }) =>
        problem.severity === 'info' ? this.#knownSince : (problem.until ?? now),
      ),
    )
  }

  #report(entry: Entry): void {
    const { problem, reported } = entry
    const state = stateOf(problem)
    const words = wordsOf(problem)
    const atMs = this.#clock.monotonic()
    if (
      reported?.state === state &&
      (reported.words === words || atMs - reported.atMs < REPORTED_AGAIN_MS)
    )
      return
    entry.reported = { state, words, atMs }
    for (const observer of this.#observers) observer(problem)
  }

  /**
   * Reopens and returns the problem for this finding if it ended only recently.
   * @param since When the fault began, if known. A fault that began after the earlier problem ended
   *   is a new problem.
   */
  #reopened(idPrefix: string, now: number, since = 0): Entry | undefined {
    const entry = this.#past.findLast((past) => past.idPrefix === idPrefix)
    const until = entry?.problem.until ?? now
    if (entry === undefined || now - until > FLICKER_SECONDS || since > until) return undefined
    this.#past = this.#past.filter((other) => other !== entry)
    // The problem was absent for a while, so move its start time forward to keep its duration
    // accurate.
    if (now - until > PAUSE_SECONDS && entry.isUnfinished !== true)
      entry.problem = { ...entry.problem, since: Math.min(now, Math.max(until, since || now)) }
    return entry
  }

  #end(entry: Entry, until: number): void {
    entry.problem = { ...entry.problem, until }
    this.#report(entry)
  }

  /** Whether the root cause was or explains a problem, which does not end with another's cause. */
  #isEstablished({ consequences, finding }: RootCause): boolean {
    // A former consequence may turn out to be the cause of a problem that has not ended.
    if (consequences.some((one) => !isFigure(one) && this.#present.has(findingId(one)))) return true
    const id = findingId(finding)
    return !isFigure(finding) && (this.#present.has(id) || this.#explained.has(id))
  }

  #rootCauses(findings: readonly Finding[], given: readonly ListedRoot[]): ListedRoot[] {
    const now = this.#clock.wall()
    // A held finding that was listed for a consequence does not end with that consequence.
    const roots = rootCauses(
      findings.map((one) =>
        one.isHeld && this.#present.has(findingId(one)) ? { ...one, minor: false } : one,
      ),
    )
    this.#aftermath.update(findings, [...given, ...roots], now)
    const hasFault = [...given, ...roots].some(
      ({ finding }) => !isFigure(finding) && finding.severity !== 'info',
    )
    const mayJoinFault = ({ finding }: RootCause): boolean =>
      hasFault &&
      isFigure(finding) &&
      now - (finding.since ?? 0) < FIGURE_ALONE_SECONDS &&
      !this.#present.has(findingId(finding))
    const found = crowded(roots).filter(
      (one) =>
        this.#isEstablished(one) ||
        !(this.#aftermath.includes(one.finding, now) || mayJoinFault(one)),
    )
    return [...given, ...found.map((one) => ({ ...one, impact: impactOf(one) }))].slice(
      0,
      PRESENT_MAX,
    )
  }

  #entryAt(id: string): Entry | undefined {
    const entries = [...this.#present.values(), ...this.#past]
    const exact = entries.find(({ problem }) => problem.id === id)
    const asked = exact === undefined ? readProblemId(id) : undefined
    if (asked === undefined) return exact
    const { idPrefix, since } = asked
    const cause = this.#explained.get(idPrefix)?.cause
    if (cause !== undefined) return this.#present.get(cause)
    // A problem from the first examination may have begun long before this process started.
    const earliestOf = (problem: Problem): number =>
      problem.since <= this.#startedAt + FIRST_LOOK_SECONDS && problem.last_at >= this.#startedAt
        ? 0
        : problem.since - NOTICED_SECONDS
    return entries.find(
      ({ problem }) =>
        idPrefixOf(problem) === idPrefix &&
        since >= earliestOf(problem) &&
        since <= (problem.until ?? Number.POSITIVE_INFINITY),
    )
  }
}

/**
 * Returns the `worst_severity` field for a problem that has become less severe, or false otherwise.
 */
function worstSeverity(before: Problem | undefined, severity: Problem['severity']) {
  const worst = before?.worst_severity ?? before?.severity ?? severity
  return SEVERITIES.indexOf(worst) < SEVERITIES.indexOf(severity) && { worst_severity: worst }
}

function entryOf(
  { consequences, finding, impact, ...place }: Omit<ListedRoot, 'members'>,
  members: readonly Finding[],
  known: Entry | undefined,
  now: number,
): Entry {
  const before = known?.problem
  const nodes = finding.nodes ?? (finding.subject === finding.node ? [finding.node] : [])
  const since = before?.since ?? Math.min(now, finding.since ?? now)
  const isWorse =
    before !== undefined &&
    SEVERITIES.indexOf(finding.severity) < SEVERITIES.indexOf(before.severity)
  const worsenedAt = isWorse
    ? Math.max(now, before.acknowledged?.at ?? 0)
    : (known?.worsenedAt ?? 0)
  const withdrawnAt = latestTime(known?.withdrawnAt ?? 0, finding.withdrawnAt)
  const id = before?.id ?? problemId(finding, since)
  // The last findings of a problem often come after its work has got free.
  const isRecent = now - (before?.waits?.at ?? 0) <= FLICKER_SECONDS
  const waits = finding.waits ?? (isRecent ? before?.waits : undefined)
  const problem: Problem = {
    id,
    code: finding.code,
    severity: finding.severity,
    ...worstSeverity(before, finding.severity),
    ...(impact && { impact: copiedText(impact, TEXT_MAX) }),
    summary: copiedText(finding.summary, TEXT_MAX),
    ...(waits && { waits }),
    remedy: copiedText(remedyOf(finding), TEXT_MAX),
    command: copiedText(finding.command, TEXT_MAX),
    investigate_command: commands.investigate(id),
    ...(finding.machine !== undefined && { machine: copiedText(finding.machine, TEXT_MAX) }),
    subject: copiedText(finding.subject, TEXT_MAX),
    subjects: finding.subjects,
    ...(finding.work && { work: finding.work }),
    ...relatedWorkAmong([finding, ...consequences]),
    ...place,
    ...(finding.profile !== undefined && { profile: copiedText(finding.profile, TEXT_MAX) }),
    since,
    last_at: now,
    until: null,
    nodes: nodes.slice(0, NODES_MAX),
    nodes_count: nodes.length,
    evidence: finding.evidence.map((line) => copiedText(withOnset(line, since), TEXT_MAX)),
    consequences: consequences.slice(0, CONSEQUENCES_MAX).map(asConsequence),
    // An acknowledgement from before the problem worsened applied to something less severe, and no
    // longer counts.
    acknowledged: latestAcknowledgement(
      before?.acknowledged,
      finding.acknowledged,
      Math.max(worsenedAt, withdrawnAt),
    ),
  }
  const entry = known ?? {
    problem,
    idPrefix: idPrefixOf(problem),
    alerts: [],
    findingIds: [],
    worsenedAt,
    withdrawnAt,
    reported: undefined,
  }
  entry.problem = problem
  entry.worsenedAt = worsenedAt
  entry.withdrawnAt = withdrawnAt
  entry.findingIds = (members.length === 0 ? [finding] : [finding, ...members]).map(findingId)
  entry.consequenceIds = consequences.slice(0, CONSEQUENCES_MAX).map(findingId)
  entry.alerts = [finding, ...consequences].flatMap(({ alerts = [] }) => alerts)
  return entry
}

/** Returns the texts of a problem. They contain elapsed times, so they change often. */
function wordsOf({ consequences, evidence, summary }: Problem): string {
  return [summary, ...evidence, ...consequences.map((one) => one.summary)].join('\n')
}

/** Serialises the fields whose changes are reported immediately. */
function stateOf({
  acknowledged,
  consequences,
  nodes_count,
  profile,
  severity,
  silenced,
  traces,
  until,
  waits,
}: Problem): string {
  return JSON.stringify([
    severity,
    until,
    acknowledged,
    silenced,
    nodes_count,
    profile,
    traces,
    waits && [waits.subject, waits.is_cause],
    consequences.map(({ code, subjects }) => [code, subjects]),
  ])
}

function idPrefixOf({ id }: Problem): string {
  return readProblemId(id)?.idPrefix ?? id
}

function relatedWorkAmong(findings: readonly Finding[]): Pick<Problem, 'related_work'> {
  const [work] = findings.flatMap(({ relatedWork }) => relatedWork ?? [])
  if (work === undefined) return {}
  return {
    related_work: { kind: copiedText(work.kind, TEXT_MAX), name: copiedText(work.name, TEXT_MAX) },
  }
}

/** Prefers the first, so that a problem keeps the traces that the nodes already hold for it. */
function tracesAmong(all: readonly (Pick<Finding, 'traces'> | undefined)[]): Problem['traces'] {
  const pairs = all.flatMap((one) => (one?.traces?.bad === undefined ? [] : [one.traces]))
  const [bad, good] = [pairs[0]?.bad, pairs.find((pair) => pair.good !== undefined)?.good]
  if (bad === undefined) return undefined
  const idOf = (id: string): string => copiedText(id, TEXT_MAX)
  return { bad: idOf(bad), ...(good !== undefined && { good: idOf(good) }) }
}

function asConsequence(finding: Finding): Problem['consequences'][0] {
  const { code, subjects, summary, work } = finding
  if (work === undefined) return { code, summary, subjects }
  const { operation } = work
  return {
    code,
    summary,
    subjects,
    work: { ...identityOf(work), ...(operation && { operation }) },
    ...relatedWorkAmong([finding]),
  }
}

/** A change that came just before the problem is a lead, so the cause is not called unknown. */
function remedyOf({ afterChange, remedy }: Finding): string {
  return afterChange === undefined ? remedy : withoutDoubt(remedy)
}
