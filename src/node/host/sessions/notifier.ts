/**
 * Sends the notifications of one connection, either individually or in the batches that
 * notification-batches.ts collects.
 */
import type { Connection } from '../../../core/transport/index.ts'
import {
  BATCH_CHARACTERS_MAX,
  BATCH_MESSAGES_MAX,
  encodeNotification,
  encodeNotificationBatch,
  errorLine,
  type Message,
  type NotificationOrigin,
  notificationTail,
  type Subscription,
} from '../../../core/wire/index.ts'
import type { SessionRecords } from './session-records.ts'

/** The messages of one subscription that have not been sent yet. */
export class OpenBatch {
  readonly subscription: Subscription
  readonly messages: Message[]
  /** The total length of the complete messages, which are longer than their rows in a batch. */
  #characters: number

  constructor(first: Message, subscription: Subscription) {
    this.subscription = subscription
    this.messages = [first]
    this.#characters = first.text.length
  }

  /** Returns false if the batch is full or belongs to another subscription. */
  add(message: Message, subscription: Subscription): boolean {
    const characters = this.#characters + message.text.length
    const isFull = this.messages.length === BATCH_MESSAGES_MAX || characters > BATCH_CHARACTERS_MAX
    if (isFull || subscription !== this.subscription) return false
    this.messages.push(message)
    this.#characters = characters
    return true
  }
}

export class Notifier {
  /** True if the client has announced that it accepts batches. */
  takesBatches = false
  /**
   * A connection has at most one open batch, so that messages stay in order across all its
   * subscriptions.
   */
  openBatch: OpenBatch | undefined
  readonly #connection: Connection
  readonly #records: Pick<SessionRecords, 'warnOnce'>
  readonly #onSkipped: (subscriptionId: string) => void
  /** The encoded end of a notification, keyed by subscription id. */
  readonly #tails = new Map<string, { readonly id: string }>()

  constructor(
    connection: Connection,
    records: Pick<SessionRecords, 'warnOnce'>,
    onSkipped: (subscriptionId: string) => void,
  ) {
    this.#onSkipped = onSkipped
    this.#connection = connection
    this.#records = records
  }

  /** A message that is too large for the connection is skipped and logged. */
  send(message: Message, subscription: Subscription, origin: NotificationOrigin): void {
    try {
      this.#connection.send(encodeNotification(message, this.#tailOf(subscription), origin))
    } catch (error) {
      const { remote } = this.#connection
      const line = `notification to ${remote} left out: ${errorLine(error)}`
      this.#records.warnOnce('notification', remote, line)
      this.#onSkipped(subscription.subscriptionId)
    }
  }

  /** @throws {MessageTooLargeError} If the batch is too large for the connection. */
  sendRows(rows: string, subscription: Subscription): void {
    this.#connection.send(encodeNotificationBatch(rows, this.#tailOf(subscription)))
  }

  /** Called after a subscription has ended and its last batch has been sent. */
  forget(subscriptionId: string): void {
    this.#tails.delete(subscriptionId)
  }

  #tailOf({ subscriptionId }: Subscription): { readonly id: string } {
    let tail = this.#tails.get(subscriptionId)
    if (tail === undefined) {
      tail = notificationTail(subscriptionId)
      this.#tails.set(subscriptionId, tail)
    }
    return tail
  }
}
