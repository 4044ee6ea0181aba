/**
 * Compares the operations that a finding is about with those that a fault can have harmed. Two
 * findings about one function or node may concern quite different operations: a call that was
 * refused has not thrown, and a stall does not make a server answer 401.
 */

/** With `timeout`, the operation got no answer. With `error`, the answer was a failure. */
type Ending = 'slow' | 'timeout' | 'refused' | 'error'

/** The operations that a finding is about. What is absent is not known. */
export interface Cases {
  readonly ending?: Ending | undefined
  /** How many of them the finding's node has counted. */
  readonly count?: number | undefined
  /** The share of the work that has failed. */
  readonly share?: number | undefined
}

/** The operations that a fault can have harmed. */
export interface ExplainedCases {
  readonly endings: readonly Ending[]
  /** The most that it can have harmed at its node. */
  readonly count?: number | undefined
}

/** A delay makes work slow, lets it time out, and fills the limits at which more is refused. */
export const DELAYED_CASES: ExplainedCases = { endings: ['slow', 'timeout', 'refused'] }

/** The other side may also end a wait, by closing the connection. */
const UNANSWERED =
  /timed?.?out|deadline|in time|abort|reset|EPIPE|socket|closed|terminated|disconnected|no connection|HTTP 50[24]/i

export function endingOf(error: string): Ending {
  return UNANSWERED.test(error) ? 'timeout' : 'error'
}
