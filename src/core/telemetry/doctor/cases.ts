/**
 * Compares the operations that a finding is about with those that a fault can have harmed. Two
 * findings about one function or node may concern quite different operations: a call that was
 * refused has not thrown, and a stall does not make a server answer 401.
 */
import { foldIds } from '../../base/index.ts'
import { CONSUMER_DISCONNECTED, CONSUMER_SILENT, FAILED_STEP } from '../../wire/index.ts'

/**
 * With `timeout`, the operation got no answer. With `unavailable`, it failed because something that
 * it needs was missing or exhausted. With `error`, the answer was any other failure.
 */
type Ending = 'slow' | 'timeout' | 'refused' | 'unavailable' | 'error'

/** The measures in which a cause and its effect are compared, as far as both know them. */
interface CaseAmounts {
  /** How many of the operations end in a second. */
  readonly perSecond?: number | undefined
  /** How many of them are unfinished at one time. */
  readonly open?: number | undefined
  /** The share of the work that has failed or is missing. */
  readonly share?: number | undefined
  /** How many of them have failed since the fault began. */
  readonly total?: number | undefined
  /** For how long each of them is blocked. */
  readonly blockedMs?: number | undefined
}

/** The operations that a finding is about. What is absent is not known. */
export interface Cases extends CaseAmounts {
  /** The kind of measured work, or the door at which they were refused. */
  readonly kind?: string | undefined
  /** Their most frequent error. */
  readonly error?: string | undefined
  readonly ending?: Ending | undefined
  /** How many of them the finding's node has counted. */
  readonly count?: number | undefined
  /** The signal, limit, child or worker for which they wait, as in `reason`, or empty for none. */
  readonly wait?: string | undefined
  /** The step of a workflow in which they have failed. */
  readonly step?: string | undefined
  readonly lost?: LostTime | undefined
}

/** The time of a typical bad operation, against which the walk holds an intermittent fault. */
export interface LostTime {
  /** How long it has taken, or has been open. */
  readonly ms: number
  /** How much of that is more than usual. */
  readonly addedMs: number
  /** The share of all operations that are bad. It is absent for work that has not ended. */
  readonly share?: number | undefined
  /** Set if it has waited in a line, and so for the delays of all operations before it. */
  readonly isLine?: boolean | undefined
}

/** The operations that a fault can have harmed. What is absent sets no limit. */
export interface ExplainedCases extends CaseAmounts {
  readonly endings?: readonly Ending[] | undefined
  readonly kinds?: readonly string[] | undefined
  /** The most that it can have harmed at its node. */
  readonly count?: number | undefined
  /** The most that it can have harmed at any one node. */
  readonly countAtAnyNode?: number | undefined
  /** When it can first have harmed one, in Unix seconds, if that is before its own `since`. */
  readonly since?: number | undefined
  /** The beginnings of the only values of `wait` that it can prolong. */
  readonly waits?: readonly string[] | undefined
}

/** A delay makes work slow, lets it time out, and fills the limits at which more is refused. */
export const DELAYED_CASES: ExplainedCases = { endings: ['slow', 'timeout', 'refused'] }

/** Work that is not served may end in any way, except with an error of its own. */
export const UNSERVED_CASES: ExplainedCases = {
  endings: ['slow', 'timeout', 'refused', 'unavailable'],
}

/** The misses of a cache are counted over this time, by its rule and by the detectors. */
export const CACHE_MISSES_SECONDS = 300

/** No detector measures its rate over a shorter time. */
export const MEASURED_SECONDS_MIN = 20

/** Returns the rate that a detector sees, or without `seconds` the highest one that it can see. */
export function casesPerSecond(count: number, seconds = 0): number {
  return count / Math.max(MEASURED_SECONDS_MIN, seconds)
}

/** The other side may also end a wait, by closing the connection. */
const UNANSWERED_CODE =
  /\b(?:E(?:SOCKET)?TIMEDOUT|ECONN(?:RESET|ABORTED)|EPIPE|ABORT_ERR|UND_ERR_(?:SOCKET|ABORTED|CLOSED)|(?:PROTOCOL_)?CONNECTION_(?:LOST|CLOSED)|(?:Abort|Socket|SocketClosedUnexpectedly|ConnectionLost|NotConnected)Error|HTTP 50[24])\b|TimeoutError|_TIMEOUT\b/
const UNANSWERED_PHRASE =
  /\b(?:timed out|timeout|deadline[ _-]exceeded|(?:answer|answered|arrive|end) in time|no answer (?:to|from)|socket hang up|other side closed|closed the connection|(?:connection|socket) (?:is |was )?(?:closed|lost|reset|terminated)|(?:operation|request) was aborted|(?:caller|socket) disconnected|no connection)\b|Error: (?:aborted|terminated)$/i
const UNAVAILABLE_CODE =
  /\b(?:E(?:CONNREFUSED|HOSTUNREACH|NETUNREACH|ADDRNOTAVAIL|AI_AGAIN|NOTFOUND|BUSY|[MN]FILE|NOSPC|NOMEM|NOBUFS)|SQLITE_FULL|429|503|529)\b|(?:Rpc|Storage|NotStored|NodeLost|NodeStopped|NoMajority|NotLeader|NoQueueNode|CommandNotFound|QueueNotFound|Unknown|Full|TooManyPending|RateLimit)Error/
const UNAVAILABLE_PHRASE =
  /unavailable|unreachable|overloaded|\b(?:too many|connection slots|rate[ _-]limit|quota|is full|database system is|terminating connection|out of memory|allocation failed|fetch failed|command not found|no (?:route|path|node|majority|leader|subscribers)|(?:cannot|could not) be (?:asked|reached|stored))|\bwss?:\/\//i

export function endingOf(error: string): Ending {
  if (error.includes(CONSUMER_SILENT) || error.includes(CONSUMER_DISCONNECTED)) return 'timeout'
  if (UNANSWERED_CODE.test(error) || UNANSWERED_PHRASE.test(error)) return 'timeout'
  return UNAVAILABLE_CODE.test(error) || UNAVAILABLE_PHRASE.test(error) ? 'unavailable' : 'error'
}

/**
 * Returns fixed words for which {@link endingOf} decides as it does for this error. They are kept
 * when the message is withheld, so the patterns above must match no free text.
 */
export function signOfEnding(error: string): string | undefined {
  const ending = endingOf(error)
  if (ending === 'error') return undefined
  const isUnanswered = ending === 'timeout'
  const [sign = ''] =
    (isUnanswered
      ? (UNANSWERED_CODE.exec(error) ?? UNANSWERED_PHRASE.exec(error))
      : (UNAVAILABLE_CODE.exec(error) ?? UNAVAILABLE_PHRASE.exec(error))) ?? []
  // A bare number may be a value, and punctuation has no place in a list of codes.
  if (/^[a-z][\w -]*$/i.test(sign)) return sign
  return isUnanswered ? 'timed out' : 'unavailable'
}

/** Returns the step that the error of a run names, under the name by which it is measured. */
export function failedStepIn(error: string): string | undefined {
  const step = FAILED_STEP.exec(error)?.[1]
  return step && foldIds(step)
}
