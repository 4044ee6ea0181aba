/** Past calls, changes, audit records and timelines, as tools read them under `/mgmt/v1`. */

import { subject } from './management.ts'
import { actionCall } from './management-actions.ts'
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

export const CALL_OUTCOMES = ['refused', 'failed', 'slow'] as const
export type CallOutcomeKind = (typeof CALL_OUTCOMES)[number]

export const callRow = record({
  /** The id of the request. `/timelines/{id}` returns its timeline. */
  id: text,
  trace_id: nullable(text),
  at: time,
  function: text,
  caller: text,
  /** The node on which the call ran, or null if it did not run. */
  node_id: nullable(text),
  outcome: oneOf(CALL_OUTCOMES),
  duration_ms: nullable(amount),
  /** The error, or what made the call slow. */
  reason: text,
})
export type CallRow = ReadOnly<typeof callRow>

/** Equal requests, from the start of the first one to the end of the last one. */
const countedRequests = record({
  name: text,
  summary: text,
  answer: text,
  error: text,
  started_at: time,
  duration_ms: amount,
  count,
  total_ms: amount,
  longest_ms: amount,
  line: optional(text),
  statement: optional(text),
})

/** The pauses during a span, from the start of the first one to the end of the last one. */
const collectionPauses = record({
  started_at: time,
  duration_ms: amount,
  count,
  total_ms: amount,
  longest_ms: amount,
  /** The part of the total that the code has asked for, as with `gc()`. */
  forced_ms: amount,
})

/** A span of a call: one stretch of its time on one node. */
export const callSpan = record({
  node_id: text,
  node_name: text,
  name: text,
  started_at: time,
  duration_ms: amount,
  /** The nesting depth of the span within the call. */
  depth: count,
  error: text,
  /** What a request to a dependency has asked for, such as `SELECT orders` or `POST`. */
  summary: optional(text),
  /** The kind of that request's answer, such as `no row` or `HTTP 200`. */
  answer: optional(text),
  /** How long that request has waited for each phase of a new connection. */
  connection: optional(
    record({ lookup_ms: optional(amount), connect_ms: optional(amount), tls_ms: optional(amount) }),
  ),
  /** The requests that this span has made after its first 50 steps. */
  unlisted: optional(list(countedRequests)),
  // Only a whole trace has the members from here on.
  /** The id of the request, message or run. */
  id: optional(text),
  release: optional(text),
  garbage_collection: optional(collectionPauses),
  /** The usual duration of this work, if the span has taken several times as long. */
  usual_ms: optional(amount),
  /** The cluster in which a call ran, if its caller is in another one. */
  other_cluster: optional(text),
  /** The names of the nodes that have relayed the call. */
  through: optional(list(text)),
  /** The nodes that have the function but did not get the call. */
  passed_over: optional(list(record({ node: text, why: text }))),
  /** The node that has refused the call or not passed it on, with its reason and setting. */
  refused_by: optional(record({ node: text, why: text })),
  /** Why nothing is shown below: `no_reports`, `no_answer` or `not_kept`. */
  end_of_view: optional(text),
  /** The frames of the error. This and the next three members are only for operators. */
  stack: optional(list(text)),
  /** The line of the application that made a slow or failed request. */
  line: optional(text),
  /** The text of a query without its literals, if a setting asks for it. */
  statement: optional(text),
  attributes: optional(mapOf(text)),
})
export type CallSpan = ReadOnly<typeof callSpan>

/** The extra members of a change or audit record that was caused by an action. */
const actionMembers = {
  /** The action as `GET /actions` lists it, such as `queue.purge`. */
  action: optional(text),
  /** The reason that the user gave for the action. */
  reason: optional(nullable(text)),
  /** The action that undoes this one, ready to be sent, or null if there is none. */
  undo_call: optional(nullable(actionCall)),
  /** The id of the resource that the action was applied to, as used in API paths. */
  target: optional(text),
  /**
   * The audit record of the action that undid this one. It is absent if the action has not been
   * undone.
   */
  taken_back: optional(record({ id: text, at: time, actor: text })),
} as const

/** An entry in the change history, for something that the fabric did or that a user did to it. */
export const change = record({
  event_id: text,
  type: text,
  at: time,
  /** A one-sentence description of the change. */
  text,
  subjects: list(subject),
  cluster_id: nullable(text),
  node_id: nullable(text),
  /** The number of similar changes that this entry combines, as in `30 nodes were restarted`. */
  count,
  /** Who made the change, or null if the fabric made it by itself. */
  actor: nullable(text),
  /** The CLI command that undoes the change. */
  undo: nullable(text),
  /** The problem, if any, that began within five minutes after the change. */
  problem_id: nullable(text),
  ...actionMembers,
})
export type Change = ReadOnly<typeof change>

export const AUDIT_OUTCOMES = ['done', 'refused'] as const
export type AuditOutcome = (typeof AUDIT_OUTCOMES)[number]

/** An entry in the audit log, for a change that a user made or attempted. */
export const auditRecord = record({
  id: text,
  at: time,
  actor: text,
  /**
   * The address from which the request came, or an empty string if it came from the node itself.
   */
  address: text,
  /** The node that forwarded the request, or null if it was made directly at `node_id`. */
  through: nullable(text),
  outcome: oneOf(AUDIT_OUTCOMES),
  /** A one-sentence description of the change. */
  text,
  subjects: list(subject),
  cluster_id: nullable(text),
  /** The node on which the change was recorded. */
  node_id: text,
  /** The CLI command that undoes the change. */
  undo: nullable(text),
  /** The id of the audit record whose change this one undid. */
  reverts: optional(text),
  ...actionMembers,
})
export type AuditRecord = ReadOnly<typeof auditRecord>

/** Several metric series that share one time axis. */
export const timeline = record({
  /** `fabric`, `cluster:ID`, `node:ID`, `queue:CLUSTER/NAME` or `system:NAME`. */
  scope: text,
  /** The earliest time for which there is data. */
  known_since: time,
  step_seconds: amount,
  times: list(time),
  /**
   * The series by metric name. Each has the same length as `times`, with null for a missing value.
   */
  series: mapOf(list(nullable(amount))),
  ...gapFields,
})
export type Timeline = ReadOnly<typeof timeline>

/**
 * The metrics that `/metrics/timeline` accepts, in addition to the `metrics` of a node. The first
 * four are available for every scope except `queue`.
 */
export const TIMELINE_METRICS = [
  'calls_per_second',
  'failed_percent',
  'p95_ms',
  'messages_waiting',
  'loop_delay_ms',
  'cpu_percent',
  'memory_bytes',
  'sent_per_second',
  'acknowledged_per_second',
  'dead_letters',
] as const
export type TimelineMetric = (typeof TIMELINE_METRICS)[number]
