/**
 * Counts what happens to the messages of a queue, on any storage. Both engines report their events
 * here, so every loss reaches the statistics, the table of measurements and the log alike.
 */
import {
  type Env,
  type ErrorForms,
  type LogScope,
  loggingFor,
  messageWork,
} from '../../../../core/base/index.ts'
import {
  keptError,
  logOncePer,
  NAME_CHARACTERS_MAX,
  REDACTED,
} from '../../../../core/telemetry/index.ts'
import { type Message, type QueueRefusal, queueRefusal } from '../../../../core/wire/index.ts'
import type { FailureLimits } from '../../../storage/index.ts'
import type {
  DeadLetterReason,
  QueueMessage,
  QueueSendResult,
  QueueStatistics,
} from '../../../wire/index.ts'
import { isConsumerFailure } from '../dead-letters.ts'
import { DeliveryOutcomes } from './delivery-outcomes.ts'
import type { MessageMeters } from './message-meters.ts'

/**
 * Notified synchronously of each message that is enqueued or finishes. Its methods must not throw.
 */
export interface QueueObserver {
  /** Records messages in the table of measurements. */
  readonly meters?: MessageMeters | undefined
  /** A message was accepted. */
  sent(queue: string, message: QueueMessage): void
  /** @param processingMs The time since its delivery. */
  acknowledged(queue: string, message: Identified, processingMs: number): void
  /** A message was refused because the node's settings allow no message of its size. */
  tooLarge?(queue: string, text: string): void
  /** A message became a dead letter. */
  failed(queue: string, message: Identified, reason: DeadLetterReason): void
  /** A publication on a topic that is routed to the queue was sent to it, or was refused. */
  routed(queue: string, publication: Message, result: QueueSendResult): void
}

type Identified = Pick<QueueMessage, 'message_id'> & Partial<Pick<QueueMessage, 'options'>>

const WARNING_INTERVAL_MS = 10_000

export class QueueTally {
  readonly outcomes = new DeliveryOutcomes()
  readonly #forms: ErrorForms
  readonly #name: string
  readonly #clock: Env['clock']
  readonly #log: LogScope
  readonly #observer: QueueObserver | undefined
  readonly #warnings: ReturnType<typeof logOncePer>
  readonly #counts = newCounts()
  readonly #startedAt: number
  #lastDeliveryMs: number
  #prunedFailures = 0

  constructor({ clock, log }: Env, name: string, observer: QueueObserver | undefined) {
    this.#forms = log.errors ?? REDACTED
    this.#name = name
    this.#clock = clock
    this.#log = log.scope('queue')
    this.#observer = observer
    this.#warnings = logOncePer({ clock, intervalMs: WARNING_INTERVAL_MS })
    this.#startedAt = clock.wall()
    this.#lastDeliveryMs = clock.monotonic()
  }

  /** The time since the latest delivery, or since the queue was opened. */
  get idleSeconds(): number {
    return (this.#clock.monotonic() - this.#lastDeliveryMs) / 1000
  }

  statistics(present: Parameters<typeof queueStatistics>[1]): QueueStatistics {
    const { acknowledged: messages, processedMs: ms } = this.outcomes
    return queueStatistics(this.#counts, present, { messages, ms }, this.#startedAt)
  }

  accepted(message: QueueMessage): void {
    this.#counts.messages_sent++
    this.#observer?.sent(this.#name, message)
    this.#logStep('accepted', message.message_id, message.options?.headers)
  }

  /** A sender has repeated a message that the queue had accepted. */
  repeated(): void {
    this.#counts.messages_duplicate++
  }

  /**
   * Counts a refused message. The sender's node, not this method, records the loss in the table of
   * measurements, under the sender's name.
   */
  refused({ code, text }: QueueRefusal): void {
    if (code === 'queue_closed') return
    this.#counts[code === 'duplicate_message' ? 'messages_duplicate' : 'messages_refused']++
    if (code === 'message_too_large') this.#observer?.tooLarge?.(this.#name, text)
    const hasRemedy = code === 'queue_full' && text !== queueRefusal(code).text
    if (code === 'queue_full' || code === 'key_full')
      this.#warn(
        code,
        `refuses messages: ${text}${hasRemedy ? '' : '; add consumers, or raise the limit'}`,
      )
  }

  /** @param consumers The number of consumers that got the message. */
  received(consumers: number, nowMs: number): void {
    this.#counts.messages_received += consumers
    this.#lastDeliveryMs = nowMs
  }

  /**
   * Counts a `fire_and_forget` message, which went to the given number of subscribers and was not
   * stored.
   */
  deliveredAtOnce(message: QueueMessage, subscribers: number): void {
    this.#counts.messages_received += subscribers
    if (subscribers > 0) this.#counts.messages_acknowledged++
    else this.#observer?.meters?.lost(this.#name, 'dropped', 1)
    this.#observer?.sent(this.#name, message)
  }

  acknowledged(message: Identified, processingMs: number): void {
    this.#counts.messages_acknowledged++
    this.outcomes.complete(processingMs)
    this.#observer?.acknowledged(this.#name, message, processingMs)
    this.#logStep('acknowledged', message.message_id, message.options?.headers)
  }

  /** Returns the form of the innermost cause of a message's latest error, or else of that error. */
  causeOf(messageId: string, error: string): string {
    const cause = this.#observer?.meters?.causes.ofMessage(this.#name, error, messageId)
    return cause ?? keptError(this.#forms, error, NAME_CHARACTERS_MAX)
  }

  attemptFailed(messageId: string, error: string, detail: string | null, attempt: number): void {
    if (isConsumerFailure(detail))
      this.outcomes.fail(
        this.causeOf(messageId, error),
        attempt === 1,
        this.#clock.monotonic(),
        this.#clock.wall(),
      )
  }

  requeued(): void {
    this.#counts.messages_requeued++
  }

  /** The queue gives up on a message, whether or not it keeps a dead letter. */
  failed(message: Identified, reason: DeadLetterReason): void {
    this.#counts.messages_failed++
    this.#observer?.failed(this.#name, message, reason)
  }

  redriven(count: number): void {
    this.#counts.messages_redriven += count
  }

  /** A message was removed for a newer one with its `replace_key`. */
  replaced(messageId: string): void {
    this.#counts.messages_replaced++
    this.#logStep('replaced', messageId)
  }

  /** Deliveries have stopped because `max_in_flight` is reached. */
  reachedInFlightLimit(): void {
    this.#counts.in_flight_pauses++
  }

  expired(count: number): void {
    if (count === 0) return
    this.#counts.messages_expired += count
    this.#observer?.meters?.lost(this.#name, 'expired', count)
    this.#warn(
      'expired',
      `drops messages that have waited for longer than message_ttl_seconds (${this.#counts.messages_expired} so far)`,
    )
  }

  /** Failed messages were dropped because the queue keeps no dead letters. */
  droppedFailures(count: number): void {
    if (count === 0) return
    this.#observer?.meters?.lost(this.#name, 'dropped', count)
    this.#warn(
      'failures',
      'drops messages that have failed, because enable_dead_letter_queue is false',
    )
  }

  /** The oldest dead letters were dropped to make room for newer ones. */
  droppedLetters(count: number, lettersMax: number): void {
    if (count === 0) return
    this.#counts.dead_letters_dropped += count
    this.#observer?.meters?.lost(this.#name, 'dropped', count)
    this.#warn(
      'letters',
      `drops its oldest dead letters (${this.#counts.dead_letters_dropped} so far), because it keeps only dead_letters_max=${lettersMax}; redrive or delete them to make room`,
    )
  }

  prunedFailures(ids: readonly string[], limits: FailureLimits): void {
    if (ids.length === 0) return
    const { charactersMax, countMax, expiresLetters, seconds } = limits
    // Setting keepJobsSeconds for the first time would also delete the runs that have a dead
    // letter.
    const time = expiresLetters ? 'keepJobsSeconds' : 'the setting job_outcome_seconds'
    const size = charactersMax
      ? `. Without storage, it also keeps only ${charactersMax} characters of them`
      : ''
    const hasCount = Number.isFinite(countMax)
    const count = hasCount ? `, and at most ${countMax} without a dead letter` : ''
    this.#prunedFailures += ids.length
    this.#warn(
      'runs',
      `deletes failed runs (${this.#prunedFailures} so far, such as ${ids[0]}), because it keeps them for ${seconds} s${count}; retry them sooner, or raise ${time}${hasCount ? ' and keepJobsMax' : ''}${size}`,
    )
  }

  #warn(kind: string, text: string): void {
    this.#warnings.log(kind, (more) => this.#log.warn(`queue ${this.#name} ${text}${more}`))
  }

  #logStep(step: string, messageId: string, headers?: QueueMessage['options']['headers']): void {
    if (this.#log.debugOn)
      loggingFor(messageWork(this.#name, messageId, headers), () =>
        this.#log.debug(`${step} queue=${this.#name} id=${messageId}`),
      )
  }
}

/** The current contents of a queue. */
type Present = Pick<
  QueueStatistics,
  'current_in_flight_count' | 'current_queue_size' | 'dead_letters' | 'waiting_receivers'
>

/** Returns the counters of a new queue. */
function newCounts() {
  return {
    messages_sent: 0,
    messages_received: 0,
    messages_acknowledged: 0,
    messages_failed: 0,
    messages_expired: 0,
    messages_requeued: 0,
    messages_refused: 0,
    messages_duplicate: 0,
    messages_redriven: 0,
    messages_replaced: 0,
    in_flight_pauses: 0,
    dead_letters_dropped: 0,
  }
}

/**
 * @param processed The number of acknowledged messages, and their total time from delivery to
 *   acknowledgement.
 * @param startedAt When counting began, in Unix seconds.
 */
function queueStatistics(
  counts: ReturnType<typeof newCounts>,
  present: Present,
  processed: { readonly messages: number; readonly ms: number },
  startedAt: number,
): QueueStatistics {
  const { messages_acknowledged: acknowledged, messages_failed: failed } = counts
  const ended = acknowledged + failed
  return {
    ...counts,
    ...present,
    average_processing_time_seconds:
      processed.messages === 0 ? 0 : processed.ms / processed.messages / 1000,
    last_reset_time: startedAt,
    success_rate: ended === 0 ? 0 : acknowledged / ended,
  }
}
