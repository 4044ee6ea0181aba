/**
 * What is wrong with the queues of a node, as far as it tells other nodes: they list queues without
 * asking for each of them.
 */
import type { QueueEntry } from '../../../wire/index.ts'
import type { Queue } from '../core/queue.ts'
import { type QueueFault, troubleText } from '../observability/faults.ts'

/** Announced like a fault, but intended. */
const PAUSED = 'queue_paused'

/** What is wrong with a queue, as its node announces it; undefined: nothing. */
export function troubleOf({ isPaused }: Queue, faults: readonly QueueFault[]): string | undefined {
  return faults[0]?.code ?? (isPaused ? PAUSED : undefined)
}

/** In words; null: its node knows of nothing, or is of an older release. */
export function announcedFault({ metadata }: Pick<QueueEntry, 'metadata'>): string | null {
  const { trouble } = metadata
  if (typeof trouble !== 'string') return null
  return trouble === PAUSED ? 'it is paused' : troubleText(trouble)
}

/** Whether its messages are not handled although they should be. */
export function isFaulty({ metadata: { trouble } }: Pick<QueueEntry, 'metadata'>): boolean {
  return typeof trouble === 'string' && trouble !== PAUSED
}
