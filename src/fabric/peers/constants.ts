/**
 * Numbers of the links to other nodes, each with its unit and reason. What an operator may change
 * is an option; these are not.
 */

/**
 * Largest frame towards a reference node on a link it dialed, bytes: it closes such a link above 1
 * MiB, and this leaves room for headers.
 */
export const REFERENCE_FRAME_BYTES_MAX = 900_000
/**
 * Largest frame that a reference node accepts on a link it dialed, bytes. A larger one is never
 * sent to it.
 */
export const REFERENCE_FRAME_BYTES_HARD_MAX = 1024 * 1024

/**
 * A node with extensions sends its status after a change, and at the latest after this time, ms.
 * That is below the 30 s within which both directions of a link must carry a frame (a reference
 * node closes after 60 s without one).
 */
export const STATUS_REFRESH_MS = 20_000
/**
 * The same between nodes with `status/1`, ms: their gossip shows that they live, and the rest of a
 * status hardly changes. Older releases count one as out of date after 125 s.
 */
export const STATUS_REST_REFRESH_MS = 100_000
/**
 * Changes of status within this time are sent in one frame, ms: clients come and go many times a
 * second.
 */
export const STATUS_CHANGE_PACE_MS = 2_000
/**
 * A wall clock that was set by more than this, s, is a change of status: others tell by it whose
 * clock is off. Time services correct less all the time.
 */
export const STATUS_CLOCK_STEP_SECONDS = 5
/**
 * Timeout for the status of a dialed peer, ms. Reference nodes send it at once; the rest is round
 * trip.
 */
export const IDENTIFY_TIMEOUT_MS = 5_000
/**
 * How long a link stays open after a newer one of the same process replaced it, ms: frames under
 * way still arrive, and the other side switches over before the old link ends.
 */
export const SUPERSEDED_LINGER_MS = 1_000
/** How many frames are kept that arrive on a dialed link before its peer's status. */
export const EARLY_FRAMES_MAX = 256
/**
 * Longest total of the frames kept on an accepted connection before its peer's status, characters:
 * many times that of a call or a publication.
 */
export const EARLY_CHARACTERS_MAX = 256 * 1024
/**
 * How long a call that came before the STATUS of its sender waits for a link to that node, ms: it
 * must be answered within a second.
 */
export const EARLY_LINK_TIMEOUT_MS = 700

/** Connection events kept for the operator. */
export const EVENTS_KEPT = 100
/**
 * Peers whose reconnects are counted; the one without an event for the longest time is dropped
 * first.
 */
export const RECONNECT_HISTORIES_MAX = 1_000
/** Period for the count of links that come and go, ms, and how many times are kept of each peer. */
export const FLAP_WINDOW_MS = 600_000
export const FLAPS_KEPT = 32
/**
 * Most statuses of peers that are neither linked nor in the directory: enough to see who came and
 * went, without room for a flood of names.
 */
export const STATUSES_UNLISTED_MAX = 1_000
/** Most names in each list of a status; real lists are far shorter. */
export const STATUS_NAMES_MAX = 10_000
/**
 * Most departures that are remembered; the oldest is dropped first. Each is kept for the grace
 * period only.
 */
export const DEPARTURES_MAX = 10_000
/** Most other names of peers (host names, other interfaces) under which they were dialed. */
export const ALIASES_MAX = 1_000
/** Nodes in the directory; the catalog bounds the owners it is fed from by the same number. */
export const DIRECTORY_NODES_MAX = 10_000
/** Identified accepted links; one more is refused. */
export const ACCEPTED_LINKS_MAX = 10_000
/** Characters of a node url, cluster id or instance id. */
export const ID_LENGTH_MAX = 512

/**
 * Timeout of the dial, and again of the answer, when saying goodbye to a node without a link, ms.
 */
export const GOODBYE_DIAL_TIMEOUT_MS = 350
/** Most foreign clusters whose rate of connections is tracked. */
export const FOREIGN_CLUSTERS_MAX = 10_000
