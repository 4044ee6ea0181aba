/** Maps each path under `/mgmt/v1` to the schema of its response body. */

import type { TSchema } from 'typebox'
import { linkStateBody } from './link-state.ts'
import {
  clusterEdge,
  clusterRow,
  drainState,
  fabricHealth,
  functionRow,
  linkStateEntry,
  nodeDetail,
  nodeRow,
  problem,
  resolution,
  routeAnswer,
  topicRow,
  whoami,
} from './management.ts'
import { actionResult, offeredAction, REFUSAL_REASONS } from './management-actions.ts'
import { clientRow } from './management-clients.ts'
import { gapFields } from './management-gaps.ts'
import { healthOf } from './management-health.ts'
import { auditRecord, callRow, callSpan, change, timeline } from './management-history.ts'
import { investigation } from './management-investigation.ts'
import { jobCounts, jobDetail, jobOutput, jobRow } from './management-jobs.ts'
import { fabricLog, fabricLogLine } from './management-logs.ts'
import { deadLetterGroup, deadLetterRow, messageRow } from './management-messages.ts'
import { profile } from './management-profiles.ts'
import { queueDetail, queueRow } from './management-queues.ts'
import { releaseCheck } from './management-release.ts'
import { nodeSettings, settingDifference } from './management-settings.ts'
import { silence } from './management-silences.ts'
import { systemPage } from './management-systems.ts'
import { tokenRow } from './management-tokens.ts'
import { missingFields, tappedWork, tracedWork, traceList } from './management-traces.ts'
import { eventsReport } from './management-triggers.ts'
import { openWorkRow } from './management-waits.ts'
import {
  listedChange,
  resourceRow,
  systemMap,
  workCoverage,
  workEdge,
  workMoment,
  workRange,
  workSeries,
  workSummary,
} from './management-work.ts'
import { workerRow } from './management-workers.ts'
import {
  anything,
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
import { nodeLog } from './monitoring-tools.ts'

const envelope = { request_id: text, observed_at: time }
const answer = <P extends Record<string, TSchema>>(members: P) =>
  record({ ...envelope, ...members })

/**
 * The pagination data of every list. `next_cursor` continues where the page ends, even if the list
 * has changed in the meantime.
 */
const page = record({ limit: count, next_cursor: nullable(text), total: count })
export type ManagementPage = ReadOnly<typeof page>

const columns = record(
  Object.fromEntries(
    Object.entries(nodeRow.properties).map(([name, member]) => [name, list(member as TSchema)]),
  ),
)

/** The body of an error response, which accompanies the HTTP status. */
const managementError = answer({
  error: record({
    /**
     * The error code, such as `invalid_request`, `unauthenticated`, `forbidden`, `not_found`,
     * `rate_limited` or `unavailable`.
     */
    code: text,
    /** Says what went wrong, where, and what to do about it. */
    message: text,
    /**
     * `force_needed` means that other nodes depend on this node, and that an admin can proceed
     * anyway with `force`.
     */
    reason: optional(oneOf(REFUSAL_REASONS)),
    /** Extra data about the error, such as `suggestions` for an unknown name. */
    details: optional(mapOf(anything)),
  }),
})
export type ManagementError = ReadOnly<typeof managementError>

export const managementAnswers = {
  '/whoami': answer({ ...whoami.properties }),
  '/session': answer({ ...whoami.properties }),
  '/session/code': answer({ code: text, life_seconds: count }),
  /**
   * Lists all ongoing problems, worst first. With `state=over` it lists the problems that ended in
   * the last 24 hours.
   */
  '/problems': answer({ health: fabricHealth, problems: list(problem), page }),
  '/problems/{id}': answer({ problem }),
  '/problems/{id}/acknowledge': answer({ problem }),
  /** `nodes_pending` counts the nodes that have not yet reported whether they have problems. */
  '/health': answer({
    fabric: healthOf,
    clusters: list(healthOf),
    nodes: list(healthOf),
    nodes_pending: count,
    page,
  }),
  /** Lists the active silences, sorted by end time with the earliest first. */
  '/silences': answer({ silences: list(silence) }),
  '/nodes': answer({ nodes: list(nodeRow), page }),
  '/nodes?as=columns': answer({ columns, page }),
  /** `debug` is included only on request, and is null if the node does not answer. */
  '/nodes/{id}': answer({ node: nodeDetail, debug: optional(anything) }),
  '/nodes/{id}/log': answer({ log: nodeLog }),
  '/logs': answer({ ...fabricLog.properties }),
  '/logs/local-token': answer({ file: text }),
  '/nodes/{id}/settings': answer({ settings: nodeSettings }),
  /** `unknown` lists the nodes that do not answer. */
  '/settings/differences': answer({ differences: list(settingDifference), unknown: list(text) }),
  /** The status is `accepted` if work is still running on the node. */
  '/node/{id}/drain': answer({
    ...actionResult,
    details: record({ node_id: optional(text), drain: optional(nullable(drainState)) }),
  }),
  /** Lists the actions that the caller may perform, by subject. */
  '/actions': answer({ actions: list(offeredAction) }),
  '/{subject}/{id}/{action}': answer({ ...actionResult }),
  '/topology': answer({ clusters: list(clusterRow), edges: list(clusterEdge), page }),
  /** Lists one route for each cluster other than the node's own. */
  '/routes': answer({ routes: list(routeAnswer), page }),
  /** `link_state` is null if link-state routing is off. */
  '/link-state': answer({
    link_state: nullable(linkStateBody),
    entries: list(linkStateEntry),
    page,
  }),
  '/routes/explain': answer({ route: routeAnswer }),
  '/routes/resolve': answer({ resolution }),
  '/catalog?type=functions': answer({
    functions: list(functionRow),
    asked: count,
    answered: count,
    page,
  }),
  '/catalog?type=topics': answer({ topics: list(topicRow), asked: count, answered: count, page }),
  '/catalog?type=queues': answer({ queues: list(queueRow), asked: count, answered: count, page }),
  /**
   * For a system's table, the response also has a member that is named after the `type` and
   * contains the rows.
   */
  '/catalog': answer({ asked: count, answered: count, page }),
  '/systems': answer({ systems: list(systemPage) }),
  '/queues/{cluster}/{name}': answer({ queue: queueDetail }),
  /** Lists the waiting messages in delivery order. */
  '/queues/{cluster}/{name}/messages': answer({ messages: list(messageRow), page }),
  /**
   * Lists the dead letters, oldest first. `errors` always covers all dead letters, regardless of
   * the query.
   */
  '/queues/{cluster}/{name}/dead-letters': answer({
    dead_letters: list(deadLetterRow),
    errors: list(deadLetterGroup),
    page,
  }),
  /**
   * Lists jobs, newest first. `is_partial` is true if the search stopped at its limit of examined
   * jobs before the page was full, in which case `next_cursor` continues it. If several nodes have
   * separate queues of the name, `missing` names those that did not answer.
   */
  '/queues/{cluster}/{name}/jobs': answer({
    jobs: list(jobRow),
    is_partial: flag,
    missing: nullable(text),
    page: record({ limit: count, next_cursor: nullable(text) }),
  }),
  /** Lists the jobs of all queues of the node's cluster in the same way. */
  '/jobs': answer({
    cluster_id: text,
    jobs: list(record({ queue_name: text, ...jobRow.properties })),
    is_partial: flag,
    page: record({ limit: count, next_cursor: nullable(text) }),
  }),
  /** `is_in_development` says whether an operator can send a test event. */
  '/workflow-events': answer({
    cluster_id: text,
    is_in_development: flag,
    ...eventsReport.properties,
  }),
  '/queues/{cluster}/{name}/job-counts': answer({
    ...jobCounts.properties,
    missing: nullable(text),
  }),
  '/queues/{cluster}/{name}/jobs/{id}': answer({ job: jobDetail }),
  '/queues/{cluster}/{name}/jobs/{id}/output': answer(jobOutput.properties),
  '/calls': answer({ calls: list(callRow), known_since: time, ...gapFields, page }),
  '/timelines/{id}': answer({
    id: text,
    trace_id: nullable(text),
    spans: list(callSpan),
    call: nullable(callRow),
    // Only a whole trace has the next four members.
    /** The outermost work. */
    work: optional(tracedWork),
    /** The same work at about that time, when it went well. */
    good: optional(tracedWork),
    /** Other traces that have this id, such as jobs of other queues. */
    others: optional(list(tracedWork)),
    lines: optional(list(fabricLogLine)),
    ...missingFields,
  }),
  '/traces': answer({ ...traceList.properties }),
  '/traces/tap': answer({ ...tappedWork.properties }),
  '/events/history': answer({ changes: list(change), known_since: time, page }),
  '/audit': answer({ records: list(auditRecord), asked: count, answered: count, page }),
  '/audit/{id}/revert': answer({ ...actionResult }),
  '/tokens': answer({ tokens: list(tokenRow), asked: count, answered: count, page }),
  /** `connected` counts all clients that match the query, even if a node has more than it lists. */
  '/clients': answer({
    clients: list(clientRow),
    connected: count,
    asked: count,
    answered: count,
    page,
  }),
  '/metrics/timeline': answer({ timeline }),
  '/workers': answer({ workers: list(workerRow) }),
  '/profiles': answer({ profile }),
  '/profiles/{id}': answer({ profile }),
  '/work': answer({ ...workRange, work: list(workSummary) }),
  '/work/series': answer({ ...workSeries.properties }),
  '/work/graph': answer({ ...workRange, edges: list(workEdge), map: optional(systemMap) }),
  '/work/changes': answer({ ...workCoverage, ...gapFields, changes: list(listedChange) }),
  '/work/open': answer({
    ...workCoverage,
    open: list(openWorkRow),
    /** The number of younger rows that are left out. */
    omitted: count,
    /** Whether a node or the database did not answer. */
    is_partial: flag,
  }),
  '/work/resources': answer({ ...workCoverage, ...gapFields, resources: list(resourceRow) }),
  '/investigation': answer({ ...investigation.properties }),
  '/release': answer({ ...releaseCheck.properties }),
  '/work/moment': answer({ ...workMoment.properties }),
} as const

export type ManagementPath = keyof typeof managementAnswers
export type ManagementAnswer<P extends ManagementPath> = P extends '/nodes?as=columns'
  ? ManagementColumns
  : ReadOnly<(typeof managementAnswers)[P]>

/**
 * The list of nodes in columnar form, with one array per member. It is half the size of the row
 * form.
 */
export interface ManagementColumns {
  readonly request_id: string
  readonly observed_at: number
  readonly columns: NodeColumns
  readonly page: ManagementPage
}
export type NodeColumns = { readonly [K in keyof Row]: readonly Row[K][] }
type Row = ReadOnly<typeof nodeRow>

/** The common prefix of all management API paths. */
export const MANAGEMENT_ROOT = '/mgmt/v1'
