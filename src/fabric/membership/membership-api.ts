/** The types of failure detection: what it needs, its options, and what it reports. */
import type { Env } from '../../base/index.ts'
import type { MembershipEvent } from '../../wire/index.ts'
import type { MemberState, StateReason } from './members.ts'
import type { SwimLinks } from './messages.ts'
import type { ProbeRecord } from './probing.ts'

/**
 * Why a link ended. Only `closed`, an end without a goodbye, is a hint that the node may be dead.
 */
export type LinkLossCause = 'closed' | 'goodbye' | 'restarted' | 'departed' | 'stopping' | 'dropped'

/** Why this node changed a state, or reported one. */
export type ChangeReason =
  | 'startup'
  | 'shutdown'
  | 'probe_failure'
  | 'probe_success'
  | 'suspicion_timeout'
  | 'suspicion_consensus'
  | 'refutation'
  /** A link to it was made. */
  | 'link_established'
  /** Its link ended without a goodbye, and no relay could reach it. */
  | 'link_lost'
  /** A new process answers under its name. */
  | 'restart'
  | 'goodbye'
  /** A new neighbour regarded it as failed. */
  | 'neighbour_view'
  /** Evidence from outside failure detection (sockets, statuses). */
  | 'judged'
  /** This node has evidence of life of a node that can not refute by itself. */
  | 'vouched'

/** What the rest of the node knows about the fabric. */
export interface FabricDirectory {
  /**
   * Whether a node is known, for instance by its entries in the catalog. Otherwise only
   * `node_joined` adds a member.
   */
  has(nodeId: string): boolean
  /** Number of nodes; timeouts and retransmissions grow with its logarithm. */
  size(): number
  regionOf(nodeId: string): string
}

export interface MembershipDeps {
  readonly env: Env
  readonly nodeId: string
  /** Of this process. */
  readonly instanceId: string
  readonly links: SwimLinks
  readonly directory?: FabricDirectory
  /** The target itself answered a probe over the link to `peer` after this time, ms. */
  onRoundTrip?(peer: string, ms: number): void
  /** A probe has ended, with whatever result. */
  onProbe?(record: ProbeRecord): void
}

export interface MembershipOptions {
  readonly probeIntervalMs?: number
  /** Timeout for the target, and again for the relays. */
  readonly probeTimeoutMs?: number
  readonly indirectProbes?: number
  /**
   * A suspicion lasts at least alpha * log10(n) probe intervals, with Lifeguard at most beta times
   * that.
   */
  readonly suspicionAlpha?: number
  readonly suspicionBeta?: number
  /** Number of confirmations that reduce a suspicion to its shortest duration. */
  readonly suspicionConfirmations?: number
  /** Each node sends a broadcast lambda * log10(n + 1) times. */
  readonly retransmitLambda?: number
  /**
   * Waiting broadcasts are sent to `gossipFanout` neighbours at this interval, besides travelling
   * with probes and answers.
   */
  readonly gossipIntervalMs?: number
  readonly gossipFanout?: number
  readonly lifeguard?: boolean
  /** Two accusers decide (Python implementation). Default: the opposite of `lifeguard`. */
  readonly consensus?: boolean
}

/** The argument of observers, after the change. `previous` undefined: the member is new. */
export interface MembershipChange {
  readonly event: MembershipEvent
  readonly previous: MemberState | undefined
  readonly state: MemberState
  readonly reason: StateReason
}

/** A member in the protocol's format. Times in Unix seconds. */
export interface MemberSummary {
  readonly node_id: string
  readonly state: MemberState | 'joining'
  readonly incarnation: number
  /** Empty when unknown. */
  readonly region: string
  readonly last_seen: number
  readonly staleness_seconds: number
  readonly probe_failures: number
  /** 0 to 1. */
  readonly suspicion_level: number
  readonly suspected_by_count: number
  /** Neither failed nor left: a suspect still gets calls. */
  readonly is_available: boolean
}

/** Why a member has its state here. */
export interface MemberExplanation extends MemberSummary {
  readonly reason: StateReason
  readonly linked: boolean
  readonly instance_id: string | null
  readonly suspected_by: readonly { readonly node_id: string; readonly since: number }[]
  /**
   * Seconds until the suspicion becomes a verdict, by present knowledge; null when it is not
   * suspected.
   */
  readonly verdict_in_seconds: number | null
  /** Oldest first. */
  readonly events: readonly MembershipEvent[]
  readonly probes: readonly ProbeRecord[]
}
