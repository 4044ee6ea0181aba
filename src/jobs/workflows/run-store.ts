/**
 * Keeps a worker's {@link History} of a run equal to the stored one. Reads and writes go on in the
 * background, and the execution looks at their results whenever `onChange` is called.
 */

import { describeThrown, type Env } from '../../core/base/index.ts'
import { encodeJson } from '../../core/wire/browser.ts'
import { isPassingOrLost } from '../client/delivery-requests.ts'
import type { JobMessage } from '../client/job-message.ts'
import { problemText } from '../client/problem-texts.ts'
import {
  type Closing,
  JOB_PLACE_MAX,
  JOB_RESULT_CHARACTERS_MAX,
  type JobHistoryPage,
  type JobReference,
  type LendersSignal,
  RUN_INPUT_KEPT,
  type RunNote,
  type RunStart,
  type RunWait,
  type StepRecord,
  storedOriginOf,
} from '../wire/browser.ts'
import { HISTORY_CHARACTERS_MAX, History, noteName, type PlacedRecord } from './history.ts'
import { OfferOrder } from './offer-order.ts'
import { RunRequests } from './run-requests.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

/** For how long after a request was sent its answer is taken to be current. */
const TRUSTED_MS = 1_000
/** Steps that began below the limit of a run may still end above it, but not above this. */
const CHARACTERS_MAX = 2 * HISTORY_CHARACTERS_MAX

export class RunStore {
  readonly #env: Env
  readonly history: History
  readonly offers = new OfferOrder()
  #requests: RunRequests
  /** The number of lists of records that are stored, and the text of the last one. */
  #lists = 0
  #lastList: string | undefined
  readonly #unstored: string[] = []
  #writing: Promise<void> | undefined
  #canWrite = true
  /** It is stored with the next record, so that it costs no write of its own. */
  #forOperators: Pick<StepRecord, 'input' | 'origin' | 'release'> | undefined
  /** The number of signals that the run is known to have. */
  #signalCount = 0
  #reading: Promise<void> | undefined
  #readsBegun = 0
  /** When the answer with `readAt` arrived, in monotonic milliseconds. */
  #readMs = 0
  /** The run's deadline is not before this time, in monotonic milliseconds. */
  #deadlineMs = 0
  /** The number of answers in a row that were stale when they arrived. */
  #lateAnswers = 0
  /** The number of the latest read that has ended. */
  readsEnded = 0
  /** The time of the storage when it was last read. All earlier signals are in the history. */
  readAt = 0
  /** The number of records that are known to be stored. */
  storedLength = 0
  fairKey: string | undefined
  /** Why this worker cannot go on with the run. */
  failure: { readonly error: unknown } | undefined
  onChange: () => void = () => {}

  constructor(env: Env, message: JobMessage<unknown>, release: string | undefined) {
    this.#env = env
    this.#forOperators = { release }
    this.history = new History(message.retryKey)
    this.#requests = this.#requestsFor(message)
  }

  /** The present delivery of the run. */
  get message(): JobMessage<unknown> {
    return this.#requests.message
  }

  /**
   * Returns a time that the storage's clock has certainly reached. It is too early by however late
   * the last answer was, so no deadline may be computed from it.
   */
  now(): number {
    return this.readAt + (this.#env.clock.monotonic() - this.#readMs) / 1000
  }

  /** Returns a function that gives the database's time from the next read. */
  timeFromNowOn(): () => number | undefined {
    const begun = this.#readsBegun
    return () => (this.readsEnded > begun ? this.readAt : undefined)
  }

  /** Reads the storage's time. It resolves with `now()` if the store has failed. */
  async readTime(): Promise<number> {
    const time = this.timeFromNowOn()
    while (time() === undefined && this.failure === undefined) await this.read()
    return time() ?? this.now()
  }

  /**
   * Whether a step may begin without another read. A frozen process may have lost the run, and a
   * signal that it has not read may be a cancellation. A read after the deadline cancels the run.
   */
  get isCurrent(): boolean {
    const isInTime = this.#env.clock.monotonic() <= this.#deadlineMs
    return isInTime && this.#signalCount <= this.history.signalCount && !this.#isStale
  }

  /** No record that is added from now on is among this many first lists. */
  get storedLists(): number {
    return this.#lists
  }

  /** During a read, the history may have signals that no step has looked at. */
  get isReading(): boolean {
    return this.#reading !== undefined
  }

  get #isStale(): boolean {
    // On a slow link, every answer would otherwise be stale when it arrives.
    const trustedMs = TRUSTED_MS * 2 ** Math.max(0, this.#lateAnswers - 1)
    return this.#env.clock.monotonic() - this.#requests.confirmedMs > trustedMs
  }

  /** Returns a store with the same history, which writes nothing and learns of nothing. */
  detachedCopy(): RunStore {
    const { history, message } = this
    const { observer } = message
    const copy = new RunStore(this.#env, message, undefined)
    message.observer = observer
    copy.#canWrite = false
    for (let place = 0; place < history.signalCount; place++)
      copy.history.addSignal(encodeJson(history.signal(place)))
    copy.#addList(encodeJson(history.records.map(({ record }) => record)))
    return copy
  }

  /** Reads the whole history. */
  async load(): Promise<void> {
    await this.#readPages(() => this.#lists)
  }

  /**
   * Continues with a later delivery. Returns false if this copy is of no use for it, because the
   * run has been retried or has started over, or its id now belongs to another run.
   */
  async continueWith(message: JobMessage<unknown>): Promise<boolean> {
    if (message.retryKey !== this.history.retryKey || this.failure !== undefined) return false
    await this.#reading
    this.#requests = this.#requestsFor(message)
    const page = await this.#requests.read(this.#lists - 1, JOB_PLACE_MAX)
    if (page.steps[0] !== this.#lastList) return false
    const { length } = this.history
    await this.load()
    // The function of this copy may have received an outcome that no longer holds.
    return this.history.records
      .slice(length)
      .every(({ record }) => (record.reopened_for ?? record.before) === undefined)
  }

  /** Reads the new signals and the time, unless a read is under way. Never rejects. */
  read(): Promise<void> {
    this.#reading ??= this.#readPages(() => JOB_PLACE_MAX)
      .catch((error: unknown) => this.fail(error))
      .then(() => {
        this.#reading = undefined
        this.onChange()
      })
    return this.#reading
  }

  /** Adds a record to the history at once. Records that come during a write are stored together. */
  append(record: Omit<StepRecord, 'at'>): PlacedRecord {
    const text = this.#textOf({ ...record, ...this.#forOperators })
    this.#forOperators = undefined
    const placed = this.history.addNew(text)
    this.#unstored.push(text)
    this.#writing ??= this.#writeAll()
    this.#checkSize()
    return placed
  }

  /** Call it before the function of a new run can change its input. */
  keepInput(): void {
    const json = encodeJson(this.message.payload)
    const input = json.slice(0, RUN_INPUT_KEPT).toWellFormed()
    this.#forOperators = { ...this.#forOperators, input }
    const origin = storedOriginOf(json, this.message.headers, this.message.priority)
    if (origin !== undefined) this.#forOperators = { ...this.#forOperators, origin }
  }

  note(note: RunNote, more: Partial<StepRecord> = {}): PlacedRecord {
    return this.append({ ...this.#noteOf(note), ...more })
  }

  /** Resolves when all records are stored, and rejects if the store has failed. */
  async flush(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing
    if (this.failure !== undefined) throw this.failure.error
  }

  /**
   * Call it when all records are stored. Returns false if a signal has arrived since the last read,
   * so that the run must go on.
   */
  suspend(wakeAt: number | null, wait: RunWait | undefined): Promise<boolean> {
    return this.#requests.suspend(this.history.signalCount, wakeAt, wait)
  }

  /** Suspends the run until this time, whichever signals it has. */
  async handBack(wakeAt: number, wait?: RunWait): Promise<void> {
    await this.flush()
    await this.#requests.suspend(JOB_PLACE_MAX, wakeAt, wait)
  }

  /** Replaces the history with the start of the next generation, and hands the run back. */
  async restart(start: RunStart): Promise<void> {
    await this.flush()
    // A later record would get a place of the old history.
    this.#canWrite = false
    const first = { ...this.#noteOf('start'), result: start, generation: start.generation }
    if (this.history.answeredKeys)
      Object.assign(first, { answered: this.history.answeredKeys.size })
    const { headers, priority } = this.message
    const { fork_of } = this.history.records[0]?.record.origin ?? {}
    const origin = storedOriginOf('', headers, priority)
    Object.assign(first, { origin: fork_of === undefined ? origin : { ...origin, fork_of } })
    const records = `[${this.#textOf(first)}]`
    await this.#requests.restart(records, this.history.spentSignals())
  }

  /** Call it when all records are stored. See `queue_job_close`. */
  close(signalsSeen = this.history.signalCount): Promise<Exclude<Closing, 'lost'>> {
    return this.#requests.close(signalsSeen)
  }

  lend(job: JobReference, offer: LendersSignal): Promise<void> {
    return this.#requests.lend(job, offer)
  }

  async endAsCancelled(reason: string): Promise<void> {
    await this.flush()
    await this.#requests.unwound(reason)
  }

  fail(error: unknown): void {
    this.failure ??= { error }
    this.onChange()
  }

  #requestsFor(message: JobMessage<unknown>): RunRequests {
    message.observer = {
      aborted: (reason) => message === this.message && this.fail(reason),
      signalled: (count) => this.#signalled(count),
    }
    return new RunRequests(this.#env, message)
  }

  #signalled(count: number): void {
    this.#signalCount = Math.max(this.#signalCount, count)
    if (count > this.history.signalCount) void this.read()
  }

  async #readPages(skippedLists: () => number): Promise<void> {
    const number = ++this.#readsBegun
    let page: JobHistoryPage
    let knownCount: number
    const askedMs = this.#env.clock.monotonic()
    do {
      knownCount = this.#signalCount
      page = await this.#requests.read(skippedLists(), this.history.signalCount)
      for (const text of page.signals) this.history.addSignal(text)
      for (const text of page.steps) this.#addList(text)
      this.#checkSize()
      if (this.failure !== undefined) throw this.failure.error
      // Another page is also due if a signal was announced while this one was on its way.
    } while (
      !page.is_complete ||
      this.#signalCount > Math.max(knownCount, this.history.signalCount)
    )
    this.#signalCount = this.history.signalCount
    this.readAt = page.now
    this.#deadlineMs = askedMs + 1000 * ((page.deadline ?? Number.POSITIVE_INFINITY) - page.now)
    this.fairKey = page.fair_key
    this.#readMs = this.#env.clock.monotonic()
    this.readsEnded = number
    if (this.#isStale) this.#lateAnswers++
    else if (this.#readMs - this.#requests.confirmedMs < TRUSTED_MS / 2) this.#lateAnswers = 0
  }

  #addList(text: string): void {
    this.history.addStored(text)
    this.#lists++
    this.#lastList = text
    this.storedLength = this.history.length
  }

  /** Never rejects. */
  async #writeAll(): Promise<void> {
    // The records of one turn go into one list.
    await undefined
    try {
      while (this.#canWrite && this.#unstored.length > 0) await this.#writeList()
    } catch (error) {
      this.#canWrite = false
      this.fail(isPassingOrLost(error) ? error : refusedWrite(error))
    }
    this.#writing = undefined
  }

  async #writeList(): Promise<void> {
    let characters = 0
    const end = this.#unstored.findIndex((text, at) => {
      characters += text.length
      return at > 0 && characters > JOB_RESULT_CHARACTERS_MAX
    })
    const texts = this.#unstored.splice(0, end === -1 ? this.#unstored.length : end)
    const list = `[${texts.join(',')}]`
    const hasAnswer =
      this.history.answeredKeys !== undefined &&
      texts.some((_, at) => this.history.records[this.storedLength + at]?.record.answer)
    const signalCount = await this.#requests.write(this.#lists, list, { hasAnswer })
    this.#lists++
    this.#lastList = list
    this.storedLength += texts.length
    this.#signalled(signalCount)
    this.onChange()
  }

  #checkSize(): void {
    if (this.history.characters <= CHARACTERS_MAX) return
    const problem = problemText('run is too large', HISTORY_CHARACTERS_MAX)
    this.fail(new WorkflowDefinitionError(problem))
  }

  #noteOf(note: RunNote): Omit<StepRecord, 'at'> {
    const name = noteName(note)
    return { name, note, kind: 'step', state: 'completed', started_at: this.now(), after: -1 }
  }

  #textOf(record: Omit<StepRecord, 'at'>): string {
    const { retryKey, start } = this.history
    const generation = start?.generation
    const all: Record<string, unknown> = { generation, ...record, at: this.now(), retry: retryKey }
    // `defined` takes several times as long, because it must cope with any key.
    const kept: typeof all = {}
    for (const key in all) if (all[key] !== undefined) kept[key] = all[key]
    return encodeJson(kept)
  }
}

/** Another delivery would repeat the step, and be refused in the same way. */
function refusedWrite(cause: unknown): WorkflowDefinitionError {
  const problem = problemText('step is refused', describeThrown(cause).message)
  return new WorkflowDefinitionError(problem, { cause })
}
