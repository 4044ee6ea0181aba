/**
 * Decides which calls of built-in functions have spans. Any of them may be a poll or a renewal, so
 * the rule is that such a call begins no trace, and joins only a span that is still open.
 */
import { isInOpenSpan } from '../../base/index.ts'

/** Only an action of the application leads to these, so they are traced like its own functions. */
const ON_REQUEST = /^(?:echos?|cache_\w+|queue_(?:send|job_submit|event_send)(?:_many)?)$/
/** The span `process` stands for these. */
const OF_CONSUMERS =
  /^queue_(?:receive|cancel_receive|n?ack|ack_many|extend|job_complete|note_work)$/

export function isTracedBuiltin(fun: string): boolean {
  return ON_REQUEST.test(fun) || (isInOpenSpan() && !OF_CONSUMERS.test(fun))
}

/**
 * A client has no list of the built-in functions. Those that it calls by itself belong to these
 * systems, and take their arguments by name.
 */
export function isTracedCall(fun: string, args: readonly unknown[]): boolean {
  return args.length > 0 || !/^(?:queue|lock|kv)_/.test(fun) || isTracedBuiltin(fun)
}
