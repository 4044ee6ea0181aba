/**
 * Keeps delivery on insert from taking work away from other nodes. A node keeps its new messages
 * only while it has lately delivered no more than twice as many as any other node with a consumer.
 * Otherwise it inserts them as waiting, and all nodes compete for them.
 *
 * A busy node tells its linked nodes how much it delivers, and they answer in kind. A node that has
 * reported nothing, because it has no link, counts as an idle consumer.
 */
import type { QueueNewsPayload } from '../../wire/index.ts'

/** The recent deliveries of each queue in which a node has a consumer. */
export type ShareReport = NonNullable<QueueNewsPayload['delivered']>

/** A delivery counts 1/e as much after this time. */
const DECAY_MS = 1_000
/** A queue with no more recent deliveries than this is not under load, and shares do not matter. */
const IDLE_DELIVERIES = 5
const TOLERANCE = 2
const REPORT_MS = 200
/** A count that has grown by this factor is reported at once, so that a burst is soon known. */
const REPORTED_GROWTH = 1.5
const REPORT_VALID_MS = 1_000

interface Meter {
  count: number
  atMs: number
  reported: number
}

export class DeliveryShares {
  /** Returns the numbers of the queues in which a consumer of this node waits for messages. */
  awaitedQueues: () => readonly number[] = () => []
  readonly #own = new Map<number, Meter>()
  /** The latest report of each other node, by the id of its run. */
  readonly #others = new Map<string, { atMs: number; counts: ReadonlyMap<number, number> }>()
  readonly #send: (report: ShareReport) => void
  readonly #nowMs: () => number
  #reportedMs = Number.NEGATIVE_INFINITY

  constructor(send: (report: ShareReport) => void, nowMs = (): number => performance.now()) {
    this.#send = send
    this.#nowMs = nowMs
  }

  /** @param owners The ids of the runs of the other live nodes. */
  mayKeep(queue: number, owners: Iterable<string>): boolean {
    const nowMs = this.#nowMs()
    const own = this.#own.get(queue)
    const excess = own === undefined ? 0 : decayed(own, nowMs) - IDLE_DELIVERIES
    if (excess <= 0) return true
    for (const owner of owners) {
      const report = this.#others.get(owner)
      const isValid = report !== undefined && nowMs - report.atMs < REPORT_VALID_MS
      const theirs = isValid ? report.counts.get(queue) : 0
      if (theirs !== undefined && excess > TOLERANCE * theirs) return false
    }
    return true
  }

  delivered(queue: number, count: number): void {
    const nowMs = this.#nowMs()
    const meter = this.#own.get(queue) ?? { count: 0, atMs: nowMs, reported: 0 }
    meter.count = decayed(meter, nowMs) + count
    meter.atMs = nowMs
    this.#own.set(queue, meter)
    if (!isBusy(meter.count)) return
    if (meter.count > REPORTED_GROWTH * meter.reported) this.#report(nowMs)
    else this.#reportIfDue(nowMs)
  }

  receive(owner: string, report: ShareReport): void {
    const nowMs = this.#nowMs()
    for (const [other, { atMs }] of this.#others)
      if (nowMs - atMs >= REPORT_VALID_MS) this.#others.delete(other)
    this.#others.set(owner, { atMs: nowMs, counts: new Map(report) })
    if (report.some(([, count]) => isBusy(count))) this.#reportIfDue(nowMs)
  }

  #reportIfDue(nowMs: number): void {
    if (nowMs - this.#reportedMs >= REPORT_MS) this.#report(nowMs)
  }

  #report(nowMs: number): void {
    const counts = new Map(this.awaitedQueues().map((queue) => [queue, 0]))
    for (const [queue, meter] of this.#own) {
      meter.reported = Math.round(decayed(meter, nowMs))
      if (meter.reported > 0) counts.set(queue, meter.reported)
      else this.#own.delete(queue)
    }
    this.#reportedMs = nowMs
    this.#send([...counts])
  }
}

function decayed({ atMs, count }: Meter, nowMs: number): number {
  return count * Math.exp((atMs - nowMs) / DECAY_MS)
}

/** Reports begin before the load does, so that the answers are there when they are needed. */
function isBusy(count: number): boolean {
  return count > IDLE_DELIVERIES / 2
}
