/** Which body answers which path below `/mgmt/v1`. */
import type { TSchema } from 'typebox'
import { linkStateBody } from './link-state.ts'
import {
  auditRecord,
  callRow,
  callSpan,
  change,
  clusterEdge,
  clusterRow,
  drainState,
  fabricHealth,
  functionRow,
  linkStateEntry,
  nodeDetail,
  nodeRow,
  problem,
  queueDetail,
  queueRow,
  resolution,
  routeAnswer,
  systemPage,
  timeline,
  topicRow,
  whoami,
} from './management.ts'
import { actionResult, offeredAction, REFUSAL_REASONS } from './management-actions.ts'
import { clientRow } from './management-clients.ts'
import { healthOf } from './management-health.ts'
import { deadLetterGroup, deadLetterRow, messageRow } from './management-messages.ts'
import { nodeSettings, settingDifference } from './management-settings.ts'
import { silence } from './management-silences.ts'
import { tokenRow } from './management-tokens.ts'
import {
  anything,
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
import { nodeLog } from './monitoring-tools.ts'

const envelope = { request_id: text, observed_at: time }
const answer = <P extends Record<string, TSchema>>(members: P) =>
  record({ ...envelope, ...members })

/**
 * Of every list. `next_cursor` goes on where the page ends, also when something has changed since.
 */
const page = record({ limit: count, next_cursor: nullable(text), total: count })
export type ManagementPage = ReadOnly<typeof page>

const columns = record(
  Object.fromEntries(
    Object.entries(nodeRow.properties).map(([name, member]) => [name, list(member as TSchema)]),
  ),
)

/** What went wrong, with the HTTP status beside it. */
const managementError = answer({
  error: record({
    /**
     * `invalid_request`, `unauthenticated`, `forbidden`, `not_found`, `rate_limited`,
     * `unavailable`, …
     */
    code: text,
    /** What, where, and what to do. */
    message: text,
    /** `force_needed`: others need the node, and an admin can act all the same with `force`. */
    reason: optional(oneOf(REFUSAL_REASONS)),
    /** `suggestions` for a name that is not known. */
    details: optional(mapOf(anything)),
  }),
})
export type ManagementError = ReadOnly<typeof managementError>

export const managementAnswers = {
  '/whoami': answer({ ...whoami.properties }),
  '/session': answer({ ...whoami.properties }),
  '/session/code': answer({ code: text, life_seconds: count }),
  /** All that last, the worst first, and with `state=over` those of the last 24 hours. */
  '/problems': answer({ health: fabricHealth, problems: list(problem), page }),
  '/problems/{id}': answer({ problem }),
  '/problems/{id}/acknowledge': answer({ problem }),
  /** `nodes_pending`: those that have not said yet whether something is wrong. */
  '/health': answer({
    fabric: healthOf,
    clusters: list(healthOf),
    nodes: list(healthOf),
    nodes_pending: count,
    page,
  }),
  /** Those that run; the one that ends first comes first. */
  '/silences': answer({ silences: list(silence) }),
  '/nodes': answer({ nodes: list(nodeRow), page }),
  '/nodes?as=columns': answer({ columns, page }),
  /** `debug` where it is asked for: null if the node does not answer. */
  '/nodes/{id}': answer({ node: nodeDetail, debug: optional(anything) }),
  '/nodes/{id}/log': answer({ log: nodeLog }),
  '/nodes/{id}/settings': answer({ settings: nodeSettings }),
  /** `unknown`: nodes that do not answer, or run an older version. */
  '/settings/differences': answer({ differences: list(settingDifference), unknown: list(text) }),
  /** `accepted`: something still runs there. */
  '/node/{id}/drain': answer({
    ...actionResult,
    details: record({ node_id: optional(text), drain: optional(nullable(drainState)) }),
  }),
  /** What the asker may do, by subject. */
  '/actions': answer({ actions: list(offeredAction) }),
  '/{subject}/{id}/{action}': answer({ ...actionResult }),
  '/topology': answer({ clusters: list(clusterRow), edges: list(clusterEdge), page }),
  /** One for each cluster but the own. */
  '/routes': answer({ routes: list(routeAnswer), page }),
  /** Null: link-state routing is off. */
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
  /** Also a member named after the type: the rows of what a system lists. */
  '/catalog': answer({ asked: count, answered: count, page }),
  '/systems': answer({ systems: list(systemPage) }),
  '/queues/{cluster}/{name}': answer({ queue: queueDetail }),
  /** Those that wait, in the order of delivery. */
  '/queues/{cluster}/{name}/messages': answer({ messages: list(messageRow), page }),
  /** The oldest first. `errors` are those of all, whatever is asked for. */
  '/queues/{cluster}/{name}/dead-letters': answer({
    dead_letters: list(deadLetterRow),
    errors: list(deadLetterGroup),
    page,
  }),
  '/calls': answer({ calls: list(callRow), known_since: time, page }),
  '/timelines/{id}': answer({
    id: text,
    trace_id: nullable(text),
    spans: list(callSpan),
    call: nullable(callRow),
  }),
  '/events/history': answer({ changes: list(change), known_since: time, page }),
  '/audit': answer({ records: list(auditRecord), asked: count, answered: count, page }),
  '/audit/{id}/revert': answer({ ...actionResult }),
  '/tokens': answer({ tokens: list(tokenRow), asked: count, answered: count, page }),
  /** `connected`: all that were asked for, also where a node has more than it lists. */
  '/clients': answer({
    clients: list(clientRow),
    connected: count,
    asked: count,
    answered: count,
    page,
  }),
  '/metrics/timeline': answer({ timeline }),
} as const

export type ManagementPath = keyof typeof managementAnswers
export type ManagementAnswer<P extends ManagementPath> = P extends '/nodes?as=columns'
  ? ManagementColumns
  : ReadOnly<(typeof managementAnswers)[P]>

/** The list of nodes, member by member: half the size of the rows. */
export interface ManagementColumns {
  readonly request_id: string
  readonly observed_at: number
  readonly columns: NodeColumns
  readonly page: ManagementPage
}
export type NodeColumns = { readonly [K in keyof Row]: readonly Row[K][] }
type Row = ReadOnly<typeof nodeRow>

/** Where all these paths begin. */
export const MANAGEMENT_ROOT = '/mgmt/v1'
