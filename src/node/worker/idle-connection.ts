/**
 * Closes the connection of a worker's client before the host freezes the process. Behind a pooler,
 * the server would not close it, and each frozen instance would keep one of the pooler's places.
 */
import { pause, type Timers } from '../../core/base/index.ts'
import { isServerlessHost } from './host-deployment.ts'

/** Keeps the host from freezing the process until the promise settles. It throws if it cannot. */
export type KeepAwake = (promise: Promise<unknown>) => void

/** The calls of one request, and the polls of one wait, follow each other within this time. */
const LINGER_MS = 750

export class IdleConnection {
  /** A framework can set it. The alternative is the `waitUntil` of Vercel's request. */
  keepAwake: KeepAwake | undefined
  readonly #timers: Timers
  readonly #disconnect: () => Promise<void>
  #begun = 0
  #ended = 0

  /** @param disconnect It does nothing while a call is under way. */
  constructor(timers: Timers, disconnect: () => Promise<void>) {
    this.#timers = timers
    this.#disconnect = disconnect
  }

  /**
   * Call it in the context of the request. If nothing can keep the process awake, the connection
   * is closed before the result is returned.
   * @param isFollowed Tells from the result whether another call will follow at once.
   */
  async after<T>(call: Promise<T>, isFollowed: (result: T) => boolean): Promise<T> {
    this.#begun++
    const ended = Promise.allSettled([call])
    const endedAs = ended.then(() => ++this.#ended)
    const isKept = Promise.withResolvers<boolean>()
    const closing = async (): Promise<void> => {
      if (!(await isKept.promise)) return
      const number = await endedAs
      await pause(this.#timers, LINGER_MS)
      // Any call that is still under way, or has ended later, closes the connection itself.
      if (number === this.#begun) await this.#disconnect()
    }
    const keeps = this.#keep(closing())
    isKept.resolve(keeps)
    if (keeps || !isServerlessHost()) return call
    const [outcome] = await ended
    if (outcome.status === 'rejected' || !isFollowed(outcome.value)) await this.#disconnect()
    return call
  }

  #keep(promise: Promise<unknown>): boolean {
    const request = Reflect.get(globalThis, Symbol.for('@vercel/request-context'))?.get?.()
    for (const keep of [this.keepAwake, request?.waitUntil?.bind(request)]) {
      try {
        keep?.(promise)
        if (keep) return true
      } catch {
        // Next.js refuses `after` outside the App Router's requests.
      }
    }
    return false
  }
}
