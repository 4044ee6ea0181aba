/**
 * Collects the notifications of one event loop turn, across all sessions of a node, for subscribers
 * that accept batches.
 *
 * A single publication is sent without delay. Subscribers that receive the same messages share one
 * encoding of them. Sessions call {@link NotificationBatches.flush} before they send anything else,
 * so that no reply or acknowledgement overtakes a notification.
 */
import { TurnCounter } from '../../../core/base/index.ts'
import { type Message, notificationRows, type Subscription } from '../../../core/wire/index.ts'
import { type Notifier, OpenBatch } from './notifier.ts'

const NO_MESSAGES: readonly Message[] = []

export class NotificationBatches {
  /** The receivers with an open batch, in the order in which they got their first message. */
  #receivers: Notifier[] = []
  readonly #turn = new TurnCounter(() => {
    this.#latest = undefined
    this.flush()
  })
  /**
   * The latest message of this turn, and whether it is sent immediately. A message is counted once,
   * however many subscribers it has.
   */
  #latest: Message | undefined
  #isLatestLone = false
  /** The messages that were encoded last, and their encoded rows. */
  #encoded = NO_MESSAGES
  #rows = ''

  /** Sends a live message, either immediately or by the end of the turn. */
  add(receiver: Notifier, message: Message, subscription: Subscription): void {
    if (!receiver.takesBatches || this.#isLone(message)) {
      receiver.send(message, subscription, 'live')
      return
    }
    if (receiver.openBatch === undefined) this.#receivers.push(receiver)
    else if (receiver.openBatch.add(message, subscription)) return
    this.#send(receiver)
    receiver.openBatch = new OpenBatch(message, subscription)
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

  #isLone(message: Message): boolean {
    if (message !== this.#latest) this.#isLatestLone = this.#turn.add()
    this.#latest = message
    return this.#isLatestLone
  }

  #send(receiver: Notifier): void {
    if (receiver.openBatch === undefined) return
    const { messages, subscription } = receiver.openBatch
    receiver.openBatch = undefined
    try {
      if (messages.length > 1) {
        receiver.sendRows(this.#rowsOf(messages), subscription)
        return
      }
    } catch {
      // No caller would catch the error. Sending the messages one by one logs and skips only the
      // message that causes it.
    }
    for (const message of messages) receiver.send(message, subscription, 'live')
  }

  #rowsOf(messages: readonly Message[]): string {
    const encoded = this.#encoded
    if (messages.length !== encoded.length || messages.some((one, i) => one !== encoded[i])) {
      this.#rows = notificationRows(messages)
      this.#encoded = messages
    }
    return this.#rows
  }
}
