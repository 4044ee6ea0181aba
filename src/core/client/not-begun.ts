/** The two ways in which a stopping node says that it has not begun a call. */
import {
  CLOSE_GOING_AWAY,
  type CloseInfo,
  SHUTDOWN_REASON,
  TOO_LATE_REASON,
} from '../transport/browser.ts'
import { NODE_STOPPING } from '../wire/browser.ts'

/** A refused call is sent again after this time, unless a new connection has taken it sooner. */
export const RESEND_MS = 1_000

/** A node that closes a connection in this way has answered every call that it began. */
export function isOrderlyStop(closed: CloseInfo | undefined): boolean {
  return (
    closed?.code === CLOSE_GOING_AWAY &&
    (closed.reason === SHUTDOWN_REASON || closed.reason === TOO_LATE_REASON)
  )
}

export function isStoppingRefusal({
  error,
}: {
  readonly error?: { details?: unknown } | null
}): boolean {
  return typeof error?.details === 'string' && error.details.startsWith(NODE_STOPPING)
}
