/**
 * Infers inside which step another one begins where there is no async context, as in browsers.
 *
 * A replay does not enter a step that has ended. So an inner step that is taken for a step of the
 * function looks like one that a deploy has removed, and its run would wait for other code. The
 * inference serves only history-fit.ts, and no outcome depends on it.
 *
 * The function begins its steps in *reaction* to an outcome: in the microtasks that follow it,
 * which no timer or I/O can interrupt. At any other time, it is the work of a running step that
 * calls.
 */
import type { OpenStep } from './open-step.ts'

/** Stands for the name of the outer step if the caller cannot be told. */
export const UNKNOWN_OUTER = '(unknown)'
/** A chain of microtasks is followed for this many links. */
const MICROTASKS_MAX = 64

export class AssumedOuters {
  /** The steps whose work is running. */
  readonly #running = new Set<OpenStep>()
  /** The steps whose beginning has led to the present microtask, the innermost last. */
  readonly #callers: OpenStep[] = []
  /** During a reaction, `outer` names the step inside which the awaited step had begun. */
  #reaction: { readonly outer: string | undefined } | undefined

  /**
   * Runs an attempt of a step. Microtasks run in the order in which they were queued, so those of
   * the attempt stay between two chains that start directly before and after it.
   */
  attempt<T>(step: OpenStep, act: () => Promise<T>): Promise<T> {
    this.#running.add(step)
    void chainMicrotasks(() => this.#callers.push(step))
    const attempt = (async () => act())()
    void chainMicrotasks(() => this.#callers.pop())
    return attempt.finally(() => this.#running.delete(step))
  }

  /** Returns the outer step of a step or group that begins now, and follows its outcome. */
  begin(outcome: Promise<unknown>): string | undefined {
    const outer = this.#callers.at(-1)?.name ?? this.#resumed()
    const react = (): void => void this.#react(outer)
    if (this.#callers.length === 0 && this.#reaction === undefined) react()
    outcome.then(react, react)
    return outer
  }

  #resumed(): string | undefined {
    const [first, second] = this.#running
    if (first !== undefined && this.#reaction !== undefined) return this.#reaction.outer
    return second === undefined ? first?.name : UNKNOWN_OUTER
  }

  async #react(outer: string | undefined): Promise<void> {
    const reaction = { outer }
    this.#reaction = reaction
    await chainMicrotasks()
    if (this.#reaction === reaction) this.#reaction = undefined
  }
}

/** Calls `link` now, and then in each of a chain of microtasks. */
async function chainMicrotasks(link?: () => unknown): Promise<void> {
  for (let left = MICROTASKS_MAX; left > 0; left--) {
    link?.()
    await Promise.resolve()
  }
}
