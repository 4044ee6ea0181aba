/**
 * What one `useSubscription` has received. React ends a subscription when it hides the component,
 * and starts another when it shows it again. The new one continues where the old one has stopped.
 */

import type { Message } from '../../client.ts'
import type { Clock } from '../../core/base/index.ts'
import { BacklogPosition } from '../../core/client/topics/backlog-position.ts'

/** The replay reaches this much further back than the gap, to allow for clock skew. */
const MARGIN_SECONDS = 5

export class ReceivedMessages {
  readonly position = new BacklogPosition()
  /** When the hook first tried to subscribe. Both times are in Unix seconds. */
  #startedAt: number | undefined
  /** The time up to which no message is missing. */
  #completeUntil = Number.NEGATIVE_INFINITY

  /** Notes a message, and returns false if it has been received before. */
  add({ messageId, timestamp }: Message, clock: Clock): boolean {
    // A message from the backlog is older than its arrival, and its publisher's clock may be ahead.
    this.#completeUntil = Math.max(this.#completeUntil, Math.min(timestamp, clock.wall()))
    return this.position.seen.add(messageId)
  }

  /**
   * Returns how much backlog a subscription has to request now.
   * @param wanted The hook's option, which counts back from its first attempt.
   */
  backlogSeconds(wanted: number | undefined, clock: Clock): number | undefined {
    const now = clock.wall()
    const startedAt = this.#startedAt
    this.#startedAt ??= now
    if (startedAt === undefined || !wanted) return wanted
    // A node that has given a cursor replays from there. Python nodes give none.
    if (this.position.cursor) return Math.min(wanted, MARGIN_SECONDS)
    const from = Math.max(startedAt - wanted, this.#completeUntil - MARGIN_SECONDS)
    // If the clock has been set back, the gap is unknown.
    return from < now ? now - from : wanted
  }
}
