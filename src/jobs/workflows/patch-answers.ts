/**
 * The answers of `patched` in one execution.
 *
 * A worker without the call may be older than the change or newer than its removal, and leaves no
 * note of the side that it takes. So an answer is *open* if it is only inferred from the run having
 * passed the place, or if such a worker has added steps since it was noted. If the stored steps do
 * not fit an open answer, the worker replays the run with the opposite one, which it notes if it
 * fits.
 */
import { noteName } from './history.ts'
import type { RunStore } from './run-store.ts'

/** How an execution treats the open answers. */
export type Reading =
  /** It takes them as they are. With `final`, it keeps inferred ones even if steps do not fit. */
  | { readonly is: 'first' | 'final' }
  /** It gives this answer to all of them, or only to one, and must come to all stored steps. */
  | {
      readonly is: 'trial'
      readonly answer: boolean
      readonly only?: string
      /** The steps whose work did not fit the first reading. See work-fit.ts. */
      readonly changed?: readonly string[]
    }

/** Each trial costs a replay. */
const SINGLE_TRIALS_MAX = 4

export interface Asking {
  /** Whether the run may have passed this place before. */
  readonly mayHavePassed: boolean
  readonly mayNote: boolean
  /** The step whose work asks, if it is not the function itself. */
  readonly inside: string | undefined
}

export class PatchAnswers {
  readonly #store: RunStore
  readonly reading: Reading
  /** They must stay the same at each place that asks. */
  readonly #given = new Map<string, boolean>()
  readonly #open = new Set<string>()
  /** The changes whose answers are noted once the stored steps have been found to fit them. */
  readonly unconfirmed = new Set<string>()

  constructor(store: RunStore, reading: Reading) {
    this.#store = store
    this.reading = reading
  }

  has(change: string): boolean {
    return this.#given.has(change)
  }

  given(change: string): boolean | undefined {
    return this.#given.get(change)
  }

  answer(change: string, { inside, mayHavePassed, mayNote }: Asking): boolean {
    const known = this.#given.get(change)
    const { history } = this.#store
    // A note from inside a step binds no other code, because a replay does not enter that step.
    const isOnlyInside = history.answers.get(change) === true && !history.changes.has(change)
    if (isOnlyInside && inside === undefined && mayNote && this.reading.is !== 'trial') {
      this.#given.set(change, true)
      this.#note(change, undefined)
      return true
    }
    if (known !== undefined) return known
    const { reading } = this
    const noted = history.answers.get(change)
    const isOpen =
      inside === undefined && (noted === undefined ? mayHavePassed : history.unasked.has(change))
    const isTried = isOpen && reading.is === 'trial' && (reading.only ?? change) === change
    const answer = isTried ? reading.answer : (noted ?? !mayHavePassed)
    this.#given.set(change, answer)
    if (isOpen) this.#open.add(change)
    if (answer === noted || !mayNote) return answer
    if (isOpen || reading.is === 'trial') this.unconfirmed.add(change)
    else if (answer) this.#note(change, inside)
    return answer
  }

  confirm(): void {
    for (const change of this.unconfirmed) this.#note(change, undefined)
    this.unconfirmed.clear()
  }

  /** The other readings that might fit. One deploy usually adds or removes its changes together. */
  alternativePatchAnswers(): Reading[] {
    return [false, true].flatMap((answer): Reading[] => {
      const others = [...this.#open].filter((change) => this.#given.get(change) !== answer)
      const singles = others.length > 1 ? others.slice(-SINGLE_TRIALS_MAX) : []
      const all = { is: 'trial', answer } as const
      return others.length === 0 ? [] : [all, ...singles.map((only) => ({ ...all, only }))]
    })
  }

  #note(change: string, inside: string | undefined): void {
    const note = this.#given.get(change) ? 'patch' : 'unpatched'
    this.#store.note(note, { name: noteName(note, change), inside })
  }
}
