/**
 * Numbers of failure detection, each with its unit and reason. What an operator may change is an
 * option; these are not.
 */

/** Members known at once, the own node aside; the catalog bounds its owners by the same number. */
export const MEMBERS_MAX = 10_000
/** Membership events kept for the operator. */
export const EVENTS_KEPT = 1_000
/** Finished probes kept for the operator. */
export const PROBES_KEPT = 100

/**
 * Most probes at once. A round that finds as many is skipped: there are so many only when nothing
 * is answered at all.
 */
export const PROBES_ACTIVE_MAX = 64
/** Most probes at once on behalf of other nodes; further requests are answered with `nack`. */
export const RELAYS_ACTIVE_MAX = 1_024
/**
 * A relay reports a missing answer after this part of the probe timeout, so that its report arrives
 * while the requester still waits.
 */
export const NACK_PART = 0.8
/**
 * Answers that reach a relay later are still passed on for this many probe timeouts: a requester in
 * poor health waits that long.
 */
export const RELAY_TIMEOUTS_MAX = 9

/** Most events in one message: some 8 KB of text. */
export const UPDATES_PER_MESSAGE_MAX = 32
/**
 * Each arrival is sent at most this many times. A thousand nodes that start together send each
 * other a million arrivals. Missing a few does no harm: the catalog knows the nodes too.
 */
export const ARRIVAL_SENDS_MAX = 4
/** Most suspicions and failures in one message on a new link, or for push/pull. */
export const VIEW_UPDATES_PER_MESSAGE = 128
/**
 * How often a node sends one neighbour its suspicions and the latest departures, ms; well within
 * the shortest suspicion. If there are none, nothing is sent.
 */
export const VIEW_INTERVAL_MS = 3_000
/**
 * Failures and departures are sent in this way for this long, ms: so each node informs ten
 * neighbours.
 */
export const VIEW_RECENT_MS = 30_000
/** Characters of one update, all texts together. A real one has 300. */
export const UPDATE_TEXT_MAX = 4_096
/** Incarnations above are refused: no node refutes so often, and counting up must stay exact. */
export const INCARNATION_MAX = 2 ** 40

/** How many nodes that suspect one member are remembered. No rule needs more than four. */
export const SUSPECTERS_MAX = 16
/** With this many accusers, a suspicion is certain (level 1). */
export const SUSPECTERS_CERTAIN = 3
/** Level at which consensus declares a suspect failed, where that rule is on. */
export const CONSENSUS_LEVEL = 0.5

/**
 * A member that failed or left and is not linked is forgotten after this time, ms: as long as it
 * stays a candidate for dialing.
 */
export const FORGET_AFTER_MS = 3_600_000
/** Interval of the check for such members, ms. */
export const SWEEP_INTERVAL_MS = 30_000

/** Largest local health multiplier (Lifeguard: S = 8). */
export const LOCAL_HEALTH_MAX = 8
/**
 * A timer that is late by more than this part of the probe timeout shows that this process was
 * paused: its timeouts then prove nothing.
 */
export const LATE_PART = 0.2
/** Each such part of the probe timeout by which a timer is late costs one point of local health. */
export const LATE_POINT_PART = 0.5
/**
 * Most points for one pause: it is over when it is noticed. A node with repeated pauses collects
 * points for each.
 */
export const LATE_POINTS_MAX = 3
/**
 * How often a verdict is postponed because this process was paused when it was due. A node with
 * late timers is a poor judge; but if it is the only one, it must decide at last.
 */
export const VERDICT_EXTENSIONS_MAX = 8
