/**
 * Holds the dead letters of a queue. The oldest are dropped to make room for newer ones. Each has a
 * number that identifies it in the store of a durable queue.
 */
import { copiedText, type ErrorForms } from '../../../core/base/index.ts'
import {
  CONSUMER_DISCONNECTED,
  CONSUMER_SILENT,
  CONSUMER_STOPPED,
  cutError,
} from '../../../core/wire/index.ts'
import { TagIndex } from '../../storage/index.ts'
import {
  type DeadLetter,
  type DeadLetterReason,
  type Tags,
  tagsIn,
  termsOf,
} from '../../wire/index.ts'
import type { DeliveryOutcomes } from './counts/delivery-outcomes.ts'
import { type CountedError, ErrorCounts } from './counts/error-counts.ts'
import { QueueMessageTooLargeError } from './errors.ts'
import { letterBytes } from './message-size.ts'
import type { Rejection, StoredMessage } from './stored-message.ts'

export interface NumberedLetter {
  readonly letter: DeadLetter
  readonly number: number
}

/** The part of `QueueTally` that counts dead letters by their causes. */
interface CauseTally {
  readonly outcomes: DeliveryOutcomes
  causeOf(messageId: string, error: string): string
}

export class DeadLetters {
  /** The ids of the removed letters whose redrive the storage has yet to confirm. */
  readonly redriving = new Set<string>()
  readonly #queue: string
  readonly #letters = new Map<string, NumberedLetter>()
  readonly #errors: ErrorCounts
  readonly #tally: CauseTally
  /** The cause under which each letter is counted in the tally, by its id. */
  readonly #causes = new Map<string, string>()
  readonly #tags = new TagIndex()
  /** The ids of the dead letters that an operator is moving to another queue. */
  readonly #reserved = new Set<string>()
  /** The ids of the letters that have a `replace_key`, by that key. */
  readonly #byReplaceKey = new Map<string, Set<string>>()

  constructor(queue: string, forms: ErrorForms | undefined, tally: CauseTally) {
    this.#tally = tally
    this.#errors = new ErrorCounts(forms)
    this.#queue = queue
  }

  get size(): number {
    return this.#letters.size
  }

  add(letter: DeadLetter, number: number): void {
    const { message_id: id } = letter.message
    // A message that was redriven and failed again counts as the newest dead letter.
    this.remove(id)
    this.#letters.set(id, { letter, number })
    this.#tags.set(id, termsOf(tagsIn(letter.message.options.headers)))
    this.#errors.add(errorOf(letter), letter.died_at)
    const cause = this.#tally.causeOf(id, errorOf(letter))
    this.#causes.set(id, cause)
    this.#tally.outcomes.deaths.add(cause, letter.died_at)
    const { replace_key: key } = letter.message.options
    if (key !== undefined)
      this.#byReplaceKey.set(key, (this.#byReplaceKey.get(key) ?? new Set()).add(id))
  }

  /** Leaves out the letters that an operator is moving to another queue. */
  replacedBy(key: string): NumberedLetter[] {
    const ids = [...(this.#byReplaceKey.get(key) ?? [])].filter((id) => !this.#reserved.has(id))
    return ids.map((id) => this.#letters.get(id) as NumberedLetter)
  }

  /** Drops the oldest letters until at most `max` are left, and returns their numbers. */
  trim(max: number): number[] {
    const oldest = [...this.#letters.keys().take(Math.max(0, this.#letters.size - max))]
    return oldest.map((id) => this.remove(id) as number)
  }

  /** Counts the errors that consumers reported, most frequent first. */
  byError(): CountedError[] {
    return this.#errors.list()
  }

  /** Returns the ids of the oldest letters that have all these tags. */
  tagged(tags: Tags, max: number): string[] {
    return this.#tags.find(termsOf(tags), max)
  }

  get(id: string): DeadLetter | undefined {
    return this.#letters.get(id)?.letter
  }

  /**
   * Reserves a dead letter until {@link release} is called or it is removed. Returns undefined if
   * it does not exist or is already reserved.
   */
  reserve(id: string): DeadLetter | undefined {
    const letter = this.#reserved.has(id) ? undefined : this.get(id)
    if (letter !== undefined) this.#reserved.add(id)
    return letter
  }

  release(id: string): void {
    this.#reserved.delete(id)
  }

  isReserved(id: string): boolean {
    return this.#reserved.has(id)
  }

  /** Returns the oldest dead letters that are not reserved, with their numbers. */
  first(max: number): NumberedLetter[] {
    return [
      ...this.#letters
        .values()
        .filter(({ letter }) => !this.#reserved.has(letter.message.message_id))
        .take(max),
    ]
  }

  /** @returns The number of the removed dead letter, or undefined if it did not exist. */
  remove(id: string): number | undefined {
    const known = this.#letters.get(id)
    if (known === undefined) return undefined
    this.#letters.delete(id)
    this.#tags.delete(id)
    this.#reserved.delete(id)
    this.#errors.remove(errorOf(known.letter))
    this.#tally.outcomes.deaths.remove(this.#causes.get(id) as string)
    this.#causes.delete(id)
    const { replace_key: key } = known.letter.message.options
    const sameKey = key === undefined ? undefined : this.#byReplaceKey.get(key)
    if (sameKey?.delete(id) === true && sameKey.size === 0) this.#byReplaceKey.delete(key as string)
    return known.number
  }

  /** Lists the oldest dead letters, as {@link fittingLetters} does. */
  list(limit?: number, bytesMax?: number): DeadLetter[] {
    const letters = this.#letters.values().map(({ letter }) => letter)
    return fittingLetters(this.#queue, letters, limit, bytesMax)
  }
}

/**
 * Returns as many of the first letters as fit in `bytesMax` bytes.
 * @throws {QueueMessageTooLargeError} If not even the first one fits.
 */
export function fittingLetters(
  queue: string,
  letters: Iterable<DeadLetter>,
  limit = Number.POSITIVE_INFINITY,
  bytesMax = Number.POSITIVE_INFINITY,
): DeadLetter[] {
  const out: DeadLetter[] = []
  let bytes = 0
  for (const letter of letters) {
    if (out.length >= limit) break
    if (bytesMax !== Number.POSITIVE_INFINITY) bytes += letterBytes(letter)
    if (bytes > bytesMax && out.length === 0)
      throw new QueueMessageTooLargeError(queue, letter.message.message_id, bytes, bytesMax)
    if (bytes > bytesMax) break
    out.push(letter)
  }
  return out
}

/** The failure detail for a message that a consumer rejects without giving an error. */
export const GIVEN_BACK = 'gave it back'
export const SUBSCRIBER_GONE = {
  reason: 'Max retries exceeded',
  detail: 'its subscriber has gone',
} as const
export const TIMED_OUT = {
  reason: 'Max retries exceeded',
  detail: CONSUMER_SILENT,
} as const
const CONSUMER_ENDED: readonly unknown[] = [
  CONSUMER_STOPPED,
  CONSUMER_DISCONNECTED,
  SUBSCRIBER_GONE.detail,
]

/**
 * Whether a failure is the consumer's fault. It is not if the message was returned because its
 * consumer stopped or disconnected; the message then goes to another consumer.
 */
export function isConsumerFailure(detail: string | null): boolean {
  return !CONSUMER_ENDED.includes(detail)
}

/**
 * Whether a consumer is returning a message that no handler has seen. This does not count as an
 * attempt.
 */
export function isUnseen({ detail, requeue }: Rejection): boolean {
  return detail === CONSUMER_STOPPED && requeue !== false
}

/** Returns whether a job goes back because a provider has told it to wait, which is no failure. */
export function isPostponed(rejection: Rejection): boolean {
  return rejection.isPostponed === true && rejection.requeue !== false
}

/** Returns why a message failed, preferring the consumer's error if there is one. */
export function errorOf({ detail, reason }: Pick<DeadLetter, 'detail' | 'reason'>): string {
  if (detail === null || detail === '') return reason
  return detail.endsWith(` ${GIVEN_BACK}`) ? `its consumer ${GIVEN_BACK} without an error` : detail
}

/** @param diedAt When the message became a dead letter, in Unix seconds. */
export function letterOf(
  { attempt: attempts, deliveries, message }: StoredMessage,
  reason: DeadLetterReason,
  detail: string | null,
  diedAt: number,
): DeadLetter {
  const last_delivered_to = deliveries.map(({ subscriber }) => subscriber)
  const said = detail && copiedText(cutError(detail))
  return { message, reason, detail: said, attempts, last_delivered_to, died_at: diedAt }
}
