/**
 * The records of the jobs of a queue that one node has. The queue reports here what happens to each
 * message; for one that is no job, that costs one look at its headers.
 *
 * All records are in memory. A durable queue also passes each change to its journal, which writes
 * it together with the change of the message.
 */
import { type Cancel, copiedText, type Env } from '../../../base/index.ts'
import { readIntact } from '../../../storage/index.ts'
import { JOB_PROGRESS_KEPT, type JobEnd, type QueueMessage } from '../../../wire/index.ts'
import type { Journal, QueuePlace } from '../storage/journal.ts'
import {
  type BlockedJob,
  type BlockedListener,
  isJob,
  OUTCOME_CHARACTERS_MAX,
  type OutcomeLimits,
} from './job-store.ts'
import { JobWatchers } from './job-watchers.ts'

/** Keys of the storage: the name of a queue, a line break, and the id of a job. */
export const JOBS = 'queue.jobs'
const TIDY_MS = 10_000
const ERROR_CHARACTERS_MAX = 2_000

/** Stored as JSON. */
export interface JobRecord {
  /** `queued`: its message waits or is in flight. */
  readonly state: 'blocked' | 'queued' | JobEnd
  /** When it got this state, by {@link JobRecords.nowMs}. */
  readonly sinceMs: number
  /** Of a queued job: the number of its message in the store. */
  readonly row?: number | undefined
  readonly blocked?: BlockedJob
  readonly attempts?: number
  /** JSON text. */
  readonly result?: string | undefined
  readonly error?: string | undefined
  /** Stored only with the outcome. */
  progress?: readonly string[] | undefined
  progressCount?: number | undefined
}

export type JobEntry = readonly [id: string, record: JobRecord]

export type JobOutcome = Pick<JobRecord, 'attempts' | 'error' | 'result'>

export interface JobRecordsInit {
  readonly env: Env
  readonly name: string
  readonly limits: OutcomeLimits
  /** Both undefined: the queue is in memory only. */
  readonly place: QueuePlace | undefined
  readonly journal: Journal | undefined
}

export class JobRecords {
  readonly #init: JobRecordsInit
  readonly watchers: JobWatchers
  /** By id, each map in the order in which its jobs came to it. */
  readonly blocked = new Map<string, JobRecord>()
  readonly queued = new Map<string, JobRecord>()
  readonly ended = new Map<string, JobRecord>()
  #endedCharacters = 0
  /** Outcomes that made room before their time. */
  dropped = 0
  #blockedListener: BlockedListener | undefined
  #onTidy: (() => void) | undefined
  /** Set while there are records. */
  #cancelTidying: Cancel | undefined

  /**
   * Loads the records of earlier runs.
   * @throws StorageError
   */
  constructor(init: JobRecordsInit) {
    const { env, name, place } = init
    this.#init = init
    this.watchers = new JobWatchers(name)
    const log = env.log.scope('queue')
    const stored = (place?.storage.now.keys.list(JOBS, `${name}\n`, 0) ?? []).flatMap((pair) => {
      const id = pair.key.slice(name.length + 1)
      const read = () => JSON.parse(pair.value) as JobRecord
      const record = readIntact(log, `job ${id} of queue ${name}`, read)
      return record === undefined ? [] : [{ id, record }]
    })
    stored.sort((a, b) => a.record.sinceMs - b.record.sinceMs)
    for (const { id, record } of stored) this.#index(id, record)
  }

  /** The time by which messages of the queue expire. */
  nowMs(): number {
    return this.#init.place?.nowMs() ?? this.#init.env.clock.wall() * 1000
  }

  get(id: string): JobRecord | undefined {
    return this.queued.get(id) ?? this.ended.get(id) ?? this.blocked.get(id)
  }

  followBlocked(listener: BlockedListener): void {
    this.#blockedListener = listener
    for (const id of this.blocked.keys()) listener(id, true)
  }

  /** Calls the listener every few seconds while there are records. */
  onTidy(listener: () => void): void {
    this.#onTidy = listener
  }

  // --- what the queue reports ---

  /**
   * Whether a message may enter the queue. That of a cancelled or completed job may not: it was
   * being stored while the job was cancelled, or was sent a second time after a crash.
   */
  admits(message: QueueMessage): boolean {
    if (!isJob(message)) return true
    const state = this.ended.get(message.message_id)?.state
    return state !== 'cancelled' && state !== 'completed'
  }

  /**
   * A message has entered the queue: it is new, a redriven dead letter, or comes from another
   * queue.
   * @param row its number in the store
   */
  entered(message: QueueMessage, row: number | undefined): void {
    if (!isJob(message)) return
    const { message_id: id } = message
    const known = this.queued.get(id)
    if (known === undefined || known.row !== row)
      this.set(id, { state: 'queued', sinceMs: this.nowMs(), row })
  }

  /** A message was delivered, or waits again. */
  changed(message: QueueMessage): void {
    if (isJob(message)) this.watchers.notify(message.message_id)
  }

  progressed(message: QueueMessage, text: string): void {
    const record = isJob(message) ? this.queued.get(message.message_id) : undefined
    if (record === undefined) return
    record.progress = [...(record.progress ?? []), copiedText(text)].slice(-JOB_PROGRESS_KEPT)
    record.progressCount = (record.progressCount ?? 0) + 1
    this.watchers.notify(message.message_id)
  }

  /** A message has left the queue. A job that has its outcome already keeps it. */
  left(message: QueueMessage, state: JobEnd, attempts: number, error?: string): void {
    if (isJob(message) && this.queued.has(message.message_id))
      this.end(message.message_id, state, { attempts, error })
  }

  /** A message has gone to the queue of another node, which makes a record of its own. */
  transferred(message: QueueMessage): void {
    if (isJob(message)) this.#remove(message.message_id)
  }

  /** The queue was purged. */
  removeBlocked(): number {
    const ids = [...this.blocked.keys()]
    for (const id of ids) this.end(id, 'removed')
    return ids.length
  }

  // --- changes ---

  end(id: string, state: JobEnd, { attempts = 0, error, result }: JobOutcome = {}): void {
    const { progress, progressCount } = this.get(id) ?? {}
    this.set(id, {
      state,
      sinceMs: this.nowMs(),
      attempts,
      result,
      error: error && copiedText(error.slice(0, ERROR_CHARACTERS_MAX)),
      progress,
      progressCount,
    })
  }

  set(id: string, record: JobRecord): void {
    const wasBlocked = this.blocked.has(id)
    const isBlocked = record.state === 'blocked'
    // One that stays blocked keeps its place.
    if (!isBlocked) this.#unindex(id)
    this.#index(id, record)
    this.#write(id, record)
    this.#makeRoom()
    this.watchers.notify(id)
    if (wasBlocked !== isBlocked) this.#blockedListener?.(id, isBlocked)
  }

  /** A blocked job could not be stored, and its sender gets the error. */
  discardBlocked(id: string): void {
    if (!this.blocked.has(id)) return
    this.#remove(id)
    this.#blockedListener?.(id, false)
  }

  /** @throws StorageError: a crash would undo the latest change of this job */
  checkSaved(id: string): void {
    this.#init.journal?.checkSaved(JOBS, this.#keyOf(id))
  }

  /** Those without a message: the others go to the queue of another node with their messages. */
  leaving(): JobEntry[] {
    return [...this.blocked, ...this.ended]
  }

  /** Adds the records of another queue, but for ids that are known here. */
  takeOver(entries: readonly JobEntry[]): void {
    for (const [id, record] of entries) if (this.get(id) === undefined) this.set(id, record)
  }

  close(): void {
    this.#cancelTidying?.()
    this.watchers.notifyAll()
  }

  #remove(id: string): void {
    this.#unindex(id)
    this.#write(id, undefined)
    this.watchers.notify(id)
  }

  #write(id: string, record: JobRecord | undefined): void {
    const { journal } = this.#init
    journal?.record(['pair', JOBS, this.#keyOf(id), record ? JSON.stringify(record) : null])
  }

  #keyOf(id: string): string {
    return `${this.#init.name}\n${id}`
  }

  #index(id: string, record: JobRecord): void {
    const { state } = record
    if (state === 'blocked' || state === 'queued') this[state].set(id, record)
    else {
      this.ended.set(id, record)
      this.#endedCharacters += charactersOf(record)
    }
    this.#cancelTidying ??= this.#init.env.timers.every(TIDY_MS, () => this.tidy())
  }

  #unindex(id: string): void {
    const outcome = this.ended.get(id)
    if (outcome !== undefined) this.#endedCharacters -= charactersOf(outcome)
    this.ended.delete(id)
    this.queued.delete(id)
    this.blocked.delete(id)
  }

  #makeRoom(): void {
    const isFull = () =>
      this.ended.size > this.#init.limits.countMax || this.#endedCharacters > OUTCOME_CHARACTERS_MAX
    if (!isFull()) return
    for (const id of this.ended.keys()) {
      this.#remove(id)
      this.dropped++
      if (!isFull()) return
    }
  }

  /** Ends jobs whose message is gone, and drops outcomes whose time is over. */
  tidy(): void {
    this.#onTidy?.()
    const oldestMs = this.nowMs() - this.#init.limits.seconds * 1000
    for (const [id, { sinceMs }] of this.ended) {
      if (sinceMs > oldestMs) break
      this.#remove(id)
    }
    if (this.blocked.size + this.queued.size + this.ended.size > 0) return
    this.#cancelTidying?.()
    this.#cancelTidying = undefined
  }
}

function charactersOf({ error = '', progress = [], result = '' }: JobRecord): number {
  return progress.reduce((sum, text) => sum + text.length, error.length + result.length)
}
