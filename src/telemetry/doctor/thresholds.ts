/**
 * From when on something is a fault. Each number with its unit and the reason for it: an alarm
 * nobody can argue with.
 */

/**
 * A refusal counts as present this long, s. Whoever asks the doctor has just seen something fail;
 * what failed longer ago and not since is over. Less when the one who asks says so (`mpreg doctor
 * --since`).
 */
export const RECENT_SECONDS = 300

/**
 * Requests for what is not there, of those that count as present. One is a slip, and a second the
 * same slip tried again; a program that is wrong asks for it a third time.
 */
export const ASKED_TIMES = 3

/**
 * Whoever has asked this often, or for the last {@link ASKED_TIMES} times within so many seconds,
 * is a program: nobody types as fast. What people try by hand counts for longer, since they ask the
 * doctor afterwards.
 */
export const STOPPED_TIMES = 10
export const TYPED_SECONDS = 3
/**
 * What a program asked for is over once it has not asked for this long, s, and for so many times
 * its usual pause.
 */
export const STOPPED_SECONDS = 10
export const STOPPED_PAUSES = 5
/**
 * Programs ask several times at once, and again after a pause. Up to this, s, it counts as their
 * usual one.
 */
export const BURSTS_SECONDS = 12
/** The same of functions that do not end: further calls may still run, s. */
export const HANGING_STOPPED_SECONDS = 30

/** Calls of a function that fail, as a share: with fewer, it works for most. */
export const FAILING_SHARE = 0.5
/** A function that fails this share of its calls, and this many of them, works for nobody. */
export const FAILING_ALL_SHARE = 0.9
export const FAILING_ALL_TIMES = 10
/**
 * A function works again once so many calls went well after the last failure, and that is so long
 * ago, s: calls may still be running.
 */
export const WORKING_CALLS = 3
export const WORKING_SECONDS = 10

/**
 * A function hangs if none of its calls ends, and one has been open for this long, s, and for so
 * many times as long as the longest that ever ended.
 */
export const HANGING_SECONDS = 5
export const HANGING_LONGER_TIMES = 3
/** With fewer calls that have ended, it is not known how long a function takes. */
export const HANGING_KNOWN_CALLS = 5

/**
 * A link that broke without a word may be back within this time, s: a supervisor's restart takes
 * that long. A node that failure detection has found dead has had its time already.
 */
export const LINK_LOST_SECONDS = 5
/**
 * A link whose breaking led to a node being found dead broke no longer before, s. One that broke
 * earlier did not: the node lived on.
 */
export const VERDICT_SECONDS = 60
/** What a node sent before its end may still arrive within this time, s, by way of others. */
export const UNDER_WAY_SECONDS = 2
/**
 * All nodes of a cluster that were lost within this time, s, have a cause in common. Failure
 * detection takes half of it for the last of them.
 */
export const LOST_TOGETHER_SECONDS = 60
/**
 * A node this young, s, may not have reached its seeds yet: nodes of a cluster start one after the
 * other.
 */
export const SETTLING_SECONDS = 10
/**
 * Two dials of a node that cannot be reached are no further apart, s, in a fabric of up to a
 * hundred nodes, however many have failed.
 */
export const DIALED_AGAIN_SECONDS = 60
/**
 * Failed dials in a row, each of which tries two or three times. One may meet a node that is
 * starting.
 */
export const DIAL_FAILURES = 2

/** Reconnects within 10 minutes. One is an accident, two may be an upgrade; three are a pattern. */
export const FLAPS = 3

/**
 * Times a node came back as another process after one that ended without a goodbye, within this
 * time, s. One is a kill, two may be an upgrade that was tried again. Supervisors wait up to five
 * minutes before they start a process that keeps ending, and it takes its time to end.
 */
export const CRASH_RESTARTS = 3
export const CRASH_RESTARTS_SECONDS = 1_800

/**
 * Times a node came back as another process after one that said goodbye, within this time, s. A
 * rolling upgrade restarts a node once, one that is corrected a few times.
 */
export const GOODBYE_RESTARTS = 5
export const GOODBYE_RESTARTS_SECONDS = 600

/**
 * A stall, ms: others wait as long for a probe's answer, directly and through relays, before they
 * suspect a node.
 */
export const STALL_MS = 1_000
/**
 * A link ends if the other node answers no ping for at least so long, ms: over TCP; WebSocket links
 * wait longer.
 */
export const LINK_ENDS_MS = 4_000
/**
 * So long after the last stall, s, and after twice the pause between them, a node is well. The
 * stall is then listed only where it explains something.
 */
export const STALL_OVER_SECONDS = 20
export const STALL_OVER_PAUSES = 2
/**
 * A single stall shorter than this, ms, in which no function is known to have run, may be a garbage
 * collection.
 */
export const BLOCKED_UNNAMED_MS = 2_000
/**
 * A node that got no processor for less than this in all, ms, of the time that counts as present,
 * works on a busy machine: 5 % of it. And with each stall shorter than the second one, ms, no other
 * node takes it for dead.
 */
export const STARVED_TOTAL_MS = 15_000
export const STARVED_LONG_MS = 5_000
/** Stalls while a process loads its code, s, are no fault. */
export const STALL_STARTUP_SECONDS = 3

/**
 * An alert lasts from here on, s: figures are held against their limits every five seconds, and
 * what two of those show may be a burst.
 */
export const ALERT_LASTING_SECONDS = 10
/**
 * Nothing that an error rate or a latency consists of has happened for this long, s: the figure
 * still looks back, and the fault is over.
 */
export const FIGURE_OVER_SECONDS = 6

/**
 * Clocks of a healthy fabric agree within this, s. NTP keeps milliseconds; half a minute makes logs
 * and traces of two nodes unreadable.
 */
export const CLOCK_OFFSET_SECONDS = 30
/** Routes announced by a clock further off, s, are refused. */
export const CLOCK_OFFSET_CRITICAL_SECONDS = 60

/**
 * An operator's key that ends within this time, s, and has no successor, is to be replaced now: a
 * week has a working day in it.
 */
export const KEY_EXPIRY_NOTICE_SECONDS = 7 * 86_400

/**
 * A certificate that ends within this time, s, is to be renewed now. Tools that renew certificates
 * do so 30 days before the end, so by then one that is not renewed by itself shows, and there is
 * time to order a new one.
 */
export const CERTIFICATE_NOTICE_SECONDS = 30 * 86_400
/**
 * Below this, s, it is urgent: a week has a working day in it, and after the end nobody can
 * connect.
 */
export const CERTIFICATE_URGENT_SECONDS = 7 * 86_400

/**
 * A node that takes the place of another has its name while the others still believe that the old
 * one is there, s.
 */
export const NAME_SHARED_SECONDS = 30
/** Two that have both given signs of life for so long, s, run side by side. */
export const NAME_TOGETHER_SECONDS = 4

/**
 * Different releases for longer than this, s, are no upgrade that goes on: nodes were forgotten.
 * Careful operators try a new release on a few nodes for a week.
 */
export const RELEASES_LASTING_SECONDS = 8 * 86_400

/**
 * A process that was replaced comes back when two have the same URL. Once may be a link that was
 * slow to break.
 */
export const RETURNS = 2

/**
 * Of the heap that a process may have, what is in use after a full garbage collection. Above this,
 * most of its time soon goes into the next ones.
 */
export const HEAP_SHARE = 0.8
/**
 * A process whose memory grows until nothing is left within this time, s, does not come back from
 * it. Nodes look at themselves every 5 s.
 */
export const HEAP_LEFT_SECONDS = 60
