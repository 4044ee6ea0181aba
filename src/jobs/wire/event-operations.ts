/** The operations that send events, and that declare the triggers of workflows. */

import type { EventsAnswer, OutgoingEvent } from './events.ts'
import { EVENTS_QUEUE } from './events.ts'
import {
  local_only,
  nullable,
  optional,
  output,
  type QueueOperation,
  queue_name,
  required,
} from './queue-parameters.ts'
import type { LeaseAnswer } from './triggers.ts'

export const EVENT_OPERATIONS = {
  queue_event_send: {
    summary: 'Stores events, which then start, signal and cancel the runs that they concern.',
    input: {
      events: required<readonly OutgoingEvent[]>('list', 'each with name, id, data and tags'),
      prepare_only: optional<boolean>(
        'bool',
        'store nothing, and return rows for a transaction',
        false,
      ),
      token: nullable<string>(
        'str',
        'the delivery of the run that sends them, as in queue_job_cancel',
      ),
      queue_name: optional<string>('str', 'it is always mpreg.events', EVENTS_QUEUE),
      local_only,
    },
    output: output<EventsAnswer>(),
  },
  queue_triggers: {
    summary: "Takes, renews or ends a worker's lease on the triggers of its workflow.",
    input: {
      queue_name,
      worker: required<string>('str', 'a ULID, so that later workers sort after earlier ones'),
      triggers: required<string>('str', 'a JSON list'),
      is_leaving: optional<boolean>('bool', 'the worker stops', false),
      local_only,
    },
    output: output<LeaseAnswer>(),
  },
} as const satisfies Readonly<Record<string, QueueOperation>>
