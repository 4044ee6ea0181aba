/**
 * The faults that a node announces for its queues, so that other nodes can list queues without
 * querying each one.
 */
import type { QueueEntry } from '../../../core/wire/index.ts'
import { type QueueFault, troubleText } from '../diagnosis/faults.ts'
import type { Queue } from '../front/queue.ts'

/** A pause is announced like a fault, although it is intentional. */
const PAUSED = 'queue_paused'

/** Returns the fault code to announce for a queue, or undefined if there is none. */
export function troubleOf({ isPaused }: Queue, faults: readonly QueueFault[]): string | undefined {
  return faults[0]?.code ?? (isPaused ? PAUSED : undefined)
}

/**
 * Describes a queue's announced fault. Returns null if its node reports none.
 */
export function announcedFault({ metadata }: Pick<QueueEntry, 'metadata'>): string | null {
  const { trouble } = metadata
  if (typeof trouble !== 'string') return null
  return trouble === PAUSED ? 'it is paused' : troubleText(trouble)
}

/** Whether a queue announces a real fault, as opposed to none or a pause. */
export function isFaulty({ metadata: { trouble } }: Pick<QueueEntry, 'metadata'>): boolean {
  return typeof trouble === 'string' && trouble !== PAUSED
}
