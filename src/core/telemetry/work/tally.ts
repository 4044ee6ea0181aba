/** The counters of one row of the table of measurements during the current interval. */

import { copiedText } from '../../base/index.ts'
import {
  type ErrorCount,
  type LossReason,
  OTHER_WORK,
  type WorkCell,
  type WorkLabels,
  type WorkSpan,
} from '../../wire/index.ts'
import type { ErasedErrors } from '../errors/erased-errors.ts'
import { ANSWERS_MAX, addedAnswers, isNegativeAnswer } from './answers.ts'
import { ERRORS_MAX } from './cells.ts'
import { DurationRecorder } from './durations.ts'
import { measuredError } from './measured-error.ts'
import { errorFingerprint } from './names.ts'

const EXAMPLE_CHARACTERS_MAX = 300
/** More kinds of error are tracked than reported, so that the first ones do not hide later ones. */
const ERRORS_TRACKED_MAX = 4 * ERRORS_MAX
const ANSWERS_TRACKED_MAX = 4 * ANSWERS_MAX

interface CountedAnswer {
  count: number
  tolerated: number
  readonly isNegative: boolean
}

interface CountedError {
  count: number
  example: string
  owner?: ErrorCount['owner']
}

export interface FailedSubject extends Pick<ErrorCount, 'owner'> {
  readonly name: string
}

interface LastError {
  readonly example: string
  readonly counted: CountedError
}

export class Tally {
  readonly labels: WorkLabels
  /** Set by the table when it removes the row. A meter that holds the tally asks for a new one. */
  isRetired = false
  /** The number of intervals since the row was last reported under its own labels. */
  unreportedIntervals = Number.POSITIVE_INFINITY
  #count = 0
  #failures = 0
  #tolerated = 0
  #bytes = 0
  readonly #total = new DurationRecorder()
  #own: DurationRecorder | undefined
  #wait: DurationRecorder | undefined
  #errors: Map<string, CountedError> | undefined
  #exceptions: Map<string, CountedError> | undefined
  #answers: Map<string, CountedAnswer> | undefined
  #slowest: WorkCell['slowest']
  #failedId: string | undefined
  #losses: Partial<Record<LossReason, number>> | undefined
  /** A function that fails often usually repeats one message, which then needs no fingerprint. */
  #lastError: LastError | undefined

  constructor(labels: WorkLabels) {
    this.labels = labels
  }

  count(times: number, bytes: number): void {
    this.#count += times
    this.#bytes += bytes
  }

  took(totalMs: number, nestedMs: number, times: number): void {
    // Until the first nested call, own time equals total time and is not stored.
    if (nestedMs > 0) this.#own ??= this.#total.copy()
    this.#total.add(totalMs, times)
    this.#own?.add(totalMs - nestedMs, times)
  }

  waited(ms: number): void {
    this.#wait ??= new DurationRecorder()
    this.#wait.add(ms)
  }

  /** @param subject What failed, such as a message. Only the example names it. */
  failed(error: string, subject?: FailedSubject, times = 1): void {
    this.#failures += times
    const last = this.#addError(error, times)
    if (last === undefined || subject === undefined) return
    const name = subject.name.slice(0, EXAMPLE_CHARACTERS_MAX)
    last.counted.example = copiedText(`${last.example} (${name})`)
    last.counted.owner = subject.owner
  }

  tolerated(): void {
    this.#tolerated++
  }

  /** Returns the counters of a kind of answer. */
  answer(kind: string): CountedAnswer {
    this.#answers ??= new Map()
    const known = this.#answers.get(kind)
    if (known !== undefined) return known
    if (this.#answers.size >= ANSWERS_TRACKED_MAX && kind !== OTHER_WORK)
      return this.answer(OTHER_WORK)
    const counted = { count: 0, tolerated: 0, isNegative: isNegativeAnswer(kind) }
    this.#answers.set(kind, counted)
    return counted
  }

  get operations(): number {
    return this.#count
  }

  example({ error, id, ms }: Pick<WorkSpan, 'error' | 'id' | 'ms'>): void {
    if (error !== '') this.#failedId = id
    else if (ms > (this.#slowest?.ms ?? 0)) this.#slowest = { id, ms }
  }

  lost(reason: LossReason, times: number, error: string | undefined): void {
    this.#losses ??= {}
    this.#losses[reason] = (this.#losses[reason] ?? 0) + times
    if (error !== undefined) this.#addError(error, times)
  }

  /** @param example It has no particulars, so it is its own fingerprint. */
  threw(example: string): void {
    this.#exceptions ??= new Map()
    const counted = this.#exceptions.get(example)
    if (counted !== undefined) counted.count++
    else if (this.#exceptions.size < ERRORS_TRACKED_MAX)
      this.#exceptions.set(example, { count: 1, example })
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.#errors, this.#exceptions])
    this.#lastError = undefined
  }

  /** Returns the cell so far, or undefined if nothing was recorded. */
  peek(): WorkCell | undefined {
    const wait = this.#wait?.peek()
    const isEmpty =
      this.#count + this.#failures + this.#tolerated === 0 && this.#losses === undefined
    const answers = this.#answers && addedAnswers(undefined, Object.fromEntries(this.#answers))
    if (isEmpty && wait === undefined && answers === undefined) return undefined
    const total = this.#total.peek()
    const own = this.#own?.peek()
    return {
      count: this.#count,
      ...(this.#failures > 0 && { failures: this.#failures }),
      ...(this.#tolerated > 0 && { tolerated: this.#tolerated }),
      ...(this.#errors && { errors: mostFrequent(this.#errors) }),
      ...(this.#exceptions && { exceptions: mostFrequent(this.#exceptions) }),
      ...(answers && { answers }),
      ...(wait && { wait }),
      ...(total && { total }),
      ...(own && { own }),
      ...(this.#bytes > 0 && { bytes: this.#bytes }),
      ...(this.#slowest && { slowest: this.#slowest }),
      ...(this.#failedId !== undefined && { failed_id: this.#failedId }),
      ...(this.#losses && { losses: this.#losses }),
    }
  }

  /** Like {@link peek}, but also starts a new cell. */
  take(): WorkCell | undefined {
    const cell = this.peek()
    if (cell === undefined) return undefined
    this.#wait?.reset()
    this.#total.reset()
    this.#count = 0
    this.#failures = 0
    this.#tolerated = 0
    this.#bytes = 0
    this.#slowest = undefined
    this.#failedId = undefined
    this.#own = undefined
    this.#errors = undefined
    this.#exceptions = undefined
    this.#answers = undefined
    this.#losses = undefined
    this.#lastError = undefined
    return cell
  }

  #addError(text: string, times: number): LastError | undefined {
    if (this.#lastError?.example === text) {
      this.#lastError.counted.count += times
      return this.#lastError
    }
    this.#errors ??= new Map()
    const example = measuredError(text, EXAMPLE_CHARACTERS_MAX)
    const fingerprint = errorFingerprint(example)
    let counted = this.#errors.get(fingerprint)
    if (counted === undefined) {
      if (this.#errors.size >= ERRORS_TRACKED_MAX) return undefined
      counted = { count: 0, example }
      this.#errors.set(fingerprint, counted)
    }
    counted.count += times
    counted.example = example
    this.#lastError = { example, counted }
    return this.#lastError
  }
}

function mostFrequent(errors: ReadonlyMap<string, ErrorCount>): Record<string, ErrorCount> {
  return Object.fromEntries(
    [...errors].sort(([, a], [, b]) => b.count - a.count).slice(0, ERRORS_MAX),
  )
}
