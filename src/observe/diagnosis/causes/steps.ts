/**
 * Divides a degradation into the parts that another finding could explain. Each division is
 * complete in itself: by children, by the load, by senders or by nodes. walk.ts takes a
 * step that has at least half of one of them.
 */
import { type Fault, type FindingPart, faults } from '../../../core/telemetry/index.ts'
import {
  blockingCommandReason,
  NOTICEABLE_MS,
  OPEN_WORK,
  queueOfStep,
  retriedStepIn,
  WAIT_FOR_RETRY,
  workflowOfQueue,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { answerBehindTime } from '../accounts/answers.ts'
import {
  accountOfFailures,
  accountOfRunning,
  accountOfSize,
  type ChildAccount,
  multipliedUseOf,
} from '../accounts/children.ts'
import { calleeOf } from '../accounts/edges.ts'
import { type Line, lineKey } from '../accounts/entries.ts'
import {
  accountOfLoad,
  executionOf,
  GROWTH_MIN,
  isBehindRetry,
  isHeldMore,
  isOverrun,
  type LoadFactor,
  rateOf,
  stagesOf,
  successesOf,
} from '../accounts/load.ts'
import { refusedAsFailed } from '../accounts/refusals.ts'
import { type Books, per } from '../accounts/sheet.ts'
import {
  accountOfTime,
  type Change,
  changeOf,
  growthOf,
  restOf,
  type TimeTerm,
} from '../accounts/time.ts'
import {
  type Degradation,
  type Effect,
  effectOf,
  endedWorkOf,
  hasTimedOut,
  isInvalidSend,
  isRouteRefusal,
  loopOf,
  weightsOf,
} from '../detectors/degradation.ts'
import { delayMsOf, NEARLY_ALL } from '../detectors/harm.ts'
import { isRequester, type Series } from '../detectors/slices.ts'
import { casesOf, openCasesOf } from './affected-cases.ts'
import {
  stepsPastCallees,
  stepsTo,
  stepsToCallees,
  stepsToClusters,
  type WorkStep,
} from './edge-steps.ts'
import { byNodes, type Places, part } from './node-steps.ts'
import { HTTP_CLIENTS } from './quiet-programs.ts'
import { CAUSE_SHARE_MIN } from './walk.ts'

/** Smaller parts are noise, and would only make the finding large. */
const SHARE_MIN = 0.05
/** The shares of slow and of failed operations are measured apart, and differ by chance. */
const SLOW_SUCCESSES_MIN = 0.15
const BUSY_SERVERS_MIN = 0.5
/** This much more work may also exhaust what is not measured, such as the caller's processor. */
const FLOOD_FACTOR = 4

/** @param places Without them, the steps to the nodes of the work are left out. */
export function stepsOf(degradation: Degradation, places?: Places): WorkStep[] {
  const effect = effectOf(degradation)
  const { books, flood } = degradation
  if (isInvalidSend(degradation)) return []
  if (isRouteRefusal(degradation))
    return books === undefined ? [] : ofFailedChildren(refusedAsFailed(books), undefined)
  const loop = loopOf(degradation)
  if (loop !== undefined)
    return [
      part('retries', faults.failing(loop.line), loop.failedShare),
      part('own', faults.repeated(endedWorkOf(degradation)), 1),
    ]
  if (floodedChildOf(degradation) !== undefined)
    return [part('own', faults.repeated(deliveryOf(endedWorkOf(degradation))), 1)]
  const ofAccount = books === undefined ? [] : ACCOUNTS[effect](degradation, books)
  const all = [
    ...ofAccount,
    ...(places ? stepsToCallees(ofAccount, places.nodeIdOf) : []),
    ...(places ? stepsToClusters(ofAccount, degradation, places) : []),
    // A flood is explained by its sender, and not by the load that it puts on the nodes.
    ...(flood === undefined && places ? byNodes(degradation, effect, places) : []),
    // A sender may have stopped only because its node has.
    ...bySenders(degradation, effect),
    ...(effect === 'surged' && books ? ofRetries(degradation, books) : []),
    ...byImpatientCallers(degradation),
    ...stepsPastCallees(ofAccount, degradation),
  ]
  const isUpward = ({ effect: { fault }, of }: FindingPart) =>
    of === 'holder' || of === 'impatience' || (fault === 'traffic-surged' && effect !== 'surged')
  return all
    .filter(({ share }) => share >= SHARE_MIN)
    .map((step) => (isUpward(step) ? { ...step, isUpward: true } : step))
}

/**
 * Returns the function or route that the work has flooded with requests of its own, and that has
 * become slow or fails under them. The work is then the origin, although its harm is in that child.
 */
export function floodedChildOf(
  one: Degradation,
): { readonly line: Line; readonly uses: Change } | undefined {
  const { books } = one
  const { operation } = endedWorkOf(one)
  if (books === undefined || !['slow', 'failing', 'losing'].includes(effectOf(one)))
    return undefined
  const accounts = [accountOfRunning, ...(one.symptom === 'failures' ? [accountOfFailures] : [])]
  for (const { line, share } of accounts.flatMap((account) => account(books, operation).terms)) {
    const uses = share < CAUSE_SHARE_MIN ? undefined : multipliedUseOf(books, operation, line)
    if (uses !== undefined && calleeOf(books, line) !== undefined) return { line, uses }
  }
  return undefined
}

/** Returns the share of a slowdown or of failures that the largest child has. */
export function shareOfChild(parts: readonly WorkStep[]): number {
  return Math.max(0, ...parts.filter(({ of }) => of === 'children').map(({ share }) => share))
}

type Account = (degradation: Degradation, books: Books) => WorkStep[]

const ACCOUNTS: Readonly<Record<Effect, Account>> = {
  slow: (one, books) => [...ofTime(one, books), ...ofFailedCases(one, books)],
  waiting: (one, books) => [
    ...ofRunning(one, books),
    ...ofOwnEdge(one, books, 'time', 1),
    ...ofLoad(one, books),
  ],
  failing: (one, books) => [
    ...ofFailedChildren(books, one.series.operation, hasTimedOut(one)),
    ...ofOwnEdge(one, books, 'failures', 1),
    ...(hasTimedOut(one) ? ofTimeouts(one, books) : ofSuddenWait(one, books)),
    ...ofOverload(one, books),
  ],
  losing: (one, books) => [
    ...(one.symptom === 'abandoned' ? ofTimeouts(one, books) : ofBacklog(one, books)),
    ...ofLoad(one, books),
  ],
  larger: (one, books) => [
    ...accountOfSize(books, one.series.operation).terms.map(({ line, share }) =>
      part('children', faults.larger(line), share),
    ),
    ...ofArrivals(one, books),
  ],
  stopped: (one, books) => [...ofArrivals(one, books), ...ofHang(one, books)],
  surged: ofArrivals,
  other: () => [],
}

function ofChildren(
  of: string,
  { terms }: ChildAccount,
  books: Books,
  harm: 'time' | 'failures' = 'time',
): WorkStep[] {
  return terms.flatMap(({ line, share }) => stepsTo(books, line, harm, { of, share }))
}

/** The requests to an address are an edge, whose other end may be a route of a member. */
function ofOwnEdge(one: Degradation, books: Books, harm: 'time' | 'failures', share: number) {
  const line = endedWorkOf(one)
  return line.kind === 'dependency' ? stepsTo(books, line, harm, { of: 'children', share }) : []
}

/**
 * Work is overloaded if more of it arrives, and it has either become slow or begun to fail just as
 * the traffic rose. A bug that appears later in a busy hour does neither.
 */
function ofOverload(one: Degradation, books: Books): WorkStep[] {
  const { series } = one
  const { kind, operation } = series
  if (kind !== 'call' && kind !== 'route' && kind !== 'dependency') return []
  const hasGrown = ({ before, now }: Change) => before > 0 && now > GROWTH_MIN * before
  const ms = changeOf(books, (sheet) => per(sheet.own(operation).ms, sheet.own(operation).count))
  const sudden = rateOf({ before: books.lately ?? books.before, now: books.now }, operation)
  if (!hasGrown(rateOf(books, operation)) || !(hasGrown(ms) || hasGrown(sudden))) return []
  const { terms } = accountOfFailures(books, operation, hasTimedOut(one))
  const own = terms.reduce((left, { share }) => left - share, 1)
  return [part('arrivals', faults.traffic('surged', series), own)]
}

/**
 * If work is given up although it takes no longer than before, the reason lies with its callers.
 */
function byImpatientCallers(one: Degradation): WorkStep[] {
  const { books, series, symptom } = one
  if (symptom !== 'abandoned' || books === undefined) return []
  const { amount } = accountOfRunning(books, series.operation)
  const rate = rateOf(books, series.operation)
  if (amount.now * rate.before >= GROWTH_MIN * amount.before * rate.now) return []
  return weightsOf(one, 'caller').flatMap(([caller, weight]) => {
    const work = executionOf(caller)
    return work ? { ...part('impatience', faults.failing(work), weight, {}), isJoint: true } : []
  })
}

/** Work may turn the failure of a child into any error, so its cases do not limit the cause. */
function ofFailedChildren(
  books: Books,
  operation: string | undefined,
  isTimeout = false,
): WorkStep[] {
  const parts = ofChildren(
    'children',
    accountOfFailures(books, operation, isTimeout),
    books,
    'failures',
  )
  return parts.map((one) => ({ ...one, cases: {} }))
}

/** The steps of a run are also those of its deliveries to workers. */
function deliveryOf(series: Series): Series {
  if (series.kind !== 'run') return series
  return { kind: 'message', name: workflowQueue(series.name), operation: 'handle' }
}

function ofTime(one: Degradation, books: Books): WorkStep[] {
  const { series } = one
  if (series.operation === 'acquire') return isHeldMore(books) ? ofLoad(one, books) : []
  const all = accountOfTime(books, series.operation)?.terms
  // Work without a past has no added time, so a child must have most of its whole time.
  if (all === undefined)
    return ofChildren('children', accountOfRunning(books, series.operation), books)
  // The work's own time includes its steps, but no other child.
  const isOwn = one.symptom === 'own_time'
  // The pauses between retries are a part of the rest.
  const retried = all.find((term) => term.is === 'child' && term.grewBy === 'retries')
  const isStep = (term: TimeTerm) => term.is === 'child' && term.line.kind === 'step'
  const terms = all.filter((term) => !isOwn || term === retried || isStep(term))
  const rest = isOwn ? 1 : restOf(all)
  const multiplied = answerBehindTime(books, series.operation)?.ledTo.map(({ line }) =>
    lineKey(line),
  )
  const ofTerm = (term: TimeTerm): WorkStep[] => {
    if (term.is === 'wait')
      return [
        part('children', faults.delayed(series), term.share),
        part('awaited', faults.awaited(term.reason), term.share, openCasesOf(one, term.share)),
        ...ofStarts(series, books, term),
        ...ofRetriedStep(series, term),
      ]
    if (term.is !== 'child') return []
    if (term === retried) {
      const paused = pausedShareOf(one, term)
      // The child's share is one of the whole time, which may even have shrunk.
      const share = (isOwn ? Math.max(0, term.share) : term.share) + paused * Math.max(0, rest)
      return stepsTo(books, term.line, 'failures', { of: 'children', share })
    }
    // More children are the doing of this work itself.
    if (
      term.grewBy === 'count' ||
      term.grewBy === 'retries' ||
      multiplied?.includes(lineKey(term.line))
    )
      return [part('children', faults.repeated(deliveryOf(series)), term.share)]
    return [
      ...stepsTo(books, term.line, 'time', { of: 'children', share: term.share }),
      part('sizes', faults.larger(term.line), term.share),
    ]
  }
  const arrivals = { ...series, operation: stagesOf(series.kind, series.operation).arrival }
  // The work's own time is all that its own traffic, size or misses can explain.
  return [
    ...terms.flatMap(ofTerm),
    ...ofOwnEdge(one, books, 'time', rest),
    part(
      'arrivals',
      faults.traffic('surged', arrivals),
      mayBeOverloaded(one, books, all) ? rest : 0,
    ),
    part('size', faults.larger(arrivals), rest),
    // A blocking command is not measured, so its time shows only in the requests behind it.
    part('blocking', faults.awaited(blockingCommandReason(series.name)), rest, {
      blockedMs: rest * (delayMsOf(one) ?? 0),
    }),
    ...(series.operation === 'hold' ? ofHolder(books, rest) : []),
    ...(series.kind === 'cache' ? [part('misses', faults.missed(series), rest)] : []),
  ]
}

/**
 * Returns which part of the time outside the children may be the pauses before retries. Only the
 * operations that have retried have paused, so if the others are slow too, their own code is.
 */
function pausedShareOf(
  one: Degradation,
  { count, failures }: { readonly count: Change; readonly failures: Change },
): number {
  const { overallShare = 0 } = one
  const retrying = Math.min(growthOf(count), growthOf(failures))
  if (overallShare >= NEARLY_ALL && overallShare - retrying >= SLOW_SUCCESSES_MIN) return 0
  return Math.min(1, growthOf(failures) / slowShareOf(one))
}

/**
 * By the utilisation law, work has to queue only if its arrivals, times the time that each used to
 * take, keep at least one server busy. So twice as many requests of a millisecond do not explain
 * why they now take a second.
 */
function mayBeOverloaded(one: Degradation, books: Books, terms: readonly TimeTerm[]): boolean {
  const { affected, affectedPerSecond, operations, scope, series } = one
  const rate = rateOf(books, series.operation)
  const ms = terms.find(({ is }) => is === 'rest')?.ms
  const { now, usual = rate.before } = one.surge ?? { now: rate.now }
  if (ms === undefined || now >= FLOOD_FACTOR * usual) return true
  if (((scope && delayMsOf(one)) ?? growthOf(ms)) < NOTICEABLE_MS) return true
  // If only one caller or node waits, the others do not share that server, and do not count.
  const inScope = scope && affectedPerSecond && per(affectedPerSecond * operations, affected)
  return ((inScope || rate.now) * ms.before) / 1000 >= BUSY_SERVERS_MIN
}

/** A lock or a connection is held for longer if its holder waits for other work meanwhile. */
function ofHolder(books: Books, share: number): WorkStep[] {
  const { holder } = accountOfLoad(books, stagesOf('lock', 'hold'))
  const work = holder && executionOf(holder.name)
  return work ? [part('holder', faults.delayedByChild(work), share)] : []
}

function ofRetriedStep(
  { name }: Series,
  { reason, share }: { readonly reason: string; readonly share: number },
): WorkStep[] {
  const step = retriedStepIn(reason)
  if (step === undefined) return []
  return [
    part(
      'retries',
      faults.failing({ kind: 'step', name: `${name}/${step}`, operation: 'handle' }),
      share,
    ),
  ]
}

/** Returns the least share of the operations that must have become slower. */
function slowShareOf({ levels }: Degradation): number {
  return levels.beyond === undefined ? 0.5 : levels.now
}

/** Failures account for no more of the slow operations than have failed. */
function ofFailedCases(one: Degradation, books: Books): WorkStep[] {
  const { overallShare, series } = one
  if (isSlowApartFromFailures(one)) return []
  const failed = growthOf(accountOfFailures(books, series.operation).amount)
  // A few failures are taken for the slow operations only if they are timeouts.
  const fault = failed >= SHARE_MIN ? faults.failing : faults.timingOut
  return [part('failures', fault(series), per(failed, overallShare ?? slowShareOf(one)))]
}

/** A failing child does not explain why the work's own code is slow also when it succeeds. */
export function isSlowApartFromFailures(one: Degradation): boolean {
  const { books, overallShare, series } = one
  if (books === undefined || effectOf(one) !== 'slow') return false
  const { amount, terms } = accountOfFailures(books, series.operation)
  return (
    (terms[0]?.share ?? 0) >= CAUSE_SHARE_MIN &&
    restOf(accountOfTime(books, series.operation)?.terms ?? []) >= CAUSE_SHARE_MIN &&
    (overallShare ?? slowShareOf(one)) - growthOf(amount) >= SLOW_SUCCESSES_MIN
  )
}

/** Work runs out of time where it spends that time. */
function ofTimeouts(one: Degradation, books: Books): WorkStep[] {
  const { series } = one
  if (series.operation === 'acquire') return [...ofLoad(one, books), ...ofBacklog(one, books)]
  const { amount } = accountOfRunning(books, series.operation)
  const isSlower = amount.now >= 2 * amount.before
  // A few deliveries that got no answer are slow because they have failed, and not the reverse.
  const isUnanswered = one.isConsumerSilent === true && one.levels.now < SHARE_MIN
  const own = isUnanswered ? [] : [part('own', faults.delayed(series), 1)]
  return isSlower ? [...ofRunning(one, books), ...own] : []
}

/**
 * Work that begins to fail just as it begins to wait for a child has probably given up on it, if
 * that child is slow often enough, and outlasts it or counts as abandoned. Work that waits for the
 * child's answer, and fails all the same, has a second fault.
 */
function ofSuddenWait(one: Degradation, { before, lately = before, now }: Books): WorkStep[] {
  const { series } = one
  const running = accountOfRunning({ before: lately, now }, series.operation)
  const { count, failures } = now.own(series.operation)
  // No work gives up after a few more milliseconds.
  const isLong = 1000 * now.seconds * growthOf(running.amount) >= NOTICEABLE_MS * count
  const isSudden = isLong && running.amount.now >= 2 * running.amount.before
  const isAbandoned = (line: Line) => (now.sumsOf(line).abandoned ?? 0) > CAUSE_SHARE_MIN * failures
  const terms = (isSudden ? running.terms : []).filter(
    ({ amount, line }) => amount.now > running.own.now || isAbandoned(line),
  )
  const parts = ofChildren('waits', { ...running, terms }, { before: lately, now })
  return parts.map((each) => ({ ...each, cases: casesOf(one) }))
}

function ofRunning(one: Degradation, books: Books): WorkStep[] {
  const { reading, series } = one
  const reason = reading?.labels.reason
  const work = endedWorkOf(one)
  const running = accountOfRunning(books, work.operation)
  const isBusier = running.amount.now >= 1.4 * running.amount.before
  // Waiting messages are held up by the running ones. Suspended runs are not.
  const isHeldUp = isBusier && (series.kind !== 'run' || isAtWorkers(reason))
  return [
    ...(reason === undefined ? [] : [part('awaited', faults.awaited(reason), 1, openCasesOf(one))]),
    ...weightsOf({ contributions: one.signalSenders ?? [] }, 'caller').map(([caller, share]) =>
      part('signals', faults.output('stopped', { caller }), share),
    ),
    ...(isBehindRetry(books, series.kind, reason) ? [part('ahead', faults.failing(work), 1)] : []),
    ...(series.kind === 'message' && reason === WAIT_FOR_RETRY
      ? [part('retries', faults.failing(work), 1, openCasesOf(one))]
      : []),
    ...(isHeldUp ? ofChildren('children', running, books) : []),
  ]
}

function isAtWorkers(reason: string | undefined): boolean {
  return reason === undefined || /^a (worker|running step|retry)/.test(reason)
}

function ofLoad(one: Degradation, books: Books): WorkStep[] {
  const { ignoredSignal, reading, series } = one
  if (series.kind === 'run') {
    const queue = {
      kind: 'message',
      name: workflowQueue(series.name),
      operation: 'handle',
    } as const
    const surge = reading
      ? ofStarts(series, books, { reason: reading.labels.reason, share: 1 })
      : []
    if (ignoredSignal !== undefined || !isAtWorkers(reading?.labels.reason)) return surge
    return [
      part('load', faults.delayed(queue), 1, openCasesOf(one)),
      part('attempts', faults.failing(queue), 1, openCasesOf(one)),
      ...surge,
    ]
  }
  const work = endedWorkOf(one)
  const { factors } = accountOfLoad(books, stagesOf(work.kind, work.operation))
  return factors.map((factor) => part('load', faultOf(factor, one), factor.share))
}

/** More starts explain the time for which runs wait for a limit or a worker. */
function ofStarts(
  series: Series,
  books: Books,
  { reason, share }: { readonly reason: string | undefined; readonly share: number },
): WorkStep[] {
  if (series.kind !== 'run' || !isOverrun(books, series.kind, reason)) return []
  return [
    part('starts', faults.traffic('surged', { ...deliveryOf(series), operation: 'send' }), share),
  ]
}

function faultOf({ is }: LoadFactor, one: Degradation): Fault {
  const work = endedWorkOf(one)
  const { arrival, service } = stagesOf(work.kind, work.operation)
  switch (is) {
    case 'arrivals':
      return faults.traffic('surged', { ...work, operation: arrival })
    case 'size':
      return faults.larger({ ...work, operation: arrival })
    case 'attempts':
      return faults.failing({ ...work, operation: service })
    case 'duration':
      return faults.delayed({ ...work, operation: service })
  }
}

/**
 * Work is lost or refused behind the work that is open, if there is more of that. The share is 1
 * because every operation that expires or finds no room has met that same line.
 */
function ofBacklog(one: Degradation, books: Books): WorkStep[] {
  // A call that has found no room says so in its error.
  if (one.series.kind === 'call' && !/overloaded/i.test(one.error ?? 'overloaded')) return []
  const open = changeOf(books, (sheet) => per(sheet.own(OPEN_WORK).openMs, sheet.seconds))
  const backlog = endedWorkOf({ ...one, series: { ...one.series, operation: OPEN_WORK } })
  const work = one.series.operation === 'acquire' ? one.series : backlog
  return open.now > 2 * open.before ? [part('backlog', faults.delayed(work), 1)] : []
}

/** What is handled or delivered follows what is sent, as far as that has changed alike. */
function ofArrivals(one: Degradation, books: Books): WorkStep[] {
  const { series, symptom } = one
  if (series.kind === 'step' && symptom !== 'bytes') {
    const queue = queueOfStep(series.name)
    return [
      part('arrivals', faults.output(symptom, { kind: 'message', name: queue }), 1),
      part('runs', faults.output(symptom, { kind: 'run', name: workflowOfQueue(queue) ?? '' }), 1),
    ]
  }
  const { arrival, service } = stagesOf(series.kind, series.operation)
  if (series.operation !== service || arrival === service) return []
  const sent =
    series.kind === 'run'
      ? ({ kind: 'message', name: workflowQueue(series.name), operation: 'send' } as const)
      : { ...series, operation: arrival }
  const relative = (operation: string | undefined): number => {
    const sizes = changeOf(books, (sheet) =>
      per(sheet.own(operation).bytes, sheet.own(operation).count),
    )
    const change = symptom === 'bytes' ? sizes : rateOf(books, operation)
    return change.before === 0 ? Math.sign(change.now) : growthOf(change) / change.before
  }
  const share = relative(arrival) / (relative(service) || Number.POSITIVE_INFINITY)
  const fault = symptom === 'bytes' ? faults.larger(sent) : faults.traffic(symptom, sent)
  return [part('arrivals', fault, share)]
}

/**
 * If no less of the work is running or waiting than before, it is not the demand that has ended.
 */
function ofHang(one: Degradation, books: Books): WorkStep[] {
  const { series } = one
  if (series.operation === 'send' || series.operation === 'publish') return []
  const running = accountOfRunning(books, series.operation)
  const isRunning = running.amount.now > running.amount.before
  const { arrival } = stagesOf(series.kind, series.operation)
  const [arrived, ended] = [rateOf(books, arrival), rateOf(books, series.operation)]
  // What arrives and does not end is piling up. The queue of a workflow leaves that to its runs.
  const piling = per(arrived.now - ended.now, -growthOf(ended))
  const workflow = series.kind === 'message' ? workflowOfQueue(series.name) : undefined
  const open = workflow === undefined ? series : ({ kind: 'run', name: workflow } as const)
  return [
    part('piling', faults.delayed(open), piling),
    ...(series.kind === 'step' ? [ofHeldRuns(series, -growthOf(ended), books)] : []),
    ...(isRunning ? ofChildren('children', running, books) : []),
    ...(isRunning ? [part('own', faults.delayed(series), 1)] : []),
  ]
}

/** A step stops if the runs that would have reached it are held up. */
function ofHeldRuns({ name }: Series, missingPerSecond: number, { now }: Books): FindingPart {
  const runs = { kind: 'run', name: workflowOfQueue(queueOfStep(name)) ?? '' } as const
  const cases = { open: missingPerSecond * now.seconds, perSecond: missingPerSecond }
  return part('held runs', faults.delayed(runs), 1, cases)
}

/**
 * Senders outside the fabric may have followed each failure with another attempt. That is not so if
 * more work succeeds than before.
 */
function ofRetries({ series }: Degradation, books: Books): WorkStep[] {
  const failures = changeOf(books, (sheet) =>
    per(sheet.own(series.operation).failures, sheet.seconds),
  )
  const served = successesOf(books, series.operation)
  if (served.now > GROWTH_MIN * served.before) return []
  const share = per(growthOf(failures), growthOf(rateOf(books, series.operation)))
  return [part('retries', faults.failing(series), share)]
}

/** Traffic changes with its senders. */
function bySenders(one: Degradation, effect: Effect): WorkStep[] {
  if (effect !== 'stopped' && effect !== 'surged') return []
  const { series } = one
  const callers = weightsOf(one, 'caller').map(([caller, weight]) =>
    part('callers', faults.output(effect, { caller }), weight),
  )
  if (effect === 'surged') return callers
  if (series.kind === 'route') {
    const outside = callers.reduce((left, { share }) => left - share, 1)
    return [...callers, part('programs', faults.quiet(HTTP_CLIENTS), outside)]
  }
  const programs: [string, number][] =
    series.kind === 'connection' ? [[series.name, 1]] : weightsOf(one, 'program')
  // One refused login can stop any number of calls, so shares are compared and not rates.
  const missing = { share: 1 - per(one.levels.now, one.levels.usual ?? 0) }
  const isAsked = isRequester('program', series)
  return [
    ...callers,
    ...programs.flatMap(([program, weight]) => [
      part('refusals', faults.turnedAway(program), weight, missing),
      part('connections', faults.connectionsUnsteady(program), weight, missing),
      ...(isAsked && callers.length === 0 ? [part('programs', faults.quiet(program), weight)] : []),
    ]),
  ]
}
