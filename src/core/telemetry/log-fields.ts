/** The fields that tie a log record to its trace, in MPREG's log and in that of the application. */
import { currentWorkIds } from '../base/index.ts'
import { workflowOfQueue } from '../wire/browser.ts'

/** The names are those that log collectors expect, and a field is absent if it does not apply. */
export interface LogFields {
  /** The name of the node that does the work. */
  node?: string
  /** The W3C trace id of the outermost operation. */
  trace_id?: string
  queue?: string
  /** The id of the job or message. */
  job_id?: string
  workflow?: string
  run_id?: string
}

/**
 * Returns the ids of the route, call, job or run that the present code belongs to. The object is
 * empty outside such work.
 *
 * @example console.log(JSON.stringify({ message: 'charged', ...logFields() }))
 */
export function logFields(): LogFields {
  const { job, node, traceId } = currentWorkIds() ?? {}
  const fields: LogFields = {}
  if (node !== undefined) fields.node = node
  if (traceId !== undefined) fields.trace_id = traceId
  if (job === undefined) return fields
  const workflow = workflowOfQueue(job.queue)
  return Object.assign(
    fields,
    workflow === undefined ? { queue: job.queue, job_id: job.id } : { workflow, run_id: job.id },
  )
}

/**
 * Gives the records of Pino the fields of {@link logFields}.
 *
 * @example const log = pino({ mixin: pinoMixin() })
 */
export function pinoMixin(): () => LogFields {
  return logFields
}

/**
 * Gives the records of Winston the fields of {@link logFields}. A record's own fields stay.
 *
 * @example const log = createLogger({ format: format.combine(winstonFormat(), format.json()) })
 */
export function winstonFormat(): { transform<Info extends object>(info: Info): Info } {
  return { transform: (info) => Object.assign(info, { ...logFields(), ...info }) }
}
