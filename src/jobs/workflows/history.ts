/**
 * A worker's copy of the records and signals of one run. The records are a log, and the *place* of
 * a record is the number of records before it:
 *
 *     place 0: charge, completed, after 0
 *     place 1: approval, waiting, after 1     It began once the function had seen one record.
 *     place 2: approval, completed, after 1
 *
 * Each record is parsed from the text that is stored, so the first execution sees exactly what a
 * replay will see.
 */
import { parseJson } from '../../core/wire/browser.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  JOB_RELAY_PREFIX,
  LENDERS_SIGNAL,
  type Lender,
  type LendersSignal,
  REQUEST_SIGNAL_PREFIX,
  type RunNote,
  type RunStart,
  type SignalRecord,
  type StepRecord,
} from '../wire/browser.ts'

export interface PlacedRecord {
  readonly record: StepRecord
  readonly place: number
}

export interface PlacedSignal extends SignalRecord {
  readonly place: number
}

/** No step begins once a run has this many characters, because each replay reads them all. */
export const HISTORY_CHARACTERS_MAX = 32_000_000

/**
 * A run sends this signal to itself if its function went on after the run was suspended. The value
 * says for how many milliseconds a worker should wait before it suspends the run again.
 */
export const BUSY_SIGNAL = `${JOB_RELAY_PREFIX}busy run`

/** Returns the name under which a note is stored. */
export function noteName(note: RunNote, subject?: string): string {
  return `(${note})${subject === undefined ? '' : `: ${subject}`}`
}

export class History {
  /** The value of the job's retry header, which differs after each retry. */
  readonly retryKey: string | undefined
  readonly #latest = new Map<string, PlacedRecord>()
  /** The latest attempt of each step whose output has been kept. */
  readonly outputs = new Map<string, number>()
  readonly #notes = new Map<string, PlacedRecord>()
  /** The highest `after` among the records from before the run's latest retry. */
  #seenBeforeRetry = 0
  readonly #signals: PlacedSignal[] = []
  /** The signals that no step has used, by name, oldest first. */
  readonly #unused = new Map<string, Set<PlacedSignal>>()
  readonly #used = new Set<number>()
  /** The latest signal that names lenders, for each parent that waits for the run. */
  readonly #lenders = new Map<string, PlacedSignal>()
  /** The place of the latest of those, or -1. */
  lendersPlace = -1
  readonly records: PlacedRecord[] = []
  /** The latest noted answer of `patched` for each change. */
  readonly answers = new Map<string, boolean>()
  /** The first note of each change that the function itself has asked for. */
  readonly changes = new Map<string, PlacedRecord>()
  /** The changes among those under which a worker has begun a step without asking for them. */
  readonly unasked = new Set<string>()
  /** The keys of the requests that have an outcome. Most runs have none. */
  declare answeredKeys: Set<string> | undefined
  /** When the first of the workers handed the run back that have done so since its last step. */
  handedBackAt: number | undefined
  /** The number of records at the latest loss of a delivery, or -1. */
  #lostAt = -1
  /** The number of records at the latest retry, or -1 if no step can have been running then. */
  #retriedAt: number
  /** The number of records up to the latest note. */
  notedLength = 0
  /** The size of all records and signals. */
  characters = 0
  /** The highest `after` among the records that were read, or -1 if there are none. */
  reached = -1
  /** The number of `trial` notes since the last record of another kind. */
  trials = 0
  /** Set if the run has been asked to unwind since its latest retry. */
  cancelRequest: (CancelRequest & { readonly place: number }) | undefined
  /** See {@link BUSY_SIGNAL}. */
  lingerMs = 0

  constructor(retryKey: string | undefined) {
    this.retryKey = retryKey
    this.#retriedAt = retryKey === undefined ? -1 : 0
  }

  /** The number of records. */
  get length(): number {
    return this.records.length
  }

  /**
   * The number of records that the run had when a delivery last ended in a way that may have left a
   * step without a record, or -1.
   */
  get interruptedAt(): number {
    return Math.max(this.#lostAt, this.#retriedAt)
  }

  /** The number of steps that have a record. */
  get size(): number {
    return this.#latest.size
  }

  get signalCount(): number {
    return this.#signals.length
  }

  /** It is undefined if the run has no `start` note. */
  get start(): RunStart | undefined {
    return this.note('start')?.record.result as RunStart | undefined
  }

  /** A retry forgets each failure after which no other step had begun. */
  latest(name: string): PlacedRecord | undefined {
    const placed = this.#latest.get(name)
    if (placed?.record.state !== 'failed') return placed
    const isRetried = placed.record.retry !== this.retryKey
    return isRetried && this.#seenBeforeRetry <= placed.place ? undefined : placed
  }

  /** Returns the latest record of a step, even if a retry has made it void. */
  lastRecord(name: string): StepRecord | undefined {
    return this.#latest.get(name)?.record
  }

  /** Returns the latest record of each step. */
  steps(): StepRecord[] {
    return [...this.#latest.values()].map(({ record }) => record)
  }

  note(note: RunNote, subject?: string): PlacedRecord | undefined {
    return this.#notes.get(noteName(note, subject))
  }

  signal(place: number): PlacedSignal | undefined {
    return this.#signals[place]
  }

  /** Returns the oldest signal of a name that no step has used. */
  unusedSignal(name: string): PlacedSignal | undefined {
    const [oldest] = this.#unused.get(name) ?? []
    return oldest
  }

  /** Returns the signals that no step has used, oldest first. */
  unusedSignals(): PlacedSignal[] {
    return this.#signals.filter(({ place }) => !this.#used.has(place))
  }

  /** Returns the runs that wait for this one and have offered it their slots. */
  lenders(): Lender[] {
    return [...this.#lenders.values()].flatMap(({ value }) => (value as LendersSignal).lenders)
  }

  /** No later wait of this execution gets the signal. */
  useSignal(place: number): void {
    const signal = this.#signals[place]
    this.#used.add(place)
    if (signal !== undefined) this.#unused.get(signal.name)?.delete(signal)
  }

  /** Returns the places of the signals that a new generation of the run does not need. */
  spentSignals(): number[] {
    const isOutcome = (name: string) =>
      name.startsWith(JOB_RELAY_PREFIX) &&
      name !== CANCEL_SIGNAL &&
      name !== BUSY_SIGNAL &&
      !name.startsWith(REQUEST_SIGNAL_PREFIX)
    const offers = new Set(this.#lenders.values())
    const spent = this.#signals.filter(
      (one) => this.#used.has(one.place) || (isOutcome(one.name) && !offers.has(one)),
    )
    return spent.map(({ place }) => place)
  }

  addSignal(text: string): void {
    const signal = { ...(parseJson(text) as SignalRecord), place: this.#signals.length }
    const { name, place, value } = signal
    this.#signals.push(signal)
    this.characters += text.length
    if (name === BUSY_SIGNAL) this.lingerMs = Math.max(this.lingerMs, Number(value) || 0)
    if (name === LENDERS_SIGNAL) this.#noteLenders(signal)
    const request = value as CancelRequest
    if (name === CANCEL_SIGNAL && (request.is_lasting || request.retry === this.retryKey))
      this.cancelRequest ??= { ...request, place }
    if (!this.#used.has(place))
      this.#unused.set(name, (this.#unused.get(name) ?? new Set()).add(signal))
  }

  /** Adds a list of records that an earlier execution has stored. */
  addStored(text: string): void {
    this.characters += text.length
    for (const record of parseJson(text) as StepRecord[]) {
      this.#add(record)
      this.reached = Math.max(this.reached, record.after)
    }
  }

  /** Adds a record that this execution is about to store. */
  addNew(text: string): PlacedRecord {
    this.characters += text.length
    return this.#add(parseJson(text) as StepRecord)
  }

  #add(record: StepRecord): PlacedRecord {
    const placed = { record, place: this.length }
    this.records.push(placed)
    this.#noteVersions(placed)
    if (record.note !== undefined) this.#notes.set(record.name, placed)
    else if (record.followed_by === undefined) this.#latest.set(record.name, placed)
    if (record.note !== undefined) this.notedLength = this.length
    this.trials = record.note === 'trial' ? this.trials + 1 : 0
    if (record.output !== undefined) this.outputs.set(record.name, record.output)
    if (record.signal !== undefined) this.useSignal(record.signal)
    if (record.returned_signal !== undefined) this.#returnSignal(record.returned_signal)
    if (record.answer !== undefined)
      this.answeredKeys = (this.answeredKeys ?? new Set<string>()).add(record.answer.key)
    if (record.retry !== this.retryKey)
      this.#seenBeforeRetry = Math.max(this.#seenBeforeRetry, record.after)
    return placed
  }

  #returnSignal(place: number): void {
    this.#used.delete(place)
    const name = this.#signals[place]?.name
    if (name === undefined) return
    this.#unused.set(name, new Set(this.unusedSignals().filter((one) => one.name === name)))
  }

  #noteLenders(signal: PlacedSignal): void {
    // A stored signal may have this name from before it was reserved, and so any value.
    const { lenders, relay = '' } = (signal.value ?? {}) as Partial<LendersSignal>
    this.lendersPlace = signal.place
    if (Array.isArray(lenders) && lenders.length > 0) this.#lenders.set(relay, signal)
    else this.#lenders.delete(relay)
  }

  /** Keeps what history-fit.ts needs to know. */
  #noteVersions(placed: PlacedRecord): void {
    const { at, generation, inside, name, note, retry, unasked } = placed.record
    if (note === 'patch' || note === 'unpatched') {
      const change = name.slice(noteName(note, '').length)
      this.answers.set(change, note === 'patch')
      if (inside === undefined && !this.changes.has(change)) this.changes.set(change, placed)
    }
    if (unasked !== undefined) for (const change of unasked) this.unasked.add(change)
    if (note === 'unfit') this.handedBackAt = at
    else if (note === undefined) this.handedBackAt = undefined
    if (note === 'trial' || note === 'interrupted') this.#lostAt = placed.place
    if (retry !== this.retryKey) this.#retriedAt = note === 'thrown' ? -1 : this.length
    else if (note === 'start' && generation !== undefined) this.#retriedAt = -1
  }
}
