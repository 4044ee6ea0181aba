/**
 * A worker's copy of the steps and signals of one run. The stored steps are a log. A record enters
 * the copy only once it is stored, and is parsed from the stored text, so the first execution sees
 * exactly what a replay will see.
 */
import { backOff, defined, type Env, isTransientError } from '../../base/index.ts'
import {
  encodeJson,
  JOB_RESULT_CHARACTERS_MAX,
  type JobHistoryPage,
  parseJson,
  RPC_CODES,
  RpcError,
  type SignalRecord,
  type StepRecord,
  type Suspension,
} from '../../wire/browser.ts'
import { DeliveryEndedError, TooManyPendingError } from '../errors.ts'
import type { JobMessage } from '../queue/job-message.ts'

export interface PlacedRecord {
  readonly record: StepRecord
  /** The number of records before it. */
  readonly place: number
}

/** With the back-off, this outlasts a restart of the storage of about half a minute. */
const REQUEST_ATTEMPTS = 12
/** For how long after a request was sent its answer is taken to be current. */
const TRUSTED_MS = 1_000

export class History {
  readonly #env: Env
  /** The present delivery of the run. */
  #message: JobMessage<unknown>
  readonly #latest = new Map<string, PlacedRecord>()
  #records = 0
  #lists = 0
  #lastList: string | undefined
  /** The highest `after` among the records from before the run's latest retry. */
  #seenBeforeRetry = 0
  readonly #signals: SignalRecord[] = []
  /** The places of the signals that no step has used, by name. */
  readonly #unused = new Map<string, Set<number>>()
  readonly #used = new Set<number>()
  /** The records that go into the next write. */
  #unsaved: { readonly texts: string[]; characters: number; saved: Promise<void> } | undefined
  /** Reads and writes run one after another. After a failure, all later ones fail too. */
  #turn: Promise<unknown> = Promise.resolve()
  #readMs = 0
  /** When the latest answered request was sent. */
  #askedMs = 0
  #trustedMs = TRUSTED_MS
  #confirming: Promise<void> | undefined
  /** The time of the storage when it was last read, in Unix seconds. */
  readAt = 0
  /** The highest `after` among the records that were read, or -1 if there are none. */
  reached = -1
  /** The size of all stored records. */
  characters = 0

  constructor(env: Env, message: JobMessage<unknown>) {
    this.#env = env
    this.#message = message
  }

  get message(): JobMessage<unknown> {
    return this.#message
  }

  /** The number of steps that have a record. */
  get size(): number {
    return this.#latest.size
  }

  /** Returns the time of the storage. Workers never use their own wall clocks, which may differ. */
  now(): number {
    return this.readAt + (this.#env.clock.monotonic() - this.#readMs) / 1000
  }

  /** A retry forgets each failure after which no other step had begun. */
  latest(name: string): PlacedRecord | undefined {
    const placed = this.#latest.get(name)
    if (placed?.record.state !== 'failed') return placed
    const isRetried = placed.record.retry !== this.#message.retryKey
    return isRetried && this.#seenBeforeRetry <= placed.place ? undefined : placed
  }

  /** Returns a step that began after the workflow had seen this record. */
  stepAfter({ place }: PlacedRecord): string | undefined {
    return [...this.#latest.values()].find(({ record }) => record.after > place)?.record.name
  }

  /** Takes the oldest unused signal of a name that arrived by `until`, and returns its place. */
  takeSignal(name: string, until = Number.POSITIVE_INFINITY): number | undefined {
    const [place] = this.hasSignal(name, until) ? (this.#unused.get(name) ?? []) : []
    if (place !== undefined) this.#use(place)
    return place
  }

  hasSignal(name: string, until: number): boolean {
    const [place] = this.#unused.get(name) ?? []
    return place !== undefined && (this.#signals[place] as SignalRecord).at <= until
  }

  signalValue(place: number): unknown {
    return this.#signals[place]?.value
  }

  /** Whether the process may have been frozen for so long that another worker has the run. */
  get isStale(): boolean {
    return this.#env.clock.monotonic() - this.#askedMs > this.#trustedMs
  }

  /** Renews the delivery. It rejects if the delivery has ended. */
  confirm(): Promise<void> {
    this.#confirming ??= this.#inTurn(async () => {
      const { attempt, messageId } = this.#message
      const kwargs = { message_id: messageId, attempt }
      const { extended } = await this.#ask<{ extended: boolean }>('queue_extend', kwargs)
      if (!extended) throw this.#lost()
      // On a slow link, every answer would otherwise be stale when it arrives.
      if (this.isStale) this.#trustedMs *= 2
      this.#confirming = undefined
    })
    return this.#confirming
  }

  /** Reads what has been stored since the last read. */
  load(): Promise<void> {
    return this.#inTurn(async () => {
      while (!this.#addPage(await this.#read(this.#lists)));
    })
  }

  /**
   * Continues with a later delivery. Returns false if this copy is of no use for it, because the
   * run has been retried or its id now belongs to another run.
   */
  async continueWith(message: JobMessage<unknown>): Promise<boolean> {
    if (message.retryKey !== this.#message.retryKey) return false
    this.#message = message
    const page = await this.#read(this.#lists - 1)
    const [known, ...steps] = page.steps
    if (known !== this.#lastList) return false
    if (!this.#addPage({ ...page, steps })) await this.load()
    return true
  }

  /** Records that come while a write is under way are stored together. */
  save(record: StepRecord): Promise<void> {
    const text = encodeJson(defined({ ...record, retry: this.#message.retryKey }))
    let list = this.#unsaved
    if (list === undefined || list.characters + text.length > JOB_RESULT_CHARACTERS_MAX) {
      const texts: string[] = []
      list = { texts, characters: 0, saved: this.#inTurn(() => this.#write(texts)) }
      this.#unsaved = list
    }
    list.texts.push(text)
    list.characters += text.length
    return list.saved
  }

  /** Returns false if a signal has arrived since the last read, so that the run must go on. */
  async suspend(wakeAt: number | null): Promise<boolean> {
    const { attempt } = this.#message
    await this.#message.progressSent
    const kwargs = { attempt, signals: this.#signals.length, wake_at: wakeAt }
    const { outcome } = await this.#ask<{ outcome: Suspension }>('queue_job_suspend', kwargs)
    if (outcome === 'lost') throw this.#lost()
    return outcome === 'suspended'
  }

  async #write(texts: readonly string[]): Promise<void> {
    if (this.#unsaved?.texts === texts) this.#unsaved = undefined
    const records = `[${texts.join(',')}]`
    const kwargs = { attempt: this.#message.attempt, place: this.#lists, records }
    const { stored } = await this.#ask<{ stored: boolean }>('queue_job_step', kwargs)
    if (!stored) throw this.#lost()
    this.#addList(records)
  }

  #read(steps: number): Promise<JobHistoryPage> {
    return this.#ask('queue_job_history', { steps, signals: this.#signals.length })
  }

  /** Returns whether the page was the last one. */
  #addPage({ is_complete: isComplete, now, signals, steps }: JobHistoryPage): boolean {
    for (const text of signals) {
      const signal = parseJson(text) as SignalRecord
      const place = this.#signals.push(signal) - 1
      if (!this.#used.has(place))
        this.#unused.set(signal.name, (this.#unused.get(signal.name) ?? new Set()).add(place))
    }
    for (const text of steps)
      for (const { after } of this.#addList(text)) this.reached = Math.max(this.reached, after)
    this.readAt = now
    this.#readMs = this.#env.clock.monotonic()
    return isComplete
  }

  #addList(text: string): StepRecord[] {
    const records = parseJson(text) as StepRecord[]
    this.#lists++
    this.#lastList = text
    this.characters += text.length
    for (const record of records) {
      const place = this.#records++
      if (record.followed_by === undefined) this.#latest.set(record.name, { record, place })
      if (record.signal !== undefined) this.#use(record.signal)
      if (record.retry !== this.#message.retryKey)
        this.#seenBeforeRetry = Math.max(this.#seenBeforeRetry, record.after)
    }
    return records
  }

  #use(place: number): void {
    this.#used.add(place)
    this.#unused.get(this.#signals[place]?.name ?? '')?.delete(place)
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const turn = this.#turn.then(work)
    this.#turn = turn
    return turn
  }

  /** Every request may be repeated, so a passing failure does not cost the result of a step. */
  async #ask<Answer>(fun: string, kwargs: object): Promise<Answer> {
    const message = this.#message
    for (let attempt = 1; ; attempt++) {
      if (message.isSettled) throw this.#lost()
      try {
        const sentMs = this.#env.clock.monotonic()
        const answer = await message.ask(fun, {
          ...(fun !== 'queue_extend' && { job_id: message.messageId }),
          ...(fun !== 'queue_job_history' && { subscriber_id: message.consumerId }),
          ...kwargs,
        })
        this.#askedMs = sentMs
        return answer as Answer
      } catch (error) {
        if (attempt === REQUEST_ATTEMPTS || !mayPass(error)) throw error
        await backOff(this.#env, attempt)
      }
    }
  }

  #lost(): DeliveryEndedError {
    return new DeliveryEndedError(
      `run ${this.#message.messageId} was cancelled, or another worker has taken it`,
    )
  }
}

/** A request fails on the node while the queue's node or its storage is unavailable. */
function mayPass(error: unknown): boolean {
  const hasFailedOnNode = error instanceof RpcError && error.rpcCode === RPC_CODES.executionFailed
  return hasFailedOnNode || error instanceof TooManyPendingError || isTransientError(error, true)
}
