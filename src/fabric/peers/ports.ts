/** What the peers need of the rest of the node, their options, and why one is refused. */
import type { Env } from '../../base/index.ts'
import type { Diagnostics } from '../../telemetry/index.ts'
import type { CloseInfo, Connection, OutboundObject } from '../../transport/index.ts'
import type { Frame, NodeEntry } from '../../wire/index.ts'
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

/** The state of a node by failure detection; undefined: it does not watch that node. */
export type Liveness = 'alive' | 'suspect' | 'failed' | 'left' | undefined

/** Who handles what peers send. */
export interface FrameHandlers {
  /** The handler of each role except `server`; undefined: it is not served. */
  get(role: string): RoleHandler | undefined
  /** The answer to a call that is not served; undefined when the frame is no call. */
  refusedCall?(frame: Frame, text: string | undefined, reason: string): OutboundObject | undefined
}

/** The connections that this node opens. */
export interface PeerDials {
  /** A connection for one frame; rejects when there is none in time. */
  temporary(url: string, timeoutMs: number): Promise<Connection>
  /** The best url to dial a known node at; default: its id. */
  urlOf?(nodeId: string): string
  /**
   * Makes a link to a node that is known already, whatever a frame claims; resolves when that has
   * ended. Undefined: the node is not known.
   */
  linkKnown?(nodeId: string): Promise<unknown> | undefined
  /** Called at the end of every connection this node opened. */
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

export interface PeersOptions extends Partial<LinkTableOptions> {
  readonly gossipIntervalSeconds: number
  /** Called for every peer that was refused. */
  readonly onRefused?: (refusal: RefusalRecord) => void
  /** 0: departures are not recorded. */
  readonly goodbyeGraceSeconds: number
  readonly federation?: FederationPolicy
  /** Links with nodes of foreign clusters require TLS, whichever side dials. */
  readonly foreignTlsRequired?: boolean
  /**
   * Nodes of foreign clusters must present a verified certificate when they dial; this node dials
   * them over TLS.
   */
  readonly foreignCertificateRequired?: boolean
  /** Connections accepted from nodes of one foreign cluster in a minute; default: any number. */
  readonly foreignConnectionsPerMinute?: number
  /** Peers the operator configured, `connect` included. */
  readonly configuredPeers?: number
  /** Their URLs as the operator wrote them. */
  readonly configuredUrls?: readonly string[]
  /**
   * Announced in STATUS; default: all extensions of this version. Empty: this node behaves like a
   * reference node.
   */
  readonly extensions?: readonly string[]
  /** Accept as peers only connections that presented a named credential. */
  readonly requirePeerIdentity?: boolean
  /**
   * With `requirePeerIdentity`: each node has a credential of its own, good for one node id at a
   * time. Default true.
   */
  readonly credentialPerNode?: boolean
}

/** Numbers of connections by the reason why they are not, or no longer, accepted as a peer's. */
export const NO_REFUSALS = {
  departed: 0,
  federation: 0,
  self: 0,
  own_id_in_use: 0,
  identity_required: 0,
  identity_in_use: 0,
  invalid_id: 0,
  too_many_peers: 0,
  rate_limited: 0,
  stopping: 0,
}
export type RefusalReason = keyof typeof NO_REFUSALS

export interface Refusal {
  readonly reason: RefusalReason
  /** The text of the answer to the peer. */
  readonly message: string
}

/** A refusal as it is remembered. */
export interface RefusalRecord extends Refusal {
  /** Unix seconds. */
  readonly timestamp: number
  readonly remote: string
  readonly node_url: string
  readonly cluster_id: string
}
