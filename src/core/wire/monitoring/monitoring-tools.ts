/**
 * The operator tools that a node offers over HTTP: its index of paths, its readiness to take work,
 * and its log controls. Of these, the Python implementation has only the index.
 */
import {
  amount,
  count,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

/** An entry in the index of paths. Path parameters are written as in `{cluster_id}`. */
export const monitoringEndpoint = record({
  path: text,
  method: oneOf(['GET', 'POST'] as const),
  description: text,
})
export type MonitoringEndpoint = ReadOnly<typeof monitoringEndpoint>

/** Whether a load balancer may send work to the node, with the result of each individual check. */
export const readiness = record({
  ready: flag,
  checks: list(record({ name: text, ok: flag, detail: text })),
})
export type Readiness = ReadOnly<typeof readiness>

/**
 * An overview of one system of the node: whether it is enabled, its health, and what it can
 * explain.
 */
export const systemOverview = record({
  name: text,
  enabled: flag,
  /** The system's health, or null if it is not measured. */
  health: nullable(record({ status: text, score: amount })),
  /** The kinds that the system can explain under `/explain/KIND`. */
  explains: list(record({ kind: text, subject: text, summary: text })),
})
export type SystemOverview = ReadOnly<typeof systemOverview>

export const logStatus = record({
  level: text,
  debug_scopes: list(text),
  /** The scopes that can be listed in `debug_scopes`. */
  known_scopes: list(text),
  /** Warnings about configured scopes that match nothing. */
  warnings: list(text),
  /**
   * When the current temporary change ends, or null if there is none. It is absent if the node does
   * not support temporary changes.
   */
  until: optional(nullable(time)),
})
export type LogStatus = ReadOnly<typeof logStatus>

/** A change to the log settings. Omitted members stay as they are. */
export const logChange = record({
  level: optional(text),
  debug_scopes: optional(list(text)),
  /** How long the change lasts, at most one day. If absent, it lasts until the node restarts. */
  seconds: optional(count),
})
export type LogChange = ReadOnly<typeof logChange>

export const LOG_LEVELS = [
  'TRACE',
  'DEBUG',
  'INFO',
  'SUCCESS',
  'WARNING',
  'ERROR',
  'CRITICAL',
] as const

/** A line of the log, as it was written. */
export const logLine = record({
  timestamp: time,
  level: oneOf(LOG_LEVELS),
  scope: text,
  message: text,
  /** The stack trace of the error behind this line, followed by those of its causes. */
  error: optional(text),
  /** The trace of the work that has caused the line, and its job or run. */
  trace_id: optional(text),
  queue: optional(text),
  job_id: optional(text),
  workflow: optional(text),
  run_id: optional(text),
})
export type LogLine = ReadOnly<typeof logLine>

/** The log of a node, as shown on its dashboard page. */
export const nodeLog = record({
  level: text,
  debug_scopes: list(text),
  /** When the current temporary change ends, or null if there is none. */
  until: nullable(time),
  /** The most recent lines, oldest first. */
  lines: list(logLine),
})
export type NodeLog = ReadOnly<typeof nodeLog>
