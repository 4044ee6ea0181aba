/**
 * The interface that the management API needs from a node: the node's view of the fabric, and
 * queries that it can forward to other nodes.
 *
 * Methods that need only local data return synchronously. A method that returns a promise queries
 * other nodes, and resolves with the answers that arrived in time.
 */
import type { TSchema } from 'typebox'
import type { Cancel, LogLevel } from '../../../core/base/index.ts'
import type {
  AuditRecord,
  CallOutcomeKind,
  CallRow,
  CallSpan,
  Change,
  ClientRow,
  ClusterEdge,
  ClusterRow,
  DeadLetterGroup,
  DeadLetterRow,
  FabricHealth,
  FunctionRow,
  Gaps,
  LinkStateBody,
  LinkStateEntry,
  ManagementEvent,
  MessageRow,
  NodeDetail,
  NodeLog,
  NodeRow,
  NodeSettings,
  OfferedAction,
  Problem,
  QueueDetail,
  QueueRow,
  Resolution,
  RouteAnswer,
  SettingDifference,
  Silence,
  SystemPage,
  SystemRow,
  Timeline,
  TokenRow,
  TopicRow,
  Whoami,
  WorkerRow,
} from '../../../core/wire/index.ts'
import type { Tags } from '../../../jobs/wire/index.ts'
import type { InvestigationViews } from './investigation-views.ts'
import type { JobViews } from './job-views.ts'
import type { FabricLogViews } from './log-views.ts'
import type { ProfileViews } from './profile-views.ts'
import type { TraceViews } from './trace-views.ts'
import type { WorkViews } from './work-views.ts'

export interface ManagementViews {
  readonly problems: ProblemViews
  readonly profiles: ProfileViews
  /** Without this view, `/logs` is not served. */
  readonly logs?: FabricLogViews | undefined
  /** Without this view, `/traces` is not served, and no timeline is whole. */
  readonly traces?: TraceViews | undefined
  /** Returns the workers that have only the database. The one that was called last comes first. */
  workers?(): readonly WorkerRow[]
  readonly work: WorkViews
  readonly investigations: InvestigationViews
  readonly jobs: JobViews
  /**
   * Returns the silences, which suppress notifications during planned work. The one that ends
   * soonest comes first.
   */
  silences(): readonly Silence[]
  /** Returns all nodes, sorted by id. It is called often, so the result is cached for a second. */
  nodes(): readonly NodeRow[]
  /** Resolves with the details of a node, or with undefined if the node is unknown. */
  node(nodeId: string): Promise<NodeDetail | undefined>
  /**
   * Resolves with the data that debugging tools read from a node, or with undefined if the node
   * does not answer.
   */
  debug(nodeId: string): Promise<object | undefined>
  /**
   * Resolves with a node's latest log lines, or with undefined if the node is unknown or does not
   * answer.
   * @throws {RequestRefusal} If the caller may not read them.
   */
  log(nodeId: string, question: NodeLogQuestion): Promise<NodeLog | undefined>
  readonly settings: SettingsViews
  /** Returns all clusters, sorted by id. */
  clusters(): readonly ClusterRow[]
  edges(): readonly ClusterEdge[]
  /**
   * Resolves with the route between two clusters, or with undefined if a cluster is unknown.
   * @param from The source cluster. It defaults to the node's own.
   */
  route(from: string | undefined, to: string): Promise<RouteAnswer | undefined>
  /**
   * Returns the links between clusters as nodes report them, or undefined if link-state routing is
   * off.
   */
  linkState(): LinkStateView | undefined
  /** Resolves with all functions, sorted by name. {@link topics} are sorted the same way. */
  functions(): Promise<Gathered<FunctionRow>>
  topics(): Promise<Gathered<TopicRow>>
  /** Resolves with all queues, sorted by name and then by cluster. */
  queues(): Promise<Gathered<QueueRow>>
  /**
   * Resolves with the details of a queue, or with undefined if it is not found.
   * @param nodeId Selects the node if several have a queue of this name. By default, any of them is
   *   used.
   */
  queue(cluster: string, name: string, nodeId?: string): Promise<QueueDetail | undefined>
  /**
   * Resolves with the first waiting messages of a queue, or with undefined if no node that has the
   * queue answers.
   */
  messages(
    cluster: string,
    name: string,
    limit: number,
    tags?: Tags,
  ): Promise<{ readonly rows: readonly MessageRow[]; readonly total: number } | undefined>
  /**
   * Resolves with one page of a queue's dead letters, or with undefined as {@link messages} does.
   * @param asked The page to fetch. `after` is the `next` value of the previous page.
   */
  deadLetters(
    cluster: string,
    name: string,
    asked: {
      readonly after: string
      readonly error: string | null
      readonly limit: number
      readonly tags?: Tags | undefined
    },
  ): Promise<DeadLetterPage | undefined>
  /** Returns the tables and charts that the systems declare in their definitions. */
  systems(): readonly SystemPage[]
  /** Resolves with the rows of one system table, in no particular order. */
  listed(type: string): Promise<Gathered<SystemRow>>
  /** The kinds of resources that systems can explain. */
  readonly kinds: readonly { readonly kind: string; readonly subject: string }[]
  /**
   * Resolves with a system's explanation of a resource, or with undefined if no node that runs the
   * system answers.
   */
  explained(kind: string, name: string): Promise<Resolution | undefined>
  /** Resolves with where a call or message would go, or with undefined if the name is unknown. */
  resolve(question: ResolveQuestion): Promise<Resolution | undefined>
  /** Resolves with the recorded calls, newest first. */
  calls(
    outcome: CallOutcomeKind | undefined,
  ): Promise<Gaps & { readonly calls: readonly CallRow[]; readonly known_since: number }>
  /**
   * Resolves with the trace of a call, given its request id or trace id, or with undefined if the
   * id is unknown.
   */
  call(id: string): Promise<CallStory | undefined>
  /** Returns the changes in a time range, newest first. */
  changes(
    since: number,
    until: number,
  ): { readonly changes: readonly Change[]; readonly known_since: number }
  /** Resolves with the audit records of this cluster's nodes, newest first. */
  audit(since: number, until: number): Promise<Gathered<AuditRecord>>
  /** Resolves with the signed tokens that this cluster's nodes know, latest expiry first. */
  tokens(): Promise<Gathered<TokenRow>>
  /**
   * Resolves with the connected clients, most recently connected first.
   * @throws {RequestRefusal} If the filter names an unknown node.
   */
  clients(filter: ClientsFilter): Promise<Gathered<ClientRow> & { readonly connected: number }>
  /**
   * Resolves with metric values over time, or with undefined if the scope names something that does
   * not exist.
   */
  timeline(question: TimelineQuestion): Promise<Timeline | undefined>
  readonly events: EventViews
  /**
   * Returns the names and monitoring URLs of the connected nodes, which can be used if this node
   * stops answering.
   */
  pages(): NonNullable<Whoami['pages']>
  /** The commands that change a node. They are served only if `mgmt_enabled` is set. */
  readonly commands: readonly ManagementCommand[]
  /** The actions that `/actions` lists. */
  readonly actions: readonly OfferedAction[]
}

export interface SettingsViews {
  /**
   * Resolves with the settings of a node, or with undefined if the node is unknown.
   * @throws {RequestRefusal} If the node does not answer or belongs to another cluster.
   */
  of(nodeId: string): Promise<NodeSettings | undefined>
  /**
   * Resolves with the settings that differ between the nodes of this cluster. `unknown` lists the
   * nodes that did not report their settings.
   */
  differences(): Promise<{
    readonly differences: readonly SettingDifference[]
    readonly unknown: readonly string[]
  }>
}

/**
 * A command that changes a node. Its implementation is responsible for validating the request and
 * writing the audit log.
 */
export interface ManagementCommand {
  readonly method: 'POST' | 'DELETE'
  /** The path relative to `/mgmt/v1`, with parameters written as `{id}`. */
  readonly path: string
  readonly description: string
  /**
   * The required permission, as a single word. It is granted to operators and listed by `/whoami`.
   */
  readonly permission: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: TSchema
  readonly answer?: TSchema
  /**
   * Runs the command.
   * @returns The fields of the response.
   * @throws {RequestRefusal} To answer with an error status.
   */
  run(order: ManagementOrder): Promise<object>
  /** Called when an identified caller lacks the permission, so that the attempt can be audited. */
  denied?(order: Pick<ManagementOrder, 'actor' | 'address' | 'params'>, why: string): void
}

export interface ManagementOrder {
  readonly params: Readonly<Record<string, string>>
  readonly query: Readonly<Record<string, unknown>>
  /** The parsed JSON body. */
  readonly body: unknown
  /** The name of the caller, for the audit log. */
  readonly actor: string
  readonly address: string
  /** The caller's permissions. */
  readonly permissions: readonly string[]
  /**
   * The `Idempotency-Key` header. A request that is repeated with the same key is carried out only
   * once.
   */
  readonly idempotencyKey?: string | undefined
}

export interface ProblemViews {
  /**
   * Re-evaluates the problems unless that was done a moment ago, so that subsequent calls return
   * current data.
   */
  refresh(): void
  health(): FabricHealth
  /** Returns the current problems, most severe first. */
  present(): readonly Problem[]
  /** Returns the problems that ended in the last 30 days, newest first. */
  past(): readonly Problem[]
  find(id: string): Problem | undefined
  /** Acknowledges a problem. Returns undefined if the problem is unknown or already over. */
  acknowledge(id: string, by: Acknowledging): Problem | undefined | Promise<Problem | undefined>
  /** Withdraws an acknowledgement. Returns undefined if the problem is unknown or already over. */
  withdraw(id: string, by: Acknowledging): Problem | undefined | Promise<Problem | undefined>
}

/** Describes who acknowledges a problem or withdraws an acknowledgement. */
export interface Acknowledging {
  readonly actor: string
  /** The caller's network address. */
  readonly address: string
  readonly note?: string
  /**
   * When the acknowledgement expires, in Unix seconds. By default, it lasts until the problem is
   * over.
   */
  readonly until?: number
}

export interface EventViews {
  /**
   * Returns the events after the given id, oldest first, or undefined if some of them are no longer
   * available.
   */
  after(eventId: string): readonly ManagementEvent[] | undefined
  readonly oldestId: string | null
  /** Subscribes to new events. The observer is called synchronously when an event occurs. */
  observe(observer: (event: ManagementEvent) => void): Cancel
}

/** A request for log lines. It is also sent to other nodes, so it contains only JSON values. */
export interface NodeLogQuestion {
  /** The minimum level, or null for all levels. */
  readonly level: LogLevel | null
  /** The scope prefix, or null for all scopes. */
  readonly scope: string | null
  /** The maximum number of lines. The most recent ones are returned. */
  readonly limit: number
  readonly asker: LogAsker
}

/**
 * The kind of caller that requests log lines. A `holder` has presented a token. A `machine` is an
 * application without a token that runs on the same machine as the queried node.
 */
export type LogAsker = 'holder' | 'machine' | 'anybody'

export interface DeadLetterPage {
  readonly rows: readonly DeadLetterRow[]
  /** All dead letters of the queue, grouped by error. */
  readonly errors: readonly DeadLetterGroup[]
  /** The number of dead letters that match the requested error. */
  readonly total: number
  /** The cursor of the next page, or null if there are no more. */
  readonly next: string | null
}

export interface LinkStateView {
  readonly status: LinkStateBody
  readonly entries: readonly LinkStateEntry[]
}

/**
 * Rows that were collected from several nodes, with how many nodes were asked and how many
 * answered.
 */
export interface Gathered<T> {
  readonly rows: readonly T[]
  readonly asked: number
  readonly answered: number
}

export interface ClientsFilter {
  /** The name or URL of a node, or undefined for all nodes. */
  readonly node: string | undefined
  /**
   * Text to search for in the client's address, program name or credential. An empty string matches
   * all clients.
   */
  readonly text: string
}

export interface ResolveQuestion {
  readonly kind: 'function' | 'topic' | 'queue'
  readonly name: string
  /** The caller's cluster. By default, the call is resolved from this node. */
  readonly from: string | undefined
  readonly version: string | undefined
  readonly resource: string | undefined
}

export interface CallStory extends Gaps {
  readonly trace_id: string | null
  readonly call: CallRow | null
  /** The spans, sorted by start time. */
  readonly spans: readonly CallSpan[]
}

export interface TimelineQuestion {
  /** `fabric`, `cluster:ID`, `node:ID`, `queue:CLUSTER/NAME` or `system:NAME`. */
  readonly scope: string
  /**
   * The metric names: any of `TIMELINE_METRICS`, or `SYSTEM.NAME` for a metric that a system
   * declares.
   */
  readonly metrics: readonly string[]
  readonly since: number
  readonly until: number
  readonly stepSeconds: number
}
