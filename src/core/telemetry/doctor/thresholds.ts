/**
 * The thresholds at which something counts as a fault. Each states its unit and its rationale, so
 * that every alarm can be justified.
 */

/**
 * How long a refusal counts as current. People run the doctor just after seeing a failure, so an
 * older failure that has not recurred is over. `mpreg doctor --since` can shorten this time.
 */
export const RECENT_SECONDS = 300

/**
 * Number of recent requests for something missing at which they count as a fault. One is a typo and
 * a second is the same typo retried, but a faulty application asks a third time.
 */
export const ASKED_TIMES = 3

/**
 * A caller is taken for an application if it has asked this many times, or if its last
 * {@link ASKED_TIMES} requests fell within `TYPED_SECONDS`, faster than anyone types. Manual
 * attempts stay current for longer, because the user runs the doctor afterwards.
 */
export const STOPPED_TIMES = 10
export const TYPED_SECONDS = 3
/**
 * An application's refused requests count as over once it has been silent for this long and for
 * `STOPPED_PAUSES` times its usual interval.
 */
export const STOPPED_SECONDS = 10
export const STOPPED_PAUSES = 5
/**
 * Applications may send requests in bursts. A pause between bursts up to this long counts as their
 * usual interval.
 */
export const BURSTS_SECONDS = 12
/**
 * Like `STOPPED_SECONDS`, but for hanging functions. It is longer because more calls may still be
 * running.
 */
export const HANGING_STOPPED_SECONDS = 30

/**
 * The fraction of calls that must fail for a function to count as failing. Below it, most calls
 * succeed.
 */
export const FAILING_SHARE = 0.5
/**
 * A function has recovered after this many successful calls since its last failure, if that failure
 * is at least `WORKING_SECONDS` old. The delay allows for calls that are still running.
 */
export const WORKING_CALLS = 3
export const WORKING_SECONDS = 10

/**
 * A function is hanging if none of its calls completes, and one has been running for this long and
 * for `HANGING_LONGER_TIMES` times as long as the slowest completed call.
 */
export const HANGING_SECONDS = 5
export const HANGING_LONGER_TIMES = 3
/** Minimum number of completed calls needed to know how long a function normally takes. */
export const HANGING_KNOWN_CALLS = 5

/**
 * Grace period for a link that dropped unexpectedly, long enough for a supervisor to restart the
 * node. It does not apply to a node that failure detection has already declared dead.
 */
export const LINK_LOST_SECONDS = 5
/**
 * Maximum time between a link breaking and its node being declared dead for the two events to be
 * related. If the link broke earlier, the node outlived it.
 */
export const VERDICT_SECONDS = 60
/** How long messages that a node sent before it exited may still arrive through other nodes. */
export const UNDER_WAY_SECONDS = 2
/**
 * Nodes of a cluster that are all lost within this time are assumed to have a common cause. Failure
 * detection needs half of this time for the last of them.
 */
export const LOST_TOGETHER_SECONDS = 60
/**
 * A node younger than this may not have reached its seeds yet, because the nodes of a cluster start
 * one after another.
 */
export const SETTLING_SECONDS = 10
/**
 * Maximum time between two dials of an unreachable node, however many have failed, in a fabric of
 * up to a hundred nodes.
 */
export const DIALED_AGAIN_SECONDS = 60
/**
 * Number of consecutive failed dials that count as a fault. Each dial makes two or three attempts.
 * A single dial may fail because the node is still starting.
 */
export const DIAL_FAILURES = 2

/**
 * Number of reconnects within 10 minutes at which a link counts as flapping. One is an accident and
 * two may be an upgrade, but three are a pattern.
 */
export const FLAPS = 3

/**
 * Number of restarts without a goodbye, within `CRASH_RESTARTS_SECONDS`, that count as a crash
 * loop. One may be a kill, and two a retried upgrade. The window is long because supervisors wait
 * up to five minutes before restarting a crashing process, which then takes time to crash again.
 */
export const CRASH_RESTARTS = 3
export const CRASH_RESTARTS_SECONDS = 1_800

/**
 * Number of graceful restarts, within `GOODBYE_RESTARTS_SECONDS`, that count as a restart loop. A
 * rolling upgrade restarts a node once, or a few times if it needs correcting.
 */
export const GOODBYE_RESTARTS = 5
export const GOODBYE_RESTARTS_SECONDS = 600

/** Fewer graceful restarts are a loop if they follow each other faster than deploys do. */
export const QUICK_RESTARTS = 3
export const QUICK_RESTARTS_SECONDS = 60

/**
 * The shortest stall that counts as a fault. Peers wait this long for a probe reply, directly and
 * through relays, before they suspect a node.
 */
export const STALL_MS = 1_000
/**
 * The shortest time without a ping reply after which a link is closed. This applies to TCP;
 * WebSocket links wait longer.
 */
export const LINK_ENDS_MS = 4_000
/**
 * A node counts as recovered when its last stall is older than this and older than twice the
 * interval between its stalls. The stall is then listed only if it explains another fault.
 */
export const STALL_OVER_SECONDS = 20
export const STALL_OVER_PAUSES = 2
/**
 * A single stall shorter than this, during which no function is known to have run, may be a garbage
 * collection.
 */
export const BLOCKED_UNNAMED_MS = 2_000
/**
 * A node that was starved of CPU for less than this in total (5% of the recent window) merely runs
 * on a busy host. If each stall is also shorter than `STARVED_LONG_MS`, no peer declares it dead.
 */
export const STARVED_TOTAL_MS = 15_000
export const STARVED_LONG_MS = 5_000
/** Stalls within this time after startup, while the process loads its code, are not faults. */
export const STALL_STARTUP_SECONDS = 3
/** An application that has served nothing yet may still load its modules this long after that. */
export const STALL_LOADING_SECONDS = 60

/**
 * Minimum age at which an alert counts as lasting. Metrics are checked every five seconds, and two
 * bad checks may be only a burst.
 */
export const ALERT_LASTING_SECONDS = 10
/**
 * If the main contributor to an error rate or latency has not been seen for this long, the fault is
 * over, even though the metric's window still includes it.
 */
export const FIGURE_OVER_SECONDS = 6

/**
 * Maximum clock offset in a healthy fabric. NTP achieves milliseconds, and half a minute makes the
 * logs and traces of two nodes hard to correlate.
 */
export const CLOCK_OFFSET_SECONDS = 30
/** Routes are rejected if the announcer's clock is off by more than this. */
export const CLOCK_OFFSET_CRITICAL_SECONDS = 60

/**
 * An operator-supplied key that expires within this time and has no successor should be replaced
 * now. A week always includes a working day.
 */
export const KEY_EXPIRY_NOTICE_SECONDS = 7 * 86_400

/**
 * A certificate that expires within this time should be renewed now. Automatic tools renew 30 days
 * before expiry, so this reveals certificates that are not renewed automatically and leaves time to
 * order new ones.
 */
export const CERTIFICATE_NOTICE_SECONDS = 30 * 86_400
/**
 * Within this time of expiry, renewal is urgent, because nothing can connect afterwards. A week
 * always includes a working day.
 */
export const CERTIFICATE_URGENT_SECONDS = 7 * 86_400

/**
 * How long a shared name is tolerated. A replacement node has the name of the old one while peers
 * still believe that the old one is up.
 */
export const NAME_SHARED_SECONDS = 30
/**
 * Two nodes with the same name that have both shown signs of life for this long are running
 * concurrently.
 */
export const NAME_TOGETHER_SECONDS = 4

/**
 * If releases stay mixed for longer than this, nodes were probably left out of an upgrade. Careful
 * operators try a new release on a few nodes for a week.
 */
export const RELEASES_LASTING_SECONDS = 8 * 86_400

/**
 * Number of times that a replaced process must link again to indicate that two processes share a
 * URL. A single time may be a link that was slow to close.
 */
export const RETURNS = 2

/**
 * The fraction of the heap limit in use after a full garbage collection at which memory counts as
 * short. Above it, the process soon spends most of its time collecting garbage.
 */
export const HEAP_SHARE = 0.8
/**
 * A process that will exhaust its heap within this time at its current growth rate is not expected
 * to recover. Nodes check themselves every 5 s.
 */
export const HEAP_LEFT_SECONDS = 60

/** A node cannot tell a hung step from a long one, and the call of a model can take minutes. */
export const LONG_STEP_SECONDS = 900

/** A lock is reported once it has kept a request waiting for this long. */
export const BLOCKING_LOCK_MS = 10_000
/** A node reports at most this many such locks. */
export const BLOCKING_LOCKS_MAX = 10
