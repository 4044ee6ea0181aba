/**
 * What a node gives its systems: SystemHost from their creation on, FabricHost once the node has an
 * id.
 */

import type { Viewer, Visibility } from '../../authorization/index.ts'
import type { Cancel, Coordination, Env } from '../../base/index.ts'
import type {
  Announcer,
  Catalog,
  CatalogKind,
  Dialing,
  EntryOfKind,
  Hubs,
  Membership,
  MembershipChange,
  MessageRouter,
  PeerSender,
  Peers,
  Plan,
  RouteTrustSnapshot,
} from '../../fabric/index.ts'
import type { Exchange, Subscriber } from '../../pubsub/index.ts'
import type { BuiltinFunctions, Call, CallNode, Executor, Registry } from '../../rpc/index.ts'
import type { Settings } from '../../settings/index.ts'
import type { NodeStorage } from '../../storage/index.ts'
import type {
  Diagnostics,
  EventLog,
  ExplainedReason,
  Explanation,
  RefusalLedger,
} from '../../telemetry/index.ts'
import type { Message } from '../../wire/index.ts'

export interface SystemHost {
  readonly env: Env
  readonly settings: Settings
  /**
   * Keeps what must be there after a restart: pairs of key and value, and logs. Undefined: the
   * settings ask for no storage, and all ends with the process. Opened when it is needed first.
   */
  storage(): NodeStorage | undefined
  /**
   * Locks and settings that several nodes agree on; undefined: this node has no member of a group.
   */
  coordination(): Coordination | undefined
  /**
   * Where the node is one of several processes of a machine: resolves with true in the first of
   * them that asks for a key and a time.
   */
  readonly claimOnMachine?: ((key: string, dueMs: number) => Promise<boolean>) | undefined
  /**
   * Puts something on record so that nobody can change it unnoticed, once the node has started;
   * undefined: it keeps no ledger.
   */
  ledger(): { record(data: unknown): Promise<unknown> } | undefined
  /** The node's URL; its port is 0 until the node has one. */
  nodeId(): string
  /** Topics of this node. */
  readonly exchange: Exchange
  /** Functions of this node. */
  readonly registry: Pick<Registry, 'list'>
  readonly isBuiltin: BuiltinFunctions['isBuiltin']
  readonly visibility: Visibility
  readonly refusals: RefusalLedger
  readonly foreign: ForeignOffers
  readonly diagnostics: Diagnostics
  /** The history of requests; undefined: nothing is measured. */
  readonly events: Pick<EventLog, 'report' | 'answered'> | undefined
  /** To subscribers here and on other nodes; the number of the former. */
  publishEverywhere(message: Message): number
  subscribe(patterns: readonly string[], receive: (message: Message) => void): Cancel
  /** Who subscribes; undefined: the node's own process, which may see everything. */
  viewerOf(subscriber: Subscriber): Viewer | undefined
}

export interface CatalogReader extends Pick<Catalog, 'generation' | 'node'> {
  list<K extends CatalogKind>(kind: K): readonly EntryOfKind[K][]
}

export interface FabricHost {
  readonly nodeId: string
  readonly catalog: Catalog
  /** What the node answers questions from: its catalog, or the copy of its resolver mode. */
  answeredFrom(): CatalogReader
  readonly announcer: Pick<Announcer, 'offer' | 'withdraw'>
  readonly peers: Pick<Peers, 'events' | 'links' | 'resolve' | 'statusOf' | 'views'>
  /** Takes nodes that were found outside the fabric, and reports what became of them. */
  readonly dialing: Pick<Dialing, 'explain' | 'seek'>
  readonly links: PeerSender
  /** Sends messages to nodes wherever they are, and passes on those of others. */
  readonly router: MessageRouter
  readonly membership: Pick<Membership, 'stateOf'>
  /**
   * Calls the observer when a node is suspected, fails, leaves or is back. The returned function
   * stops that.
   */
  observeMembers(observer: (change: MembershipChange) => void): () => void
  /** Why nothing can be sent to a node now; undefined when it can. */
  nodeProblem(nodeId: string): ExplainedReason | undefined
  /** Whether messages may go to a cluster. */
  allowsCluster(clusterId: string): boolean
  /** What would become of a message for a cluster now. Changes nothing. */
  planFor(clusterId: string): Plan
  /** Whether functions of a cluster are called only where no other has them. */
  avoid(clusterId: string, isAvoided: boolean): void
  /** Nodes of this cluster and implementation that are linked and alive. */
  siblings(): readonly string[]
  /** Why another cluster may not use a function here; undefined when it may. */
  refusalOf(clusterId: string | null, fun: string): string | undefined
  /**
   * Whether a neighbour has proved to be a node, so that the names of callers that it sends count.
   */
  vouches(nodeId: string): boolean
  readonly callNode: CallNode
  /** Undefined: the settings name none. */
  readonly hubs: FabricHubs | undefined
  /** Requests as clients send them, under the same rules. */
  readonly requests: Pick<Executor, 'abandon' | 'execute' | 'follow' | 'requests'>
  /** How large the answer to a call may be: as large as the connection to its caller carries. */
  answerBytesMax(call: Call): number
  /** Whose routes are believed, and by which keys. */
  routeTrust(): RouteTrustSnapshot
  /**
   * Resolves when linked nodes know of what has changed here, and this node of what has changed
   * there; undefined: there are none.
   */
  synced(): Promise<void> | undefined
}

export interface FabricHubs {
  readonly links: Pick<Hubs, 'clusters' | 'explain' | 'hasOwnHub' | 'role' | 'snapshot'>
  /**
   * Has a hub answer a question that nodes answer for themselves, since it knows all clusters; the
   * promise is one of undefined when none answers. Undefined: this node knows all clusters itself.
   */
  readonly ask:
    | ((fun: string, request: Readonly<Record<string, unknown>>, parent?: Call) => Promise<unknown>)
    | undefined
}

/** Functions and queues that only clusters offer which this node does not allow. */
export interface ForeignOffers {
  /** Who offers it, the latest first: one offer a cluster. */
  of(kind: 'functions' | 'queues', name: string): readonly ForeignOffer[]
  /**
   * Which setting keeps the cluster out, and what to do. Completes "NAME is offered by cluster C,
   * ".
   */
  remedy(clusterId: string): string
  /** Undefined when no node offers it. */
  explain(
    kind: 'functions' | 'queues',
    name: string,
  ): Pick<Explanation, 'reason' | 'since' | 'candidates' | 'next'> | undefined
}

export interface ForeignOffer {
  readonly cluster_id: string
  readonly node_id: string
  /** Unix seconds. */
  readonly first_at: number
  readonly last_at: number
}
