/**
 * Keeps the writes of a queue in their order when one of them fails. A queue sends its next changes
 * before it knows the fate of the earlier ones, and they may build on those. After a failed
 * `change`, the storage therefore refuses every write of that queue until a `resuming` change has
 * succeeded. The stored queue is then always in a state that it has really had, as after a kill.
 */
import { type Call, callsIn } from './calls.ts'
import type { ChangeMode } from './queue-store.ts'

/** The methods that write depending on what the queue has stored before. */
const FENCED: ReadonlySet<string> = new Set([
  'add',
  'addLetter',
  'change',
  'revive',
  'removeSentBefore',
])

export class ChangeFence {
  /** The error of the failed change, by queue. */
  readonly #failures = new Map<unknown, unknown>()

  /** Returns the error with which the call must fail, or undefined if it may run. */
  refusalOf(call: Call): unknown {
    if (this.#failures.size === 0) return undefined
    const fenced = callsIn(call).find(
      (one) => FENCED.has(one[1]) && !resumes(one) && this.#failures.has(one[2]),
    )
    return fenced && this.#failures.get(fenced[2])
  }

  failed(call: Call, error: unknown): void {
    const [, method, queue] = call
    if (method === 'change' && !resumes(call)) this.#failures.set(queue, error)
  }

  succeeded(call: Call): void {
    if (this.#failures.size === 0) return
    for (const one of callsIn(call))
      if (resumes(one) || one[1] === 'drop') this.#failures.delete(one[2])
  }
}

function resumes([, method, , , mode]: Call): boolean {
  return method === 'change' && mode === ('resuming' satisfies ChangeMode)
}
