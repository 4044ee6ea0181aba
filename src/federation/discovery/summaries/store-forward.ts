/**
 * Keeps the latest summaries published on this node, for late subscribers.
 *
 * This store replaces the general backlog for the summary topics. Summaries are republished
 * periodically, so a long history says no more than the last few messages.
 */
import { type Clock, TopicTrie } from '../../../core/base/index.ts'
import type { Message, TopicPattern } from '../../../core/wire/index.ts'

export class StoreForward {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #windowSeconds: number
  readonly #messagesMax: number
  /**
   * The messages in arrival order. Age is measured from arrival, because other nodes' clocks may be
   * wrong.
   */
  #kept: { readonly message: Message; readonly arrivedMs: number }[] = []

  /**
   * @param windowSeconds How long messages are kept. Zero or a negative value disables the store.
   * @param messagesMax How many messages are kept. Zero disables the store.
   */
  constructor(clock: Pick<Clock, 'monotonic'>, windowSeconds: number, messagesMax: number) {
    this.#clock = clock
    this.#windowSeconds = windowSeconds
    this.#messagesMax = messagesMax
  }

  get isOn(): boolean {
    return this.#windowSeconds > 0 && this.#messagesMax > 0
  }

  /** The number of messages currently kept. */
  get size(): number {
    return this.#since(this.#windowSeconds).length
  }

  add(message: Message): void {
    if (!this.isOn) return
    const arrivedMs = this.#clock.monotonic()
    this.#kept = [...this.#since(this.#windowSeconds), { message, arrivedMs }].slice(
      -this.#messagesMax,
    )
  }

  /**
   * Returns the messages that a new subscription missed, oldest first.
   * @param backlogSeconds How far back to go. Zero means all kept messages.
   */
  replay(patterns: readonly TopicPattern[], backlogSeconds: number): Message[] {
    if (this.#kept.length === 0) return []
    const wildcards = new TopicTrie<true>()
    const exact = new Set<string>()
    for (const { exact: isExact, pattern } of patterns) {
      if (isExact) exact.add(pattern)
      else wildcards.add(pattern, true)
    }
    const asked = backlogSeconds > 0 ? backlogSeconds : Number.POSITIVE_INFINITY
    return this.#since(Math.min(this.#windowSeconds, asked))
      .map(({ message }) => message)
      .filter(({ topic }) => exact.has(topic) || wildcards.match(topic).length > 0)
  }

  #since(seconds: number) {
    const startMs = this.#clock.monotonic() - seconds * 1000
    return this.#kept.filter(({ arrivedMs }) => arrivedMs >= startMs)
  }
}
