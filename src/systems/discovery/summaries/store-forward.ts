/**
 * The latest summaries published here, for those who subscribe later.
 *
 * They replace what the general backlog would keep of these topics: summaries come round again and
 * again, so a long history of them says nothing more than the last few.
 */
import { type Clock, TopicTrie } from '../../../base/index.ts'
import type { Message, TopicPattern } from '../../../wire/index.ts'

export class StoreForward {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #windowSeconds: number
  readonly #messagesMax: number
  /** In order of arrival, which their age counts from: the clocks of others may be wrong. */
  #kept: { readonly message: Message; readonly arrivedMs: number }[] = []

  /**
   * @param windowSeconds 0 or less: nothing is kept.
   * @param messagesMax 0: nothing is kept
   */
  constructor(clock: Pick<Clock, 'monotonic'>, windowSeconds: number, messagesMax: number) {
    this.#clock = clock
    this.#windowSeconds = windowSeconds
    this.#messagesMax = messagesMax
  }

  get isOn(): boolean {
    return this.#windowSeconds > 0 && this.#messagesMax > 0
  }

  /** Messages kept now. */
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
   * What a subscription missed, oldest first.
   * @param backlogSeconds how far back; 0: as far as there is something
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
