/** The statistics of a queue, on any storage. */
import type { QueueStatistics } from '../../../wire/index.ts'

/** The current contents of a queue. */
type Present = Pick<
  QueueStatistics,
  'current_in_flight_count' | 'current_queue_size' | 'dead_letters' | 'waiting_receivers'
>

/** Returns the counters of a new queue. */
export function newCounts() {
  return {
    messages_sent: 0,
    messages_received: 0,
    messages_acknowledged: 0,
    messages_failed: 0,
    messages_expired: 0,
    messages_requeued: 0,
    messages_refused: 0,
    messages_duplicate: 0,
    messages_redriven: 0,
    messages_replaced: 0,
    in_flight_pauses: 0,
    dead_letters_dropped: 0,
  }
}

/**
 * @param processed The number of acknowledged messages, and their total time from delivery to
 *   acknowledgement.
 * @param startedAt When counting began, in Unix seconds.
 */
export function queueStatistics(
  counts: ReturnType<typeof newCounts>,
  present: Present,
  processed: { readonly messages: number; readonly ms: number },
  startedAt: number,
): QueueStatistics {
  const { messages_acknowledged: acknowledged, messages_failed: failed } = counts
  const ended = acknowledged + failed
  return {
    ...counts,
    ...present,
    average_processing_time_seconds:
      processed.messages === 0 ? 0 : processed.ms / processed.messages / 1000,
    last_reset_time: startedAt,
    success_rate: ended === 0 ? 0 : acknowledged / ended,
  }
}
