/**
 * The types of a system: what it declares, and what it does in a running node.
 *
 * A node creates all its systems before it starts. Each system then restores the state that earlier
 * runs stored, joins the fabric once the node's id is known and before anything listens, and starts
 * when the node is running. When the node stops, `drain` is called before the running requests
 * finish, and `stop` after that.
 */
import type { Histogram } from '../../core/base/index.ts'
import type { RuledTopics } from '../../core/pubsub/index.ts'
import type {
  Caller,
  FunctionOptions,
  RegisteredFunction,
  RequestSource,
  Whereabouts,
} from '../../core/rpc/index.ts'
import type { Settings, Subsystem } from '../../core/settings/index.ts'
import type {
  Explanation,
  LogComponent,
  MetricSection,
  SystemDoctor,
  SystemSource,
} from '../../core/telemetry/index.ts'
import type { Command, FabricMessage, FabricScan, Frame, Subject } from '../../core/wire/index.ts'
import type { Offers, RoleHandler } from '../fabric/index.ts'
import type { ActionDefinition, ActionSubject } from './action.ts'
import type { CatalogReader, FabricHost, SystemHost } from './hosts.ts'
import type { SystemPage, SystemTableRow } from './page.ts'
import type { PublicationKeeper } from './publication-keeper.ts'

/**
 * The static declaration of a system.
 * @template Api The type that `node.system(definition)` returns.
 * @template Snapshot The type from which the system's metrics are read.
 */
export interface SystemDefinition<Api = unknown, Snapshot = unknown> {
  /** The name of the system, as one lower-case word. It appears in HTTP paths and logs. */
  readonly name: string
  /**
   * The system's section of the settings table. A system without one takes its options from the
   * function that creates its definition.
   */
  readonly settings?: Subsystem
  /** The log scopes that the system uses. */
  readonly logScopes?: Readonly<Record<string, LogComponent>>
  readonly metrics?: readonly MetricSection<Snapshot>[]
  /**
   * The metrics that the dashboard charts on a node's page, by their declared names. By default, it
   * charts all metrics of a system that is not part of every node.
   */
  readonly charts?: readonly string[]
  /**
   * The names of the system's functions, and where the commands for each one run. Other nodes may
   * provide these functions even if the system is disabled on this one.
   */
  readonly functions?: Readonly<Record<string, Whereabouts>>
  /**
   * The functions with which operators change something, each with a description of what a call
   * changes. Every such call is written to the audit log before it is answered.
   */
  readonly changes?: Readonly<Record<string, ChangesOf>>
  /**
   * The actions that operators can perform on the system's resources, each declared with
   * {@link actionsOn}.
   */
  readonly actions?: readonly ActionDefinition[]
  /**
   * How to locate the resources that the actions apply to, keyed by the `subject` of the actions.
   */
  readonly subjects?: Readonly<Record<string, ActionSubject<Api>>>
  /**
   * Maps a function to the other functions that the right to call it also grants, because clients
   * use them together.
   */
  readonly includedRights?: Readonly<Record<string, readonly string[]>>
  /**
   * Advice on how to enable the system if no node runs it. It completes the message "no node
   * registers 'NAME': ".
   */
  readonly whereNone?: string
  /**
   * The system's functions that wait for an event, such as long polls. Their duration says nothing
   * about the speed of the node.
   */
  readonly waitingFunctions?: readonly string[]
  /** The kinds of resource that `mpreg explain KIND NAME` can explain for this system. */
  readonly explains?: readonly ExplainedKind[]
  /** The capability that a node announces to other nodes if the system is enabled on it. */
  readonly capability?: string
  /** The system's dashboard page, which shows data from all nodes that announce its capability. */
  readonly page?: SystemPage
  /**
   * The rules that find the system's faults in a node's facts. These are reported like any other
   * problem of the fabric.
   */
  readonly doctor?: SystemDoctor
  /**
   * Returns whether the system is enabled. By default it is enabled on every node. A disabled
   * system is neither loaded nor created.
   */
  isOn?(settings: Settings): boolean
  /** Creates the system for a node. A definition has either this method or `load`. */
  create?(host: SystemHost): System<Api, Snapshot>
  /**
   * Loads the function that creates the system, so that its code is imported only by nodes that run
   * it. Called once for each node.
   * @param settings The node's settings, or undefined to load the code for any node.
   */
  load?(settings?: Settings): Promise<(host: SystemHost) => System<Api, Snapshot>>
  /**
   * The function option that this system implements (see `wrap`), and the setting that enables the
   * system. If the system is disabled, registering a function with that option is refused.
   */
  readonly functionOption?: { readonly name: keyof FunctionOptions; readonly setting: string }
}

export interface ExplainedKind {
  /** The `KIND` in the path `/explain/KIND`. */
  readonly kind: string
  /** The kind of resource that the name refers to, such as `queue`. */
  readonly subject: string
  /** A one-sentence description of what the explanation covers. */
  readonly summary: string
  /**
   * Whether each cluster has its own answer. By default, any node that runs the system answers for
   * the whole fabric.
   */
  readonly isOfCluster?: boolean
}

export interface System<Api = unknown, Snapshot = unknown> {
  /**
   * The API for the application that embeds the node. It is undefined if the system is disabled,
   * although it may then still relay the messages of other nodes.
   */
  readonly api: Api | undefined
  /** The functions to register with the node. */
  readonly functions?: readonly SystemFunction[]
  /**
   * Returns the replacement for a function that was registered with the definition's
   * `functionOption`.
   * @throws {RegistrationError} If the option's value is invalid.
   */
  wrap?(fn: RegisteredFunction, options: FunctionOptions): RegisteredFunction
  /** The handlers for client frames, keyed by frame role. */
  readonly roles?: Readonly<Record<string, (frame: Frame, client: ClientFrame) => void>>
  /** What the system currently announces to other nodes, in addition to its functions. */
  readonly offers?: SystemOffers
  /**
   * The topics for which the system decides what subscribers get. Only one system on a node can
   * have such topics.
   */
  readonly ruledTopics?: RuledTopics
  /**
   * Returns the catalog from which the system answers queries, if that is not the fabric's own
   * catalog. Other parts of the node that answer queries then use it too.
   */
  catalogCopy?(): CatalogReader | undefined
  /** The measurements of the system's operations. It is absent if they are not measured. */
  readonly meter?: SystemMeter | undefined
  /** Returns the system's part of the STATUS message that peers receive. */
  status?(): Readonly<Record<string, unknown>>
  /** Restores the state that earlier runs of the node stored. The storage is open at this point. */
  restore?(): void | Promise<void>
  /**
   * Connects the system to the fabric. Called once the node's id is known, and before the node
   * listens.
   */
  join?(fabric: FabricHost): FabricPart
  start?(): void | Promise<void>
  /**
   * Called with true when the running node is taken out of service, and with false when it takes
   * work again. In between, the system must not start work that other nodes can do.
   */
  takeOut?(isOut: boolean): void
  /** Returns the work that must finish before the node can stop without losing anything. */
  unfinished?(): readonly Unfinished[]
  /**
   * Returns the majority-based groups in which this node has a vote. The node is not taken out of
   * service if too few voters would remain.
   */
  majorities?(): readonly Majority[]
  /** Called before `drain`. It must not reject, and returns undefined if nothing is under way. */
  finishWork?(): Promise<unknown> | undefined
  drain?(): void
  /** Stops the system. Whatever it writes to the storage during this call is still kept. */
  stop?(): void | Promise<void>
  /**
   * Returns the capabilities to announce in addition to the definition's, for features that only
   * some nodes with the system have.
   */
  capabilities?(): readonly string[]
  /**
   * Returns the rows of one of the system's dashboard tables.
   * @param isOfFabric Whether to include what this node knows about other nodes. Those nodes are
   *   asked too, and their own rows take precedence.
   */
  rows?(type: string, isOfFabric: boolean): readonly SystemTableRow[]
  /** Returns the system's current statistics, which are the single source of all its metrics. */
  snapshot(): Snapshot
  /**
   * The system's answers for the monitoring paths that every node has, keyed by their names in
   * MonitorViews. For example, `dns` answers `GET /dns/metrics`.
   */
  readonly paths?: Readonly<Record<string, () => object>>
  /**
   * Returns the facts that the doctor's rules evaluate. They appear as members of `GET /diagnosis`.
   */
  facts?(): Readonly<Record<string, unknown>>
}

export interface Majority {
  /** The name of the group for use in messages, such as `the coordination group`. */
  readonly what: string
  /** The ids of all voting nodes. */
  readonly members: readonly string[]
  /** The ids of the voting nodes that are not responding. */
  readonly missing: readonly string[]
}

export interface Unfinished {
  /**
   * The words that follow the count in a message, such as `unacknowledged deliveries of queue
   * orders`.
   */
  readonly what: string
  readonly count: number
}

export interface SystemFunction {
  readonly name: string
  readonly run: (...args: never[]) => unknown
  readonly options: FunctionOptions
}

/**
 * Describes the change that a call makes, for the audit log.
 * @param args The arguments of the call, without the `Call` object.
 * @returns Undefined if the call changes nothing, or if another node records it.
 */
export type ChangesOf = (args: readonly unknown[], clusterId: string) => PeoplesChange | undefined

/** A change that an operator makes. The audit log words it as "WHAT was DONE". */
export interface PeoplesChange {
  /** The resource that is changed, such as `queue orders`. */
  readonly what: string
  /** The past participle that describes the change, such as `emptied`. */
  readonly done: string
  /** The changed resource, if it has its own dashboard page. Its text must be part of `what`. */
  readonly subject?: Subject
  /** The CLI command that undoes the change. */
  readonly undo?: string
  /**
   * The equivalent action on the subject, and the action that undoes it. By default no action
   * corresponds to the change.
   */
  readonly action?: { readonly name: string; readonly undoneBy: string }
  /**
   * The name that the caller gives for itself. A caller that presents a credential is identified by
   * that instead.
   */
  readonly by?: string
  /**
   * Returns whether the answer says that nothing has happened yet. The caller then asks again, and
   * nothing is recorded.
   */
  isPending?(answer: unknown): boolean
  /**
   * Returns whether the answer says that the resource was already in the requested state, so that
   * there is nothing to undo.
   */
  isUnchanged?(answer: unknown): boolean
  /** Returns the words to use instead of `done`, if the answer says more about the change. */
  doneIn?(answer: unknown): string
  /** Returns the node on which the change was made, if the answer names it. */
  nodeIn?(answer: unknown): string | undefined
  /** Returns why nothing was changed, if the answer gives a reason. */
  refusalIn?(answer: unknown): string | undefined
}

/** The context of a frame that a client sent: who sent it, and how to answer. */
export interface ClientFrame {
  readonly caller: Caller
  /**
   * The source under which to run requests for this client. They are aborted when its connection
   * closes.
   */
  readonly source: RequestSource
  /** The frame as it arrived, for values that must stay unparsed. */
  readonly text: string
  /**
   * Sends a frame back, given as JSON text. If the frame is too large for the connection, the
   * client gets an error instead.
   */
  answer(text: string): void
}

/**
 * The catalog entries that a system can announce. This excludes what every node announces anyway:
 * itself, its functions and its subscriptions.
 */
export type SystemOffers = Partial<Omit<Offers, 'node' | 'functions' | 'topics' | 'holdsBack'>>

export interface SystemMeter extends SystemSource {
  /** Returns the histogram of operation durations since the node started, in milliseconds. */
  lifetimeLatencies(): Histogram
  /** Returns the number of operations that are waiting to run. */
  waiting?(): number
}

/** The handlers through which a system takes part in the fabric. */
export interface FabricPart {
  readonly messages?: readonly SystemMessages[]
  /**
   * The handlers for frames from linked nodes that are not fabric messages, keyed by frame role.
   */
  readonly frames?: Readonly<Record<string, RoleHandler>>
  /**
   * One function for each kind in the definition's `explains`. It returns a promise if it has to
   * ask other nodes. If a reason begins with `this node`, the dashboard names the node instead.
   */
  readonly explanations?: Readonly<
    Record<string, (name: string) => Explanation | Promise<Explanation>>
  >
  /** Called when a link to a node is opened or lost. */
  linked?(nodeId: string, isUp: boolean): void
  /** @internal */
  readonly publications?: PublicationKeeper
  /**
   * Returns whether a command concerns data of this cluster. It then goes to no other cluster,
   * unless it names one.
   * @internal
   */
  staysInCluster?(command: Command): boolean
}

/**
 * Receives the messages that other nodes send to a system on this node. Messages addressed to other
 * nodes are relayed before they get here.
 */
export interface SystemMessages {
  readonly type: FabricMessage['message_type']
  /** Receives only the messages whose topic has this prefix. By default all topics are received. */
  readonly topicPrefix?: string
  /**
   * @param scan The scan of the message's text, or undefined if the message arrived as an object.
   */
  receive(
    from: Parameters<RoleHandler>[0],
    message: FabricMessage,
    scan: FabricScan | undefined,
  ): void
}
