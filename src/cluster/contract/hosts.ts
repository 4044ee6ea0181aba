/**
 * The services that a node provides to its systems. `SystemHost` is available from their creation,
 * and `FabricHost` once the node has an id.
 */

import type { Cancel, Coordination, Env } from '../../core/base/index.ts'
import type { Exchange, Subscriber } from '../../core/pubsub/index.ts'
import type {
  BuiltinFunctions,
  Call,
  CallNode,
  Executor,
  Plan,
  Registry,
} from '../../core/rpc/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import type { NodeStorage } from '../../core/storage/index.ts'
import type {
  AdmissionMeters,
  Diagnostics,
  EventLog,
  ExplainedReason,
  Explanation,
  RefusalLedger,
  WorkOrigin,
  WorkTable,
} from '../../core/telemetry/index.ts'
import type { AuditRecord, Message } from '../../core/wire/index.ts'
import type { Viewer, Visibility } from '../authorization/index.ts'
import type {
  Announcer,
  Catalog,
  CatalogKind,
  Dialing,
  EntryOfKind,
  HubLinks,
  Membership,
  MembershipChange,
  MessageRouter,
  PeerSender,
  Peers,
  RouteTrustSnapshot,
} from '../fabric/index.ts'

export interface SystemHost {
  readonly env: Env
  readonly settings: Settings
  /**
   * Returns the storage for state that must survive a restart: key-value pairs and logs. It is
   * opened on first use. Returns undefined if the settings configure no storage, in which case all
   * state ends with the process. On a replica, only the part `cluster` survives a deploy.
   */
  storage(): NodeStorage | undefined
  /**
   * Returns the locks and shared settings that several nodes agree on, or undefined if this node is
   * not part of a coordination group.
   */
  coordination(): Coordination | undefined
  /**
   * Claims a key and a due time among the processes of a machine, and resolves with true only in
   * the first process that asks. It is set only if the node is one of several such processes.
   */
  readonly claimOnMachine?: ((key: string, dueMs: number) => Promise<boolean>) | undefined
  /**
   * Set only where the node is one of several processes of a machine. During a reload, it returns
   * the id of the node whose old process is closing and whose new one does not serve yet.
   */
  readonly replacedNode?: (() => string | undefined) | undefined
  /**
   * Returns the node's tamper-evident ledger, to which records can be added once the node has
   * started. Returns undefined if the node keeps no ledger.
   */
  ledger(): { record(data: unknown): Promise<unknown> } | undefined
  /** Writes to the audit log, for a change that can outlast the call that has asked for it. */
  readonly audit?:
    | ((
        attempt: Pick<AuditRecord, 'actor' | 'address' | 'id' | 'outcome' | 'text'>,
      ) => Promise<unknown> | undefined)
    | undefined
  /**
   * Returns whether the audit log has stored a success under this id since then, in Unix seconds.
   */
  readonly isAudited?: ((id: string, since: number) => Promise<boolean> | undefined) | undefined
  /** Returns the node's URL. Its port is 0 until one has been assigned. */
  nodeId(): string
  /** The topic exchange of this node. */
  readonly exchange: Exchange
  /** The functions registered on this node. */
  readonly registry: Pick<Registry, 'list'>
  /** Returns whether a setting, named in snake_case, was given explicitly rather than defaulted. */
  isGiven(setting: string): boolean
  /**
   * The keys of the option `encryption`. Only the queue system knows their type.
   * @internal
   */
  readonly keyring?: { readonly current: string | undefined } | undefined
  /**
   * Whether the node is the passive one of a command.
   * @internal
   */
  readonly isPassive?: boolean
  /**
   * Whether the node is in production, and has neither a storage nor the mode `memory`.
   * @internal
   */
  readonly refusesQueues?: boolean
  /** Calls a function as the node's own application would. */
  call(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<unknown>
  /**
   * A system calls this with itself when it has turned on after its creation. The node then
   * registers the system's new functions and monitors its meter.
   */
  turnedOn(system: object): void
  /** Returns whether a connection came through one of the application's web servers. */
  isFromWeb?(connectionId: string): boolean
  readonly isBuiltin: BuiltinFunctions['isBuiltin']
  readonly visibility: Visibility
  readonly refusals: RefusalLedger
  readonly foreign: ForeignOffers
  readonly diagnostics: Diagnostics
  /** The history of requests, or undefined if the node takes no measurements. */
  readonly events: Pick<EventLog, 'report' | 'answered'> | undefined
  /** The table of measurements, or undefined if the node takes no measurements. */
  readonly work?: WorkTable | undefined
  /** Undefined if the node takes no measurements. */
  readonly admissions?: AdmissionMeters | undefined
  /** Returns the labels of work that the node's own application starts now. */
  ownOrigin?(): WorkOrigin
  /**
   * Publishes a message to the subscribers on this node and on other nodes. Returns the number of
   * local deliveries.
   */
  publishEverywhere(message: Message): number
  subscribe(patterns: readonly string[], receive: (message: Message) => void): Cancel
  /**
   * Returns the viewer behind a subscriber, or undefined for the node's own process, which may see
   * everything.
   */
  viewerOf(subscriber: Subscriber): Viewer | undefined
}

export interface CatalogReader extends Pick<Catalog, 'generation' | 'node'> {
  list<K extends CatalogKind>(kind: K): readonly EntryOfKind[K][]
}

export interface FabricHost {
  readonly nodeId: string
  readonly catalog: Catalog
  /**
   * Returns the catalog from which the node answers queries: its own or, in resolver mode, the
   * resolver's copy.
   */
  answeredFrom(): CatalogReader
  readonly announcer: Pick<Announcer, 'changed' | 'offer' | 'withdraw'> &
    Partial<Pick<Announcer, 'flush'>>
  readonly peers: Pick<Peers, 'events' | 'links' | 'resolve' | 'statusOf' | 'views'>
  /** Dials nodes that were discovered outside the fabric, and reports the outcome for each. */
  readonly dialing: Pick<Dialing, 'explain' | 'seek'>
  readonly links: PeerSender
  /** Sends messages to any node of the fabric, and relays the messages of other nodes. */
  readonly router: MessageRouter
  readonly membership: Pick<Membership, 'stateOf'>
  /**
   * Calls the observer when a node is suspected, fails, leaves or recovers. Returns a function that
   * removes the observer.
   */
  observeMembers(observer: (change: MembershipChange) => void): () => void
  /** Returns why nothing can be sent to a node now, or undefined if it is usable. */
  nodeProblem(nodeId: string): ExplainedReason | undefined
  /** Returns whether messages may be sent to a cluster. */
  allowsCluster(clusterId: string): boolean
  /** Returns how a message for a cluster would be routed now. It changes no state. */
  planFor(clusterId: string): Plan
  /**
   * Sets whether a cluster is avoided. The functions of an avoided cluster are called only if no
   * other cluster has them.
   */
  avoid(clusterId: string, isAvoided: boolean): void
  /** Returns whether the first dial of each configured peer and hub has ended. */
  hasTriedSeeds(): boolean
  /** Returns the linked, live nodes of this cluster that run this implementation. */
  siblings(): readonly string[]
  /** Returns why another cluster may not use a function on this node, or undefined if it may. */
  refusalOf(clusterId: string | null, fun: string): string | undefined
  /**
   * Returns whether a neighbour has authenticated as a node, so that the caller names that it sends
   * are trusted.
   */
  vouches(nodeId: string): boolean
  readonly callNode: CallNode
  /** Sends the calls that wait for their bundle, so that a later message cannot overtake them. */
  flushCalls?(): void
  /** Access to the hubs, or undefined if the settings name none. */
  readonly hubs: FabricHubs | undefined
  /** Runs requests in the form in which clients send them, and under the same rules. */
  readonly requests: Pick<Executor, 'abandon' | 'execute' | 'follow' | 'requests'>
  /**
   * Returns the maximum size of the answer to a call, which is what the connection to its caller
   * can carry.
   */
  answerBytesMax(call: Call): number
  /** Returns whose route announcements are trusted, and with which keys. */
  routeTrust(): RouteTrustSnapshot
  /**
   * Resolves when the linked nodes have received this node's changes, and this node has received
   * theirs. Returns undefined if no node is linked.
   * @param isAwaited Selects the nodes that get five seconds to reply. The others get 250 ms.
   */
  synced(isAwaited?: (nodeId: string) => boolean): Promise<void> | undefined
}

export interface FabricHubs {
  readonly links: HubLinks
  /**
   * Sends a hub a query that nodes normally answer themselves, because the hub knows all clusters.
   * The promise resolves with undefined if no hub answers. This member is undefined if this node
   * knows all clusters itself.
   */
  readonly ask:
    | ((fun: string, request: Readonly<Record<string, unknown>>, parent?: Call) => Promise<unknown>)
    | undefined
}

/** The functions and queues that are offered only by clusters that this node does not allow. */
export interface ForeignOffers {
  /** The reason under which a refusal of such a cluster is recorded. */
  readonly reason?: 'cluster_isolated' | 'cluster_not_allowed'
  /** Returns the offers of a function or queue, one for each cluster, latest first. */
  of(kind: 'functions' | 'queues', name: string): readonly ForeignOffer[]
  /**
   * Returns which setting excludes the cluster, and how to fix that. The text completes "NAME is
   * offered by cluster C, ".
   */
  remedy(clusterId: string): string
  /** Explains why a function or queue is unavailable. Returns undefined if no node offers it. */
  explain(
    kind: 'functions' | 'queues',
    name: string,
  ): Pick<Explanation, 'reason' | 'since' | 'candidates' | 'next'> | undefined
}

export interface ForeignOffer {
  readonly cluster_id: string
  readonly node_id: string
  /** When the offer was first seen, in Unix seconds. `last_at` has the same unit. */
  readonly first_at: number
  readonly last_at: number
}
