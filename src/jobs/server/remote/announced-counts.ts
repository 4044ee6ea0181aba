/**
 * The approximate counts that a durable queue announces, so that other nodes can report what was
 * lost with its node. They are announced only after a significant change, because every node
 * receives them.
 */
import type { QueueEntry } from '../../../core/wire/index.ts'
import type { Queue } from '../front/queue.ts'

export interface AnnouncedCounts {
  readonly waiting: number
  readonly in_flight: number
  readonly blocked: number
  readonly dead_letters: number
}

const NAMES = ['waiting', 'in_flight', 'blocked', 'dead_letters'] as const
const CHANGE_SHARE_MIN = 0.2

export function countsOf(queue: Queue): AnnouncedCounts {
  const statistics = queue.statistics()
  return {
    waiting: statistics.current_queue_size,
    in_flight: statistics.current_in_flight_count,
    blocked: queue.jobs.summary().blocked,
    dead_letters: statistics.dead_letters,
  }
}

export function differMuch(before: AnnouncedCounts | undefined, now: AnnouncedCounts): boolean {
  if (before === undefined) return true
  const change = NAMES.reduce((sum, name) => sum + Math.abs(now[name] - before[name]), 0)
  return change > totalOf(before) * CHANGE_SHARE_MIN
}

export function totalOf(counts: AnnouncedCounts): number {
  return NAMES.reduce((sum, name) => sum + counts[name], 0)
}

/** Encodes the counts as a string, because catalog metadata holds only strings. */
export function countsText(counts: AnnouncedCounts): string {
  return NAMES.map((name) => counts[name]).join(' ')
}

/** Returns undefined if the queue announced no counts, as that of a Python node does. */
export function announcedCounts({
  metadata,
}: Pick<QueueEntry, 'metadata'>): AnnouncedCounts | undefined {
  const numbers = typeof metadata.counts === 'string' ? metadata.counts.split(' ').map(Number) : []
  if (numbers.length < NAMES.length || !numbers.every(Number.isSafeInteger)) return undefined
  const [waiting = 0, in_flight = 0, blocked = 0, dead_letters = 0] = numbers
  return { waiting, in_flight, blocked, dead_letters }
}
