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
import {
  ANSWERS_MAX,
  addedAnswers,
  addedShapes,
  isNegativeAnswer,
  OTHER_SHAPE,
  SHAPES_MAX,
} from './answers.ts'
import { ERRORS_MAX } from './cells.ts'
import { DurationRecorder } from './durations.ts'
import { measuredError } from './measured-error.ts'
import { errorFingerprint } from './names.ts'

const EXAMPLE_CHARACTERS_MAX = 300
/** More kinds of error are tracked than reported, so that the first ones do not hide later ones. */
const ERRORS_TRACKED_MAX = 4 * ERRORS_MAX
const ANSWERS_TRACKED_MAX = 4 * ANSWERS_MAX
const SHAPES_TRACKED_MAX = 2 * SHAPES_MAX
/**
 * The gap between two answers whose shapes are counted is the number of answers in the interval so
 * far, divided by this. So rare work is counted exactly, and a million answers cost 2,500 shapes.
 */
const SHAPE_GAP_DIVISOR = 256

interface CountedShape {
  count: number
  tolerated: number
}

interface CountedAnswer extends CountedShape {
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
  /** One bit for each second of the interval in which an operation has failed. */
  failedSeconds = 0
  #count = 0
  #failures = 0
  #tolerated = 0
  #repeats = 0
  #inThreads = 0
  #bytes = 0
  /** The answers that have a shape, and the number of the latest one whose shape was counted. */
  #drawn = 0
  #lastDrawn = 0
  readonly #total = new DurationRecorder()
  #own: DurationRecorder | undefined
  #wait: DurationRecorder | undefined
  #errors: Map<string, CountedError> | undefined
  #exceptions: Map<string, CountedError> | undefined
  #answers: Map<string, CountedAnswer> | undefined
  #shapes: Map<string, CountedShape> | undefined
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

  ranInThread(): void {
    this.#inThreads++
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

  repeated(): void {
    this.#repeats++
  }

  /** Returns for how many answers the next one stands in the sample of shapes, which may be 0. */
  drawShape(): number {
    const weight = ++this.#drawn - this.#lastDrawn
    // An odd gap does not keep step with something that happens to every second answer.
    if (weight < ((this.#lastDrawn / SHAPE_GAP_DIVISOR) | 1)) return 0
    this.#lastDrawn = this.#drawn
    return weight
  }

  /** Returns the counters of a shape, or those of all further shapes if there is no room. */
  shape(kind: string): CountedShape {
    this.#shapes ??= new Map()
    const hasRoom = this.#shapes.size < SHAPES_TRACKED_MAX || this.#shapes.has(kind)
    const place = hasRoom ? kind : OTHER_SHAPE
    return this.#shapes.getOrInsertComputed(place, () => ({ count: 0, tolerated: 0 }))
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
    if (isEmpty && (wait ?? this.#answers ?? this.#shapes) === undefined) return undefined
    const total = this.#total.peek()
    const own = this.#own?.peek()
    return {
      count: this.#count,
      ...(this.#failures > 0 && { failures: this.#failures }),
      ...(this.#tolerated > 0 && { tolerated: this.#tolerated }),
      ...(this.#repeats > 0 && { repeats: this.#repeats }),
      ...(this.#errors && { errors: mostFrequent(this.#errors) }),
      ...(this.#exceptions && { exceptions: mostFrequent(this.#exceptions) }),
      ...this.#countedAnswers(),
      ...(wait && { wait }),
      ...(this.#inThreads > 0 && { in_threads: this.#inThreads }),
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
    this.failedSeconds = 0
    this.#tolerated = 0
    this.#repeats = 0
    this.#inThreads = 0
    this.#drawn = 0
    this.#lastDrawn = 0
    this.#bytes = 0
    this.#slowest = undefined
    this.#failedId = undefined
    this.#own = undefined
    this.#errors = undefined
    this.#exceptions = undefined
    this.#answers = undefined
    this.#shapes = undefined
    this.#losses = undefined
    this.#lastError = undefined
    return cell
  }

  #countedAnswers(): Pick<WorkCell, 'answers' | 'shapes'> {
    const answers = this.#answers && addedAnswers(undefined, Object.fromEntries(this.#answers))
    const shapes = this.#shapes && addedShapes(undefined, Object.fromEntries(this.#shapes))
    return { ...(answers && { answers }), ...(shapes && { shapes }) }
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
