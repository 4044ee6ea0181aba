/** Gives a degradation its code, and says what the operator should do and look at next. */

import { identityOf } from '../../../core/base/index.ts'
import {
  FIRST_LOOK,
  type Finding,
  NO_LEAD,
  remedyForError,
  UNKNOWN_ERROR,
} from '../../../core/telemetry/index.ts'
import type { DegradationCode } from '../../../core/wire/index.ts'
import {
  DUPLICATE_SEND,
  type ProblemWork,
  WAIT_FOR_BUSY_POOL,
  WAIT_FOR_CONNECTION,
  WAIT_FOR_DEADLOCKED_POOL,
  WAIT_FOR_EXIT,
  WAIT_FOR_LOOKUP,
  WAIT_FOR_NEW_CONNECTION,
  WAIT_FOR_POOL,
  WAIT_FOR_SOCKET,
  type WorkSplit,
} from '../../../core/wire/index.ts'
import { blockingCommandOf, type Degradation, isTurnedAway, type Symptom } from './degradation.ts'
import { delayMsOf, lostSecondsOf } from './harm.ts'
import { TABLE_AMOUNTS_MIN } from './levels.ts'

interface Advice {
  readonly code: DegradationCode
  readonly remedy: string
}

export const ACCEPT =
  'If this is intended, acknowledge the problem, and it becomes the usual level.'
/** The doctor does not offer to accept an outage as the usual level. */
const INTENDED_FAILURES_MAX = 0.5
const acceptable = (code: DegradationCode, remedy: string): Advice => ({
  code,
  remedy: `${remedy} ${ACCEPT}`,
})
const lost = (remedy: string): Advice => ({ code: 'work_lost', remedy })
const strained = (remedy: string): Advice => ({ code: 'database_strained', remedy })

const SLOWER = acceptable('work_slower', NO_LEAD)
const SLOWER_BY_ITSELF = acceptable(
  'work_slower',
  `${NO_LEAD} If it waits for a client that is not measured yet, wrap those requests in node.measure, or pass a bundled driver to measureDriver.`,
)
const UNHEARD = acceptable(
  'topic_unheard',
  'Correct the name of the topic, or start its subscriber.',
)
const STUCK = acceptable('work_stuck', NO_LEAD)
const LEAK = acceptable(
  'resource_growing',
  'Find what the application keeps or leaves open, and restart the node before it reaches the limit.',
)

const BY_SYMPTOM: Readonly<Record<Symptom, Advice>> = {
  failures: { code: 'work_failing', remedy: UNKNOWN_ERROR },
  time: SLOWER,
  own_time: SLOWER_BY_ITSELF,
  wait: acceptable(
    'work_waiting',
    `Make the work ahead of it faster, or add capacity. ${FIRST_LOOK}`,
  ),
  bytes: acceptable('work_larger', 'Find out what has been added, or split the data into pages.'),
  loads: acceptable(
    'cache_missing',
    'Look for keys that differ on each read, a shorter time to live, or a cache that is too small.',
  ),
  stopped: acceptable(
    'work_stopped',
    'Check that the application behind this traffic is running and is not stuck.',
  ),
  surged: acceptable(
    'work_surged',
    'If you did not expect more traffic, check its source for a loop, a request for each item of a list, or retries without a delay. If it comes from outside, as from a crawler, set a rate limit.',
  ),
  expired: lost('Make the consumers faster, start more of them, or raise the time to live.'),
  dropped: lost('Make the receiver faster, send it less, or use a queue, which keeps messages.'),
  refused: lost(`If this error names a limit, send less or raise it. ${FIRST_LOOK}`),
  abandoned: lost(
    `Compare the timeout of the callers with the time that the work takes. ${FIRST_LOOK}`,
  ),
  no_subscriber: UNHEARD,
  unheard: UNHEARD,
  age: STUCK,
  turnover: STUCK,
  amount: LEAK,
  memory: LEAK,
  full: strained(
    'Make that application close connections or use a smaller pool, or raise max_connections.',
  ),
}

/** The exceptions, by kind and then by the operation or the symptom. */
const BY_KIND: Readonly<Record<string, Advice>> = {
  'database transactions': strained(
    'End that transaction, so that vacuum can remove dead rows. Set idle_in_transaction_session_timeout, and run long reports on a replica.',
  ),
  'database dead_rows': strained(
    'Check that autovacuum runs, and that no transaction or replication slot holds it back.',
  ),
  'database lock_waits': strained('Wait for the transaction that holds the lock, or end it.'),
  'database contention': strained(
    'Keep these transactions short, or spread their updates over more rows.',
  ),
  'database scanned_rows': strained('Check that the queries on that table have an index.'),
  'database time': acceptable(
    'work_slower',
    `Look at the load of the database server. ${FIRST_LOOK}`,
  ),
  'storage time': acceptable('work_slower', 'Check the disk or the database that the node uses.'),
  'dependency failures': acceptable('work_failing', NO_LEAD),
  'dependency hold': acceptable(
    'work_slower',
    'Check what that caller does while it holds the connection. Release it, or end the transaction, before waiting for anything else.',
  ),
  'route refused': lost(`Compare what its clients send with what the route expects. ${FIRST_LOOK}`),
  'resource time': acceptable(
    'event_loop_delayed',
    'Make the blocking code faster, split it into smaller steps, or run it in a worker thread.',
  ),
}

const FLOODED = acceptable(
  'work_stuck',
  'Slow that sender down, start more consumers, or give each sender a fairKey so that it cannot delay the others.',
)
const IGNORED = acceptable(
  'work_stuck',
  'Make the workflow and the sender agree on the name of the signal. Then signal the waiting runs, or let waitFor accept both names.',
)

const UNSENT = acceptable(
  'work_stuck',
  'Read or discard the body of every response, because it keeps its socket until then. If the service is slow, raise maxSockets.',
)
const POOL_REMEDY = `Find the caller that holds connections longest, and check that each one is released. If they all need that time, enlarge the pool. ${FIRST_LOOK}`
const DEADLOCKED: Advice = {
  code: 'work_stuck',
  remedy:
    'Make that caller send its queries through the connection or transaction that it holds, and not through the pool. If these waits have no timeout, only a restart ends them.',
}
const BLOCKED = acceptable('work_slower', 'Give the blocking commands a connection of their own.')
const DUPLICATED = acceptable(
  'work_stopped',
  'Check that the senders give each message an id of its own.',
)

const BY_WAIT: ReadonlyMap<string | undefined, Advice> = new Map([
  [WAIT_FOR_SOCKET, UNSENT],
  [WAIT_FOR_LOOKUP, { code: 'work_stuck', remedy: 'Check the name servers of this machine.' }],
  [WAIT_FOR_EXIT, acceptable('work_stuck', `Give that program a timeout. ${FIRST_LOOK}`)],
  [WAIT_FOR_POOL, acceptable('work_stuck', POOL_REMEDY)],
  [WAIT_FOR_DEADLOCKED_POOL, DEADLOCKED],
  [
    WAIT_FOR_BUSY_POOL,
    acceptable(
      'work_stuck',
      `Look in that database for a lock that these queries wait for. ${FIRST_LOOK}`,
    ),
  ],
  [
    WAIT_FOR_CONNECTION,
    { code: 'work_stuck', remedy: 'Check that this server is running, and can be reached.' },
  ],
])

/** Returns the advice for work whose added time is spent in this wait, if there is any. */
export function remedyForWait(reason: string): string | undefined {
  if (reason !== WAIT_FOR_NEW_CONNECTION) return BY_WAIT.get(reason)?.remedy
  return `Raise the idle timeout of the pool, so that it needs fewer new connections. ${FIRST_LOOK} ${ACCEPT}`
}

export function adviceFor(degradation: Degradation): Advice {
  const { error, series, symptom } = degradation
  if (blockingCommandOf(degradation) !== undefined) return BLOCKED
  const remedy = symptom === 'failures' ? remedyForError(error) : undefined
  const code = 'work_failing'
  const isOfServer = series.kind === 'dependency'
  const isPlainFailure = isOfServer && symptom === 'failures' && series.operation === undefined
  if (remedy === undefined && !isTurnedAway(degradation) && !isPlainFailure)
    return adviceForSymptom(degradation)
  const advice = remedy ?? (isOfServer ? remedyForServer(series.name, error) : NO_LEAD)
  const mayBeIntended = isOfServer && degradation.levels.now <= INTENDED_FAILURES_MAX
  return mayBeIntended ? acceptable(code, advice) : { code, remedy: advice }
}

function remedyForServer(name: string, error = ''): string {
  if (!/^HTTP 5\d\d\b/.test(error)) return NO_LEAD
  return `The server ${name}, or a proxy before it, reports a fault of its own. Check its health and its log, or ask its operator. ${FIRST_LOOK}`
}

function adviceForSymptom({
  flood,
  ignoredSignal,
  isNested,
  reading,
  reason,
  series,
  symptom,
}: Degradation): Advice {
  const ofWait = BY_WAIT.get(reading?.labels.reason)
  if (ofWait !== undefined) return ofWait
  if (reason === DUPLICATE_SEND) return DUPLICATED
  if (ignoredSignal !== undefined) return IGNORED
  if (flood !== undefined && series.kind === 'message') return FLOODED
  const { kind, operation } = series
  if (kind === 'dependency' && operation === 'acquire')
    return acceptable(BY_SYMPTOM[symptom].code, POOL_REMEDY)
  const ofKind = BY_KIND[`${kind} ${operation}`] ?? BY_KIND[`${kind} ${symptom}`]
  return (
    ofKind ?? (symptom === 'time' && isNested === false ? SLOWER_BY_ITSELF : BY_SYMPTOM[symptom])
  )
}

/** Returns the measurements that show a degradation, split by the label that explains most. */
export function evidenceWork(degradation: Degradation): ProblemWork {
  const { operation } = degradation.series
  const delayMs = delayMsOf(degradation)
  const harm = lostSecondsOf(degradation)
  return {
    ...identityOf(degradation.series),
    ...(operation && { operation }),
    by: splitOf(degradation),
    ...(delayMs && { delay_ms: Math.max(0, Math.round(delayMs)) }),
    ...(harm !== undefined && { harm: Math.max(0, Number(harm.toPrecision(2))) }),
  }
}

function splitOf({
  change,
  flood,
  reading,
  reason,
  scope,
  series,
  symptom,
}: Degradation): WorkSplit {
  const { kind, operation } = series
  if (kind === 'database' && operation) return TABLE_AMOUNTS_MIN.has(operation) ? 'key' : 'program'
  if (kind === 'admission' || symptom === 'loads' || reason !== undefined) return 'reason'
  if (flood !== undefined) return flood.label
  if (scope !== undefined) return scope.label
  if (kind === 'dependency' || symptom === 'stopped' || symptom === 'surged') return 'caller'
  if (symptom === 'age') return reading?.labels.key === undefined ? 'reason' : 'key'
  if (kind === 'resource') return 'node'
  return change?.kind === 'version' || change?.kind === 'release' ? change.kind : 'node'
}

/** Returns the profile that would name the code behind a degradation, if code may be behind it. */
export function profileFor({ isNested, series, symptom }: Degradation): Finding['wantsProfile'] {
  const { kind, operation } = series
  if (symptom === 'memory') return 'heap'
  const runsCode = ['call', 'route', 'resource'].includes(kind) || operation === 'handle'
  return runsCode && (symptom === 'own_time' || (symptom === 'time' && !isNested))
    ? 'cpu'
    : undefined
}
