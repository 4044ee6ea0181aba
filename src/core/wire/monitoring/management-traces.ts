/** Kept traces, as the management API lists them under `/traces`. */
import { gapFields } from './management-gaps.ts'
import {
  amount,
  count,
  list,
  mapOf,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

/** Work is `slow` if it has succeeded, but took several times as long as it usually does. */
export const TRACE_OUTCOMES = ['failed', 'refused', 'abandoned', 'slow', 'ok'] as const
export type TraceOutcome = (typeof TRACE_OUTCOMES)[number]

/** Work must match every member that is given, and one value of each list that is not empty. */
export interface TraceFilter {
  /** Functions, routes, queues, workflows or steps. A `*` stands for any text. */
  readonly names: readonly string[]
  /** The names or URLs of nodes. */
  readonly nodes: readonly string[]
  readonly clusters: readonly string[]
  readonly releases: readonly string[]
  readonly outcomes: readonly TraceOutcome[]
  /** Text that the error must contain, in any case. */
  readonly error?: string | undefined
  readonly slowerThanMs?: number | undefined
  /** The work must have been under way between these times, in Unix seconds. */
  readonly since?: number | undefined
  readonly until?: number | undefined
  /** Pairs of a name and a value, all of which the work must have. */
  readonly attributes: readonly (readonly [name: string, value: string])[]
}

/** One route, call, delivery or step of a trace. */
export const tracedWork = record({
  trace_id: text,
  /** The id of the request, message or run. */
  id: text,
  /** `route`, `call`, `message`, `run` or `step`. */
  kind: text,
  name: text,
  node: text,
  node_id: text,
  cluster_id: text,
  /** The service of that node, if the fabric has several. */
  service: optional(text),
  release: nullable(text),
  at: time,
  duration_ms: amount,
  /** The usual duration of this work on that node, once the node has measured it. */
  usual_ms: optional(amount),
  outcome: oneOf(TRACE_OUTCOMES),
  error: text,
})
export type TracedWork = ReadOnly<typeof tracedWork>

/** A part of the evidence that an answer lacks, although the node may be running. */
export const missingEvidence = record({
  node_id: text,
  node: text,
  /** `traces`, `details` (stacks, calling lines and attributes) or `lines` of the log. */
  what: text,
  /**
   * `dropped`, `down`, `unknown`, `no_answer`, `no_reports`, `other_cluster` or
   * `forbidden`. Stored evidence adds `unsaved`, `not_stored` and `no_storage`. Later releases may
   * add others.
   */
  reason: text,
  /** For `unsaved`, the time of the node's last write to its storage. */
  since: optional(time),
  /** For `dropped` and `unsaved`, the node may lack what has happened up to this time. */
  until: optional(time),
})
export type MissingEvidence = ReadOnly<typeof missingEvidence>
export const missingFields = { missing: optional(list(missingEvidence)), ...gapFields }

/** The work is sorted by its start, newest first. `omitted` counts the matches beyond the limit. */
export const traceList = record({ traces: list(tracedWork), omitted: count, ...missingFields })
export type TraceList = ReadOnly<typeof traceList>

/** A position in the watched work of one node. `process` changes when the node restarts. */
const tapCursor = record({ process: text, position: count, skipped: count })
export type TapCursor = ReadOnly<typeof tapCursor>

export const tapRequest = record({ after: optional(mapOf(tapCursor)) })

/** The work that has ended since the cursors, oldest first. */
export const tappedWork = record({
  traces: list(tracedWork),
  /** The cursors for the next request, by node id. */
  cursors: mapOf(tapCursor),
  /** How much work with a watched name each node has left out, counted before other filters. */
  lost: mapOf(count),
  ...missingFields,
})
export type TappedWork = ReadOnly<typeof tappedWork>
