/**
 * The attempts of steps whose code is running in one worker. An attempt can outlive its delivery,
 * and even its own timeout. The next attempt of that step waits for it, so that a worker never runs
 * a step twice at once.
 */
import { type Cancel, type Env, TransientMap } from '../../core/base/index.ts'

export class RunningStepAttempts {
  readonly #timers: Env['timers']
  readonly #running = new TransientMap<RunningAttempt>()

  constructor(timers: Env['timers']) {
    this.#timers = timers
  }

  /** @param key The idempotency key of the step. */
  get(key: string): RunningAttempt | undefined {
    return this.#running.get(key)
  }

  begin(key: string, retryKey: string | undefined): RunningAttempt {
    const attempt = new RunningAttempt(this.#timers, retryKey, () => this.#running.delete(key))
    this.#running.set(key, attempt)
    return attempt
  }
}

export class RunningAttempt {
  readonly #timers: Env['timers']
  readonly #onOver: () => void
  readonly #over = Promise.withResolvers<void>()
  #isOver = false
  #cancelGrace: Cancel | undefined
  /** Most steps never ask for their signal. */
  #controller: AbortController | undefined
  /** The retry of the run to which the attempt belongs. */
  readonly retryKey: string | undefined

  constructor(timers: Env['timers'], retryKey: string | undefined, onOver: () => void) {
    this.#timers = timers
    this.retryKey = retryKey
    this.#onOver = onOver
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  get isOver(): boolean {
    return this.#isOver
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true
  }

  /** Resolves when the code has ended, or has been given up. */
  get over(): Promise<void> {
    return this.#over.promise
  }

  /** @param graceMs If the code has not ended after this time, it is given up. */
  abort(reason: unknown, graceMs: number = Number.POSITIVE_INFINITY): void {
    if (this.#isOver) return
    if (Number.isFinite(graceMs)) this.#cancelGrace ??= this.#timers.after(graceMs, this.end)
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }

  readonly end = (): void => {
    if (this.#isOver) return
    this.#isOver = true
    this.#cancelGrace?.()
    this.#onOver()
    this.#over.resolve()
  }
}
