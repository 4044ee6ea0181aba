/** Replays the backlog of a new subscription to the client. Live messages are queued behind it. */
import { withMissed } from '../../../core/pubsub/index.ts'
import type { Message, Subscription } from '../../../core/wire/index.ts'

/** The maximum number of live messages that may be queued. */
const LIVE_MAX = 100_000

export class Replay {
  readonly subscription: Subscription
  /** Missed messages first, then live ones. */
  #queue: Message[]
  /** How many of the queued messages were published before the subscription began. */
  #missed: number
  #sent = 0
  #liveCharacters = 0

  constructor(subscription: Subscription, missed: Message[]) {
    this.subscription = subscription
    this.#queue = missed
    this.#missed = missed.length
  }

  get isDone(): boolean {
    return this.#sent === this.#queue.length
  }

  /** The total length of the queued live messages. */
  get liveCharacters(): number {
    return this.#liveCharacters
  }

  /**
   * Adds missed messages from other nodes. Call this only before the first call of {@link next}.
   */
  addMissed(others: readonly Message[]): void {
    const live = this.#queue.slice(this.#missed)
    const missed = withMissed(this.#queue.slice(0, this.#missed), live, others)
    this.#missed = missed.length
    this.#queue = [...missed, ...live]
  }

  /** @returns False if the queued live messages now exceed a limit. */
  addLive(message: Message, charactersMax: number): boolean {
    this.#queue.push(message)
    this.#liveCharacters += message.text.length
    const waiting = this.#queue.length - Math.max(this.#sent, this.#missed)
    return waiting <= LIVE_MAX && this.#liveCharacters <= charactersMax
  }

  /** Takes the next message from the queue. Call this only while `isDone` is false. */
  next(): { readonly message: Message; readonly origin: 'backlog' | 'live' } {
    const isLive = this.#sent >= this.#missed
    const message = this.#queue[this.#sent++] as Message
    if (isLive) this.#liveCharacters -= message.text.length
    return { message, origin: isLive ? 'live' : 'backlog' }
  }
}
