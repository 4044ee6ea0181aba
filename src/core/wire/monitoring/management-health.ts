/**
 * The health of the fabric, its clusters and its nodes, with the causes, as `GET /mgmt/v1/health`
 * returns it.
 */
import { MANAGED_STATUSES, PROBLEM_SEVERITIES } from './management.ts'
import {
  amount,
  count,
  list,
  nullable,
  oneOf,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

const healthCause = record({
  /** The code of the underlying problem, or the status if no problem is known. */
  code: text,
  severity: oneOf(PROBLEM_SEVERITIES),
  /** The node, function or queue that the cause concerns. */
  subject: text,
  /** A one-sentence description of the cause. */
  text,
  since: nullable(time),
  /** A suggested CLI command, or an empty string if there is none. */
  suggested_command: text,
  /** The id under which `/problems/{id}` returns the details. */
  problem_id: nullable(text),
})
export type HealthCause = ReadOnly<typeof healthCause>

export const healthOf = record({
  scope: oneOf(['fabric', 'cluster', 'node'] as const),
  /** The URL for a node, the cluster id for a cluster, and `fabric` for the fabric. */
  id: text,
  name: text,
  status: oneOf(MANAGED_STATUSES),
  failed_percent: nullable(amount),
  messages_waiting: nullable(count),
  /** The causes of the status, worst first. There is at least one unless the status is healthy. */
  causes: list(healthCause),
})
export type HealthOf = ReadOnly<typeof healthOf>
