/**
 * Finds out whether the workflow's function is awaiting a promise at this moment.
 *
 * V8 adds the chain of awaiting functions to the stack trace of an async function. It follows that
 * chain through `then` and the combinators of `Promise`, and stops at a promise that has settled
 * (https://v8.dev/docs/stack-trace-api#async-stack-traces). It also stops at a promise with several
 * handlers, and other engines may record no such chain, so the answer can be `unknown`.
 */
import { raceStateIn, withStackDepth } from '../../core/base/index.ts'

/**
 * - `awaited`: the function awaits the promise, or the work of a step does.
 * - `raced`: an open race awaits it, but the trace does not show who awaits that race.
 * - `lost`: it is certain that only a decided race awaits it.
 */
export type AwaitState = 'awaited' | 'raced' | 'lost' | 'unknown'

const FRAMES_MAX = 200

/** The probe looks for this function in the stack trace. A minifier keeps the name of a method. */
export const { awaitWorkflow } = {
  async awaitWorkflow(work: () => unknown): Promise<unknown> {
    return await work()
  },
}

/**
 * The second name is that of a method of `CodeStep`. A branch has the frames of a race after it.
 */
const OWNER = /(?:awaitWorkflow|awaitStepAttempt)(?!.*awaitRaceMember)/s

export class AwaitProbe {
  /** The promise for the function. It settles like `outcome` after {@link end}. */
  readonly promise: Promise<unknown>
  #asked = Promise.withResolvers<void>()
  #answer: ((stack: string) => void) | undefined

  constructor(outcome: Promise<unknown>) {
    this.promise = this.#follow(outcome)
  }

  /** @param reach With `branch`, the races around the promise's own branch do not count. */
  state(reach: 'run' | 'branch' = 'run'): Promise<AwaitState> {
    return new Promise((answer) => {
      const read = (stack: string) => answer(stateIn(reach === 'run' ? stack : withinBranch(stack)))
      this.#answer = read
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
      withStackDepth(FRAMES_MAX, () => this.#answer?.(String(new Error('probe').stack)))
      this.#answer = undefined
    }
  }
}

function withinBranch(stack: string): string {
  return stack.replace(/(?<=awaitWorkflow).*/s, '')
}

function stateIn(stack: string): AwaitState {
  const race = raceStateIn(stack)
  if (race !== 'lost' && OWNER.test(stack)) return 'awaited'
  if (race !== 'lost') return race === 'open' ? 'raced' : 'unknown'
  // A trace that has reached its limit may end at any frame.
  return stack.split('\n').length > Reflect.get(Error, 'stackTraceLimit') ? 'unknown' : 'lost'
}
