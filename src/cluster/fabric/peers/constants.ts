/**
 * Constants for the links to other nodes, each with its unit and reason. They are not configurable;
 * anything that an operator may change is an option instead.
 */

/**
 * The target size limit, in bytes, of frames sent to a node of the Python implementation on a link
 * that it dialed. Such a node closes the link on a frame above 1 MiB, and this value leaves room
 * for headers.
 */
export const REFERENCE_FRAME_BYTES_MAX = 900_000
/**
 * The largest frame, in bytes, that a node of the Python implementation accepts on a link that it
 * dialed. A larger frame is never sent to it.
 */
export const REFERENCE_FRAME_BYTES_HARD_MAX = 1024 * 1024

/**
 * A node sends its status to a peer with `status/1` after each change, and at least once in this
 * many milliseconds. Their gossip already shows that they are alive, and the rest of a status
 * rarely changes. Python nodes get a status in every round.
 */
export const STATUS_REFRESH_MS = 100_000
/**
 * Status changes within this many milliseconds are combined into one frame, because clients can
 * connect and disconnect many times a second.
 */
export const STATUS_CHANGE_PACE_MS = 2_000
/**
 * A step of the wall clock by more than this many seconds counts as a status change, because other
 * nodes use the status to detect whose clock is wrong. Time services make smaller corrections all
 * the time.
 */
export const STATUS_CLOCK_STEP_SECONDS = 5
/**
 * How long to wait for the status of a dialed peer, in milliseconds. Nodes of the Python
 * implementation send it immediately, so the time only has to cover the round trip.
 */
export const IDENTIFY_TIMEOUT_MS = 5_000
/**
 * How long a link stays open after a newer link to the same process has replaced it, in
 * milliseconds. This lets frames in flight arrive, and lets the peer switch over before the old
 * link closes.
 */
export const SUPERSEDED_LINGER_MS = 1_000
/** The maximum number of frames buffered on a dialed link before the peer's status arrives. */
export const EARLY_FRAMES_MAX = 256
/**
 * The maximum total length, in characters, of the frames buffered on an accepted connection before
 * the peer's status arrives. It is many times the size of a call or a publication.
 */
export const EARLY_CHARACTERS_MAX = 256 * 1024
/**
 * How long a call that arrived before its sender's STATUS waits for a link to that sender, in
 * milliseconds. The call must be answered within a second.
 */
export const EARLY_LINK_TIMEOUT_MS = 700

/** The number of connection events kept for operators to inspect. */
export const EVENTS_KEPT = 100
/**
 * The maximum number of peers whose reconnects are counted. The peer with the oldest last event is
 * dropped first.
 */
export const RECONNECT_HISTORIES_MAX = 1_000
/**
 * The window, in milliseconds, over which link flaps are counted, and the number of timestamps kept
 * for each peer.
 */
export const FLAP_WINDOW_MS = 600_000
export const FLAPS_KEPT = 32
/**
 * The maximum number of statuses kept for peers that are neither linked nor in the directory. It is
 * enough to see which peers came and went, but too small to hold a flood of node ids.
 */
export const STATUSES_UNLISTED_MAX = 1_000
/** The maximum number of names in each list of a status. Real lists are far shorter. */
export const STATUS_NAMES_MAX = 10_000
/**
 * The maximum number of remembered departures. The oldest is dropped first, and each is kept only
 * for the grace period.
 */
export const DEPARTURES_MAX = 10_000
/**
 * The maximum number of aliases, such as host names or other interfaces, under which peers were
 * dialed.
 */
export const ALIASES_MAX = 1_000
/**
 * The maximum number of nodes in the directory. The catalog, which feeds the directory, limits its
 * owners to the same number.
 */
export const DIRECTORY_NODES_MAX = 10_000
/** The maximum number of identified accepted links. Further ones are refused. */
export const ACCEPTED_LINKS_MAX = 10_000
/** The maximum length of a node URL, cluster id or instance id, in characters. */
export const ID_LENGTH_MAX = 512

/**
 * When saying goodbye to a node without a link, the timeout in milliseconds for the dial, and then
 * again for the reply.
 */
export const GOODBYE_DIAL_TIMEOUT_MS = 350
/** The maximum number of foreign clusters whose connection rate is tracked. */
export const FOREIGN_CLUSTERS_MAX = 10_000
