/**
 * Numbers of dialing, each with its unit and reason. What an operator may change is an option;
 * these are not.
 */

/**
 * Up to this many candidates every node links to every other; beyond, it keeps a bounded number of
 * links.
 */
export const FULL_MESH_CANDIDATES_MAX = 20

/**
 * For at least this long after the start, dials of configured peers are patient, s: nodes of a
 * cluster start together.
 */
export const BOOTSTRAP_SECONDS_MIN = 2.5
/**
 * Configured peers dialed at once at the start. One after the other would let a dead one hold up
 * the rest for minutes.
 */
export const STARTUP_PARALLELISM = 4

/**
 * Bounds of the pause before a node dials those it just learned of, s: for one without links, and
 * for one with all of them.
 */
export const JOINING_PAUSE_SECONDS_MIN = 0.05
export const JOINING_PAUSE_SECONDS_MAX = 0.5
/**
 * After a round that found all links in place, so many rounds do not look again unless something
 * has changed.
 */
export const ROUNDS_SPARED_MAX = 3
/**
 * Longest back-off from a configured peer that can not be reached, s: it is to be linked within a
 * second of its start.
 */
export const SEED_BACKOFF_SECONDS_MAX = 0.6

/**
 * A node that vanished without a goodbye stays a candidate this long, s, so that the halves of a
 * long partition find each other.
 */
export const LOST_KEPT_SECONDS = 3_600
/** Least time between two dials of such a node, s. */
export const LOST_BACKOFF_SECONDS_MIN = 30
/** Such nodes remembered at once; the one lost first is forgotten first. */
export const LOST_MAX = 1_000
/** Dials of such nodes per round: a single success brings the knowledge of all others. */
export const LOST_DIALS_PER_ROUND = 2

/** Longest pause between rounds of a node without links that has found others, s. */
export const ALONE_ROUND_SECONDS = 1
/** Dials per round of nodes that were found outside the fabric. */
export const FOUND_DIALS_PER_ROUND = 4
/**
 * Links that a node wants to another cluster whose nodes were found that way: the rest of the
 * cluster is behind them.
 */
export const FOUND_PER_CLUSTER_MAX = 2

/** A refusal usually lasts: the back-off after it is this many times that of a failed dial. */
export const REFUSAL_BACKOFF_FACTOR = 4
/** Bounds of the back-off after a refusal, s. */
export const REFUSAL_BACKOFF_SECONDS_MIN = 5
export const REFUSAL_BACKOFF_SECONDS_MAX = 300

/**
 * After a failed dial, requests may cause another dial of the same node only after this time, s;
 * until then they fail at once.
 */
export const ON_DEMAND_PAUSE_SECONDS = 1

/** Most nodes whose dials are remembered: all candidates, and some that requests needed. */
export const DIAL_STATES_MAX = 12_000

/**
 * The wait before a dial while the process is short of file descriptors, ms, and the share in use
 * that counts as short.
 */
export const DESCRIPTORS_SHORT_PAUSE_MS = 500
export const DESCRIPTORS_SHORT_RATIO = 0.8
