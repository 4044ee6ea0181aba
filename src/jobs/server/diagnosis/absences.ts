/** Decides how long the messages of a queue may wait without a consumer before that is a fault. */
import { workflowOfQueue } from '../../../core/wire/index.ts'
import type { KnownConsumer } from '../front/counts/known-consumer.ts'
import type { Queue } from '../front/queue.ts'

/** The time in which a worker starts, also one that is scaled up from zero. */
export const START_SECONDS = 60
/** The grace period for a consumer that runs only once a day. */
export const DAILY_SECONDS = 25 * 3_600
/** The margin above the usual absence, because a periodic consumer may be late. */
const LATE = 1.5
const READY_CHECK_MS = 30_000
/**
 * The database lists a consumer for an hour after its last message. One that is listed this long
 * after it first was has worked for longer than a short script does.
 */
const STEADY_MS = 75 * 60_000
const CONSUMERS_MAX = 100

export class Absences {
  /** The lengths of the last two long absences that a consumer has ended, in seconds. */
  #latest: readonly number[] = []
  #endedMs = 0
  /** Whether a consumer could have taken a message at the latest check. */
  #hasReady = true
  #checkedMs = Number.NEGATIVE_INFINITY
  #hadSteadyConsumer = false
  /** When the database first listed each consumer that waits for messages. */
  readonly #firstListedMs = new Map<string, number>()
  #lastListedMs = Number.NEGATIVE_INFINITY

  /**
   * Any such consumer is expected to take the messages that arrive while the database lists it. A
   * steady one is also expected to take later ones.
   */
  sawWaitingConsumer(id: string, nowMs: number): void {
    const listed = this.#firstListedMs
    const firstMs = listed.get(id) ?? nowMs
    listed.set(id, firstMs)
    if (listed.size > CONSUMERS_MAX) listed.delete(listed.keys().next().value as string)
    this.#lastListedMs = nowMs
    this.#hadSteadyConsumer ||= nowMs - firstMs > STEADY_MS
  }

  ended(sinceMs: number, nowMs: number): void {
    this.#hasReady = true
    const seconds = (nowMs - sinceMs) / 1000
    if (seconds < START_SECONDS) return
    const isSeries = sinceMs - this.#endedMs <= DAILY_SECONDS * 1000
    this.#latest = [...(isSeries ? this.#latest.slice(-1) : []), seconds]
    this.#endedMs = nowMs
  }

  /**
   * A node does not see the idle consumers of other nodes. They take nothing while an order key or
   * a rate limit holds all messages back, and only the database knows whether that is the case.
   */
  lasts(queue: Queue, sinceMs: number, nowMs: number): void {
    if (queue.shared === undefined) return
    if (nowMs - Math.max(sinceMs, this.#checkedMs) < READY_CHECK_MS) return
    this.#checkedMs = nowMs
    queue.openGroups().then(
      (groups) =>
        (this.#hasReady = groups.some(({ count, state }) => state === 'ready' && count > 0)),
      // A failing database is reported by itself.
      () => (this.#hasReady = false),
    )
  }

  graceSeconds(queue: Queue, consumers: readonly KnownConsumer[], sinceMs: number): number {
    if (!this.#hasReady) return DAILY_SECONDS
    if (workflowOfQueue(queue.name) !== undefined) return START_SECONDS
    // A consumer that never waits for more messages runs in batches. So may the unknown consumers
    // of the time before this process.
    const isSteady =
      this.#hadSteadyConsumer ||
      sinceMs <= this.#lastListedMs ||
      consumers.some(({ hasWaited }) => hasWaited)
    if (!isSteady && (consumers.length > 0 || queue.hasPast)) return DAILY_SECONDS
    // One absence may have been an outage, but two in a day are a habit.
    const isHabit = this.#latest.length === 2 && sinceMs - this.#endedMs <= DAILY_SECONDS * 1000
    return isHabit ? Math.min(DAILY_SECONDS, LATE * Math.min(...this.#latest)) : START_SECONDS
  }
}
