/** The functions for recurring messages. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { encodeJson } from '../../../core/wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { splitUser } from '../registry/scheduled-owner.ts'
import type { QueueAccess } from '../serving/queue-access.ts'
import { operationAtQueue, parsed } from './queue-operation.ts'
import { scheduleControlFunctions } from './schedule-control.ts'

export function scheduleFunctions(
  access: QueueAccess,
  queues: QueueRegistry,
  jobs: NodeJobs,
): SystemFunction[] {
  return [
    ...scheduleControlFunctions(access, queues, jobs),
    operationAtQueue(
      access,
      'queue_schedule',
      (queue, input) => {
        const ofMessage = splitUser(parsed(input.options) ?? {})
        jobs.priorities.check(queue, ofMessage.options)
        const scheduled = queues.schedule(queue.name, {
          name: input.schedule_name,
          topic: input.topic ?? queue.name,
          payload: encodeJson(input.payload),
          cron: input.cron,
          time_zone: input.time_zone,
          delivery_guarantee: input.delivery_guarantee,
          ...ofMessage,
        })
        return andThen(scheduled, (one) => ({ due_at: one?.due_at ?? null, ...access.here() }))
      },
      { raw: true, admit: (call) => access.checkSender(call) },
    ),
    operationAtQueue(access, 'queue_unschedule', (queue, { schedule_name }) =>
      andThen(queues.unschedule(queue.name, schedule_name), (unscheduled) => ({
        unscheduled,
        ...access.here(),
      })),
    ),
  ]
}
