/**
 * Tells the consumers that stay from those that take what is there and leave, as a cron job does.
 * Only the node that serves a consumer sees it wait, so it tells the others with its counts.
 */
import type { PostgresDeliveryCount } from '../../../storage/index.ts'

interface Stay {
  readonly firstMs: number
  lastMs: number
  /** Whether the database lists the consumer as brief. */
  isListedBrief: boolean
}

const BRIEF_MS = 8_000
/** A consumer is not seen between two of its requests, so one absence does not end its stay. */
const ABSENT_MS = 30_000
/** Further consumers count as staying. */
const STAYS_MAX = 1_000

export class ConsumerStays {
  readonly #stays = new Map<string, Stay>()

  /**
   * Returns the counts to store. A consumer that is no longer brief has one, even if it is 0.
   * @param delivered The messages that each consumer has got since the last call.
   * @param present The consumers that wait for messages or hold some.
   */
  report(
    delivered: ReadonlyMap<string, number>,
    present: readonly string[],
    nowMs: number,
  ): Omit<PostgresDeliveryCount, 'queue'>[] {
    const stays = this.#stays
    for (const [id, { lastMs }] of stays) if (nowMs - lastMs > ABSENT_MS) stays.delete(id)
    return [...new Set([...delivered.keys(), ...present])].flatMap((consumer) => {
      const stay = stays.get(consumer) ?? { firstMs: nowMs, lastMs: nowMs, isListedBrief: false }
      if (stays.size < STAYS_MAX) stays.set(consumer, stay)
      stay.lastMs = nowMs
      const isBrief = stays.has(consumer) && nowMs - stay.firstMs < BRIEF_MS
      if (!delivered.has(consumer) && (isBrief || !stay.isListedBrief)) return []
      stay.isListedBrief = isBrief
      return { consumer, taken: delivered.get(consumer) ?? 0, isBrief }
    })
  }
}
