/**
 * Sends the notifications of one connection: one by one, or as the batches that
 * notification-batches.ts collects.
 */
import type { Connection } from '../../transport/index.ts'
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
} from '../../wire/index.ts'
import type { SessionRecords } from './session-records.ts'

/** Messages of one subscription that are not sent yet. */
export class OpenBatch {
  readonly subscription: Subscription
  readonly messages: Message[]
  /** Of the complete messages, which are longer than their rows. */
  #characters: number

  constructor(first: Message, subscription: Subscription) {
    this.subscription = subscription
    this.messages = [first]
    this.#characters = first.text.length
  }

  /** False: the batch is full, or that of another subscription. */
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
  /** The client has offered to take batches. */
  takesBatches = false
  /** A connection has one at most, so the messages of all its subscriptions keep their order. */
  openBatch: OpenBatch | undefined
  readonly #connection: Connection
  readonly #records: Pick<SessionRecords, 'warnOnce'>
  /** By subscription id. */
  readonly #tails = new Map<string, { readonly id: string }>()

  constructor(connection: Connection, records: Pick<SessionRecords, 'warnOnce'>) {
    this.#connection = connection
    this.#records = records
  }

  /** Leaves out a message that is too large for the connection, and logs that. */
  send(message: Message, subscription: Subscription, origin: NotificationOrigin): void {
    try {
      this.#connection.send(encodeNotification(message, this.#tailOf(subscription), origin))
    } catch (error) {
      const { remote } = this.#connection
      const line = `notification to ${remote} left out: ${errorLine(error)}`
      this.#records.warnOnce('notification', remote, line)
    }
  }

  /** @throws MessageTooLargeError */
  sendRows(rows: string, subscription: Subscription): void {
    this.#connection.send(encodeNotificationBatch(rows, this.#tailOf(subscription)))
  }

  /** The subscription has ended, and its last batch was sent. */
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
