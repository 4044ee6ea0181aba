/**
 * Rules for functions that throw or do not finish in time on the node that runs them. Their callers
 * and anything waiting for them are not at fault.
 */

import type {
  Cases,
  FailureFacts,
  HangingFacts,
  Harm,
  NodeFacts,
  Refusal,
  Severity,
} from '../../../core/telemetry/index.ts'
import {
  ASKED_TIMES,
  asSentence,
  casesPerSecond,
  commands,
  DELAYED_CASES,
  duration,
  type Examination,
  endingOf,
  faults,
  HANGING_SECONDS,
  isFailing,
  MEASURED_SECONDS_MIN,
  remedyForError,
  rule,
  severityOf,
  subjects,
  timesRefused,
  UNKNOWN_ERROR,
} from '../../../core/telemetry/index.ts'
import type { ProblemWork } from '../../../core/wire/index.ts'

export const failingFunctions = rule({
  code: 'function_failing',
  find: (exam: Examination) =>
    exam.nodes.flatMap((by) =>
      (by.failures ?? [])
        .filter((one) => isFailing(one, by.wall_clock) && exam.isRecent(by, one.last_at))
        .map((failing) => ({ by, failing })),
    ),
  severity: ({ failing }) => severityOf('warning', [harmOf(failing)]),
  node: ({ by }) => by.node_id,
  subject: ({ failing }) => failing.name,
  since: ({ failing }) => failing.since,
  summary: ({ by, failing: { calls, error, failed, name } }) =>
    `Function '${name}' on node ${by.node_id} fails ${failed} of ${calls} calls: ${asSentence(error)}`,
  subjects: ({ by, failing }) => [subjects.function(failing.name), subjects.node(by.node_id)],
  evidence: ({ by, failing }) => [failureLine(by, failing)],
  remedy: ({ failing: { because, error, name } }) =>
    because === undefined
      ? (remedyForError(error) ?? UNKNOWN_ERROR)
      : `Find out why '${because}' does not work: '${name}' calls it, and passes on its failure.`,
  command: ({ failing }) => commands.workShow(callsOf(failing.name)),
  work: ({ failing }) => callsOf(failing.name),
  badCases: ({ failing: { name } }) => ({ kind: 'call', name, symptom: 'failed' }) as const,
  cases: ({ failing }) => ({
    count: failing.failed,
    error: failing.error,
    perSecond: failuresPerSecond(failing),
  }),
  // Most of the calls that have run are among these failures, but a refused call has not run.
  explainsCases: ({ by, failing }) => ({
    endings:
      failing.because === undefined && endingOf(failing.error) === 'error'
        ? (['error', 'slow', 'timeout', 'unavailable'] as const)
        : undefined,
    perSecond: explainedPerSecond(by, failing),
  }),
  causes: ({ failing: { because, error, name } }) => [
    faults.callsFailing(name),
    ...(because === undefined ? [faults.thrown(error)] : []),
  ],
  effects: ({ failing: { because, error, name } }) => [
    // A function that floods another is the origin of the errors that it passes on.
    ...(because === undefined
      ? []
      : [
          faults.repeated({ kind: 'call', name }),
          faults.callsFailing(because),
          faults.thrown(error),
        ]),
    faults.callsTraced('failing', name),
  ],
})

function failuresPerSecond({ failed, last_at, since }: FailureFacts): number {
  return casesPerSecond(failed, last_at - since)
}

/**
 * Returns undefined, which sets no limit, for a report from the first seconds of a fault. The
 * report of the caller may be some seconds newer, and would then seem to have many more failures.
 */
function explainedPerSecond(
  { wall_clock: now }: NodeFacts,
  failing: FailureFacts,
): number | undefined {
  return now - failing.since < MEASURED_SECONDS_MIN ? undefined : failuresPerSecond(failing)
}

function harmOf({ calls, failed, last_at, since }: FailureFacts): Harm {
  return { share: failed / calls, count: failed, seconds: last_at - since, isOfOneNode: true }
}

function callsOf(name: string): ProblemWork {
  return { kind: 'call', name }
}

function failureLine(
  { node_id: node, wall_clock: now }: NodeFacts,
  { callers, callers_failed: callersFailed, calls, error, failed, last_at, since }: FailureFacts,
): string {
  const whose = callers === 1 ? 'of one caller' : `of ${callersFailed} of ${callers} callers`
  return `${node}: ${failed} of ${calls} calls failed since ${duration(now - since)} ago, ${whose}, the last ${duration(now - last_at)} ago: ${error}`
}

interface Hanging {
  readonly by: NodeFacts
  readonly name: string
  /** The calls that are in progress while none completes. */
  readonly open: HangingFacts | undefined
  /** The calls that were still running at their request's deadline. */
  readonly expired: Refusal | undefined
  /** The number of recent timeouts on all nodes, counting at most {@link ASKED_TIMES} per node. */
  readonly times: number
}

/**
 * Reports a function that hung and has recovered. Earlier calls still time out. That is not a
 * problem by itself, but it explains the metric alerts that these calls cause.
 */
export const functionsThatHung = rule({
  code: 'function_timed_out',
  find: ({ nodes }: Examination) =>
    nodes.flatMap((by) =>
      (by.hanging ?? []).flatMap(({ name, over_until: until, since }) =>
        until === undefined ? [] : [{ by, name, since, until }],
      ),
    ),
  severity: 'warning',
  minor: true,
  node: ({ by }) => by.node_id,
  subject: ({ name }) => name,
  since: ({ since }) => since,
  acted: ({ since, until }) => [{ from: since, until }],
  summary: ({ by, name }) =>
    `Function '${name}' of node ${by.node_id} hung, and works again. Only calls that began earlier still time out.`,
  subjects: ({ by, name }) => [subjects.function(name), subjects.node(by.node_id)],
  evidence: ({ by, since }) => [
    `${by.node_id}: the oldest call that did not end began ${duration(by.wall_clock - since)} ago, and later ones have ended`,
  ],
  remedy: ({ name }) => remedyOf(name),
  command: ({ name }) => commands.workShow(callsOf(name)),
  work: ({ name }) => callsOf(name),
  causes: ({ name }) => [faults.callsFailing(name)],
  explainsCases: DELAYED_CASES,
})

const LONGER_DEADLINE =
  'If it is meant to take so long, raise the timeout of its callers, or rpc_request_timeout_seconds of their node.'

function remedyOf(name: string): string {
  return `Find what '${name}' waits for or polls (a database, another service, a lock), and give that its own time limit; call.signal aborts at the deadline.`
}

/**
 * Reports functions that do not finish, as seen by the nodes that run them: first from the calls in
 * progress, and later from those that timed out.
 */
export const hangingFunctions = rule({
  code: 'function_timed_out',
  find: functionsThatHang,
  stuck: ({ name, open }) => ({
    kind: 'call',
    name,
    isBetweenHangs: open?.recurring?.is_now === false,
  }),
  severity: (one): Severity => (isRare(one) ? 'info' : 'warning'),
  node: ({ by }) => by.node_id,
  subject: ({ name }) => name,
  since: ({ expired, open }) => (open?.recurring ?? open)?.since ?? expired?.latest_at[0],
  summary: ({ by, name, open }) => `Function '${name}' of node ${by.node_id} ${hangText(by, open)}`,
  subjects: ({ by, name }) => [subjects.function(name), subjects.node(by.node_id)],
  evidence: ({ by, expired, open }) => [
    ...(open === undefined ? [] : [hangLine(by, open)]),
    ...(expired === undefined
      ? []
      : [
          `${by.node_id}: ${expired.detail} ${expired.count === 1 ? 'once' : `${expired.count} times`}, the last time ${duration(by.wall_clock - expired.last_at)} ago`,
        ]),
  ],
  remedy: ({ name, open }) => (open ? remedyOf(name) : `${remedyOf(name)} ${LONGER_DEADLINE}`),
  command: ({ name }) => commands.workShow(callsOf(name)),
  work: ({ name }) => callsOf(name),
  causes: (one) => (isRare(one) ? [] : [faults.callsFailing(one.name)]),
  cases: timeoutsOf,
  // A hang has only the calls of its own node, and each of those is open or has timed out.
  explainsCases: ({ by, expired, open }) => ({
    ...DELAYED_CASES,
    perSecond: heldPerSecond(by, open) + casesPerSecond(expired?.count ?? 0),
    open: (open?.calls ?? 0) + (expired?.count ?? 0),
  }),
  // Timeouts that are too few to explain the slow calls are the slowest of those.
  parts: (one) =>
    one.open
      ? undefined
      : [
          {
            effect: faults.delayed({ kind: 'call', name: one.name }),
            share: 1,
            cases: timeoutsOf(one),
          },
        ],
  effects: (one) => [
    faults.loopStalled(one.by.node_id),
    faults.deadlineTooShort(one.name),
    faults.callsTraced('slow', one.name),
    ...(isRare(one) ? [faults.delayed({ kind: 'call', name: one.name })] : []),
  ],
  seenAt: ({ expired }) => expired?.latest_at,
})

function hangText({ wall_clock: now }: NodeFacts, open: HangingFacts | undefined): string {
  if (open === undefined) return 'does not end before its deadline.'
  const { calls, recurring, since } = open
  const usual = `It usually takes less than ${shortTime(open.usual_ms)}.`
  return recurring === undefined
    ? `does not finish: ${calls} calls have been running for up to ${duration(now - since)}, and none ends. ${usual}`
    : `keeps hanging: its calls were stuck ${recurring.times} times in ${duration(now - recurring.since)}, most recently for ${duration(recurring.latest_ms / 1000)}. ${usual}`
}

function hangLine(
  { node_id: node, wall_clock: now }: NodeFacts,
  { calls, recurring, since }: HangingFacts,
): string {
  return recurring === undefined
    ? `${node}: ${calls} calls are open, the oldest for ${duration(now - since)}`
    : `${node}: ${recurring.times} hangs held up at least ${recurring.calls} calls, and the latest began ${duration(now - since)} ago`
}

function heldPerSecond({ wall_clock: now }: NodeFacts, open: HangingFacts | undefined): number {
  const { calls = 0, since = now } = open?.recurring ?? {}
  return Math.max(casesPerSecond(open?.calls ?? 0), casesPerSecond(calls, now - since))
}

function timeoutsOf({ by, expired, open }: Hanging): Cases | undefined {
  if (open !== undefined || expired === undefined) return undefined
  return { perSecond: casesPerSecond(expired.count, by.wall_clock - expired.first_at) }
}

/** One or two timeouts are no fault, and do not explain what happens to the other calls. */
function isRare({ open, times }: Hanging): boolean {
  return open === undefined && times < ASKED_TIMES
}

function functionsThatHang(exam: Examination): Hanging[] {
  const expired = exam
    .refusals('timeout')
    .filter(
      ({ by, refusal }) =>
        refusal.reason === 'expired' &&
        by.functions.some(({ name }) => name === refusal.subject) &&
        !isOver(by, refusal),
    )
  return exam.nodes.flatMap((by) => {
    const open = new Map(
      (by.hanging ?? []).filter((one) => isOpen(by, one)).map((one) => [one.name, one]),
    )
    const own = new Map(
      expired.filter((one) => one.by === by).map(({ refusal }) => [refusal.subject, refusal]),
    )
    return [...new Set([...open.keys(), ...own.keys()])].map((name) => ({
      by,
      name,
      open: open.get(name),
      expired: own.get(name),
      times: expired
        .filter(({ refusal }) => refusal.subject === name)
        .reduce((sum, one) => sum + timesRefused(exam, one), 0),
    }))
  })
}

/**
 * Returns whether the function is still hanging. Event loop stalls are subtracted, because no call
 * could complete during them.
 */
function isOpen(
  { process, wall_clock: now }: NodeFacts,
  { over_until, recurring, since }: HangingFacts,
) {
  const until = recurring === undefined ? now : since + recurring.latest_ms / 1000
  const stalledMs = process.stalls
    .filter(({ at, ms }) => at >= since && at - ms / 1000 <= until)
    .reduce((sum, { ms }) => sum + ms, 0)
  // Each hang of a series is first seen at the threshold, where a short stall must not hide it.
  if (recurring !== undefined) return stalledMs < recurring.latest_ms / 2
  return over_until === undefined && now - since - stalledMs / 1000 >= HANGING_SECONDS
}

/**
 * Returns whether the function has recovered and the timed-out call started before the recovery.
 */
function isOver({ hanging = [] }: NodeFacts, { last_at, subject }: Refusal): boolean {
  return hanging.some(
    ({ name, over_until: until }) => name === subject && until !== undefined && last_at <= until,
  )
}

function shortTime(ms: number): string {
  return ms < 1_000 ? `${Math.max(1, Math.ceil(ms))} ms` : duration(Math.ceil(ms / 1_000))
}
