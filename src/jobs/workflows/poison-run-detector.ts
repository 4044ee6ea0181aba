/**
 * Finds the run that crashes its workers, without blaming the runs that were beside it.
 *
 * A run that is delivered again stores a `trial` note before its function starts. Any other record
 * clears its notes, and so does a worker that survives the run for a few seconds. After two notes
 * in a row, the run is tried while no other run begins in its process. After four, it fails.
 */
import type { Env } from '../../core/base/index.ts'
import type { RunStore } from './run-store.ts'
import { WorkflowCrashError } from './workflow-errors.ts'

const TRIALS_IN_COMPANY = 2
const TRIALS_MAX = 4
/** A run that has not crashed its worker within this time is not suspected. */
const TRIAL_MS = 5_000

/** One instance serves all workflows of a client. */
export class PoisonRunDetector {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  /** When each of the running deliveries began, in monotonic milliseconds, oldest first. */
  readonly #running = new Set<{ readonly begunMs: number }>()
  /** Resolves when the latest of the runs that are tried alone has had its turn. */
  #lastAlone: Promise<void> | undefined
  #onEmpty: (() => void) | undefined

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env
  }

  /** @throws {WorkflowCrashError} Instead of running `work`, if the run has had all its trials. */
  async run<T>(store: RunStore, work: () => Promise<T>): Promise<T> {
    const { history, message } = store
    // A run with a new cancellation is about to store it, and should not have to wait for that.
    const isCancelling = history.cancelRequest !== undefined && !history.note('cancellation')
    const isTried = message.attempt > 1 && !isCancelling
    // The count of attempts starts again after a suspension, which the run has then survived.
    const trials = isTried ? Math.min(history.trials, message.attempt - 2) : 0
    if (trials >= TRIALS_MAX) throw new WorkflowCrashError(message.messageId, trials + 1)
    const endTurn = trials >= TRIALS_IN_COMPANY ? await this.#turnAlone() : undefined
    if (endTurn === undefined && this.#lastAlone !== undefined) await this.#lastAlone
    const running = { begunMs: this.#env.clock.monotonic() }
    this.#running.add(running)
    const survived = (): void => {
      endTurn?.()
      if (history.trials > 0) store.note('survived')
    }
    const cancelTimer = isTried ? this.#env.timers.after(TRIAL_MS, survived) : undefined
    try {
      if (isTried) {
        store.note('trial')
        await store.flush()
      } else if (message.attempt > 1) store.note('interrupted')
      return await work()
    } catch (error) {
      // The delivery has failed, but its process lives.
      if (isTried && store.failure === undefined) {
        survived()
        await store.flush().catch(() => {})
      }
      throw error
    } finally {
      cancelTimer?.()
      endTurn?.()
      this.#running.delete(running)
      if (this.#running.size === 0) this.#onEmpty?.()
    }
  }

  /** Waits until no other run is suspected. Resolves with the function that ends the turn. */
  async #turnAlone(): Promise<() => void> {
    const { clock, timers } = this.#env
    const before = this.#lastAlone
    const turn = Promise.withResolvers<void>()
    this.#lastAlone = turn.promise
    await before
    // The runs that have waited for the previous turn begin now.
    await new Promise<void>((resolve) => timers.after(0, resolve))
    const newestMs = [...this.#running].at(-1)?.begunMs
    if (newestMs !== undefined) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const cancel = timers.after(Math.max(0, newestMs + TRIAL_MS - clock.monotonic()), resolve)
      this.#onEmpty = resolve
      await promise
      cancel()
    }
    return () => {
      if (this.#lastAlone === turn.promise) this.#lastAlone = undefined
      turn.resolve()
    }
  }
}
