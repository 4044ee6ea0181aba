/** Functions for recurring messages. */

import {
  encodeJson,
  type QueueMessageGuarantee,
  type QueueSendOptions,
} from '../../../wire/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import { andThen } from '../core/and-then.ts'
import type { Queues } from '../local/queues.ts'
import { type Given, messageTopic, optional, ownCluster, parsed } from './function-parts.ts'
import type { QueueAccess } from './queue-access.ts'
import { queueFunction } from './queue-function.ts'

export function scheduleFunctions(
  access: QueueAccess,
  { changes }: Pick<Queues, 'changes'>,
): SystemFunction[] {
  return [
    queueFunction(
      access,
      'queue_schedule',
      'Sends a message to a queue at each time that a cron expression names.',
      {
        schedule_name: {
          type: 'str',
          doc: 'name of the schedule; one of the same name is replaced',
        },
        cron: {
          type: 'str',
          doc: 'minute, hour, day of the month, month, weekday; "0 9 * * 1-5" is 9:00 on working days',
        },
        payload: { type: 'Any', default: null, doc: 'the message' },
        time_zone: optional('str', 'of the times, such as Europe/Berlin', 'UTC'),
        topic: messageTopic,
        delivery_guarantee: optional('str', 'of the message', 'at_least_once'),
        options: optional('dict | None', 'of the message'),
        target_cluster: ownCluster,
      },
      (
        queue,
        _call,
        name: string,
        cron: string,
        payload: unknown,
        time_zone: string,
        topic: string | null,
        delivery_guarantee: QueueMessageGuarantee,
        options: Given<QueueSendOptions>,
      ) => {
        const scheduled = changes.schedule(queue.name, {
          name,
          topic: topic ?? queue.name,
          payload: encodeJson(payload),
          cron,
          time_zone,
          delivery_guarantee,
          options: parsed(options) ?? {},
        })
        return andThen(scheduled, (one) => ({ due_at: one?.due_at ?? null, ...access.here() }))
      },
      { raw: true, admit: (call) => access.checkSender(call) },
    ),
    queueFunction(
      access,
      'queue_unschedule',
      'Ends a recurring message.',
      { schedule_name: 'str', target_cluster: ownCluster },
      (queue, _call, schedule: string) =>
        andThen(changes.unschedule(queue.name, schedule), (unscheduled) => ({
          unscheduled,
          ...access.here(),
        })),
    ),
  ]
}
