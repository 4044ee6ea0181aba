/** The dependencies and options of `Peers`, and the reasons for refusing a peer. */
import type { Env } from '../../../core/base/index.ts'
import type { Diagnostics } from '../../../core/telemetry/index.ts'
import type { CloseInfo, Connection, OutboundObject } from '../../../core/transport/index.ts'
import type { Frame, NodeEntry } from '../../../core/wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import type { FederationPolicy } from './federation-decision.ts'
import type { LinkTableOptions, PeerLink } from './links.ts'
import type { LocalNode, NodeIdentity } from './status-frame.ts'

/**
 * Receives the frames of one role from identified peers. `text` is undefined when the frame was
 * handed over as an object.
 */
export type RoleHandler = (
  from: string,
  frame: Frame,
  text: string | undefined,
  link: PeerLink,
) => void

/**
 * A node's state according to the failure detector, or undefined if the detector does not track the
 * node.
 */
export type Liveness = 'alive' | 'suspect' | 'failed' | 'left' | undefined

/** The handlers for the frames that peers send. */
export interface FrameHandlers {
  /** Returns the handler for any role except `server`, or undefined if the role is not served. */
  get(role: string): RoleHandler | undefined
  /** Returns the reply that refuses a call, or undefined if the frame is not a call. */
  refusedCall?(frame: Frame, text: string | undefined, reason: string): OutboundObject | undefined
}

/** The means by which this node opens connections. */
export interface PeerDials {
  /** Opens a connection for sending a single frame. Rejects if it cannot be opened in time. */
  temporary(url: string, timeoutMs: number): Promise<Connection>
  /**
   * Returns the best URL at which to dial a known node. If this method is absent, the node id is
   * used.
   */
  urlOf?(nodeId: string): string
  /**
   * Links to a node that is already known independently of what any frame claims. The promise
   * resolves when the attempt has ended. Returns undefined if the node is unknown.
   */
  linkKnown?(nodeId: string): Promise<unknown> | undefined
  /** Called whenever a connection that this node opened has closed. */
  closed?(connection: Connection, info: CloseInfo): void
}

export interface PeersDeps {
  readonly env: Env
  readonly self: NodeIdentity
  readonly catalog: Pick<
    Catalog,
    'departNode' | 'entriesOf' | 'instanceOf' | 'observe' | 'offersFunctions'
  >
  readonly local: LocalNode & { descriptor(): NodeEntry }
  readonly handlers: FrameHandlers
  readonly membership: { stateOf(nodeId: string): Liveness }
  readonly dials: PeerDials
  readonly diagnostics: Pick<Diagnostics, 'enabled' | 'line'>
}

export interface PeersOptions extends Partial<Omit<LinkTableOptions, 'nodeId'>> {
  readonly gossipIntervalSeconds: number
  /** Called for every peer that was refused. */
  readonly onRefused?: (refusal: RefusalRecord) => void
  /** Called when a peer says that its catalog exceeds the size limit of this node. */
  readonly onCatalogOmitted?: (nodeId: string) => void
  /**
   * How long a departed process is refused after its goodbye. With 0, departures are not recorded.
   */
  readonly goodbyeGraceSeconds: number
  readonly federation?: FederationPolicy
  /** Links with nodes of foreign clusters require TLS, whichever side dials. */
  readonly foreignTlsRequired?: boolean
  /**
   * Nodes of foreign clusters must present a verified certificate when they dial; this node dials
   * them over TLS.
   */
  readonly foreignCertificateRequired?: boolean
  /**
   * The maximum number of connections per minute accepted from the nodes of one foreign cluster. By
   * default, there is no limit.
   */
  readonly foreignConnectionsPerMinute?: number
  /** The number of peers that the operator configured, including the one in `connect`. */
  readonly configuredPeers?: number
  /** The URLs of the configured peers, as the operator wrote them. */
  readonly configuredUrls?: readonly string[]
  /**
   * The extensions announced in STATUS. Defaults to all extensions of this version. With an empty
   * list, this node behaves like a node of the Python implementation.
   */
  readonly extensions?: readonly string[]
  /** If true, only connections that presented a named credential are accepted as peers. */
  readonly requirePeerIdentity?: boolean
  /**
   * Applies only with `requirePeerIdentity`. If true, each node needs its own credential, which is
   * valid for one node id at a time. Defaults to true.
   */
  readonly credentialPerNode?: boolean
}

/**
 * The initial counts of refused connections. Each key is a reason for refusing a peer's connection
 * or for dropping one that was already accepted.
 */
export const NO_REFUSALS = {
  departed: 0,
  federation: 0,
  self: 0,
  own_id_in_use: 0,
  identity_required: 0,
  identity_in_use: 0,
  invalid_id: 0,
  outdated_release: 0,
  too_many_peers: 0,
  rate_limited: 0,
  stopping: 0,
}
export type RefusalReason = keyof typeof NO_REFUSALS

export interface Refusal {
  readonly reason: RefusalReason
  /** The text of the reply sent to the peer. */
  readonly message: string
}

/** A refusal as it is stored in the history. */
export interface RefusalRecord extends Refusal {
  /** The time of the refusal, in Unix seconds. */
  readonly timestamp: number
  readonly remote: string
  readonly node_url: string
  readonly cluster_id: string
}
