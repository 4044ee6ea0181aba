/**
 * Detects the faults of a queue. The doctor's rules and the queue lists both use this, so that they
 * agree on whether a queue is healthy and use the same wording.
 */

import { RECENT_SECONDS, STOPPED_PAUSES } from '../../../core/telemetry/index.ts'
import { programIn, workflowOfQueue } from '../../../core/wire/index.ts'
import type { HoldingConsumer, QueueFacts } from '../front/counts/fact-types.ts'
import { START_SECONDS } from './absences.ts'

export interface QueueFault {
  readonly code:
    | 'queue_unacknowledged'
    | 'queue_failing'
    | 'queue_unattended'
    | 'queue_full'
    | 'queue_filling'
    | 'queue_dead_letters'
  readonly severity: 'critical' | 'warning'
  /** A short description, without numbers that change over time. */
  readonly summary: string
  /** How long the fault has lasted, if that is known. */
  readonly seconds: number | undefined
}

/**
 * Generic descriptions for other nodes and clusters, which need not know about specific errors and
 * hosts.
 */
const WORDS: Readonly<Record<string, string>> = {
  queue_unacknowledged: 'consumers have its messages and acknowledge none',
  queue_failing: 'every message fails',
  queue_unattended: 'nobody takes its messages',
  queue_full: 'it is full',
  queue_filling: 'it fills',
  queue_dead_letters: 'some of its messages fail',
} satisfies Record<QueueFault['code'], string>

/**
 * @param code The fault code that a node announces. A code from a newer release may have no
 *   description here.
 */
export function troubleText(code: string): string {
  return WORDS[code] ?? code.replaceAll('_', ' ')
}

/**
 * A consumer that acknowledges nothing for this long counts as stuck, unless its work is known to
 * take longer.
 */
const HANGING_SECONDS = 60
/**
 * How many messages must fail, and for how long, before a queue counts as failing. A single failure
 * may be a bad message, and consumers need a moment to start.
 */
const FAILING_MESSAGES = 3
const FAILING_SECONDS = 5
/**
 * A failure older than this is no longer recent. By now the consumers may have recovered, or may be
 * stuck.
 */
const FAILED_SECONDS = 60
/**
 * A queue with waiting messages counts as having no consumer if none has taken a message for this
 * long. A polling consumer asks more often than that.
 */
const UNATTENDED_SECONDS = 5
/** The time allowed for a consumer that was waiting for messages to restart. */
const LOST_SECONDS = 10
/**
 * The number of dead letters within a few minutes that counts as a fault. One may be a bad message,
 * but many point to a bad consumer.
 */
const DEATHS_MIN = 3
/**
 * A queue that will be full within this time is reported, because an operator may not check again
 * before then.
 */
const FILLING_SECONDS = 3_600
/**
 * A growing queue is not reported below this fraction of its capacity, because that may be just a
 * normal backlog.
 */
const FILLING_SHARE = 0.1

/** Returns the faults of a queue, with the root cause first and its consequences after it. */
export function faultsOf(queue: QueueFacts): readonly QueueFault[] {
  const cause = consumerFault(queue)
  const isFull = queue.waiting >= queue.waiting_max
  return [
    cause !== undefined && isFull ? { ...cause, severity: 'critical' as const } : cause,
    isFull ? fullFault(queue) : fillingFault(queue),
    // If all messages fail, dead letters are not reported separately. `queue_failing` covers them
    // after a few seconds.
    (queue.failing?.messages ?? 0) >= FAILING_MESSAGES ? undefined : deathsFault(queue),
  ].filter((fault) => fault !== undefined)
}

/** Whether several failed runs of a workflow have been neither retried nor deleted. */
export function hasFailedRuns({ dead_letters: dead, name }: QueueFacts): boolean {
  return dead >= DEATHS_MIN && workflowOfQueue(name) !== undefined
}

/** Whether the queue has deliverable messages that no consumer takes. */
export function isUnattended(queue: QueueFacts): boolean {
  const { consumers, delayed = 0, idle_seconds: idle, in_flight: inFlight, waiting } = queue
  return (
    queue.paused !== true &&
    consumers === 0 &&
    // Consumers that hold messages may be down.
    (inFlight === 0 || queue.unattended_seconds !== undefined) &&
    waiting > delayed + (queue.held ?? 0) &&
    idle >= UNATTENDED_SECONDS
  )
}

/** Returns the fault that keeps consumers from handling messages, if any. */
function consumerFault(queue: QueueFacts): QueueFault | undefined {
  if (isUnattended(queue)) return unattendedFault(queue)
  const failing = failingFault(queue)
  const isRecent = (queue.failing?.latest_seconds ?? 0) < FAILED_SECONDS
  return (isRecent ? failing : undefined) ?? hangingFault(queue) ?? failing
}

function unattendedFault(queue: QueueFacts): QueueFault | undefined {
  // Such a worker is absent between its calls.
  if (queue.has_called_worker) return undefined
  const { dead_letters: dead, delivered, lost_consumers: lost = [] } = queue
  const seconds = queue.unattended_seconds ?? 0
  const fault = { code: 'queue_unattended', seconds } as const
  const { consumer_interval_seconds: interval } = queue
  if (interval !== undefined && seconds < interval + START_SECONDS) return undefined
  if (lost.length > 0 && seconds >= LOST_SECONDS)
    return { ...fault, severity: 'critical', summary: 'its last consumer is gone' }
  // Messages may intentionally wait for a consumer that runs once a day, but dead letters are never
  // intended.
  if (dead > 0) return { ...fault, severity: 'warning', summary: 'no consumer is left' }
  // The node states a grace period as soon as it counts the time without a consumer.
  const { grace_seconds: grace = Number.POSITIVE_INFINITY } = queue
  if (interval === undefined && seconds < grace) return undefined
  const summary =
    delivered === 0 ? 'no consumer has taken a message yet' : 'its consumers have not come back'
  return { ...fault, severity: 'warning', summary }
}

function failingFault(queue: QueueFacts): QueueFault | undefined {
  const { dead_letters: dead, failing, in_flight: inFlight, waiting } = queue
  if (failing === undefined) return undefined
  const { acknowledged, errors, latest_seconds: latest, messages, seconds } = failing
  if (messages < FAILING_MESSAGES || seconds < FAILING_SECONDS) return undefined
  // The failed messages have since been redriven and handled, or removed.
  if (dead + waiting + inFlight === 0 && latest > FAILED_SECONDS) return undefined
  const pause = (seconds - latest) / (messages - 1)
  const hasStopped = latest > Math.max(RECENT_SECONDS, STOPPED_PAUSES * pause)
  // From then on, `runs_failed` lists what the failures have left.
  if (hasStopped && waiting + inFlight === 0 && hasFailedRuns(queue)) return undefined
  const all = acknowledged === 0 ? 'every message fails' : 'nearly all messages fail'
  const summary = `${all}: ${errors[0]?.error ?? 'no error is known'}`
  return { code: 'queue_failing', severity: 'critical', seconds, summary }
}

function hangingFault({ blocked }: QueueFacts): QueueFault | undefined {
  if (blocked === undefined) return undefined
  const { allowed_seconds: allowed, consumers, seconds } = blocked
  const [first] = consumers
  const heldSeconds = Math.min(seconds, first?.seconds ?? seconds)
  if (heldSeconds < Math.max(HANGING_SECONDS, allowed)) return undefined
  const who = consumers.length === 1 && first !== undefined ? consumerName(first) : 'its consumers'
  const verbs =
    consumers.length === 1 ? 'has messages and acknowledges' : 'have messages and acknowledge'
  return {
    code: 'queue_unacknowledged',
    severity: 'critical',
    seconds: first?.seconds ?? seconds,
    summary: `${who} ${verbs} none`,
  }
}

function fullFault({ paused }: QueueFacts): QueueFault {
  return {
    code: 'queue_full',
    severity: 'critical',
    summary: paused === true ? 'paused and full: it rejects messages' : 'full: it rejects messages',
    seconds: undefined,
  }
}

function fillingFault(queue: QueueFacts): QueueFault | undefined {
  const { full_in_seconds: seconds, waiting, waiting_max: max } = queue
  if (seconds === undefined || seconds > FILLING_SECONDS || waiting < max * FILLING_SHARE)
    return undefined
  return {
    code: 'queue_filling',
    severity: 'warning',
    summary: 'more messages come than are handled',
    seconds: undefined,
  }
}

export function recentDeathsOf({ deaths = [] }: QueueFacts): number {
  return deaths.reduce((sum, one) => sum + (one.lately ?? one.count), 0)
}

function deathsFault(queue: QueueFacts): QueueFault | undefined {
  const { deaths = [] } = queue
  const [first] = deaths.toSorted((a, b) => b.count - a.count)
  if (first === undefined || recentDeathsOf(queue) < DEATHS_MIN) return undefined
  return {
    code: 'queue_dead_letters',
    severity: 'warning',
    summary: `some messages fail: ${first.reason}`,
    seconds: undefined,
  }
}

/** Formats a consumer's name, for example `'mailer' (pid 4711 on host-3, 10.0.0.7)`. */
export function consumerName({
  address = '',
  consumer,
}: Pick<HoldingConsumer, 'consumer'> & Partial<Pick<HoldingConsumer, 'address'>>): string {
  const known = programIn(consumer)
  const about = [
    ...(known === undefined ? [] : [`pid ${known.pid} on ${known.host}`]),
    ...(address === '' ? [] : [address]),
  ]
  return `'${known?.program ?? consumer}'${about.length === 0 ? '' : ` (${about.join(', ')})`}`
}
