/** The types of the failure detector: its dependencies, its options and its reports. */
import type { Env } from '../../../core/base/index.ts'
import type { MembershipEvent } from '../../../core/wire/index.ts'
import type { MemberState, StateReason } from './members.ts'
import type { SwimLinks } from './messages.ts'
import type { ProbeRecord } from './probing.ts'

/**
 * The reason why a link ended. Only `closed`, which means that it ended without a goodbye, suggests
 * that the node may be dead.
 */
export type LinkLossCause = 'closed' | 'goodbye' | 'restarted' | 'departed' | 'stopping' | 'dropped'

/** The reason why this node changed or reported a member's state. */
export type ChangeReason =
  | 'startup'
  | 'shutdown'
  | 'probe_failure'
  | 'probe_success'
  | 'suspicion_timeout'
  | 'suspicion_consensus'
  | 'refutation'
  /** A link to the member was established. */
  | 'link_established'
  /** The member's link ended without a goodbye, and no relay could reach the member. */
  | 'link_lost'
  /** A new process is answering under the member's node id. */
  | 'restart'
  | 'goodbye'
  /** A new neighbour considered the member failed. */
  | 'neighbour_view'
  /**
   * The evidence came from outside the failure detector, such as from sockets or status messages.
   */
  | 'judged'
  /** This node has evidence that a member is alive, and the member cannot refute by itself. */
  | 'vouched'

/** What the rest of the node knows about the fabric. */
export interface FabricDirectory {
  /**
   * Returns true if a node is known, for example from its catalog entries. An unknown node becomes
   * a member only through a `node_joined` event.
   */
  has(nodeId: string): boolean
  /** Returns the number of nodes. Timeouts and retransmissions grow with its logarithm. */
  size(): number
  regionOf(nodeId: string): string
}

export interface MembershipDeps {
  readonly env: Env
  readonly nodeId: string
  /** The instance id of this process. */
  readonly instanceId: string
  readonly links: SwimLinks
  readonly directory?: FabricDirectory
  /**
   * Called with the round-trip time, in milliseconds, when a probe's target has answered directly
   * over the link to `peer`.
   */
  onRoundTrip?(peer: string, ms: number): void
  /** Called when a probe has finished, regardless of its result. */
  onProbe?(record: ProbeRecord): void
}

export interface MembershipOptions {
  readonly probeIntervalMs?: number
  /** How long to wait for the target's answer, and then again for the relays' answers. */
  readonly probeTimeoutMs?: number
  readonly indirectProbes?: number
  /**
   * A suspicion lasts at least alpha * log10(n) probe intervals. With Lifeguard, it lasts at most
   * beta times that.
   */
  readonly suspicionAlpha?: number
  readonly suspicionBeta?: number
  /** Number of confirmations that reduce a suspicion to its shortest duration. */
  readonly suspicionConfirmations?: number
  /** Each node sends every broadcast lambda * log10(n + 1) times. */
  readonly retransmitLambda?: number
  /**
   * The interval at which queued broadcasts are sent to `gossipFanout` neighbours, in addition to
   * being piggybacked on probes and acks.
   */
  readonly gossipIntervalMs?: number
  readonly gossipFanout?: number
  readonly lifeguard?: boolean
  /**
   * If true, two accusers are enough to declare a suspect failed, as in the Python implementation.
   * Defaults to the opposite of `lifeguard`.
   */
  readonly consensus?: boolean
}

/**
 * A change of a member's state, passed to observers after it has been applied. `previous` is
 * undefined if the member is new.
 */
export interface MembershipChange {
  readonly event: MembershipEvent
  readonly previous: MemberState | undefined
  readonly state: MemberState
  readonly reason: StateReason
}

/** A member in the format that the protocol defines. Times are in Unix seconds. */
export interface MemberSummary {
  readonly node_id: string
  readonly state: MemberState | 'joining'
  readonly incarnation: number
  /** The member's region, or an empty string if it is unknown. */
  readonly region: string
  readonly last_seen: number
  readonly staleness_seconds: number
  readonly probe_failures: number
  /** How certain the suspicion is, from 0 to 1. */
  readonly suspicion_level: number
  readonly suspected_by_count: number
  /** True unless the member has failed or left. A suspect still receives calls. */
  readonly is_available: boolean
}

/** Explains why this node holds a member in its current state. */
export interface MemberExplanation extends MemberSummary {
  readonly reason: StateReason
  readonly linked: boolean
  readonly instance_id: string | null
  readonly suspected_by: readonly { readonly node_id: string; readonly since: number }[]
  /**
   * The seconds until the suspect is declared failed, based on the confirmations so far. Null if
   * the member is not suspected.
   */
  readonly verdict_in_seconds: number | null
  /** The recent events about the member, oldest first. */
  readonly events: readonly MembershipEvent[]
  readonly probes: readonly ProbeRecord[]
}
