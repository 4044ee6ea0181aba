/**
 * What is wrong with a queue. The rules of the doctor and the lists of queues ask here, so that a
 * mark is green only where no problem is, and both use the same words.
 */
import { programIn } from '../../../wire/index.ts'
import type { HoldingConsumer, QueueFacts } from './fact-types.ts'

export interface QueueFault {
  readonly code:
    | 'queue_unacknowledged'
    | 'queue_failing'
    | 'queue_unattended'
    | 'queue_full'
    | 'queue_filling'
    | 'queue_dead_letters'
  readonly severity: 'critical' | 'warning'
  /** In a few words, without numbers that change. */
  readonly summary: string
  /** For how long; undefined: not known. */
  readonly seconds: number | undefined
}

/** For other nodes and clusters, which do not need to know of errors and machines. */
const WORDS: Readonly<Record<string, string>> = {
  queue_unacknowledged: 'consumers have its messages and acknowledge none',
  queue_failing: 'every message fails',
  queue_unattended: 'nobody takes its messages',
  queue_full: 'it is full',
  queue_filling: 'it fills',
  queue_dead_letters: 'some of its messages fail',
} satisfies Record<QueueFault['code'], string>

/** @param code as a node announces it; that of a newer release may have no words here */
export function troubleText(code: string): string {
  return WORDS[code] ?? code.replaceAll('_', ' ')
}

/**
 * A consumer hangs that acknowledges nothing for so long, s, unless its work is known to take
 * longer.
 */
const HANGING_SECONDS = 60
/**
 * Messages that failed while none was handled, and for how long, s: one may be a bad message, and
 * consumers that start need a moment.
 */
const FAILING_MESSAGES = 3
const FAILING_SECONDS = 5
/** What failed last so long ago, s, may be handled by now, or hang. */
const FAILED_SECONDS = 60
/**
 * A queue whose messages wait has no consumer when none has taken one for so long, s: one that asks
 * again and again does so more often.
 */
const UNATTENDED_SECONDS = 5
/**
 * A consumer that waited for messages may be back within this time, s: a restart takes that long.
 */
const LOST_SECONDS = 10
/** Grace period of a queue that never had a consumer, s: one may be about to start. */
const UNUSED_SECONDS = 60
/** A consumer may come once a day, s. */
const DAILY_SECONDS = 25 * 3_600
/** Messages that died within a few minutes: one may be a bad message, many are a bad consumer. */
const DEATHS_MIN = 3
/**
 * A queue that will be full within this time, s, is reported: an operator may not look again
 * before.
 */
const FILLING_SECONDS = 3_600
/** Below this share of its room, a queue that fills may as well be a morning's work. */
const FILLING_SHARE = 0.1

/** The cause first: what follows from it is behind it. */
export function faultsOf(queue: QueueFacts): readonly QueueFault[] {
  const cause = consumerFault(queue)
  const isFull = queue.waiting >= queue.waiting_max
  return [
    cause !== undefined && isFull ? { ...cause, severity: 'critical' as const } : cause,
    isFull ? fullFault(queue) : fillingFault(queue),
    // Where all messages fail, that is the fault, once it has lasted for some seconds.
    (queue.failing?.messages ?? 0) >= FAILING_MESSAGES ? undefined : deathsFault(queue),
  ].filter((fault) => fault !== undefined)
}

/** No consumer takes its messages, although they could be delivered. */
export function isUnattended(queue: QueueFacts): boolean {
  const { consumers, delayed = 0, idle_seconds: idle, in_flight: inFlight, waiting } = queue
  return (
    queue.paused !== true &&
    consumers === 0 &&
    // Those who have some may be gone.
    (inFlight === 0 || queue.unattended_seconds !== undefined) &&
    waiting > delayed + (queue.held ?? 0) &&
    idle >= UNATTENDED_SECONDS
  )
}

/** What keeps consumers from handling messages. */
function consumerFault(queue: QueueFacts): QueueFault | undefined {
  if (isUnattended(queue)) return unattendedFault(queue)
  const failing = failingFault(queue)
  const isRecent = (queue.failing?.latest_seconds ?? 0) < FAILED_SECONDS
  return (isRecent ? failing : undefined) ?? hangingFault(queue) ?? failing
}

function unattendedFault(queue: QueueFacts): QueueFault | undefined {
  const { dead_letters: dead, delivered, lost_consumers: lost = [] } = queue
  const seconds = queue.unattended_seconds ?? 0
  const fault = { code: 'queue_unattended', seconds } as const
  if (lost.length > 0 && seconds >= LOST_SECONDS)
    return { ...fault, severity: 'critical', summary: 'its last consumer is gone' }
  // Messages may be meant to wait for a consumer that comes once a day. Dead ones are not.
  if (dead > 0) return { ...fault, severity: 'warning', summary: 'no consumer is left' }
  if (seconds < (delivered === 0 ? UNUSED_SECONDS : DAILY_SECONDS)) return undefined
  const summary =
    delivered === 0 ? 'no consumer has taken a message yet' : 'no consumer has come for a day'
  return { ...fault, severity: 'warning', summary }
}

function failingFault(queue: QueueFacts): QueueFault | undefined {
  const { dead_letters: dead, failing, in_flight: inFlight, waiting } = queue
  if (failing === undefined) return undefined
  const { acknowledged, errors, latest_seconds: latest, messages, seconds } = failing
  if (messages < FAILING_MESSAGES || seconds < FAILING_SECONDS) return undefined
  // They were put back and handled, or removed.
  if (dead + waiting + inFlight === 0 && latest > FAILED_SECONDS) return undefined
  const all = acknowledged === 0 ? 'every message fails' : 'nearly all messages fail'
  const summary = `${all}: ${errors[0]?.error ?? 'no error is known'}`
  return { code: 'queue_failing', severity: 'critical', seconds, summary }
}

function hangingFault({ blocked, stalled, waiting }: QueueFacts): QueueFault | undefined {
  const fault = { code: 'queue_unacknowledged', severity: 'critical' } as const
  if (blocked !== undefined) {
    const { allowed_seconds: allowed, consumers, seconds } = blocked
    const [first] = consumers
    const heldSeconds = Math.min(seconds, first?.seconds ?? seconds)
    if (heldSeconds < Math.max(HANGING_SECONDS, allowed)) return undefined
    const who =
      consumers.length === 1 && first !== undefined ? consumerName(first) : 'its consumers'
    const verbs =
      consumers.length === 1 ? 'has messages and acknowledges' : 'have messages and acknowledge'
    return { ...fault, seconds: first?.seconds ?? seconds, summary: `${who} ${verbs} none` }
  }
  // Of a node of an older release, which does not tell who has them.
  if (stalled === undefined || waiting === 0 || stalled.deliveries < FAILING_MESSAGES)
    return undefined
  if (stalled.seconds < HANGING_SECONDS) return undefined
  return { ...fault, seconds: stalled.seconds, summary: 'its consumers acknowledge nothing' }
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

function deathsFault({ deaths = [] }: QueueFacts): QueueFault | undefined {
  const lately = deaths.reduce((sum, one) => sum + (one.lately ?? one.count), 0)
  const [first] = deaths.toSorted((a, b) => b.count - a.count)
  if (first === undefined || lately < DEATHS_MIN) return undefined
  return {
    code: 'queue_dead_letters',
    severity: 'warning',
    summary: `some messages fail: ${first.reason}`,
    seconds: undefined,
  }
}

/** `'mailer' (pid 4711 on host-3, 10.0.0.7)` */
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
