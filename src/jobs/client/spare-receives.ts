/**
 * Turns a consumer into the spare of a full workflow worker. It receives only runs that are being
 * cancelled, so that their cleanup does not wait for the long steps of other runs.
 */
import type { Cancel, Env } from '../../core/base/index.ts'
import type { CallOptions } from '../../core/client/options.ts'

/** An internal option of `consume`. Its value is a {@link SpareReceives}. */
export const SPARE_RECEIVES = Symbol('spare receives')

const POLL_MS = 250

type Call = (options: CallOptions, fun: string) => Promise<unknown>

export class SpareReceives {
  readonly #timers: Env['timers']
  readonly #isFull: () => boolean
  /** It resolves with false if the consumer stops. */
  #pause: PromiseWithResolvers<boolean> | undefined
  #cancelTimer: Cancel | undefined
  #hasFound = false

  constructor(timers: Env['timers'], isFull: () => boolean) {
    this.#timers = timers
    this.#isFull = isFull
  }

  /** Makes a request of the consumer. A short poll takes the place of each long one. */
  async call(call: Call, options: CallOptions, fun: string): Promise<unknown> {
    if (fun === 'queue_cancel_receive') return this.#pause?.resolve(false)
    if (fun !== 'queue_receive') return call(options, fun)
    const isDue = this.#hasFound || (await this.#paused())
    this.#hasFound = false
    if (!isDue || !this.#isFull()) return []
    const kwargs = { ...options.kwargs, only_cancelling: true }
    // The worker's main consumer reports a queue that fails.
    const runs = (await call({ ...options, kwargs }, fun).catch(() => [])) as unknown[]
    this.#hasFound = runs.length > 0
    return runs
  }

  /** Called when the worker may have become full. Until then, no timer runs. */
  check(): void {
    const pause = this.#pause
    if (pause !== undefined && this.#isFull())
      this.#cancelTimer ??= this.#timers.after(POLL_MS, () => pause.resolve(true))
  }

  async #paused(): Promise<boolean> {
    this.#pause = Promise.withResolvers()
    this.check()
    const isDue = await this.#pause.promise
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
    this.#pause = undefined
    return isDue
  }
}
