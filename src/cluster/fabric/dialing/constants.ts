/**
 * Constants for dialing, each with its unit and reason. They are not configurable; anything that an
 * operator may change is an option instead.
 */

/**
 * Up to this many candidates, every node links to every other node. Beyond it, each node keeps a
 * bounded number of links.
 */
export const FULL_MESH_CANDIDATES_MAX = 20

/**
 * The minimum time after startup, in seconds, during which configured peers are dialed with more
 * retries and longer timeouts, because the nodes of a cluster start together.
 */
export const BOOTSTRAP_SECONDS_MIN = 2.5
/**
 * The number of configured peers dialed concurrently at startup. If they were dialed in sequence,
 * one dead peer could delay the rest for minutes.
 */
export const STARTUP_PARALLELISM = 4

/**
 * The bounds, in seconds, of the pause before a node dials newly discovered nodes. The minimum
 * applies to a node without links, and the maximum to a fully linked node.
 */
export const JOINING_PAUSE_SECONDS_MIN = 0.05
export const JOINING_PAUSE_SECONDS_MAX = 0.5
/**
 * After a round finds all links in place, this many rounds skip the check unless something changes.
 */
export const ROUNDS_SPARED_MAX = 3
/**
 * The longest back-off, in seconds, for an unreachable configured peer. The aim is to link to the
 * peer within a second of its start.
 */
export const SEED_BACKOFF_SECONDS_MAX = 0.6

/**
 * How long a node that vanished without a goodbye remains a candidate, in seconds. This lets the
 * two sides of a long partition find each other again.
 */
export const LOST_KEPT_SECONDS = 3_600
/** The minimum time between two dials of a vanished node, in seconds. */
export const LOST_BACKOFF_SECONDS_MIN = 30
/** The maximum number of vanished nodes that are remembered. The oldest is forgotten first. */
export const LOST_MAX = 1_000
/**
 * The number of vanished nodes dialed per round. A few suffice, because one successful dial leads
 * to the discovery of all the others.
 */
export const LOST_DIALS_PER_ROUND = 2

/**
 * The longest pause between rounds, in seconds, for a node that has no links but has found other
 * nodes in an external registry.
 */
export const ALONE_ROUND_SECONDS = 1
/** The number of nodes from external registries that are dialed per round. */
export const FOUND_DIALS_PER_ROUND = 4
/**
 * The number of links that a node wants to another cluster found in an external registry. The rest
 * of that cluster is reachable through those links.
 */
export const FOUND_PER_CLUSTER_MAX = 2

/**
 * The back-off after a refusal is this many times the back-off after a failed dial, because a
 * refusal usually persists.
 */
export const REFUSAL_BACKOFF_FACTOR = 4
/** The bounds of the back-off after a refusal, in seconds. */
export const REFUSAL_BACKOFF_SECONDS_MIN = 5
export const REFUSAL_BACKOFF_SECONDS_MAX = 300

/**
 * How long after a failed dial a request may trigger another dial of the same node, in seconds.
 * Until then, such requests fail immediately.
 */
export const ON_DEMAND_PAUSE_SECONDS = 1

/**
 * The maximum number of nodes whose dial history is remembered. It covers all candidates plus some
 * nodes that were dialed for requests.
 */
export const DIAL_STATES_MAX = 12_000

/**
 * How long a dial is delayed while the process is short of file descriptors, in milliseconds, and
 * the fraction of descriptors in use above which it counts as short.
 */
export const DESCRIPTORS_SHORT_PAUSE_MS = 500
export const DESCRIPTORS_SHORT_RATIO = 0.8
