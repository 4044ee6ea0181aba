/** The events of workflows, as the management API shows them. Nothing here has an event's data. */
import {
  count,
  list,
  mapOf,
  nullable,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

export const eventsReport = record({
  /** The names that have a trigger, or that are among the latest events. */
  names: list(
    record({
      name: text,
      /** `does` is a phrase such as `starts a run for each cartId`. */
      triggers: list(record({ workflow: text, does: text })),
      /** For a name without triggers, a similar one that has some. */
      similar: nullable(text),
    }),
  ),
  /** The latest events, newest first. */
  recent: list(
    record({
      name: text,
      /** Its first job in the queue `mpreg.events`. The id is `NAME~ID`, or a hash of that. */
      job_id: text,
      sent_at: time,
      /** The keys that its triggers have read, and its tags. Each is absent if there are none. */
      keys: optional(list(text)),
      tags: optional(mapOf(text)),
      effects: list(
        record({ workflow: text, effect: text, run_id: nullable(text), reason: nullable(text) }),
      ),
      /** Its jobs that have not completed. Without these and effects, no trigger had its name. */
      unfinished: list(record({ job_id: text, state: text, attempts: count })),
    }),
  ),
})
export type EventsReport = ReadOnly<typeof eventsReport>
