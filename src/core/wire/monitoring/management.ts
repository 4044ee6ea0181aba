/**
 * A node's view of the whole fabric, as the dashboard and other tools read it under `/mgmt/v1`.
 *
 * Every response has a `request_id` and an `observed_at`. Times are in Unix seconds. Null means
 * "unknown", never zero: a Python node reports no metrics, and a node that has just started has no
 * history. Names come from other nodes, so clients must display them as plain text only. Commands
 * are already quoted and ready to run. management-answers.ts maps each path to its response record,
 * and management-events.ts describes the event stream.
 */

import { silence } from './management-silences.ts'
import { waitChain } from './management-waits.ts'
import {
  amount,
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
import { SEVERITIES } from './problem-rank.ts'

// ── Nodes
// ───────────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The statuses of nodes and clusters. `unavailable` means unreachable, or down without an orderly
 * shutdown. `drained` means deliberately taking no new work.
 */
export const MANAGED_STATUSES = [
  'healthy',
  'degraded',
  'critical',
  'unavailable',
  'drained',
  'detached',
] as const
export type ManagedStatus = (typeof MANAGED_STATUSES)[number]
export const managedStatus = oneOf(MANAGED_STATUSES)

/**
 * The metrics that each node sends with its heartbeat. They are at most half a minute old. All of
 * them are null for a node that sends none.
 */
export const vitals = record({
  calls_per_second: nullable(amount),
  failed_percent: nullable(amount),
  p95_ms: nullable(amount),
  /** The 99th percentile of the event loop delay. */
  loop_delay_ms: nullable(amount),
  /** CPU use as a percentage of one core, so 100 means one fully used core. */
  cpu_percent: nullable(amount),
  memory_bytes: nullable(amount),
  /**
   * The number of messages waiting in all queues of the node, excluding those that are still
   * delayed.
   */
  messages_waiting: nullable(count),
  started_at: nullable(time),
})
export type Vitals = ReadOnly<typeof vitals>

/**
 * A row in the list of nodes. With `as=columns`, the response instead has one array for each of
 * these members, all in the same node order.
 */
export const nodeRow = record({
  /** The node's URL. */
  node_id: text,
  /** The node's `name` setting, or its host and port if it announces no name. */
  name: text,
  cluster_id: text,
  region: nullable(text),
  status: managedStatus,
  /**
   * Why the node is not healthy, in a few words, or an empty string if it is healthy. The text has
   * no times: it says `gone`, and the client may expand that to `gone since 02:41`.
   */
  reason: text,
  /** The id of the worst problem that concerns the node. */
  problem_id: nullable(text),
  /** The node's software version, or null for a Python node. */
  version: nullable(text),
  /** The release of the application that runs the node, if it names one. */
  release: optional(nullable(text)),
  /** The service that the node is an instance of, or null if it names none. */
  service: optional(nullable(text)),
  /** Whether `messages_waiting` counts queues that the whole cluster shares. */
  shares_queues: optional(flag),
  /** When the node was last seen alive. */
  last_seen: time,
  /** When the node's vitals were measured, or null if it has reported none. */
  observed_at: nullable(time),
  ...vitals.properties,
})
export type NodeRow = ReadOnly<typeof nodeRow>

/** A kind of work that a node has handled, and the other nodes that can handle it now. */
const nodeWork = record({
  /**
   * `function`, `queue`, `topic`, or the namespace of a resource that another system of the node
   * offers.
   */
  kind: text,
  name: text,
  version: nullable(text),
  /** The other nodes that also offer it. */
  others: list(text),
  /** The total number of other nodes. `others` lists only the first few. */
  others_count: count,
})
export type NodeWork = ReadOnly<typeof nodeWork>

const nodeLink = record({
  node_id: text,
  name: text,
  cluster_id: text,
  status: oneOf(['up', 'down', 'dialing'] as const),
  direction: nullable(oneOf(['dialed', 'accepted', 'both'] as const)),
  since: nullable(time),
  round_trip_ms: nullable(amount),
  /** Why the link is down, or an empty string if it is up. */
  reason: text,
})
export type NodeLink = ReadOnly<typeof nodeLink>

/**
 * An observation that a node made at some time, such as `eu-pay-01: failure detection found it
 * dead`.
 */
export const sighting = record({ at: nullable(time), by: text, text })
export type Sighting = ReadOnly<typeof sighting>

/**
 * The state of a node that has been taken out of service. It applies until the node is put back
 * into service or restarts.
 */
export const drainState = record({
  since: time,
  /** The work that must finish before the node can stop without loss. */
  left: list(record({ what: text, count })),
  /** The number of clients connected to the node. */
  clients: count,
  /** If true, the node restarts once no work is left. */
  restarting: optional(flag),
})
export type DrainState = ReadOnly<typeof drainState>

export const nodeDetail = record({
  ...nodeRow.properties,
  /**
   * Whether the node answers. If it does not, this record contains what the queried node knows
   * about it.
   */
  answers: flag,
  /**
   * Whether the node has announced that it measures its work, so that `/work` has numbers for it.
   */
  measures_work: flag,
  capabilities: list(text),
  resources: list(text),
  tags: list(text),
  urls: list(text),
  monitoring_url: nullable(text),
  /** The drain state, or null if the node accepts work or does not answer. */
  drain: nullable(drainState),
  links: list(nodeLink),
  work: list(nodeWork),
  /**
   * The names of the metrics of the node's additional systems. `/metrics/timeline` accepts these
   * names too.
   */
  metrics: list(text),
  /** For a node that is down, what the other nodes observed, oldest first. */
  sightings: list(sighting),
  /** For a node that is down, the last vitals that it reported and their time. */
  last_report: optional(record({ observed_at: time, ...vitals.properties })),
  /** Suggested CLI commands for this node, ready to copy. */
  commands: list(text),
})
export type NodeDetail = ReadOnly<typeof nodeDetail>

// ── Problems
// ────────────────────────────────────────────────────────────────────────────────────────────────────────────

export const PROBLEM_SEVERITIES = SEVERITIES
export type ProblemSeverity = (typeof PROBLEM_SEVERITIES)[number]

/** A part of a sentence that names a resource with its own dashboard page. */
export const subject = record({
  kind: oneOf(['node', 'cluster', 'function', 'topic', 'queue', 'call'] as const),
  /**
   * The id of the resource's page: the URL for a node, `CLUSTER/NAME` for a queue, and otherwise
   * the name.
   */
  id: text,
  /** The text as it appears in the sentence. */
  text,
})
export type Subject = ReadOnly<typeof subject>

/** The measurements that show a problem. Its command and its page in the dashboard show these. */
const problemWork = record({
  /** A kind of work. Later releases may add kinds. */
  kind: text,
  name: text,
  /** The service of a route. */
  service: optional(text),
  /** The operation that got worse, for kinds that have several. */
  operation: optional(text),
  /** The label by which the work is best split, such as `release` or `reason`. */
  by: optional(text),
  /** By how much the work has become slower, if that is what is wrong. */
  delay_ms: optional(amount),
  /**
   * The seconds that users lose in each second, through this work or its consequences. A failure
   * counts as ten seconds. Problems of one severity are listed by it.
   */
  harm: optional(amount),
  /** Set if the work feeds itself, through the circle that the summary names. */
  is_circle: optional(flag),
  /** Set if the work does not end, because it keeps repeating what the summary names. */
  is_loop: optional(flag),
})
export type ProblemWork = ReadOnly<typeof problemWork>

/** One piece of work on the way from an entry of the system to the origin of a problem. */
const pathStep = record({
  /** A kind of work. Later releases may add kinds. */
  kind: text,
  name: text,
  /** The service that does the work. Stores and outside hosts have none. */
  service: optional(text),
})
export type PathStep = ReadOnly<typeof pathStep>

export const ORIGIN_KINDS = ['work', 'link', 'instance', 'load', 'undecided'] as const

const problemOrigin = record({
  /**
   * - `work`: the last step of the path, by its own code or because it is a store or a host.
   * - `link`: the way between the last two steps.
   * - `instance`: a process in which the last step runs, and which is down or too busy.
   * - `load`: more requests arrive at the first step, and the last one cannot bear them.
   * - `undecided`: the evidence fits several `candidates`.
   */
  is: oneOf(ORIGIN_KINDS),
  /** The place of the fault. For an instance, only its `service` says where that is. */
  step: pathStep,
  candidates: optional(list(pathStep)),
})
export type ProblemOrigin = ReadOnly<typeof problemOrigin>

/** A secondary fault that a problem causes. */
export const consequence = record({
  code: text,
  summary: text,
  subjects: list(subject),
  /** The work that has become worse, if a detector has found that. */
  work: optional(
    record({ kind: text, name: text, service: optional(text), operation: optional(text) }),
  ),
  /** Other measured work that its summary reports to be in trouble. */
  related_work: optional(record({ kind: text, name: text })),
})

export const acknowledgement = record({
  at: time,
  /**
   * Who acknowledged the problem: the token that was presented and the address that it came from,
   * or else the machine.
   */
  by: text,
  /** A note for other operators. */
  note: optional(text),
  /**
   * When the acknowledgement expires and the problem counts as new again. If absent, it lasts until
   * the problem ends or gets worse.
   */
  until: optional(time),
})
export type Acknowledgement = ReadOnly<typeof acknowledgement>

/**
 * One fault, regardless of how many nodes observed it. It uses the same wording and codes as `mpreg
 * doctor`.
 */
export const problem = record({
  /**
   * The id is derived from the problem's code, subject and start time, so it is the same on every
   * node for as long as the problem lasts.
   */
  id: text,
  code: text,
  severity: oneOf(PROBLEM_SEVERITIES),
  /** The worst severity that the problem has had. It is absent if that is `severity`. */
  worst_severity: optional(oneOf(PROBLEM_SEVERITIES)),
  /** What users lose, if `summary` is about a cause that lies deeper. Show it first. */
  impact: optional(text),
  /** A one-sentence description of the problem. */
  summary: text,
  /** What to do, in one sentence. */
  remedy: text,
  /** A CLI command that shows more detail or applies the remedy. It may be empty. */
  command: text,
  /** The command to run first. */
  investigate_command: optional(text),
  /**
   * The machine on which to run the command, given as a node or a client's address. If absent, the
   * command does the same on any machine.
   */
  machine: optional(text),
  /**
   * The peer, function or queue that the problem concerns. It is absent if the node's version does
   * not report it.
   */
  subject: optional(text),
  subjects: list(subject),
  work: optional(problemWork),
  /** Other measured work that the problem reports to be in trouble, such as the database. */
  related_work: optional(record({ kind: text, name: text })),
  /** The work from the most harmed entry down to the fault. Each step uses the next one. */
  path: optional(list(pathStep)),
  /** Where on that path the fault is. */
  origin: optional(problemOrigin),
  /** The id of a profile that names the code at fault. Operators read it at `/profiles/{id}`. */
  profile: optional(text),
  /** The ids of a bad and a good trace of the work, which `/timelines/{id}?whole=true` opens. */
  traces: optional(record({ bad: optional(text), good: optional(text) })),
  /** What the stuck work waited for, and who held that. It is kept after the problem has ended. */
  waits: optional(waitChain),
  /** When the problem was first seen. */
  since: time,
  /** When the problem was last confirmed. */
  last_at: time,
  /** When the problem ended, or null while it is ongoing. */
  until: nullable(time),
  /** The nodes that the problem concerns. */
  nodes: list(text),
  nodes_count: count,
  /** The observations behind the problem. Each line comes from one node. */
  evidence: list(text),
  /** The faults that this problem causes, which would otherwise be listed as separate problems. */
  consequences: list(consequence),
  acknowledged: nullable(acknowledgement),
  /**
   * The silence that covers this problem, if there is one. A silenced problem sends no
   * notifications.
   */
  silenced: optional(silence),
})
export type Problem = ReadOnly<typeof problem>

export const fabricHealth = record({
  /** The severity of the fabric's worst problem, ignoring `info` problems. */
  status: oneOf(['healthy', 'warning', 'critical'] as const),
  /** When the fabric entered this status, as far as the queried node knows. */
  since: time,
  /** When the queried node started observing. Nothing is known about earlier times. */
  known_since: time,
  critical: count,
  warnings: count,
  nodes: count,
  /** The number of nodes that are healthy. */
  nodes_healthy: count,
  /**
   * The number of live nodes, including the queried one, that have not yet reported whether they
   * have problems. While it is above 0, an empty list of problems does not mean that all is well.
   */
  nodes_pending: count,
  /** The problem that ended most recently. */
  last_problem: nullable(problem),
})
export type FabricHealth = ReadOnly<typeof fabricHealth>

// ── Clusters and routes
// ─────────────────────────────────────────────────────────────────────────────────────────────────

export const clusterRow = record({
  cluster_id: text,
  region: nullable(text),
  status: managedStatus,
  reason: text,
  nodes: count,
  nodes_by_status: mapOf(count),
  calls_per_second: nullable(amount),
  failed_percent: nullable(amount),
  p95_ms: nullable(amount),
  messages_waiting: nullable(count),
})
export type ClusterRow = ReadOnly<typeof clusterRow>

/**
 * A link between two clusters. Each link is listed once, with its clusters in alphabetical order.
 */
export const clusterEdge = record({
  source_cluster: text,
  target_cluster: text,
  status: oneOf(['up', 'down'] as const),
  latency_ms: nullable(amount),
  /** For a link that is down, the time when it failed. */
  since: nullable(time),
  /**
   * How the link is known. `link` means that the queried node has such a link itself, and `route`
   * that another cluster announced it.
   */
  known_by: oneOf(['link', 'route', 'link_state'] as const),
})
export type ClusterEdge = ReadOnly<typeof clusterEdge>

const routeOption = record({
  path: list(text),
  hops: count,
  latency_ms: nullable(amount),
  chosen: flag,
  /** Why this route was or was not chosen. */
  reason: text,
})
export type RouteOption = ReadOnly<typeof routeOption>

/** The route from one cluster to another, and the alternatives that were not chosen. */
export const routeAnswer = record({
  from: text,
  to: text,
  /** The chosen path, or null if there is no route. */
  path: nullable(list(text)),
  /** A one-sentence explanation of the result. */
  reason: text,
  /**
   * The node whose view this is. If the `from` cluster could not be queried, it is a node of
   * another cluster.
   */
  seen_by: text,
  options: list(routeOption),
  commands: list(text),
})
export type RouteAnswer = ReadOnly<typeof routeAnswer>

/** An entry in the link-state database: one node's report of its cluster's links. */
export const linkStateEntry = record({
  /** The cluster whose links these are. */
  origin: text,
  area: nullable(text),
  /** The node that reported the links. */
  creator: text,
  sequence: count,
  /** The time of the report, by the reporting node's clock. */
  advertised_at: time,
  neighbors: list(record({ cluster_id: text, latency_ms: amount })),
})
export type LinkStateEntry = ReadOnly<typeof linkStateEntry>

// ── Functions and topics
// ────────────────────────────────────────────────────────────────────────────────────────────────

export const functionRow = record({
  name: text,
  /** The registered versions, highest first. */
  versions: list(text),
  nodes: count,
  clusters: list(text),
  /** The status is healthy only if some node can run the function and its calls succeed. */
  status: managedStatus,
  /** The call metrics cover only the nodes that could be queried (see `asked` in the response). */
  calls_per_second: nullable(amount),
  failed_percent: nullable(amount),
  p95_ms: nullable(amount),
  /** The number of calls in the last hour that no node accepted. */
  refused: count,
  resources: list(text),
  /** The one-sentence description given when the function was registered. */
  doc: text,
  /**
   * The last error that the function threw within the past hour, with its time and node. Errors
   * that blame the caller are not included.
   */
  last_error: optional(nullable(record({ text, at: time, node_id: text }))),
})
export type FunctionRow = ReadOnly<typeof functionRow>

export const topicRow = record({
  pattern: text,
  subscribers: count,
  nodes: count,
  clusters: list(text),
  messages_per_second: nullable(amount),
})
export type TopicRow = ReadOnly<typeof topicRow>

/** A group of candidate nodes that have the same reasons for and against them. */
const candidateGroup = record({
  /** The first few nodes of the group. */
  nodes: list(record({ node_id: text, name: text, cluster_id: text })),
  count,
  qualifies: flag,
  chosen: flag,
  reasons: list(record({ code: text, text })),
  facts: mapOf(anything),
})
export type CandidateGroup = ReadOnly<typeof candidateGroup>

/** A group of calls that were refused for the same reason. */
const refusalRow = record({
  code: text,
  text,
  count,
  /** The caller, or null for refusals from before callers were recorded. */
  caller: nullable(text),
  since: time,
  last_at: time,
})
export type RefusalRow = ReadOnly<typeof refusalRow>

const callerRow = record({
  caller: text,
  node_id: text,
  calls: count,
  failed: count,
  last_at: time,
})
export type CallerRow = ReadOnly<typeof callerRow>

/**
 * Explains where a call, publication or queue message would go from this node, or where a cache
 * entry is, and why. It is what `mpreg explain` shows.
 */
export const resolution = record({
  /** `function`, `topic`, `queue`, or a kind that another system can explain. */
  kind: text,
  name: text,
  verdict: text,
  /** A one-sentence explanation of the verdict. */
  reason: text,
  since: nullable(time),
  /** The candidates: first the chosen one, then those that also qualify, then the rest. */
  candidates: list(candidateGroup),
  callers: list(callerRow),
  refusals: list(refusalRow),
  /**
   * The facts behind the verdict and the actions taken, oldest first. It is absent if the
   * candidates are the only evidence.
   */
  evidence: optional(list(record({ what: text, at: nullable(time), text }))),
  commands: list(text),
})
export type Resolution = ReadOnly<typeof resolution>

// ── Who asks
// ────────────────────────────────────────────────────────────────────────────────────────────────────────────

/** The management roles. Each role has all the permissions of the roles before it. */
export const MANAGEMENT_ROLES = ['reader', 'operator', 'admin'] as const
export type ManagementRole = (typeof MANAGEMENT_ROLES)[number]

export const whoami = record({
  actor: text,
  role: oneOf(MANAGEMENT_ROLES),
  /** The caller's permissions, such as `read`, `read_changes`, `acknowledge` and `operate`. */
  permissions: list(text),
  /**
   * The token to send as `X-CSRF-Token` with every request that changes something. It is null
   * unless the caller is authenticated by a cookie.
   */
  csrf_token: nullable(text),
  /** The node that answered this request. */
  node: record({ node_id: text, name: text, cluster_id: text, version: text }),
  /**
   * The monitoring URLs of the nodes connected to this one, for use when this node does not answer.
   */
  pages: optional(list(record({ name: text, url: text }))),
  /** Whether this node accepts actions that change nodes, as set by `mgmt_enabled`. */
  changes_enabled: flag,
  /** Whether the node has a token with which a user can sign in to get more permissions. */
  can_sign_in: flag,
})
export type Whoami = ReadOnly<typeof whoami>
