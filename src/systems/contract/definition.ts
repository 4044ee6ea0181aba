/**
 * A system: what it declares, and what it does in a running node.
 *
 * A node creates every system before its start. Then the system takes up what earlier runs kept,
 * joins the fabric once the node's id is known and before anything listens, and starts when the
 * node runs. When the node stops, `drain` comes before running requests end and `stop` after that.
 */
import type { Histogram } from '../../base/index.ts'
import type { Offers, RoleHandler } from '../../fabric/index.ts'
import type { RuledTopics } from '../../pubsub/index.ts'
import type {
  Caller,
  FunctionOptions,
  RegisteredFunction,
  RequestSource,
  Whereabouts,
} from '../../rpc/index.ts'
import type { Settings, Subsystem } from '../../settings/index.ts'
import type {
  Explanation,
  LogComponent,
  MetricSection,
  SystemDoctor,
  SystemSource,
} from '../../telemetry/index.ts'
import type { FabricMessage, FabricScan, Frame, Subject } from '../../wire/index.ts'
import type { ActionDefinition, ActionSubject } from './action.ts'
import type { CatalogReader, FabricHost, SystemHost } from './hosts.ts'
import type { SystemPage, SystemTableRow } from './page.ts'

/**
 * @template Api what `node.system(definition)` returns
 * @template Snapshot what the metrics are read from
 */
export interface SystemDefinition<Api = unknown, Snapshot = unknown> {
  /** One word in lower case; part of paths and logs. */
  readonly name: string
  /**
   * Its section of the settings table. A system without one takes its options from the function
   * that makes the definition.
   */
  readonly settings?: Subsystem
  /** Scopes it logs under. */
  readonly logScopes?: Readonly<Record<string, LogComponent>>
  readonly metrics?: readonly MetricSection<Snapshot>[]
  /**
   * Metrics that the dashboard charts on the page of a node, as they are declared. Default: all of
   * a system that not every node has.
   */
  readonly charts?: readonly string[]
  /**
   * Names of its functions, and where commands for them run. Other nodes may have them where this
   * one has switched the system off.
   */
  readonly functions?: Readonly<Record<string, Whereabouts>>
  /**
   * Those by which people change something, with what a call changes: each call is recorded before
   * its answer.
   */
  readonly changes?: Readonly<Record<string, ChangesOf>>
  /** What operators can do to what it has, each declared with {@link actionsOn}. */
  readonly actions?: readonly ActionDefinition[]
  /** How the things are found that its actions are done to, by the `subject` of the actions. */
  readonly subjects?: Readonly<Record<string, ActionSubject<Api>>>
  /**
   * Functions that whoever may call another one may call too, by that one: clients use them
   * together.
   */
  readonly includedRights?: Readonly<Record<string, readonly string[]>>
  /** How to get it where no node has it; completes "no node registers 'NAME': ". */
  readonly whereNone?: string
  /**
   * Those of them that wait for something to come: the time they take says nothing about how fast
   * the node is.
   */
  readonly waitingFunctions?: readonly string[]
  /** What `mpreg explain KIND NAME` can ask about. */
  readonly explains?: readonly ExplainedKind[]
  /** Announced to other nodes among the capabilities of a node where it is switched on. */
  readonly capability?: string
  /** What the dashboard shows of it, from all nodes that announce its capability. */
  readonly page?: SystemPage
  /** Finds its faults in the facts of a node: they are problems of the fabric as any other. */
  readonly doctor?: SystemDoctor
  /** Default: on every node. Where it is off, the system is neither loaded nor created. */
  isOn?(settings: Settings): boolean
  /** Creates the system for a node. A definition has this or `load`. */
  create?(host: SystemHost): System<Api, Snapshot>
  /**
   * Loads what creates the system: for code that only nodes with it need. Called for each node.
   * @param settings of the node; undefined: any node
   */
  load?(settings?: Settings): Promise<(host: SystemHost) => System<Api, Snapshot>>
  /**
   * An option of functions that the system carries out (`wrap`), and the setting that switches it
   * on: without the system, such a function is refused.
   */
  readonly functionOption?: { readonly name: keyof FunctionOptions; readonly setting: string }
}

export interface ExplainedKind {
  /** Part of the path `/explain/KIND`. */
  readonly kind: string
  /** What the name is that of: `queue`. */
  readonly subject: string
  /** What the explanation says, in one sentence. */
  readonly summary: string
  /** Each cluster has its own answer. Default: any node that has the system answers for all. */
  readonly isOfCluster?: boolean
}

export interface System<Api = unknown, Snapshot = unknown> {
  /**
   * For programs that run the node in their process. Undefined: switched off, though it may pass on
   * messages of others.
   */
  readonly api: Api | undefined
  /** Registered with the node. */
  readonly functions?: readonly SystemFunction[]
  /**
   * The function that takes the place of one with the option that the definition names.
   * @throws RegistrationError for a wrong value of the option
   */
  wrap?(fn: RegisteredFunction, options: FunctionOptions): RegisteredFunction
  /** What it does with frames of clients, by their role. */
  readonly roles?: Readonly<Record<string, (frame: Frame, client: ClientFrame) => void>>
  /** What it offers to other nodes right now, besides its functions. */
  readonly offers?: SystemOffers
  /** Topics for which it decides what subscribers get; one system of a node can have some. */
  readonly ruledTopics?: RuledTopics
  /**
   * The catalog from which it answers questions, if that is not the one of the fabric: others that
   * answer questions read it too.
   */
  catalogCopy?(): CatalogReader | undefined
  /** How its operations fare; null or absent: not measured. */
  readonly meter?: SystemMeter | undefined
  /** Its part of the STATUS that peers get. */
  status?(): Readonly<Record<string, unknown>>
  /** Takes up what earlier runs of the node kept in its storage, which is open. */
  restore?(): void | Promise<void>
  /** The node's id is known, and nothing listens yet. */
  join?(fabric: FabricHost): FabricPart
  start?(): void | Promise<void>
  /**
   * The node is being taken out of service while it runs, or takes work again. Until then the
   * system begins nothing that others can do.
   */
  takeOut?(isOut: boolean): void
  /** What has to end before the node can stop without loss. */
  unfinished?(): readonly Unfinished[]
  /**
   * Groups that decide by majority in which this node has a vote: it is not taken out of service
   * where the others are too few.
   */
  majorities?(): readonly Majority[]
  drain?(): void
  /** What it still writes to the storage is kept. */
  stop?(): void | Promise<void>
  /**
   * Announced besides the capability of its definition: what only some nodes with the system do.
   */
  capabilities?(): readonly string[]
  /**
   * The rows of one of its tables.
   * @param isOfFabric also what is known here of other nodes: they are asked too, and know better
   */
  rows?(type: string, isOfFabric: boolean): readonly SystemTableRow[]
  /** The one place its numbers come from. */
  snapshot(): Snapshot
  /**
   * What the monitoring service shows of it at paths that all nodes have, by their names in
   * MonitorViews: `dns` for `GET /dns/metrics`.
   */
  readonly paths?: Readonly<Record<string, () => object>>
  /** What the doctor's rules judge: members of `GET /diagnosis`. */
  facts?(): Readonly<Record<string, unknown>>
}

export interface Majority {
  /** `the coordination group`. */
  readonly what: string
  /** Ids of all nodes with a vote. */
  readonly members: readonly string[]
  /** Those that do not answer. */
  readonly missing: readonly string[]
}

export interface Unfinished {
  /** After the number: `unacknowledged deliveries of queue orders`. */
  readonly what: string
  readonly count: number
}

export interface SystemFunction {
  readonly name: string
  readonly run: (...args: never[]) => unknown
  readonly options: FunctionOptions
}

/**
 * @param args of the call, without the call itself.
 * @returns undefined for a call that changes nothing, or that another node records
 */
export type ChangesOf = (args: readonly unknown[], clusterId: string) => PeoplesChange | undefined

/** Reads "WHAT was DONE". */
export interface PeoplesChange {
  /** Such as `queue orders`. */
  readonly what: string
  /** Such as `emptied`. */
  readonly done: string
  /** With a page of its own: its text is part of `what`. */
  readonly subject?: Subject
  /** The command that takes it back. */
  readonly undo?: string
  /** The equal action on the subject, and the one that takes it back. Default: no action does. */
  readonly action?: { readonly name: string; readonly undoneBy: string }
  /** The name that the caller gives itself. Who shows a credential is known by that. */
  readonly by?: string
  /**
   * Whether the answer says that nothing has happened yet: the caller asks again, and nothing is
   * recorded.
   */
  isPending?(answer: unknown): boolean
  /** Whether the answer says that it was so before: then there is nothing to take back. */
  isUnchanged?(answer: unknown): boolean
  /** The node on which it was done, if the answer says so. */
  nodeIn?(answer: unknown): string | undefined
  /** Why nothing was changed, if the answer says so. */
  refusalIn?(answer: unknown): string | undefined
}

/** Who sent a frame. */
export interface ClientFrame {
  readonly caller: Caller
  /** Requests that run for it end with its connection. */
  readonly source: RequestSource
  /** The frame as it arrived, for values that stay text. */
  readonly text: string
  /**
   * Sends a frame back, as JSON text. The client gets an error instead of one that is too large for
   * its connection.
   */
  answer(text: string): void
}

/** All that nodes announce but what each has: itself, its functions and its subscriptions. */
export type SystemOffers = Partial<Omit<Offers, 'node' | 'functions' | 'topics' | 'holdsBack'>>

export interface SystemMeter extends SystemSource {
  /** Durations in ms since the start. */
  lifetimeLatencies(): Histogram
  /** Operations that wait for their turn. */
  waiting?(): number
}

/** What a system does in the fabric. */
export interface FabricPart {
  readonly messages?: readonly SystemMessages[]
  /** What it does with frames that linked nodes send besides messages, by their role. */
  readonly frames?: Readonly<Record<string, RoleHandler>>
  /** One for each kind that the definition names. What only other nodes know comes later. */
  readonly explanations?: Readonly<
    Record<string, (name: string) => Explanation | Promise<Explanation>>
  >
  /** A link to a node was made or lost. */
  linked?(nodeId: string, isUp: boolean): void
}

/**
 * Messages of other nodes that are for a system of this one. Those for other nodes are passed on
 * before.
 */
export interface SystemMessages {
  readonly type: FabricMessage['message_type']
  /** Default: all topics. */
  readonly topicPrefix?: string
  /** @param scan of the text the message came as; undefined when it came as an object */
  receive(
    from: Parameters<RoleHandler>[0],
    message: FabricMessage,
    scan: FabricScan | undefined,
  ): void
}
