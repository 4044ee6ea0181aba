/**
 * Records the messages of all queues in the table of measurements and the event log. For the
 * monitoring protocol, an operation is a sent message, and its outcome is known
 * once it is acknowledged or fails permanently. Latency is the time from delivery to
 * acknowledgement. The error rate is the fraction of permanent failures among all outcomes, since a
 * waiting message has neither succeeded nor failed.
 */

import type { Clock } from '../../../../core/base/index.ts'
import { callerLabel, foldIds } from '../../../../core/base/index.ts'
import {
  type EventLog,
  type RefusalLedger,
  SystemReader,
  type WorkTable,
} from '../../../../core/telemetry/index.ts'
import type { QueueObserver } from '../queue-state.ts'
import { MessageMeters } from './message-meters.ts'

export interface QueueMeterDeps {
  readonly clock: Clock
  /** The node's name. */
  readonly systemName: string
  readonly events: Pick<EventLog, 'answered' | 'report'>
  readonly work: WorkTable
  readonly refusals?: Pick<RefusalLedger, 'record'>
  subscriptions(): number
  /** Returns the number of waiting messages in all queues. */
  waiting(): number
}

export type QueueMeter = QueueObserver &
  Pick<SystemReader, 'lifetimeLatencies' | 'metrics'> &
  Pick<QueueMeterDeps, 'waiting'>

export function createQueueMeter({
  clock,
  events,
  refusals,
  subscriptions,
  systemName,
  waiting,
  work,
}: QueueMeterDeps): QueueMeter {
  const sends = work.meter('queue_send', '')
  const outcomes = work.meter('queue_outcome', '')
  const meters = new MessageMeters(clock, work)
  const reader = new SystemReader(clock, {
    system: 'queue',
    systemName,
    activeConnections: subscriptions,
    operations: work.recent('queue_send'),
    outcomes: work.recent('queue_outcome'),
  })

  return {
    meters,
    sent(queue, { options }) {
      sends.count()
      const { due_at: dueAt, schedule } = options.headers
      if (dueAt !== undefined && schedule !== undefined) meters.scheduled(queue, schedule, dueAt)
    },
    acknowledged(queue, { message_id }, processingMs) {
      outcomes.done(processingMs)
      events.answered(message_id, 'queue', queue, processingMs, clock.monotonic())
    },
    failed(queue, { message_id }, reason) {
      work.meter('queue_outcome', queue).failed('failed for good')
      events.answered(message_id, 'queue', queue, 0, clock.monotonic(), reason)
    },
    tooLarge: (queue, text) => refusals?.record('send', queue, 'too_large_for_queue', text),
    routed: (queue, { messageId, topic }, { error_message: error, message_id, success: ok }) => {
      meters.sentBy(queue, callerLabel({ kind: 'publication', name: foldIds(topic) }), error)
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
    metrics: () => reader.metrics(),
    lifetimeLatencies: () => reader.lifetimeLatencies(),
    waiting,
  }
}
