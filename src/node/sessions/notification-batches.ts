/**
 * Collects the notifications of one turn for subscribers that take batches, over all sessions of a node.
 *
 * A single publication does not wait: the first one of a turn is sent at once, unless the previous turn had several. Subscribers that get the same
 * messages share one encoding of them. Sessions call {@link NotificationBatches.flush} before they send anything else, so no answer or
 * acknowledgement overtakes a notification.
 */
import {
  BATCH_CHARACTERS_MAX,
  BATCH_MESSAGES_MAX,
  type Message,
  notificationRows,
  type Subscription,
} from '../../wire/index.ts'

/** A session that takes batches. */
export interface BatchReceiver {
  /** Its batch that is not sent yet. Only {@link NotificationBatches} sets it. */
  openBatch: OpenBatch | undefined
  notify(message: Message, subscription: Subscription, origin: 'live'): void
  notifyOfBatch(rows: string, subscription: Subscription): void
}

export class OpenBatch {
  readonly subscription: Subscription
  readonly messages: Message[] = []
  /** Of the complete messages, which are longer than their rows. */
  characters = 0

  constructor(subscription: Subscription) {
    this.subscription = subscription
  }

  takes({ text }: Message, subscription: Subscription): boolean {
    return (
      subscription === this.subscription &&
      this.messages.length < BATCH_MESSAGES_MAX &&
      this.characters + text.length <= BATCH_CHARACTERS_MAX
    )
  }
}

const NO_MESSAGES: readonly Message[] = []

export class NotificationBatches {
  /** Those with an open batch, in the order in which they got their first message. */
  #receivers: BatchReceiver[] = []
  /** The first message of this turn; undefined between turns. */
  #first: Message | undefined
  #hasSeveral = false
  #hadSeveral = false
  /** The messages that were encoded last, and their rows. */
  #encoded = NO_MESSAGES
  #rows = ''

  add(receiver: BatchReceiver, message: Message, subscription: Subscription): void {
    if (this.#first === undefined) {
      this.#first = message
      queueMicrotask(this.#endTurn)
    } else if (message !== this.#first) this.#hasSeveral = true
    if (!this.#hasSeveral && !this.#hadSeveral) {
      receiver.notify(message, subscription, 'live')
      return
    }
    let batch = receiver.openBatch
    if (batch === undefined) this.#receivers.push(receiver)
    if (batch === undefined || !batch.takes(message, subscription)) {
      this.#send(receiver)
      batch = new OpenBatch(subscription)
      receiver.openBatch = batch
    }
    batch.messages.push(message)
    batch.characters += message.text.length
  }

  /** Sends all open batches now. */
  flush(): void {
    const receivers = this.#receivers
    if (receivers.length === 0) return
    this.#receivers = []
    for (const receiver of receivers) this.#send(receiver)
    this.#encoded = NO_MESSAGES
    this.#rows = ''
  }

  #send(receiver: BatchReceiver): void {
    if (receiver.openBatch === undefined) return
    const { messages, subscription } = receiver.openBatch
    receiver.openBatch = undefined
    if (messages.length === 1) receiver.notify(messages[0] as Message, subscription, 'live')
    else receiver.notifyOfBatch(this.#rowsOf(messages), subscription)
  }

  #rowsOf(messages: readonly Message[]): string {
    const encoded = this.#encoded
    if (messages.length !== encoded.length || messages.some((one, i) => one !== encoded[i])) {
      this.#encoded = messages
      this.#rows = notificationRows(messages)
    }
    return this.#rows
  }

  readonly #endTurn = (): void => {
    this.#first = undefined
    this.#hadSeveral = this.#hasSeveral
    this.#hasSeveral = false
    this.flush()
  }
}
