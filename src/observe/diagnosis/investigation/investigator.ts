/** Gathers the measurements for an investigation, and assembles its document. */
import { callerLabel } from '../../../core/base/index.ts'
import { commands, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  type CaseComparison,
  hasServices,
  type Investigation,
  type Problem,
  REFUSED_REQUEST,
  type WorkChange,
  type WorkRow,
  type WorkSubject,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { shiftsIn } from '../accounts/answers.ts'
import { TIMED_OUT } from '../accounts/children.ts'
import { Comparison, type Link, workOf } from '../accounts/comparison.ts'
import { effectsOn } from '../accounts/effects.ts'
import { linkOf, thrownRefusalsOf } from '../accounts/links.ts'
import { stagesOf } from '../accounts/load.ts'
import { growthOf } from '../accounts/time.ts'
import { chainFrom } from '../causes/chain.ts'
import { inAgreement } from './agreement.ts'
import { chainOfProblem, entryOf, linksAlong } from './along-path.ts'
import { changeBefore } from './change.ts'
import { accountOfRun } from './one-run.ts'
import { findOnset } from './onset.ts'
import { leadOf, namedIn, subjectOf } from './problem-lead.ts'
import { processUseOf, splitRest } from './rest.ts'
import {
  hasUnknownOutcomes,
  innocentChildren,
  innocentProcess,
  steadyMeasures,
} from './ruled-out.ts'
import { runFacts } from './run-facts.ts'
import type { InvestigationSources, Period, QueuedJob } from './sources.ts'
import { clearDifference, type Facts, type Gap, type RunFacts, worded } from './wording.ts'

type Onset = NonNullable<Investigation['onset']>
type Periods = NonNullable<Investigation['periods']>

const BEFORE_SECONDS = 900
const SEARCHED_SECONDS = 3_600
/** Work that has not changed is shown for this much time. */
const RECENT_SECONDS = 300
const SAME_ONSET_SECONDS = 3 * WORK_INTERVAL_SECONDS
const OTHER_CHANGES_MAX = 5
const NO_FACTS: Facts = {
  ...{ verdict: 'unknown', subject: null, problem: null, onset: null, periods: null, chain: [] },
  ...{ rest: null, code: null, change: null, other_changes: [], cases: null, run: null },
  ...{ ruled_out: [], not_measured: [], commands: [], asked: 0, answered: 0 },
}

/** Answers one question of one reader. */
export class Investigator {
  readonly #sources: InvestigationSources
  #hasServices = false
  /** The rows of all work in both periods. */
  #rows: readonly WorkRow[] = []

  constructor(sources: InvestigationSources) {
    this.#sources = sources
  }

  /** @param problem It is undefined if the fabric has none. */
  async ofProblem(problem: Problem | undefined): Promise<Investigation> {
    if (problem === undefined) return this.#document({ ...NO_FACTS, verdict: 'unchanged' })
    const onset = { at: problem.since, source: 'problem' } as const
    const subject = subjectOf(problem)
    const found: Facts = {
      ...NO_FACTS,
      ...{ verdict: 'finding', problem, onset, subject: subject ?? null },
      code: await this.#sources.profiledCode(problem),
      commands: problem.command === '' ? [] : [problem.command],
    }
    if (subject !== undefined) {
      const periods = await this.#periodsAround(subject, onset.at, problem.until ?? undefined)
      const comparison = await this.#compare(periods)
      const lead = leadOf(comparison, problem, subject)
      const chain = lead === undefined ? [] : chainOfProblem(comparison, problem, lead)
      if (chain.length > 0)
        return this.#document(
          await this.#explained({ ...found, periods, chain }, comparison, onset),
        )
    }
    const changes = await this.#changesAround(onset.at)
    return this.#document({
      ...found,
      ...(subject === undefined && (await this.#wayTo(problem))),
      ...withChange(changes, namedIn(problem, changes)),
    })
  }

  /** A lost process or a slow way has no account, so the chain has only the work that it harms. */
  async #wayTo(problem: Problem): Promise<Partial<Facts>> {
    const entry = entryOf(problem)
    if (entry === undefined) return {}
    const periods = await this.#periodsAround(entry, problem.since, problem.until ?? undefined)
    const chain = linksAlong(await this.#compare(periods), problem, problem.path ?? [])
    return { periods, chain }
  }

  /**
   * @param since The onset, if the reader knows it.
   * @param omitted A time before the onset whose work was not usual, and whose changes are undone.
   */
  async ofWork(
    subject: WorkSubject,
    since: number | undefined,
    omitted?: Period,
  ): Promise<Investigation> {
    const now = this.#sources.now()
    const problem = since === undefined ? this.#sources.problemOf(subject) : undefined
    const steps = await this.#sources.steps(subject, { since: now - SEARCHED_SECONDS, until: now })
    // The root of a consequence may have begun much earlier, and its profile is of other code.
    const isOwn = problem?.work !== undefined && callerLabel(problem.work) === callerLabel(subject)
    const known = since ?? (isOwn ? problem.since : undefined)
    const episode = known === undefined ? findOnset(subject, steps) : undefined
    // An episode that has ended is not the problem that goes on.
    const found = problem !== undefined && episode?.until !== undefined ? undefined : episode
    const middle = steps[Math.floor(steps.length / 2)]?.start ?? 0
    const at =
      known ??
      ownOnset(found?.at, problem) ??
      problem?.since ??
      Math.max(now - RECENT_SECONDS, middle)
    const around = await this.#periodsAround(subject, at, found?.until)
    const periods = { ...around, before: longerPartOf(around.before, omitted) }
    const comparison = await this.#compare(periods)
    const effects = effectsOn(comparison, subject)
    const lead = effects[0] ?? found?.lead ?? (problem && leadOf(comparison, problem, subject))
    const facts: Facts = {
      ...NO_FACTS,
      ...{ subject, periods, problem: problem ?? null },
      code: isOwn ? await this.#sources.profiledCode(problem) : null,
      commands: [commands.workShow(subject, { hasServices: this.#hasServices })],
    }
    const chain = lead === undefined ? [] : chainFrom(comparison, lead)
    if (chain.length === 0) return this.#document(await this.#unchanged(facts, comparison, subject))
    const unasked = at === problem?.since ? 'problem' : 'found'
    const source = since === undefined ? unasked : 'given'
    return this.#document(
      await this.#explained({ ...facts, chain }, comparison, { at, source }, omitted),
    )
  }

  async ofRun(subject: WorkSubject, queued: QueuedJob): Promise<Investigation> {
    const { job, queue } = queued
    const now = this.#sources.now()
    const own = { since: job.submitted_at, until: job.ended_at ?? now }
    // The first runs of a workflow have no earlier ones, so they are compared with the later ones.
    const usual = async (until: number) => {
      const before = { since: until - SEARCHED_SECONDS, until }
      return { before, link: accountOfRun(subject, job, await this.#sources.rows(before), now) }
    }
    const earlier = await usual(job.submitted_at - WORK_INTERVAL_SECONDS)
    const { before, link } = earlier.link === undefined ? await usual(now) : earlier
    const run = await runFacts(this.#sources, queued)
    const isKnown = run.error !== null || run.waits_for.length > 0 || (link && hasCause(link))
    const earliest = job.step_count - job.steps.length
    return this.#document({
      ...NO_FACTS,
      ...{ subject, run, periods: { before, now: own }, chain: link === undefined ? [] : [link] },
      verdict: isKnown ? 'explained' : verdictOnTime(link),
      not_measured: [
        ...gap(link === undefined, 'history'),
        ...gap(earliest > 0, 'steps', earliest),
        ...gap(job.withheld !== null && run.error !== null, 'payloads'),
      ],
      commands: [
        commands.jobShow(queue, job.job_id),
        ...run.in_its_way.slice(0, 1).map((one) => commands.jobShow(one.queue, one.id)),
      ],
    })
  }

  /**
   * Adds to a chain what lies beside it: the processes, the change, the cases and a waiting run.
   */
  async #explained(
    facts: Facts,
    comparison: Comparison,
    onset: Onset,
    omitted?: Period,
  ): Promise<Facts> {
    const { problem } = facts
    const periods = facts.periods as Periods
    const [first, last] = [facts.chain[0], facts.chain.at(-1)] as [Link, Link]
    const [placed, changes, cases, run] = await Promise.all([
      this.#compare(periods, facts.chain),
      this.#changesAround(onset.at),
      this.#casesOf(facts.chain, periods.now),
      this.#longestWaiting(last),
    ])
    const use = last.measure === 'time' ? processUseOf(placed, workOf(last.work)) : undefined
    const rest = last.terms.find(({ is }) => is === 'rest')
    const isInRest = last.measure === 'time' && rest !== undefined && rest.share >= 0.5
    const split = isInRest && use !== undefined ? splitRest(last, use) : null
    // A blocked event loop also delays the answers of dependencies, which are then not at fault.
    const isLoop = split !== null && growthOf(split.event_loop_ms) >= growthOf(last.amount) / 2
    const isRemote = ['dependency', 'database'].includes(last.work.kind) && !isLoop
    const isFar = isRemote && last.work.operation === '' && last.measure !== 'rate'
    const lasting = changes.filter(
      ({ at }) => !omitted || at < omitted.since || at >= omitted.until,
    )
    const past = { changes: lasting, hasLeft: (node: string) => this.#sources.hasLeft(node) }
    const change =
      problem === null
        ? facts.chain
            .map((link) => changeBefore(placed, link, onset.at, past))
            .findLast((one) => one !== undefined)
        : namedIn(problem, changes)
    const isExplained =
      hasCause(last) || isFar || isLoop || saysWhy(last) || facts.code || clearDifference(cases)
    const isOwnTime = isInRest && !isRemote && !isLoop && facts.code === null
    const { asked, answered } = this.#sources.coverage()
    return {
      ...facts,
      ...withChange(changes, change),
      ...{ onset, cases, run, rest: isRemote ? null : split },
      verdict: isExplained ? 'explained' : 'unexplained',
      ruled_out: [
        ...innocentChildren(comparison, facts.chain),
        ...steadyMeasures(comparison, first),
        ...(use === undefined ? [] : innocentProcess(last, use)),
        ...(changes.length === 0 && answered === asked ? [{ what: 'change' } as const] : []),
      ],
      not_measured: [
        ...gap(isOwnTime, 'time', rest && growthOf(rest.amount)),
        ...gap(isInRest && use === undefined && !isRemote, 'process'),
        ...gap(isFar, 'remote'),
        ...gap(!this.#sources.mayReadChanges, 'changes'),
        ...gap(cases?.is_withheld === true, 'payloads'),
      ],
      commands: [
        ...facts.commands,
        ...(isFar ? databaseCommands(comparison, workOf(last.work)) : []),
        ...(run === null ? [] : [commands.jobShow(run.queue, run.in_its_way[0]?.id ?? run.id)]),
      ],
    }
  }

  /** An exception behind refusals may be rare, or as old as the history, and still be a bug. */
  async #unchanged(given: Facts, comparison: Comparison, subject: WorkSubject): Promise<Facts> {
    const facts = unchanged(given, comparison, subject)
    const refusals = thrownRefusalsOf(comparison, subject)
    if (refusals === undefined) return facts
    const cases = await this.#casesOf([refusals], (facts.periods as Periods).now)
    const not_measured = [...facts.not_measured, ...gap(cases?.is_withheld === true, 'payloads')]
    return { ...facts, chain: [...facts.chain, refusals], cases, not_measured }
  }

  #document(facts: Facts): Investigation {
    const { asked, answered } = this.#sources.coverage()
    const step = facts.periods && this.#sources.resolutionAt(facts.periods.before.since)
    const isCoarse = step !== null && step > WORK_INTERVAL_SECONDS && facts.onset !== null
    const agreed = inAgreement(facts, this.#sources.problems())
    return worded({
      ...agreed,
      ...{ asked, answered, namesService: this.#hasServices, rows: this.#rows },
      not_measured: [
        ...gap(answered < asked, 'nodes', asked - answered),
        ...gap(isCoarse, 'resolution', step ?? 0),
        ...agreed.not_measured,
      ],
    })
  }

  /** Leaves out the step of the onset, which is affected only in part, and the one before it. */
  async #periodsAround(subject: WorkSubject, at: number, end?: number): Promise<Periods> {
    const step = this.#sources.resolutionAt(at - BEFORE_SECONDS)
    const floor = (time: number) => Math.floor(time / step) * step
    const until = floor(at - WORK_INTERVAL_SECONDS)
    const earliest = until - Math.max(BEFORE_SECONDS, 3 * step)
    // The time before the subject's first work would lower its usual rate.
    const [first] = await this.#sources.steps(subject, { since: earliest, until })
    const since = Math.max(earliest, Math.min(first?.start ?? earliest, until - step))
    const last = end ?? Math.max(at, floor(this.#sources.now() - 1))
    const isLong = last - floor(at) > 3 * step
    return {
      before: { since, until },
      now: { since: floor(at) + (isLong ? step : 0), until: last },
    }
  }

  /** @param chain If it is given, the rows are those of its work and of the processes, by node. */
  async #compare(periods: Periods, chain?: readonly Link[]): Promise<Comparison> {
    const subjects = chain && new Map(chain.map(({ work }) => [callerLabel(work), workOf(work)]))
    const of = (period: Period) =>
      subjects
        ? this.#sources.placedRows(period, [...subjects.values()])
        : this.#sources.rows(period)
    const [before, now] = await Promise.all([of(periods.before), of(periods.now)])
    if (chain === undefined) {
      this.#hasServices = hasServices(now.rows)
      this.#rows = [...before.rows, ...now.rows]
    }
    return new Comparison(before, now)
  }

  #changesAround(at: number): Promise<readonly WorkChange[]> {
    return this.#sources.changes({ since: at - BEFORE_SECONDS, until: at + 60 })
  }

  /** Prefers the work whose cases differ clearly, and otherwise the work that users meet. */
  async #casesOf(chain: readonly Link[], period: Period): Promise<CaseComparison | null> {
    const all = await Promise.all(
      chain.flatMap(({ error, measure, work }) => {
        if (measure === 'failures' || measure === 'time')
          return [this.#sources.cases(workOf(work), period, measure === 'time' ? 'slow' : 'failed')]
        const isThrown = work.operation === REFUSED_REQUEST && error !== undefined
        return isThrown ? [this.#sources.cases(workOf(work), period, 'failed', error)] : []
      }),
    )
    const found = all.filter(({ bad_case }) => bad_case !== null)
    return found.find(({ differences }) => differences[0]?.is_clear) ?? found[0] ?? null
  }

  async #longestWaiting({ terms, work }: Link): Promise<RunFacts | null> {
    const reason = terms.find(({ is, is_cause }) => is === 'wait' && is_cause)?.name
    if (reason === undefined || (work.kind !== 'run' && work.kind !== 'message')) return null
    const queue = work.kind === 'run' ? workflowQueue(work.name) : work.name
    const queued = await this.#sources.longestWaiting(queue, reason)
    return queued === undefined ? null : runFacts(this.#sources, queued)
  }
}

/** Returns the onset of some work, unless it is only another estimate of that of its problem. */
function ownOnset(at: number | undefined, problem: Problem | undefined): number | undefined {
  if (at === undefined || problem === undefined) return at
  return Math.abs(at - problem.since) > SAME_ONSET_SECONDS ? at : undefined
}

/** Returns the part of a period before or after the omitted time, whichever is longer. */
function longerPartOf(period: Period, omitted: Period | undefined): Period {
  const { since, until } = period
  if (omitted === undefined || omitted.until <= since || omitted.since >= until) return period
  const [before, after] = [omitted.since - since, until - omitted.until]
  if (Math.max(before, after) <= 0) return period
  return before > after ? { since, until: omitted.since } : { since: omitted.until, until }
}

function verdictOnTime(link: Link | undefined): Facts['verdict'] {
  if (link === undefined) return 'unknown'
  return link.amount.now >= 2 * link.amount.before ? 'unexplained' : 'unchanged'
}

function unchanged(facts: Facts, comparison: Comparison, subject: WorkSubject): Facts {
  const work = { ...subject, operation: stagesOf(subject.kind, undefined).service }
  const time = linkOf(comparison, { work, measure: 'time' })
  if (time === undefined)
    return {
      ...facts,
      verdict: facts.problem === null ? 'unknown' : 'finding',
      not_measured: [{ what: 'history' }],
    }
  // Work that has always failed has not changed, but its reader must not take it for healthy.
  const failures = linkOf(comparison, { work, measure: 'failures' }) as Link
  // A large difference that chance could explain does not show that nothing has changed.
  const isDoubtful =
    (time.amount.now >= 2 * time.amount.before && growthOf(time.amount) >= 10) ||
    growthOf(failures.amount) >= 0.05
  const isUnchecked = hasUnknownOutcomes(comparison, subject)
  const verdict = isDoubtful || isUnchecked ? 'unknown' : 'unchanged'
  const [answer] = shiftsIn(comparison.booksOf(subject), (sheet) => sheet.own(work.operation))
  return {
    ...facts,
    ...(answer && { answer }),
    ...(isUnchecked && !isDoubtful && { isUnchecked }),
    verdict: facts.problem === null ? verdict : 'finding',
    chain: failures.amount.now >= 0.01 ? [failures, time] : [time],
    ruled_out: steadyMeasures(comparison, time),
  }
}

function withChange(changes: readonly WorkChange[], change: WorkChange | undefined) {
  // Each node reports the start of an application that connects to all of them.
  const distinct = new Map(changes.map((one) => [`${Math.round(one.at)} ${one.summary}`, one]))
  const others = [...distinct.values()].filter(({ summary }) => summary !== change?.summary)
  return { change: change ?? null, other_changes: others.slice(0, OTHER_CHANGES_MAX) }
}

/** Returns the commands that split a pooled database by its statements and by its programs. */
function databaseCommands(comparison: Comparison, server: WorkSubject): string[] {
  if (comparison.rowsOf('now', { ...server, operation: 'acquire' }).length === 0) return []
  const database = comparison.now.rows.find(({ kind }) => kind === 'database')
  return [
    commands.workShow({ ...server, by: 'statement' }),
    ...(database ? [commands.workShow({ ...database, by: 'program' })] : []),
  ]
}

function hasCause({ terms }: Link): boolean {
  return terms.some(({ is_cause }) => is_cause)
}

/** A timeout says only that the work has waited, and not for what. */
function saysWhy({ error }: Link): boolean {
  return error !== undefined && !TIMED_OUT.test(error)
}

function gap(isThere: boolean, what: Gap['what'], amount?: number): Gap[] {
  return isThere ? [{ what, ...(amount !== undefined && { amount }) }] : []
}
