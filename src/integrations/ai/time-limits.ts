/**
 * The SDK's limits for a whole answer and for a whole step. Its own timers would begin again with
 * each retry, so these limits are sleeps of the run, which race against the work.
 */
import type { RunContext } from '../../client.ts'
import type { LogScope } from '../../core/base/index.ts'
import type { AnswerOptions } from './chat-api.ts'

export interface AnswerTimeLimits {
  readonly totalMs?: number | undefined
  readonly stepMs?: number | undefined
}

/** Separates these limits from those that the SDK enforces itself. */
export function splitTimeout({ timeout }: AnswerOptions) {
  const all: Exclude<typeof timeout, number> =
    typeof timeout === 'number' ? { totalMs: timeout } : timeout
  const { stepMs, totalMs, ...ofSdk } = all ?? {}
  return { ofRun: { stepMs, totalMs } satisfies AnswerTimeLimits, ofSdk }
}

export class TimedRun {
  readonly #root: RunContext
  #branch: RunContext
  #timeout: DOMException | undefined
  #reachedLimit: string | undefined

  constructor(run: RunContext) {
    this.#root = run
    this.#branch = run
  }

  /** The error of the limit that has been reached, if any. */
  get timeout(): DOMException | undefined {
    return this.#timeout
  }

  /** The name of that limit, as it was given to {@link within}. */
  get reachedLimit(): string | undefined {
    return this.#reachedLimit
  }

  /** Whether the user or a limit has stopped the answer. */
  get isStopped(): boolean {
    return this.#root.isCancelled || this.#timeout !== undefined
  }

  /** Begins a step under the present limits. */
  readonly step = ((...given: Parameters<RunContext['step']>) =>
    this.#branch.step(...given)) as RunContext['step']

  /** Rejects with {@link timeout} if the work takes longer. Calls may nest, but not overlap. */
  async within<T>(name: string, ms: number | undefined, work: () => Promise<T>): Promise<T> {
    if (ms == null) return work()
    const outer = this.#branch
    try {
      const first = await outer.race({
        answer: (branch) => {
          this.#branch = branch
          return work()
        },
        limit: async (branch) => {
          await branch.sleep(name, ms)
          if (branch.isCancelled) return
          this.#reachedLimit ??= name
          this.#timeout ??= new DOMException(`the time limit of ${ms} ms is over`, 'TimeoutError')
        },
      })
      if (first.name === 'limit') throw this.#timeout
      return first.value as T
    } finally {
      this.#branch = outer
    }
  }
}

/** An answer that `stepMs` leaves empty has no error, so only this warning tells of it. */
export class EmptyAnswerWarning {
  readonly #log: LogScope
  readonly #chat: string
  #isLogged = false

  constructor(log: LogScope, chat: string) {
    this.#log = log
    this.#chat = chat
  }

  logOnce(): void {
    if (this.#isLogged) return
    this.#isLogged = true
    this.#log.warn(
      `workflow ${this.#chat}: timeout.stepMs has ended an answer before its first word, so the user got no text and no error. To repeat a slow model call instead, give serveChat the option modelSteps: { timeoutMs }, with less time than stepMs. Further such cases are not reported`,
    )
  }
}
