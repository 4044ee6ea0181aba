/**
 * Finds the line that awaits a failed query of Postgres.js. The driver starts a query from a
 * microtask and ends it from its socket, so neither stack has a frame of the application. But it
 * gives an error the stack of the functions that await it.
 */
import type { CallOrigin } from '../calling-lines.ts'

/** The driver takes the new stack of an error in the third microtask after the rejection. */
const RESTACK_TICKS_MAX = 8

/** Call this just before the promise of the query rejects. */
export function findLineOfFailure(error: object, origin: CallOrigin | undefined): void {
  if (origin?.reserveStack() !== true) return
  const before = framesOf(error)
  let ticks = 0
  const look = (): void => {
    const stack = framesOf(error)
    if (stack !== before) origin.useStack({ stack })
    else if (++ticks < RESTACK_TICKS_MAX) queueMicrotask(look)
  }
  queueMicrotask(look)
}

/** Returns what follows the message, because that may quote a value that looks like a frame. */
function framesOf(error: object): string | undefined {
  try {
    const { message, stack } = error as Error
    const at = stack?.lastIndexOf(message) ?? -1
    return at < 0 ? undefined : stack?.slice(at + message.length)
  } catch {
    // The application's `prepareStackTrace` has thrown, or has returned no text.
    return undefined
  }
}
