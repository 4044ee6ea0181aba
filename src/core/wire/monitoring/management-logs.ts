/** The log lines of all nodes, as the management API serves them under `/logs`. */
import { missingEvidence } from './management-traces.ts'
import {
  count,
  flag,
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
import { logLine } from './monitoring-tools.ts'

/** A position in the log of one node. `process` changes when the node restarts. */
const logCursor = record({ process: text, line: count })
export type LogCursor = ReadOnly<typeof logCursor>

/** `after` has the latest cursor of each node, by node id. */
export const logsRequest = record({ after: optional(mapOf(logCursor)) })

const loggingNode = record({
  node_id: text,
  name: text,
  monitoring_url: nullable(text),
  cursor: logCursor,
  /** The lines after the given cursor that the node no longer has, whether they matched or not. */
  lost: count,
  /** The time of the latest line that the node no longer has. */
  dropped_until: optional(time),
  /** Whether the node now writes the DEBUG lines of all requested scopes. */
  scopes_on: flag,
  /** What became of the follower's lease on the scopes. `full` means too many followers. */
  lease: oneOf(['none', 'started', 'renewed', 'forbidden', 'full']),
})
export type LoggingNode = ReadOnly<typeof loggingNode>

const missingLog = record({
  node_id: text,
  name: text,
  reason: oneOf(['down', 'no_answer', 'no_reports', 'other_cluster', 'forbidden']),
})
export type MissingLog = ReadOnly<typeof missingLog>

export const fabricLogLine = record({ node: text, node_id: text, ...logLine.properties })
export type FabricLogLine = ReadOnly<typeof fabricLogLine>

export const fabricLog = record({
  /** The id of the node that has gathered the lines. */
  through: text,
  /** The lines are sorted by the clocks of their nodes, oldest first. */
  lines: list(fabricLogLine),
  /** The number of older matching lines that exceeded the limit. */
  omitted: count,
  nodes: list(loggingNode),
  missing: list(missingLog),
  /** The names of the ended processes whose lines were read from a storage, and what those lack. */
  stored: optional(record({ nodes: list(text), missing: list(missingEvidence) })),
  /** The requested nodes that are not known. */
  unknown: list(text),
})
export type FabricLog = ReadOnly<typeof fabricLog>
