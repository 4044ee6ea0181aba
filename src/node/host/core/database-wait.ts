/** Lets a node that starts during an outage wait for its database. */
import type { Env } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'

/** The pause between two attempts to start. */
const START_RETRY_MS = 2_000
const ATTEMPTS_PER_WARNING = 30

export class DatabaseWait {
  readonly #env: Pick<Env, 'log' | 'timers'>
  #isAllowed = true
  #attempts = 0
  #endPause: (() => void) | undefined

  constructor(env: Pick<Env, 'log' | 'timers'>) {
    this.#env = env
  }

  /** Resolves with true when the next attempt is due, and with false if the start should fail. */
  async pause(failure: unknown): Promise<boolean> {
    if (!this.#isAllowed) return false
    const { log, timers } = this.#env
    const over = Promise.withResolvers<void>()
    this.#endPause = over.resolve
    if (this.#attempts++ % ATTEMPTS_PER_WARNING === 0)
      log.scope('server').warn(`the node waits for its database: ${errorLine(failure)}`)
    const cancel = timers.after(START_RETRY_MS, over.resolve)
    await over.promise
    cancel()
    return this.#isAllowed
  }

  giveUp(): void {
    this.#isAllowed = false
    this.#endPause?.()
  }
}
