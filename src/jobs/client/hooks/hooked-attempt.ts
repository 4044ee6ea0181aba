/**
 * Takes one attempt of some work through the application's hooks.
 *
 * The engine and the hooks never wait for each other's outcome. The engine gets what the work
 * itself returns, so no hook can lose or change a result. The hooks get what the engine makes of
 * the attempt, so they see a timeout as an error, and the abort of a cancelled step as none.
 */

import { type Env, withTimeLimit } from '../../../core/base/index.ts'
import { type WorkHook, WorkHookError, type WorkInfo, type WorkOutcome } from './hook-api.ts'
import { isErrorOfStep } from './step-errors.ts'

/** How long a stopping consumer waits for a hook whose work has ended. */
const FINISHING_MS_MAX = 5_000

export interface HookDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly entries: readonly { readonly hook: WorkHook }[]
  /** Keeps the consumer from having stopped until the promise has resolved. */
  hold(finishing: Promise<unknown>): void
}

export interface FailedEnding {
  readonly error: unknown
  /** Whether the work will not be tried again. */
  readonly isFinal: boolean
}

export type AttemptEnding = WorkOutcome | FailedEnding

export type OpenInfo = { -readonly [Key in keyof WorkInfo]: WorkInfo[Key] }

export class HookedAttempt {
  readonly info: OpenInfo
  readonly #deps: HookDeps
  /** The work's own outcome, or the error of a hook that has kept it from beginning. */
  readonly #result = Promise.withResolvers<unknown>()
  readonly #ending = Promise.withResolvers<AttemptEnding>()
  /** A hook that has failed before `next` leaves the state at `entered`. */
  #state: 'new' | 'entered' | 'begun' | 'ended' = 'new'
  /** Resolves when all hooks have returned, or have had their time. */
  #finishing: Promise<void> | undefined

  constructor(deps: HookDeps, info: OpenInfo) {
    this.#deps = deps
    this.info = info
    this.#result.promise.catch(() => {})
  }

  /** Whether the hooks were called, and have not let the work begin. */
  get isHeldByHooks(): boolean {
    return this.#state === 'entered'
  }

  /** Calls the hooks. If none of them awaits before `next`, the work begins within this call. */
  run<T>(work: () => T): Promise<Awaited<T>> {
    this.#state = 'entered'
    this.#finishing = this.#enter(0, work)
    return this.#result.promise as Promise<Awaited<T>>
  }

  /** Settles the promises of `next`. Only the first call counts. */
  end(ending: AttemptEnding): void {
    if (this.#state === 'ended') return
    if (this.#state === 'entered')
      this.#result.reject(this.#mistake('has not called next before the attempt was over'))
    this.#state = 'ended'
    this.#ending.resolve(ending)
    if ('error' in ending) {
      this.info.isLastAttempt = ending.isFinal
      this.info.isErrorOfStep = isErrorOfStep(ending.error)
      // An attempt can fail before its handler is called, as with an invalid payload.
      this.#finishing ??= this.#enter(0, () => {})
    }
    if (this.#finishing !== undefined) this.#deps.hold(this.#finishing)
  }

  /** Calls the hook at this place, or the work after the last one. Never rejects. */
  async #enter(place: number, work: () => unknown): Promise<void> {
    const hook = this.#deps.entries[place]?.hook
    if (hook === undefined) return this.#begin(work)
    const called = this.#call(hook, () => this.#enter(place + 1, work))
    await this.#ending.promise
    // The hooks inside this one get their time first.
    const limitMs = FINISHING_MS_MAX * (this.#deps.entries.length - place)
    const late = () => this.#mistake(`has not returned ${limitMs} ms after the end of that work`)
    await withTimeLimit(this.#deps.env.timers, limitMs, () => called, late).catch(this.#report)
  }

  #begin(work: () => unknown): void {
    if (this.#state !== 'entered') return
    this.#state = 'begun'
    try {
      this.#result.resolve(work())
    } catch (error) {
      this.#result.reject(error)
    }
  }

  /** Resolves when this hook and those inside it have returned. Never rejects. */
  async #call(hook: WorkHook, enterNext: () => Promise<void>): Promise<void> {
    let state = 'before next' as 'before next' | 'after next' | 'returned'
    let inner: Promise<void> | undefined
    const passOn = async (): Promise<WorkOutcome> => {
      if (state !== 'before next')
        throw this.#report(
          this.#mistake(
            state === 'returned'
              ? 'has called next after it had returned, which runs nothing: return or await the promise that leads to next'
              : 'has called next twice, and the work runs only once: leave retries to its options',
          ),
        )
      state = 'after next'
      inner = enterNext()
      await inner
      const ending = await this.#ending.promise
      if ('error' in ending) throw ending.error
      return { status: ending.status }
    }
    const next = (): Promise<WorkOutcome> => {
      const outcome = passOn()
      // A hook need not await it.
      outcome.catch(() => {})
      return outcome
    }
    let thrown: { readonly error: unknown } | undefined
    try {
      await hook(this.info, next)
    } catch (error) {
      thrown = { error }
    }
    if (state === 'before next') {
      state = 'returned'
      const problem = 'has returned without calling next, so the work has not run: return next()'
      const error = thrown ? thrown.error : this.#mistake(problem)
      return this.#state === 'entered' ? this.#result.reject(error) : void this.#report(error)
    }
    await inner
    if (thrown !== undefined) this.#reportIfOwn(thrown.error, await this.#ending.promise)
  }

  #reportIfOwn(cause: unknown, ending: AttemptEnding): void {
    const isPassedOn = 'error' in ending && Object.is(ending.error, cause)
    if (isPassedOn || cause instanceof WorkHookError) return
    const problem = 'has thrown after it called next, which does not change the outcome of the work'
    this.#report(this.#mistake(problem, { cause }))
  }

  #mistake(problem: string, options?: ErrorOptions): WorkHookError {
    const { id, kind, name, step } = this.info
    const work = step === undefined ? `${kind} ${id}` : `step '${step}' of run ${id}`
    return new WorkHookError(`the hook of aroundWork for ${work} of ${name} ${problem}`, options)
  }

  readonly #report = (error: unknown): unknown => {
    // A log that withholds the messages of errors must still say what the mistake is.
    const log = this.#deps.env.log.scope('client.api')
    if (error instanceof WorkHookError) log.error(`${error.name}: ${error.message}`, error.cause)
    else log.error('a hook of aroundWork failed after the end of its work', error)
    return error
  }
}
