/**
 * Measures queues for the unified monitor. An operation is a sent message, and its outcome is known
 * once it is acknowledged or fails permanently. Latency is the time from delivery to
 * acknowledgement. The error rate is the fraction of permanent failures among all outcomes, since a
 * waiting message has neither succeeded nor failed.
 */
import type { Clock } from '../../../base/index.ts'
import {
  createSystemMeter,
  type EventLog,
  foldIds,
  type WorkTable,
} from '../../../telemetry/index.ts'
import type { SystemMeter } from '../../contract/index.ts'
import type { QueueObserver } from '../core/queue-state.ts'
import { MessageMeters } from './message-meters.ts'

export interface QueueMeterDeps {
  readonly clock: Clock
  /** The node's name. */
  readonly systemName: string
  readonly events: Pick<EventLog, 'answered' | 'report'>
  readonly work?: WorkTable | undefined
  subscriptions(): number
  /** Returns the number of waiting messages in all queues. */
  waiting(): number
}

export function createQueueMeter({
  clock,
  events,
  subscriptions,
  systemName,
  waiting,
  work,
}: QueueMeterDeps): QueueObserver & SystemMeter {
  const init = { system: 'queue', systemName, activeConnections: subscriptions } as const
  const sends = createSystemMeter(clock, init)
  const ends = createSystemMeter(clock, init)
  const meters = work && new MessageMeters(clock, work)

  return {
    meters,
    sent(queue, { options }) {
      sends.record(null, true)
      if (meters === undefined) return
      const { due_at: dueAt, schedule } = options.headers
      if (dueAt !== undefined && schedule !== undefined)
        meters.sentBy(queue, `schedule:${schedule}`, null)
    },
    acknowledged(queue, { message_id }, processingMs) {
      const nowMs = clock.monotonic()
      ends.record(processingMs, true, nowMs)
      events.answered(message_id, 'queue', queue, processingMs, nowMs)
    },
    failed(queue, { message_id }, reason) {
      const nowMs = clock.monotonic()
      ends.record(null, false, nowMs)
      events.answered(message_id, 'queue', queue, 0, nowMs, reason)
    },
    routed: (queue, { messageId, topic }, { error_message: error, message_id, success: ok }) => {
      meters?.sentBy(queue, `publication:${foldIds(topic)}`, error)
      events.report({
        kind: 'enqueue',
        id: messageId,
        queue,
        messageId: message_id,
        from: 'pubsub',
        latencyMs: 0,
        ok,
        ...(error !== null && { error }),
      })
    },
    metrics() {
      const {
        operations_last_5_minutes,
        requests_per_second,
        total_operations,
        total_operations_last_hour,
      } = sends.metrics()
      return {
        ...ends.metrics(),
        operations_last_5_minutes,
        requests_per_second,
        total_operations,
        total_operations_last_hour,
      }
    },
    lifetimeLatencies: ends.lifetimeLatencies,
    waiting,
  }
}
