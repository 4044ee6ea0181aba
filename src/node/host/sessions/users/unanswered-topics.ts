/**
 * The topics of one connection for which the latest call of `canSubscribe` has failed. If the user
 * reads such a topic already, they keep it for a limited time, during which the node asks again.
 */

/** How long a subscription lasts without an answer, from the first check that failed. */
const GRACE_SECONDS = 300
const RETRY_SECONDS = 15
/** Beyond this number, the topics that the user does not read are forgotten. */
const REFUSED_MAX = 1_000

export class UnansweredTopics {
  /** The topics of refused requests, which the client is expected to repeat. */
  readonly #refused = new Set<string>()
  /** The topics that the user still reads, each with the end of its grace in Unix seconds. */
  readonly #kept = new Map<string, number>()
  #retryAt = Number.POSITIVE_INFINITY

  wasRefused(topic: string): boolean {
    return this.#refused.has(topic)
  }

  refuse(topic: string): void {
    if (this.#refused.size >= REFUSED_MAX) this.#refused.clear()
    this.#refused.add(topic)
  }

  /** A further failure does not extend the grace. */
  keep(topic: string, now: number): void {
    if (!this.#kept.has(topic)) this.#kept.set(topic, now + GRACE_SECONDS)
    this.#retryAt = now + RETRY_SECONDS
  }

  /** Forgets a topic that the user is now known to be allowed. */
  confirm(topic: string): void {
    this.#refused.delete(topic)
    this.#kept.delete(topic)
  }

  /** Forgets the kept topics that no longer depend on `canSubscribe`, or are no longer read. */
  keepOnly(topics: ReadonlySet<string>): void {
    for (const topic of this.#kept.keys()) if (!topics.has(topic)) this.#kept.delete(topic)
  }

  /** Returns the topics whose grace has ended, and forgets them. */
  takeOverdue(now: number): string[] {
    const overdue = [...this.#kept].filter(([, endsAt]) => endsAt <= now).map(([topic]) => topic)
    for (const topic of overdue) this.#kept.delete(topic)
    return overdue
  }

  /** Returns the topics to ask about again. It returns them once, until that check has failed. */
  takeDue(now: number): string[] {
    if (now < this.#retryAt) return []
    this.#retryAt = Number.POSITIVE_INFINITY
    return [...this.#kept.keys()]
  }
}
