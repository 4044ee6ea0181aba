/**
 * What a node knows of the whole fabric, as the dashboard and other tools read it below `/mgmt/v1`.
 *
 * Every answer has a `request_id` and `observed_at`. Times are Unix seconds. Null is "not known",
 * never zero: a Python node reports no numbers, and a node that has just started knows nothing of
 * yesterday. Names come from other nodes, so readers show them as text only; commands are ready to
 * be run, and quoted. management-answers.ts says which record answers which path, and
 * management-events.ts what the stream sends.
 */
import { actionCall } from './management-actions.ts'
import { silence } from './management-silences.ts'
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

// ── Nodes
// ───────────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Of nodes and clusters. `unavailable`: gone without a goodbye, or out of reach. `drained`: takes
 * no new work, on purpose.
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
const managedStatus = oneOf(MANAGED_STATUSES)

/**
 * The numbers that each node sends with its sign of life: at most half a minute old. All null for a
 * node that sends none.
 */
export const vitals = record({
  calls_per_second: nullable(amount),
  failed_percent: nullable(amount),
  p95_ms: nullable(amount),
  /** p99 of the event loop's delay. */
  loop_delay_ms: nullable(amount),
  /** Of one core: 100 is one core in use. */
  cpu_percent: nullable(amount),
  memory_bytes: nullable(amount),
  /** In all queues of the node, without those whose delay has not ended. */
  messages_waiting: nullable(count),
  started_at: nullable(time),
})
export type Vitals = ReadOnly<typeof vitals>

/**
 * A row of the list of nodes. With `as=columns` the answer has one array for each of these members,
 * in the same order.
 */
export const nodeRow = record({
  /** Its URL. */
  node_id: text,
  /** Its `name` setting; the host and port where it announces none. */
  name: text,
  cluster_id: text,
  region: nullable(text),
  status: managedStatus,
  /**
   * Why it is not healthy, in a few words: `gone since 02:41` is for the reader to write, `gone`
   * stands here. Empty when healthy.
   */
  reason: text,
  /** The worst problem about it. */
  problem_id: nullable(text),
  /** Of the software; null for Python nodes. */
  version: nullable(text),
  /** When it last showed a sign of life. */
  last_seen: time,
  /** When its vitals were taken; null without any. */
  observed_at: nullable(time),
  ...vitals.properties,
})
export type NodeRow = ReadOnly<typeof nodeRow>

/** A kind of work that a node did, and who does it now. */
const nodeWork = record({
  /** `function`, `queue`, `topic`, or the namespace of what a further system of the node offers. */
  kind: text,
  name: text,
  version: nullable(text),
  /** Nodes that have it too. */
  others: list(text),
  /** How many there are in all: `others` names the first. */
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
  /** Why it is down. Empty when up. */
  reason: text,
})
export type NodeLink = ReadOnly<typeof nodeLink>

/** Something that was seen at a moment: `eu-pay-01: failure detection found it dead`. */
export const sighting = record({ at: nullable(time), by: text, text })
export type Sighting = ReadOnly<typeof sighting>

/** Of a node that was taken out of service, until it is taken back or starts again. */
export const drainState = record({
  since: time,
  /** What has to end before it can stop without loss. */
  left: list(record({ what: text, count })),
  /** Clients that are connected to it. */
  clients: count,
  /** Once nothing is left it ends, and is started again. */
  restarting: optional(flag),
})
export type DrainState = ReadOnly<typeof drainState>

export const nodeDetail = record({
  ...nodeRow.properties,
  /** False: it does not answer, and this is what the node asked knows of it. */
  answers: flag,
  capabilities: list(text),
  resources: list(text),
  tags: list(text),
  urls: list(text),
  monitoring_url: nullable(text),
  /** Null: it takes work, or does not answer. */
  drain: nullable(drainState),
  links: list(nodeLink),
  work: list(nodeWork),
  /** What its further systems count: `/metrics/timeline` knows them by these names, too. */
  metrics: list(text),
  /** Oldest first: for a node that is gone, what the others saw. */
  sightings: list(sighting),
  /** Of a node that is gone: what it reported last, and when. */
  last_report: optional(record({ observed_at: time, ...vitals.properties })),
  /** Runs and explains, ready to copy. */
  commands: list(text),
})
export type NodeDetail = ReadOnly<typeof nodeDetail>

// ── Problems
// ────────────────────────────────────────────────────────────────────────────────────────────────────────────

export const PROBLEM_SEVERITIES = ['critical', 'warning', 'info'] as const
export type ProblemSeverity = (typeof PROBLEM_SEVERITIES)[number]

/** A part of a sentence that names something with a page of its own. */
export const subject = record({
  kind: oneOf(['node', 'cluster', 'function', 'topic', 'queue', 'call'] as const),
  /** What the page is found by: a node's URL, `CLUSTER/NAME` for a queue, else the name. */
  id: text,
  /** As it stands in the sentence. */
  text,
})
export type Subject = ReadOnly<typeof subject>

/** What a problem brings about. */
export const consequence = record({ code: text, summary: text, subjects: list(subject) })

export const acknowledgement = record({
  at: time,
  /** The token that was shown and where from, or the machine. */
  by: text,
  /** What they want others to know. */
  note: optional(text),
  /**
   * When the problem counts as new again. Absent: it is acknowledged until it is over or gets
   * worse.
   */
  until: optional(time),
})
export type Acknowledgement = ReadOnly<typeof acknowledgement>

/** One fault, whoever saw it. The same words and codes as `mpreg doctor`. */
export const problem = record({
  /**
   * The same for as long as it lasts, at every node: from its code, its subject and when it began.
   */
  id: text,
  code: text,
  severity: oneOf(PROBLEM_SEVERITIES),
  /** One sentence. */
  summary: text,
  /** What to do, in one sentence. */
  remedy: text,
  /** Shows more, or does it. May be empty. */
  command: text,
  /**
   * Whose machine the command is for: a node, or the address of a client. Absent: it does the same
   * on any.
   */
  machine: optional(text),
  /**
   * What it is about: a peer, a function, a queue. Absent: the node is of a version that does not
   * report it.
   */
  subject: optional(text),
  subjects: list(subject),
  /** When it was first seen. */
  since: time,
  /** When it was last confirmed. */
  last_at: time,
  /** When it was over; null while it lasts. */
  until: nullable(time),
  /** Nodes it is about. */
  nodes: list(text),
  nodes_count: count,
  /** What was seen, each line by one node. */
  evidence: list(text),
  /** What it brings about: faults that would be problems of their own without it. */
  consequences: list(consequence),
  acknowledged: nullable(acknowledgement),
  /** The planned work that it belongs to: it notifies nobody. Absent: none. */
  silenced: optional(silence),
})
export type Problem = ReadOnly<typeof problem>

export const fabricHealth = record({
  /** The worst of its problems; `info` does not count. */
  status: oneOf(['healthy', 'warning', 'critical'] as const),
  /** Since when it has had that status, as far as the node asked can know. */
  since: time,
  /** The node asked has watched since then: before that, nothing is known. */
  known_since: time,
  critical: count,
  warnings: count,
  nodes: count,
  /** Nodes that do their work. */
  nodes_healthy: count,
  /**
   * Nodes that are there and have not said yet whether something is wrong, the node asked included.
   * Above 0, an empty list of problems does not mean that all is well. Absent: the node is of a
   * version that does not count them.
   */
  nodes_pending: optional(count),
  /** The last problem that is over. */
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

/** A link between two clusters; it stands once, in the order of the alphabet. */
export const clusterEdge = record({
  source_cluster: text,
  target_cluster: text,
  status: oneOf(['up', 'down'] as const),
  latency_ms: nullable(amount),
  /** When a lost link broke. */
  since: nullable(time),
  /** `link`: the node asked has one itself. `route`: another cluster announced it. */
  known_by: oneOf(['link', 'route', 'link_state'] as const),
})
export type ClusterEdge = ReadOnly<typeof clusterEdge>

const routeOption = record({
  path: list(text),
  hops: count,
  latency_ms: nullable(amount),
  chosen: flag,
  /** Why it was chosen, or was not. */
  reason: text,
})
export type RouteOption = ReadOnly<typeof routeOption>

/** The way from one cluster to another, and the ways not taken. */
export const routeAnswer = record({
  from: text,
  to: text,
  /** Null: there is no way. */
  path: nullable(list(text)),
  /** One sentence. */
  reason: text,
  /**
   * The node whose view this is; another one than that of `from` where that cluster could not be
   * asked.
   */
  seen_by: text,
  options: list(routeOption),
  commands: list(text),
})
export type RouteAnswer = ReadOnly<typeof routeAnswer>

/** What one node reports of the links of its cluster: an entry of the link-state database. */
export const linkStateEntry = record({
  /** The cluster whose links these are. */
  origin: text,
  area: nullable(text),
  /** The node that reports them. */
  creator: text,
  sequence: count,
  /** By the clock of that node. */
  advertised_at: time,
  neighbors: list(record({ cluster_id: text, latency_ms: amount })),
})
export type LinkStateEntry = ReadOnly<typeof linkStateEntry>

// ── Functions and topics
// ────────────────────────────────────────────────────────────────────────────────────────────────

export const functionRow = record({
  name: text,
  /** Highest first. */
  versions: list(text),
  nodes: count,
  clusters: list(text),
  /** Healthy only if a node can run it and its calls succeed. */
  status: managedStatus,
  /** Of the nodes that could be asked: see `asked`. */
  calls_per_second: nullable(amount),
  failed_percent: nullable(amount),
  p95_ms: nullable(amount),
  /** Calls in the last hour that no node took. */
  refused: count,
  resources: list(text),
  /** One sentence by whoever registered it. */
  doc: text,
  /**
   * The last time it threw, within the hour, and where that was. Errors that blame the caller do
   * not count.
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

/** Nodes that are alike in what speaks for and against them. */
const candidateGroup = record({
  /** The first few. */
  nodes: list(record({ node_id: text, name: text, cluster_id: text })),
  count,
  qualifies: flag,
  chosen: flag,
  reasons: list(record({ code: text, text })),
  facts: mapOf(anything),
})
export type CandidateGroup = ReadOnly<typeof candidateGroup>

/** Calls that were refused for one reason. */
const refusalRow = record({
  code: text,
  text,
  count,
  /** Null: before it was written down who called. */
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
 * Where a call, a publication or a message would go from here, or an entry of the cache is, and
 * why: what `mpreg explain` says.
 */
export const resolution = record({
  /** `function`, `topic`, `queue`, or what another system explains. */
  kind: text,
  name: text,
  verdict: text,
  /** One sentence. */
  reason: text,
  since: nullable(time),
  /** The chosen one first, then those that would do, then the others. */
  candidates: list(candidateGroup),
  callers: list(callerRow),
  refusals: list(refusalRow),
  /**
   * What it is judged by, and what was done: the latest last. Absent: nothing but the candidates.
   */
  evidence: optional(list(record({ what: text, at: nullable(time), text }))),
  commands: list(text),
})
export type Resolution = ReadOnly<typeof resolution>

// ── Queues
// ──────────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * What happens in a queue. `stuck`: its messages are not handled, for the reason in `summary`.
 * `full`: it rejects messages. `growing`: it fills faster than it drains. `later`: all messages
 * wait for their time.
 */
const QUEUE_VERDICTS = [
  'idle',
  'steady',
  'draining',
  'growing',
  'later',
  'paused',
  'stuck',
  'full',
  'unavailable',
] as const
export type QueueVerdict = (typeof QUEUE_VERDICTS)[number]

export const queueRow = record({
  name: text,
  cluster_id: text,
  /** Nodes that have it: several where they share it. */
  nodes: list(text),
  /**
   * As bad as its worst problem. `drained`: its messages wait on purpose, for a paused queue or a
   * consumer that comes at times.
   */
  status: managedStatus,
  verdict: oneOf(QUEUE_VERDICTS),
  /** The verdict in words: `empty in 50 s`. */
  summary: text,
  /** By an operator. Absent: from a node of an older version. */
  paused: optional(flag),
  since: nullable(time),
  waiting: count,
  waiting_max: count,
  /** Of the waiting ones: their delay has not ended. */
  delayed: count,
  in_flight: count,
  consumers: count,
  sent_per_second: nullable(amount),
  acknowledged_per_second: nullable(amount),
  /** When the message that waits longest was sent. */
  oldest_at: nullable(time),
  dead_letters: count,
  /** When it will be full, or empty, if all goes on as in the last minutes. */
  full_at: nullable(time),
  empty_at: nullable(time),
  problem_id: nullable(text),
})
export type QueueRow = ReadOnly<typeof queueRow>

export const queueDetail = record({
  ...queueRow.properties,
  /** Those that are gone stay for a while. */
  consumer_list: list(
    record({
      id: text,
      node_id: text,
      node_name: text,
      status: oneOf(['here', 'gone'] as const),
      in_flight: count,
      /** When it last asked for messages; null: it has them sent. */
      last_at: nullable(time),
      /**
       * Its program, process and machine, as in `mailer 4711 on host-3`; null: it did not say.
       * Nodes of older releases leave out this and what follows.
       */
      program: optional(nullable(text)),
      /** Of its machine; null: not known, as where it is connected to another node. */
      address: optional(nullable(text)),
      /** Null: it has acknowledged nothing yet, or the node does not know. */
      last_acknowledged_at: optional(nullable(time)),
      /** When it got the first of the messages that it has; null: it has none. */
      holding_since: optional(nullable(time)),
    }),
  ),
  /** The reason is the error that their consumer reported, if it did. */
  dead_letters_by_reason: list(record({ reason: text, count, last_at: time })),
  /**
   * Waiting messages that a limit holds, and the keys with the most. Absent: the queue has no
   * limits for each key.
   */
  held_by_key: optional(
    record({ messages: count, keys: list(record({ key: text, messages: count, limit: text })) }),
  ),
  /**
   * Jobs that wait for other jobs: the oldest, each with the first job that it waits for. Absent:
   * there are none.
   */
  blocked_jobs: optional(
    record({
      count,
      oldest: list(
        record({
          job_id: text,
          /** Null: all have completed, and the queue has not accepted the job yet. */
          waits_for: nullable(record({ queue_name: text, job_id: text })),
          /** Jobs that have not completed. */
          open: count,
        }),
      ),
    }),
  ),
  /** As `queue_info` answers it. */
  config: mapOf(anything),
  commands: list(text),
})
export type QueueDetail = ReadOnly<typeof queueDetail>

// ── Other systems
// ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** A row of what a system shows, besides the columns that it declares. */
export interface SystemRow {
  readonly node_id: string
  /** Of the node, unless the row has one of its own. */
  readonly name: string
  readonly cluster_id: string
  /** Rows with the same are one, whichever nodes have them. */
  readonly id?: string
  /** Whether somebody has to look at it. */
  readonly mark?: 'ok' | 'info' | 'warning' | 'critical'
  readonly [column: string]: unknown
}

const systemTable = record({
  /** For `/catalog?type=`. */
  type: text,
  title: text,
  /** What a row is, in the singular. */
  row: text,
  /**
   * By importance, each with a description. Units are part of the names: `used_bytes`,
   * `reads_per_second`.
   */
  columns: mapOf(text),
  /** Stands in place of an empty table. */
  none: text,
  /** Null: its rows have no explanations. */
  explain: nullable(
    record({
      /** For `/routes/resolve?KIND=`. */
      kind: text,
      /** What the name is that of. */
      subject: text,
      question: text,
      /** Of a name. */
      example: text,
    }),
  ),
})
export type SystemTable = ReadOnly<typeof systemTable>

/**
 * What a system of the nodes shows of itself: tables, charts and explanations, declared by its
 * definition.
 */
export const systemPage = record({
  name: text,
  /** Below `/ui/`. */
  path: text,
  title: text,
  about: text,
  /** Whether any node known here has it. */
  in_use: flag,
  /** How to get it. */
  where_none: text,
  /** Of the problems that it can have. */
  codes: list(text),
  tables: list(systemTable),
  /** For `/metrics/timeline?scope=system:NAME&metric=`. */
  charts: list(record({ metric: text, title: text })),
})
export type SystemPage = ReadOnly<typeof systemPage>

// ── Calls, changes, charts
// ──────────────────────────────────────────────────────────────────────────────────────────────

export const CALL_OUTCOMES = ['refused', 'failed', 'slow'] as const
export type CallOutcomeKind = (typeof CALL_OUTCOMES)[number]

export const callRow = record({
  /** Of the request: `/timelines/{id}` has its story. */
  id: text,
  trace_id: nullable(text),
  at: time,
  function: text,
  caller: text,
  /** Where it ran; null: nowhere. */
  node_id: nullable(text),
  outcome: oneOf(CALL_OUTCOMES),
  duration_ms: nullable(amount),
  /** The error, or what took the time. */
  reason: text,
})
export type CallRow = ReadOnly<typeof callRow>

/** A stretch of a call's time on one node. */
export const callSpan = record({
  node_id: text,
  node_name: text,
  name: text,
  started_at: time,
  duration_ms: amount,
  /** How deep it lies in the call. */
  depth: count,
  error: text,
})
export type CallSpan = ReadOnly<typeof callSpan>

/** Of records of actions. */
const actionMembers = {
  /** As `GET /actions` lists it: `queue.purge`. */
  action: optional(text),
  /** Why somebody did it, in his own words. */
  reason: optional(nullable(text)),
  /** What takes it back, ready to be sent; null: nothing does. */
  undo_call: optional(nullable(actionCall)),
  /** Of the thing that the action was done to, as paths have it. */
  target: optional(text),
  /** The record of whoever has taken it back; absent: nobody has. */
  taken_back: optional(record({ id: text, at: time, actor: text })),
} as const

/** What the fabric did, or somebody did to it. */
export const change = record({
  event_id: text,
  type: text,
  at: time,
  /** One sentence. */
  text,
  subjects: list(subject),
  cluster_id: nullable(text),
  node_id: nullable(text),
  /** How many alike are this one: `30 nodes were restarted`. */
  count,
  /** Null: the fabric itself. */
  actor: nullable(text),
  /** Takes it back. */
  undo: nullable(text),
  /** The problem that began within five minutes after it. */
  problem_id: nullable(text),
  ...actionMembers,
})
export type Change = ReadOnly<typeof change>

export const AUDIT_OUTCOMES = ['done', 'refused'] as const
export type AuditOutcome = (typeof AUDIT_OUTCOMES)[number]

/** What somebody changed, or tried to. */
export const auditRecord = record({
  id: text,
  at: time,
  actor: text,
  /** Empty: the node itself. */
  address: text,
  /** The node that passed it on; null: it was made at `node_id`. */
  through: nullable(text),
  outcome: oneOf(AUDIT_OUTCOMES),
  /** One sentence. */
  text,
  subjects: list(subject),
  cluster_id: nullable(text),
  /** Where it was recorded. */
  node_id: text,
  /** Takes it back. */
  undo: nullable(text),
  /** Id of the record of what it took back. */
  reverts: optional(text),
  ...actionMembers,
})
export type AuditRecord = ReadOnly<typeof auditRecord>

/** Series on one time axis. */
export const timeline = record({
  /** `fabric`, `cluster:ID`, `node:ID`, `queue:CLUSTER/NAME` or `system:NAME`. */
  scope: text,
  /** Nothing is known before. */
  known_since: time,
  step_seconds: amount,
  times: list(time),
  /** As long as `times`; null is a gap. */
  series: mapOf(list(nullable(amount))),
})
export type Timeline = ReadOnly<typeof timeline>

/**
 * What `/metrics/timeline` can be asked for, besides the `metrics` of a node. The first four know
 * every scope but `queue`.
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

// ── Who asks
// ────────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Each may what those before it may. */
export const MANAGEMENT_ROLES = ['reader', 'operator', 'admin'] as const
export type ManagementRole = (typeof MANAGEMENT_ROLES)[number]

export const whoami = record({
  actor: text,
  /** Of the holder of `monitoring_token`: `operator`, with the permissions of an admin. */
  role: oneOf(MANAGEMENT_ROLES),
  /** `read`, `read_changes`, `acknowledge`, `drain`, … */
  permissions: list(text),
  /**
   * To be sent as `X-CSRF-Token` with whatever changes something; null where a cookie does not say
   * who asks.
   */
  csrf_token: nullable(text),
  /** The node that is asked. */
  node: record({ node_id: text, name: text, cluster_id: text, version: text }),
  /**
   * Of nodes that it is linked to: where their monitoring services listen, for when this one does
   * not answer.
   */
  pages: optional(list(record({ name: text, url: text }))),
  /** Whether nodes can be changed at all here: `mgmt_enabled`. */
  changes_enabled: flag,
  /**
   * The node has a token: whoever signs in with it may do more. Absent: from a node of another
   * version.
   */
  can_sign_in: optional(flag),
})
export type Whoami = ReadOnly<typeof whoami>
