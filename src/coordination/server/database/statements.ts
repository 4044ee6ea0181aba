/** Runs the statements of the coordination system, and repeats them until their deadline. */
import { type Env, withTimeLimit } from '../../../core/base/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import { NoMajorityError, OutcomeUnknownError } from '../../../core/wire/index.ts'
import { NodeStoppedError } from '../errors.ts'

const PAUSE_MS_MAX = 200
/** Even a request whose time is nearly over gets this long for its first attempt. */
const ATTEMPT_MS_MIN = 200

export class Statements {
  readonly #env: Env
  /**
   * The changes of a cluster wait for one row in the database. They wait here instead, because
   * they would otherwise occupy the connections that heartbeats and renewals need.
   */
  #lastChange: Promise<unknown> = Promise.resolve()
  #isStopped = false

  constructor(env: Env) {
    this.#env = env
  }

  /** Runs a statement that needs no revision. Rejects with `NoMajorityError` during an outage. */
  read<T>(run: () => Promise<T>, deadlineMs: number): Promise<T> {
    return this.#repeat(run, deadlineMs, (reason) => new NoMajorityError(reason))
  }

  /** Like `change`, for a statement whose caller simply asks again if it gets no answer. */
  repeatable<T>(run: () => Promise<T>, deadlineMs: number): Promise<T> {
    return this.read(() => this.#inTurn(run, deadlineMs), deadlineMs)
  }

  /**
   * Runs a statement that takes a revision, and that is safe to repeat. Rejects with
   * `OutcomeUnknownError` during an outage.
   */
  change<T>(run: () => Promise<T>, deadlineMs: number): Promise<T> {
    return this.#repeat(
      () => this.#inTurn(run, deadlineMs),
      deadlineMs,
      (reason) =>
        new OutcomeUnknownError(`${reason}. Read the value to see whether it has changed`),
    )
  }

  refuseIfStopped(): void {
    if (this.#isStopped) throw new NodeStoppedError()
  }

  stop(): void {
    this.#isStopped = true
  }

  #inTurn<T>(run: () => Promise<T>, deadlineMs: number): Promise<T> {
    const { clock } = this.#env
    const endMs = Math.max(deadlineMs, clock.monotonic() + ATTEMPT_MS_MIN)
    const result = this.#lastChange.then(() => {
      // The caller has already been told that there was no answer.
      if (clock.monotonic() > endMs) throw unanswered()
      return run()
    })
    this.#lastChange = result.catch(() => {})
    return result
  }

  async #repeat<T>(
    run: () => Promise<T>,
    deadlineMs: number,
    failure: (reason: string) => Error,
  ): Promise<T> {
    const { clock, random, timers } = this.#env
    for (;;) {
      this.refuseIfStopped()
      try {
        const leftMs = Math.max(ATTEMPT_MS_MIN, deadlineMs - clock.monotonic())
        return await withTimeLimit(timers, leftMs, run, unanswered)
      } catch (error) {
        if (!(error instanceof StorageError)) throw error
        // Serialization failures are storage errors too, and the jitter resolves those.
        const pauseMs = random.next() * PAUSE_MS_MAX
        if (clock.monotonic() + pauseMs >= deadlineMs) throw failure(error.message)
        await new Promise<void>((resolve) => void timers.after(pauseMs, resolve))
      }
    }
  }
}

function unanswered(): StorageError {
  return new StorageError('storage_unavailable', 'the database has not answered in time')
}
