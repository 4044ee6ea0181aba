/**
 * Finds the line that awaits a slow or failed query of Postgres.js. The driver starts a query from
 * a microtask and ends it from its socket, so neither stack has a frame of the application, and
 * its channels do not show the query's promise. They do show the result or the error, just before
 * the promise settles.
 */
import type { CallOrigin } from '../calling-lines.ts'

/** The driver takes the new stack of an error in the third microtask after the rejection. */
const RESTACK_TICKS_MAX = 8

type Handler = (value: unknown) => unknown

export class AwaitingLines {
  /** Whether a result of the present read from a socket will reach its caller late. */
  #isDelaying = false

  /**
   * A query is a subclass of `Promise`, so `await` resolves a promise of its own with the rows. If
   * the rows are a thenable at that moment, they are handed that promise's `resolve`, through which
   * V8 finds the awaiting functions. That takes three more microtasks. The later results of the
   * same read take the same detour, so that all keep their order.
   */
  succeeding(rows: unknown, origin: CallOrigin | undefined): void {
    if (!Array.isArray(rows)) return
    const isWanted = origin?.reserveStack() === true
    if (!isWanted && !this.#isDelaying) return
    this.#isDelaying = true
    // This runs after the query has been fulfilled, and before the handlers of its promise.
    queueMicrotask(() => {
      this.#isDelaying = false
      lendThen(rows, isWanted ? origin : undefined)
    })
  }

  /** The driver itself gives an error the stack of the functions that await it. */
  failing(error: object, origin: CallOrigin | undefined): void {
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
}

/** Makes the rows a thenable for the microtasks that are already queued. */
function lendThen(rows: unknown[], origin: CallOrigin | undefined): void {
  let then: ((fulfilled?: Handler, rejected?: Handler) => Promise<unknown>) | undefined = (
    fulfilled,
    rejected,
  ) =>
    Promise.resolve()
      .then(() => {
        origin?.useStack()
        return rows
      })
      .then(fulfilled, rejected)
  // A handler may freeze the rows. A method that could not be deleted would then resolve forever.
  Reflect.defineProperty(rows, 'then', { get: () => then, configurable: true })
  queueMicrotask(() => {
    then = undefined
    Reflect.deleteProperty(rows, 'then')
  })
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
