/**
 * Constants for failure detection, each with its unit and reason. They are not configurable;
 * anything that an operator may change is an option instead.
 */

/**
 * The maximum number of known members, not counting this node. The catalog limits its owners to the
 * same number.
 */
export const MEMBERS_MAX = 10_000
/** The number of membership events kept for operators to inspect. */
export const EVENTS_KEPT = 1_000
/** The number of finished probes kept for operators to inspect. */
export const PROBES_KEPT = 100

/**
 * The maximum number of concurrent probes. A probe round is skipped at this limit, which is reached
 * only when no probe is being answered at all.
 */
export const PROBES_ACTIVE_MAX = 64
/**
 * The maximum number of concurrent probes on behalf of other nodes. Further requests are answered
 * with `nack`.
 */
export const RELAYS_ACTIVE_MAX = 1_024
/**
 * The fraction of the probe timeout after which a relay reports a missing ack, so that the report
 * arrives while the requester is still waiting.
 */
export const NACK_PART = 0.8
/**
 * A relay still forwards a late ack for this many probe timeouts, because a requester with poor
 * local health waits that long.
 */
export const RELAY_TIMEOUTS_MAX = 9

/** The maximum number of events in one message, which is about 8 KB of text. */
export const UPDATES_PER_MESSAGE_MAX = 32
/**
 * The maximum number of times that a join event is sent. A thousand nodes that start together send
 * each other a million join events. Missing a few is harmless, because the catalog also knows the
 * nodes.
 */
export const ARRIVAL_SENDS_MAX = 4
/**
 * The maximum number of suspicions and failures in one message that is sent on a new link or for
 * push/pull.
 */
export const VIEW_UPDATES_PER_MESSAGE = 128
/**
 * The interval, in milliseconds, at which a node sends one neighbour its suspicions and recent
 * departures. It is well below the shortest suspicion timeout. Nothing is sent if there are none.
 */
export const VIEW_INTERVAL_MS = 3_000
/**
 * How long failures and departures are included in push/pull messages, in milliseconds. In that
 * time, each node informs ten neighbours.
 */
export const VIEW_RECENT_MS = 30_000
/**
 * The maximum number of characters in all strings of one update together. A real update has about
 * 300.
 */
export const UPDATE_TEXT_MAX = 4_096
/**
 * Higher incarnations are refused. No node refutes that often, and incrementing the number must
 * stay exact.
 */
export const INCARNATION_MAX = 2 ** 40

/**
 * The maximum number of nodes remembered as suspecting one member. No rule needs more than four.
 */
export const SUSPECTERS_MAX = 16
/** With this many accusers, a suspicion is certain (level 1). */
export const SUSPECTERS_CERTAIN = 3
/** The suspicion level at which a suspect is declared failed, if the consensus rule is enabled. */
export const CONSENSUS_LEVEL = 0.5

/**
 * A member that failed or left and has no link is forgotten after this many milliseconds. This
 * matches how long it remains a candidate for dialing.
 */
export const FORGET_AFTER_MS = 3_600_000
/** The interval between checks for members that can be forgotten, in milliseconds. */
export const SWEEP_INTERVAL_MS = 30_000

/** The largest local health multiplier (S = 8 in Lifeguard). */
export const LOCAL_HEALTH_MAX = 8
/**
 * A timer that is late by more than this fraction of the probe timeout shows that this process was
 * paused. Its timeouts then prove nothing about other nodes.
 */
export const LATE_PART = 0.2
/**
 * A late timer adds one point to the local health score for each multiple of this fraction of the
 * probe timeout.
 */
export const LATE_POINT_PART = 0.5
/**
 * The maximum number of points for a single pause, which is already over by the time it is noticed.
 * A node that pauses repeatedly collects points for each pause.
 */
export const LATE_POINTS_MAX = 3
/**
 * The maximum number of times that a verdict is postponed because this process was paused when the
 * verdict was due. A node with late timers is a poor judge, but it must eventually decide in case
 * no other node does.
 */
export const VERDICT_EXTENSIONS_MAX = 8
