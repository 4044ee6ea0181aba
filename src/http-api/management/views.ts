/**
 * What the management API needs to see of a node: the fabric as the node knows it, and questions it
 * can pass on to other nodes.
 *
 * What is known already is returned at once. A promise means that other nodes are asked; it
 * resolves with what came in time.
 */
import type { TSchema } from 'typebox'
import type { Cancel, LogLevel } from '../../base/index.ts'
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
} from '../../wire/index.ts'

export interface ManagementViews {
  readonly problems: ProblemViews
  /** Planned work, whose problems notify nobody. The one that ends first comes first. */
  silences(): readonly Silence[]
  /** By their ids. Asked often: it stands for a second. */
  nodes(): readonly NodeRow[]
  /** Undefined: no such node is known. */
  node(nodeId: string): Promise<NodeDetail | undefined>
  /** What tools for finding faults read of a node. Undefined: it does not answer. */
  debug(nodeId: string): Promise<object | undefined>
  /**
   * The latest lines of its log. Undefined: it is not known, or does not answer.
   * @throws RequestRefusal for whoever may not read them
   */
  log(nodeId: string, question: NodeLogQuestion): Promise<NodeLog | undefined>
  readonly settings: SettingsViews
  /** By their ids. */
  clusters(): readonly ClusterRow[]
  edges(): readonly ClusterEdge[]
  /**
   * Undefined: the cluster is not known.
   * @param from a cluster; default: the node's own
   */
  route(from: string | undefined, to: string): Promise<RouteAnswer | undefined>
  /** What nodes report of the links between clusters. Undefined: link-state routing is off. */
  linkState(): LinkStateView | undefined
  /** By their names, as {@link topics} are. */
  functions(): Promise<Gathered<FunctionRow>>
  topics(): Promise<Gathered<TopicRow>>
  /** By their names, then by their clusters. */
  queues(): Promise<Gathered<QueueRow>>
  /** @param nodeId where several nodes have a queue of this name; undefined: any of them */
  queue(cluster: string, name: string, nodeId?: string): Promise<QueueDetail | undefined>
  /** The first messages that wait in a queue. Undefined: no node answers that has it. */
  messages(
    cluster: string,
    name: string,
    limit: number,
  ): Promise<{ readonly rows: readonly MessageRow[]; readonly total: number } | undefined>
  /**
   * @param asked `after` is the `next` of the answer before.
   * @returns as {@link messages}
   */
  deadLetters(
    cluster: string,
    name: string,
    asked: { readonly after: string; readonly error: string | null; readonly limit: number },
  ): Promise<DeadLetterPage | undefined>
  /** What systems show: what their definitions declare. */
  systems(): readonly SystemPage[]
  /** The rows of one of their tables, in any order. */
  listed(type: string): Promise<Gathered<SystemRow>>
  /** What systems explain. */
  readonly kinds: readonly { readonly kind: string; readonly subject: string }[]
  /** Something of a kind that a system explains. Undefined: no node with the system answers. */
  explained(kind: string, name: string): Promise<Resolution | undefined>
  /** Undefined: nothing is known of the name. */
  resolve(question: ResolveQuestion): Promise<Resolution | undefined>
  /** The latest first. */
  calls(
    outcome: CallOutcomeKind | undefined,
  ): Promise<{ readonly calls: readonly CallRow[]; readonly known_since: number }>
  /** By the id of a request or a trace; undefined: not known. */
  call(id: string): Promise<CallStory | undefined>
  /** The latest first. */
  changes(
    since: number,
    until: number,
  ): { readonly changes: readonly Change[]; readonly known_since: number }
  /** Who changed what, on the nodes of this cluster; the latest first. */
  audit(since: number, until: number): Promise<Gathered<AuditRecord>>
  /** Signed tokens, as the nodes of this cluster know them; those that expire last come first. */
  tokens(): Promise<Gathered<TokenRow>>
  /**
   * Those that connected last come first.
   * @throws RequestRefusal for a node that is not known
   */
  clients(filter: ClientsFilter): Promise<Gathered<ClientRow> & { readonly connected: number }>
  /** Undefined: the scope names what is not there. */
  timeline(question: TimelineQuestion): Promise<Timeline | undefined>
  readonly events: EventViews
  /** Where the same can be read once this node does not answer. */
  pages(): NonNullable<Whoami['pages']>
  /** What changes a node: served where `mgmt_enabled` is set. */
  readonly commands: readonly ManagementCommand[]
  /** What `/actions` lists. */
  readonly actions: readonly OfferedAction[]
}

export interface SettingsViews {
  /**
   * Undefined: no such node is known.
   * @throws RequestRefusal for one that does not answer, or is of another cluster
   */
  of(nodeId: string): Promise<NodeSettings | undefined>
  /** Between the nodes of this cluster. `unknown`: nodes that do not say. */
  differences(): Promise<{
    readonly differences: readonly SettingDifference[]
    readonly unknown: readonly string[]
  }>
}

/** Something that changes a node. Whoever offers it, checks the order and writes the audit. */
export interface ManagementCommand {
  readonly method: 'POST' | 'DELETE'
  /** Below `/mgmt/v1`, with parameters as `{id}`. */
  readonly path: string
  readonly description: string
  /** One word: operators get it, and `/whoami` lists it. */
  readonly permission: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: TSchema
  readonly answer?: TSchema
  /**
   * @returns the members of the answer.
   * @throws RequestRefusal
   */
  run(order: ManagementOrder): Promise<object>
  /** Called when somebody known asks who may not, for the audit. */
  denied?(order: Pick<ManagementOrder, 'actor' | 'address' | 'params'>, why: string): void
}

export interface ManagementOrder {
  readonly params: Readonly<Record<string, string>>
  readonly query: Readonly<Record<string, unknown>>
  /** The parsed JSON. */
  readonly body: unknown
  /** Who gives it, for the audit. */
  readonly actor: string
  readonly address: string
  /** What they may do. */
  readonly permissions: readonly string[]
  /** `Idempotency-Key`: repeated with it, an order is carried out once. */
  readonly idempotencyKey?: string | undefined
}

export interface ProblemViews {
  /** Looks again, unless that was done a moment ago: the answers after it are those of now. */
  refresh(): void
  health(): FabricHealth
  /** The worst first. */
  present(): readonly Problem[]
  /** Of the last 24 hours, the latest first. */
  past(): readonly Problem[]
  find(id: string): Problem | undefined
  /** Undefined: it does not last. */
  acknowledge(id: string, by: Acknowledging): Problem | undefined | Promise<Problem | undefined>
  /** Takes an acknowledgement back. Undefined: the problem does not last. */
  withdraw(id: string, by: Acknowledging): Problem | undefined | Promise<Problem | undefined>
}

/** Who takes note of a problem, or takes that back. */
export interface Acknowledging {
  readonly actor: string
  /** From where. */
  readonly address: string
  readonly note?: string
  /** Unix seconds. Default: until the problem is over. */
  readonly until?: number
}

export interface EventViews {
  /** Those after an id, the oldest first; undefined when some of them are lost. */
  after(eventId: string): readonly ManagementEvent[] | undefined
  readonly oldestId: string | null
  /** Called within the turn in which something happens. */
  observe(observer: (event: ManagementEvent) => void): Cancel
}

/** Questions of other nodes have it too, so it consists of JSON. */
export interface NodeLogQuestion {
  /** The lowest; null: all. */
  readonly level: LogLevel | null
  /** A prefix; null: all. */
  readonly scope: string | null
  /** At most so many, the latest. */
  readonly limit: number
  readonly asker: LogAsker
}

/**
 * `holder`: has shown a token. `machine`: a program of the machine of the node that is asked,
 * without one.
 */
export type LogAsker = 'holder' | 'machine' | 'anybody'

export interface DeadLetterPage {
  readonly rows: readonly DeadLetterRow[]
  /** Of all dead letters of the queue. */
  readonly errors: readonly DeadLetterGroup[]
  /** With the error that was asked for. */
  readonly total: number
  /** Null: there are no more. */
  readonly next: string | null
}

export interface LinkStateView {
  readonly status: LinkStateBody
  readonly entries: readonly LinkStateEntry[]
}

/** What several nodes have answered. */
export interface Gathered<T> {
  readonly rows: readonly T[]
  readonly asked: number
  readonly answered: number
}

export interface ClientsFilter {
  /** Name or URL; undefined: all nodes. */
  readonly node: string | undefined
  /** In the address, the program or the credential; empty: any. */
  readonly text: string
}

export interface ResolveQuestion {
  readonly kind: 'function' | 'topic' | 'queue'
  readonly name: string
  /** The cluster from which it is called; default: this node. */
  readonly from: string | undefined
  readonly version: string | undefined
  readonly resource: string | undefined
}

export interface CallStory {
  readonly trace_id: string | null
  readonly call: CallRow | null
  /** By their beginning. */
  readonly spans: readonly CallSpan[]
}

export interface TimelineQuestion {
  /** `fabric`, `cluster:ID`, `node:ID`, `queue:CLUSTER/NAME` or `system:NAME`. */
  readonly scope: string
  /** `TIMELINE_METRICS`, and `SYSTEM.NAME` for metrics that systems declare. */
  readonly metrics: readonly string[]
  readonly since: number
  readonly until: number
  readonly stepSeconds: number
}
