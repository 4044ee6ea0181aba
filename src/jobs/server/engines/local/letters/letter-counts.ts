/** Counts the dead letters of a local queue by their errors, and by their causes for the doctor. */
import type { ErrorForms } from '../../../../../core/base/index.ts'
import type { DeathRecord } from '../../../../wire/index.ts'
import { type CountedError, ErrorCounts } from '../../../front/counts/error-counts.ts'
import type { QueueTally } from '../../../front/counts/queue-tally.ts'
import { errorOf } from '../../../front/dead-letters.ts'

/** The keys under which one letter is counted. */
export interface CountKeys {
  readonly error: string
  readonly cause: string
}

export class LetterCounts {
  readonly #errors: ErrorCounts
  readonly #tally: QueueTally
  /** The numbers of the paged-out letters, by the key of their error and then of their cause. */
  readonly #pagedOut = new Map<string, Map<string, number>>()

  constructor(forms: ErrorForms | undefined, tally: QueueTally) {
    this.#errors = new ErrorCounts(forms)
    this.#tally = tally
  }

  add(id: string, death: DeathRecord): CountKeys {
    const [error, at] = [errorOf(death), death.died_at]
    const cause = this.#tally.outcomes.deaths.add(this.#tally.causeOf(id, error), at)
    return { error: this.#errors.add(error, at), cause }
  }

  remove({ cause, error }: CountKeys): void {
    this.#errors.remove(error)
    this.#tally.outcomes.deaths.remove(cause)
  }

  /** Keeps the keys of a letter that leaves the memory. */
  deposit({ cause, error }: CountKeys): void {
    const causes = this.#pagedOut.getOrInsertComputed(error, () => new Map())
    causes.set(cause, (causes.get(cause) ?? 0) + 1)
  }

  /** Returns deposited keys that fit a letter's error. The totals stay exact even if none does. */
  withdraw(death: DeathRecord | undefined): CountKeys {
    const own = death && this.#errors.keyOf(errorOf(death))
    const [any = ''] = this.#pagedOut.keys()
    const error = own !== undefined && this.#pagedOut.has(own) ? own : any
    const causes = this.#pagedOut.get(error) ?? new Map<string, number>()
    const [[cause, count] = ['', 1]] = causes
    if (count > 1) causes.set(cause, count - 1)
    else causes.delete(cause)
    if (causes.size === 0) this.#pagedOut.delete(error)
    return { cause, error }
  }

  /** Returns the errors that consumers reported, most frequent first. */
  list(): CountedError[] {
    return this.#errors.list()
  }
}
