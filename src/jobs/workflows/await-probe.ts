/**
 * Finds out whether the workflow's function is awaiting a promise at this moment. A wait that the
 * function awaited once and no longer does has lost a plain `Promise.race`.
 *
 * V8 adds the chain of awaiting functions to the stack trace of an async function. It follows that
 * chain through `then` and the combinators of `Promise`, and stops at a promise that has settled
 * (https://v8.dev/docs/stack-trace-api#async-stack-traces). It also stops at a promise with several
 * handlers, and other engines may record no such chain, so an answer of "no" is only a hint.
 */
import { OPEN_RACE_FRAME, withStackDepth } from '../../core/base/index.ts'

const FRAMES_MAX = 200

/** The probe looks for this function in the stack trace. */
export async function awaitWorkflow(work: () => unknown): Promise<unknown> {
  return await work()
}

export class AwaitProbe {
  /** The promise for the function. It settles like `outcome` after {@link end}. */
  readonly promise: Promise<unknown>
  #asked = Promise.withResolvers<void>()
  #answer: ((isAwaited: boolean) => void) | undefined

  constructor(outcome: Promise<unknown>) {
    this.promise = this.#follow(outcome)
  }

  isAwaited(): Promise<boolean> {
    return new Promise((answer) => {
      this.#answer = answer
      this.#asked.resolve()
    })
  }

  end(): void {
    this.promise.catch(() => {})
    this.#asked.resolve()
  }

  async #follow(outcome: Promise<unknown>): Promise<unknown> {
    for (;;) {
      await this.#asked.promise
      if (this.#answer === undefined) return outcome
      this.#asked = Promise.withResolvers()
      const stack = asyncStack()
      this.#answer(stack.includes(awaitWorkflow.name) || stack.includes(OPEN_RACE_FRAME))
      this.#answer = undefined
    }
  }
}

function asyncStack(): string {
  return withStackDepth(FRAMES_MAX, () => String(new Error('probe').stack))
}
