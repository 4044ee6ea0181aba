/**
 * The largest contributor to a metric that exceeds its threshold. An alert on a rate names the
 * contributor, because otherwise it could only say that something is wrong.
 */

import type {
  AlertMetric,
  ContributorFacts,
  Refusal,
  RefusalLedger,
  TraceExamples,
  UnifiedMonitor,
} from '../../../core/telemetry/index.ts'
import { FIGURE_OVER_SECONDS, SLOW_CALL_MS } from '../../../core/telemetry/index.ts'
import { MONITORED_SYSTEMS, type WorkSpan, workflowOfQueue } from '../../../core/wire/index.ts'
import type { FunctionWindow } from '../../../observe/recording/index.ts'
import type { MostFailures } from './failed-requests.ts'

export interface Contributor {
  readonly facts: ContributorFacts
  /**
   * A clause for the alert's message, such as `809 of 812 failures are 'stock.of': …`. Absent if
   * nothing stands out.
   */
  readonly text?: string
}

interface FailedQueue {
  readonly name: string
  readonly failures: number
}

export interface ContributorDeps {
  readonly examples: Pick<TraceExamples, 'listed'>
  readonly mostFailed: () => MostFailures | undefined
  /** Returns the queues with recent dead letters, those with the most first. */
  readonly failedQueues: () => readonly FailedQueue[]
  /** The times of the calls that the latency alert is judged by. */
  readonly times: Pick<FunctionWindow, 'slowest'>
  readonly refusals: Pick<RefusalLedger, 'of'>
  readonly monitor: Pick<UnifiedMonitor, 'metrics'>
  /**
   * The total of each system's failures when it last rose, and the time at which that was seen,
   * in Unix seconds.
   */
  readonly latestFailures: Map<string, { readonly total: number; readonly at: number }>
}

/**
 * A contributor needs at least this share of all failures, or of all time spent, to explain an
 * alert.
 */
const SHARE_MIN = 0.5
/** The systems whose failures belong to no function. */
const UNNAMED_FAILURES = ['queue', 'pubsub', 'cache'] as const
/** Naming a function with a smaller share of the failures would mislead the reader. */
const NAMED_SHARE_MIN = 0.25

/** Returns undefined if the metric is not based on calls, or if no contributing call is known. */
export function contributorTo(metric: AlertMetric, deps: ContributorDeps): Contributor | undefined {
  if (metric === 'error_rate_percent') return mostFailures(deps)
  if (metric === 'avg_latency_ms') return mostTime(deps)
  return metric === 'health_score' ? (mostFailures(deps) ?? mostTime(deps)) : undefined
}

function mostFailures({
  failedQueues,
  latestFailures,
  monitor,
  refusals,
  mostFailed,
}: ContributorDeps): Contributor | undefined {
  const reading = monitor.metrics()
  const failuresOf = (system: (typeof MONITORED_SYSTEMS)[number]): number =>
    reading[system]?.failures_last_5_minutes ?? 0
  // Federation is excluded, because calls that fail over a link are already counted as RPC
  // failures.
  const inSystems = MONITORED_SYSTEMS.filter((system) => system !== 'federation').reduce(
    (sum, system) => sum + failuresOf(system),
    0,
  )
  const system = UNNAMED_FAILURES.find(
    (one) => failuresOf(one) >= Math.max(1, SHARE_MIN * inSystems),
  )
  if (system !== undefined) {
    const total = reading[system]?.total_failures ?? 0
    const known = latestFailures.get(system)
    const at = known?.total === total ? known.at : reading.collection_info.collection_timestamp
    latestFailures.set(system, { total, at })
    const facts = { system, last_at: at }
    return system === 'queue' ? withQueues(facts, failedQueues(), inSystems) : { facts }
  }
  const largest = mostFailed()
  if (largest === undefined) return undefined
  const { any_last_at, failed, function: fun, functions, last_at, reason, source } = largest
  const total = Math.max(largest.total, inSystems)
  // With a smaller share, the failures of other functions would keep the alert going without this
  // one.
  const isMost = failed >= SHARE_MIN * total
  // For a call that this node refused, the refusal ledger has more detail: which node had the
  // function, and what happened to it.
  // A call that was forbidden is not among the failures.
  const refused = refusals.of('call', fun).find((one) => one.reason !== 'right_missing')
  // The latest failure does not speak for the others, if those have ended in another way.
  const isOwnError = largest.isOwnError && (refused?.count ?? 0) < SHARE_MIN * failed
  const isRefused =
    !isOwnError && refused !== undefined && last_at - refused.last_at < REFUSED_WITHIN_SECONDS
  const why = isRefused ? `refused, ${refused.detail}` : reason
  const offeredBy = isRefused ? refused.particulars?.node : undefined
  const lacked = offeredBy === undefined ? source : { nodes: [offeredBy] }
  return {
    facts: isMost
      ? {
          function: fun,
          failed,
          last_at,
          ...(isOwnError ? { is_own_error: true } : lacked),
          ...(isMostlyRefused(largest, refused) && { is_refused: true }),
        }
      : {
          last_at: any_last_at,
          shares: functions.map(([name, count]) => ({ function: name, share: count / total })),
        },
    ...(failed >= NAMED_SHARE_MIN * total && {
      text: `${failed} of ${total} failures are '${fun}': ${why}`,
    }),
  }
}

/** The ledger also counts old refusals, so they must still be going on. */
function isMostlyRefused({ failed, last_at }: MostFailures, refused: Refusal | undefined): boolean {
  if (refused === undefined || last_at - refused.last_at >= FIGURE_OVER_SECONDS) return false
  return refused.count > SHARE_MIN * failed
}

function withQueues(
  facts: ContributorFacts,
  failed: readonly FailedQueue[],
  counted: number,
): Contributor {
  // The total is from a reading that may be a second old.
  const total = Math.max(
    counted,
    failed.reduce((sum, { failures }) => sum + failures, 0),
  )
  const queues = failed.map(({ failures, name }) => ({ queue: name, share: failures / total }))
  const [most] = failed
  return {
    facts: { ...facts, queues },
    ...(most && { text: `${most.failures} of ${total} failures are ${failuresText(most.name)}` }),
  }
}

function failuresText(queue: string): string {
  const workflow = workflowOfQueue(queue)
  return workflow === undefined
    ? `dead letters of queue '${queue}'`
    : `runs of workflow '${workflow}'`
}

function mostTime({ examples, times }: ContributorDeps): Contributor | undefined {
  const calls = examples.listed().map(({ span }) => span)
  const slowest = times.slowest()
  if (slowest === undefined || slowest.share < SHARE_MIN) {
    const last = calls.find(({ ms }) => ms >= SLOW_CALL_MS)
    // Reporting the last slow call shows that the problem is over once nothing has been slow for a
    // while.
    return last && { facts: { last_at: endOf(last) } }
  }
  const { function: fun, mean_ms: ms, share } = slowest
  // Only slow calls are listed singly, so they say nothing about a function that is usually faster.
  const ended = (ms >= SLOW_CALL_MS ? calls : [])
    .filter((call) => call.name === fun)
    .slice(0, TIMES_MAX)
    .map(endOf)
  return {
    facts: { function: fun, last_at: ended[0] ?? slowest.last_at, seen_at: ended },
    text: `'${fun}' takes ${Math.round(ms)} ms a call, and ${Math.round(share * 100)} % of the time of all`,
  }
}

/** Returns when a call ended, in Unix seconds. */
function endOf({ at, ms }: WorkSpan): number {
  return at + ms / 1000
}

/** The maximum number of recent slow calls whose times are listed. */
const TIMES_MAX = 20
/**
 * A refusal and a failure that were recorded within this time of each other belong to the same
 * call.
 */
const REFUSED_WITHIN_SECONDS = 1
