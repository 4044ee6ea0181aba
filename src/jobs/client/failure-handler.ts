/**
 * Runs a consumer's `onFailed` for the jobs of its queue that have failed for good. The queue
 * stores each failure, and leases it to one consumer at a time until a handler has returned.
 */

import { type Cancel, contained, type Env } from '../../core/base/index.ts'
import { RPC_CODES, RpcError, thrownClassOf } from '../../core/wire/browser.ts'
import { JOB_FAILURE_LEASE_SECONDS, type JobFailure } from '../wire/browser.ts'
import type { FailedJob } from './job-api.ts'
import { jobErrorOf } from './job-errors.ts'
import { onceMoved } from './job-handle.ts'
import { type HandlerEnv, runHandler } from './run-handler.ts'
import { isStorageFailure } from './storage-failures.ts'

const PAUSE_MS = 1_000
const PAUSE_AFTER_ERROR_MS = 10_000
const EARLY_ERRORS_MAX = 10
const RENEWAL_MS = (JOB_FAILURE_LEASE_SECONDS * 1000) / 3

export interface FailureHandlerDeps {
  readonly env: Pick<Env, 'random'> & Pick<HandlerEnv, 'timeLimit' | 'timers'>
  readonly queue: string
  ask(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<unknown>
  onFailed(job: FailedJob, failure: JobFailure<unknown>): unknown
  onError(error: unknown): void
}

export class FailureHandler {
  readonly #deps: FailureHandlerDeps
  /** Resolves when the handler has stopped. It never rejects. */
  readonly stopped: Promise<void>
  #isStopping = false
  /** Whether `onFailed` is running, or its outcome is being reported. */
  isBusy = false
  #endPause: Cancel | undefined

  constructor(deps: FailureHandlerDeps) {
    this.#deps = deps
    this.stopped = this.#run()
  }

  stop(): void {
    this.#isStopping = true
    this.#endPause?.()
  }

  async #run(): Promise<void> {
    let earlyErrors = 0
    let storageErrors = 0
    while (!this.#isStopping) {
      try {
        const answer = await this.#deps.ask('queue_job_take_failure', {})
        const { failure } = answer as { readonly failure: JobFailure<unknown> | null }
        if (failure === null) await this.#pause(PAUSE_MS)
        else if (!this.#isStopping) await contained(() => this.#handle(failure))
      } catch (error) {
        // The queue may not have been declared yet. The consumer itself reports that.
        const isEarly = isMissing(error) && ++earlyErrors <= EARLY_ERRORS_MAX
        // The storage is asked again soon, but its errors are reported as seldom as others.
        const isStorage = isStorageFailure(error)
        const isRepeated = isStorage && storageErrors++ % (PAUSE_AFTER_ERROR_MS / PAUSE_MS) > 0
        if (!this.#isStopping && !isEarly && !isRepeated) this.#deps.onError(error)
        await this.#pause(isEarly || isStorage ? PAUSE_MS : PAUSE_AFTER_ERROR_MS)
      }
    }
  }

  /** If the handler throws, the lease runs out, and the queue hands the failure out again. */
  async #handle(failure: JobFailure<unknown>): Promise<void> {
    const { ask, env, onError, onFailed, queue } = this.#deps
    const { attempts, job_id: id, payload, receipt } = failure
    const settle = (isHandled: boolean) =>
      ask('queue_job_settle_failure', { job_id: id, receipt, is_handled: isHandled })
    const error = jobErrorOf(queue, failure)
    const stopRenewing = env.timers.every(RENEWAL_MS, () => settle(false).catch(() => {}))
    this.isBusy = true
    try {
      const handle = () => onFailed({ queue, id, payload, attempts, error }, failure)
      await (env.timeLimit
        ? runHandler(env, { timeoutMs: undefined, task: { queue }, handle, onGiveUp() {} })
        : handle())
      await onceMoved(env, () => settle(true))
    } catch (thrown) {
      onError(thrown)
    }
    this.isBusy = false
    stopRenewing()
  }

  async #pause(ms: number): Promise<void> {
    if (this.#isStopping) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancel = this.#deps.env.timers.after(ms, resolve)
    this.#endPause = resolve
    await promise
    cancel()
  }
}

function isMissing(error: unknown): boolean {
  const hasNoQueues = error instanceof RpcError && error.rpcCode === RPC_CODES.commandNotFound
  return hasNoQueues || thrownClassOf(error) === 'QueueNotFoundError'
}
