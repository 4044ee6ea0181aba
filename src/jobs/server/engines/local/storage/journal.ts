/**
 * Writes the state changes of a durable queue's messages to its store. All changes from one event
 * loop turn are written together.
 *
 * A recorded change is final. A failed write is retried, and until it succeeds, callers are warned
 * that the message may be redelivered.
 */
import type { Env } from '../../../../../core/base/index.ts'
import { logOncePer } from '../../../../../core/telemetry/index.ts'
import { errorLine } from '../../../../../core/wire/index.ts'
import type { JobRow, LocalQueueStorage, QueueChange } from '../../../../storage/index.ts'
import type { DeadLetter } from '../../../../wire/index.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import { UnsavedPairs } from './unsaved-pairs.ts'

/**
 * The delay before a delivery is recorded. The record matters only if the handler crashes the node,
 * and most messages are acknowledged before then.
 */
const DELIVERY_MS = 5
const RETRY_MS = 1_000
const LOG_INTERVAL_MS = 10_000

/** Where the messages of a durable queue are stored. */
export interface QueuePlace {
  readonly storage: Pick<LocalQueueStorage, 'jobs' | 'keys' | 'now' | 'queues'>
  /** The number of messages that are already in the store. */
  readonly messages: number
  /**
   * Returns the time by which delays and expiry of stored messages are measured. See
   * {@link StoreClock}.
   */
  readonly nowMs: () => number
}

export class Journal {
  readonly #env: Env
  readonly #queue: string
  readonly #storage: QueuePlace['storage']
  readonly #nowMs: () => number
  readonly #warnings: ReturnType<typeof logOncePer>
  /** The changes that have been recorded but not written yet. */
  #changes: QueueChange[] = []
  readonly #pairs = new UnsavedPairs()
  /** Resolves when `#changes` have been written. */
  #writing: Promise<void> | undefined
  /** Resolves when the latest batch that was passed to the store has been written. */
  #passed: Promise<void> | undefined
  /**
   * Whether a caller is waiting for the pending changes. The store then writes them immediately,
   * without waiting for other changes to share the transaction.
   */
  #isUrgent = false
  /** The number of the batch that the store has and may delay, or 0 if there is none. */
  #lingering = 0
  #batches = 0
  /** Recent deliveries. Each is recorded if its message is still in flight after `DELIVERY_MS`. */
  #delivered: StoredMessage[] = []
  #isClosed = false
  readonly #write = (): Promise<void> => this.#writeAll()

  constructor(env: Env, queue: string, { nowMs, storage }: QueuePlace) {
    this.#env = env
    this.#queue = queue
    this.#storage = storage
    this.#nowMs = nowMs
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  record(change: QueueChange): void {
    this.#changes.push(change)
    this.#pairs.recorded(change)
    void this.writtenSoon()
  }

  /** Schedules a record that a message is in flight. */
  recordDelivery(stored: StoredMessage): void {
    if (this.#delivered.length === 0)
      this.#env.timers.after(DELIVERY_MS, () => this.#recordDeliveries())
    this.#delivered.push(stored)
  }

  /**
   * Records that a delivery has ended and the message waits for a retry. It always gets a due time,
   * which distinguishes it from a message that was in flight when the node stopped.
   */
  recordRetry({ attempt, order }: Pick<StoredMessage, 'attempt' | 'order'>, delayMs: number): void {
    const dueMs = delayMs > 0 ? Math.ceil(this.#nowMs() + delayMs) : Math.floor(this.#nowMs())
    this.record(['note', order, attempt, dueMs])
  }

  recordDeadLetter(id: number, { message: _, ...letter }: DeadLetter): void {
    this.record(['bury', id, JSON.stringify(letter)])
  }

  /**
   * Resolves when all recorded changes are durable. Rejects with `StorageError` if the write fails.
   */
  written(): Promise<void> {
    this.#isUrgent = true
    return this.writtenSoon()
  }

  /**
   * Like {@link written}, but lets the store wait briefly so that other changes can share the
   * transaction.
   */
  writtenSoon(): Promise<void> {
    if (this.#writing !== undefined) return this.#writing
    this.#writing = Promise.resolve().then(this.#write)
    this.#writing.catch(() => {})
    return this.#writing
  }

  /**
   * Like {@link written}, but also waits for changes that the store is already writing. It never
   * rejects, because a failed write is retried.
   */
  async flushed(): Promise<void> {
    // The store may be holding the passed changes back, and an urgent call takes them along.
    if (this.#lingering > 0 && this.#writing === undefined) {
      this.#lingering = 0
      this.#storage.queues.change(this.#queue, []).catch(() => {})
    }
    await Promise.allSettled([this.#passed, this.#writing && this.written()])
  }

  /**
   * Returns a job's row if it has not been written yet, or null if its deletion has not been
   * written yet.
   */
  unsavedJob(id: string): JobRow | null | undefined {
    const change = this.#pairs.latest(id, '')
    return change?.[0] === 'job' ? change[3] : undefined
  }

  /**
   * @throws {StorageError} If the latest change to this key-value pair or job could not be written
   *   yet.
   */
  checkSaved(namespace: string, key: string): void {
    const failure = this.#pairs.failureOf(namespace, key)
    if (failure !== undefined) throw failure
  }

  /** @throws StorageError if any change of this job or of its parts could not be written yet */
  checkJobSaved(id: string): void {
    const failure = this.#pairs.failureWithin(id)
    if (failure !== undefined) throw failure
  }

  /**
   * Like {@link written}, but blocks the process.
   * @throws {StorageError} If the write fails.
   */
  writeNow(): void {
    const batch = this.#changes
    this.#changes = []
    try {
      if (batch.length > 0) this.#storage.now.queues.change(this.#queue, batch)
      this.#pairs.written(batch)
    } catch (error) {
      // Keep the changes for the next write.
      this.#changes = [...batch, ...this.#changes]
      throw error
    }
  }

  close(): void {
    this.#isClosed = true
    this.#recordDeliveries()
  }

  async #writeAll(): Promise<void> {
    const batch = this.#changes
    const mayWait = !this.#isUrgent
    if (batch.length > 0) this.#passed = this.#writing
    this.#changes = []
    this.#writing = undefined
    this.#isUrgent = false
    if (batch.length === 0) return
    const number = ++this.#batches
    this.#lingering = mayWait ? number : 0
    try {
      await this.#storage.queues.change(this.#queue, batch, mayWait)
      this.#pairs.written(batch)
    } catch (error) {
      await this.#writeSingly(batch, error)
    } finally {
      if (this.#lingering === number) this.#lingering = 0
    }
  }

  /**
   * Retries the changes of a failed batch one by one, so that one bad change does not fail the
   * others.
   */
  async #writeSingly(batch: readonly QueueChange[], cause: unknown): Promise<void> {
    const current = batch.filter((change) => !this.#pairs.isSuperseded(change))
    const outcomes = await Promise.allSettled(
      current.map((change) => this.#storage.queues.change(this.#queue, [change])),
    )
    const failed = current.filter((_, index) => outcomes[index]?.status === 'rejected')
    this.#pairs.written(current.filter((_, index) => outcomes[index]?.status === 'fulfilled'))
    for (const change of batch) this.#pairs.failed(change, cause)
    if (failed.length === 0 && !batch.some((change) => this.#pairs.has(change))) return
    if (failed.length > 0 && !this.#isClosed) {
      this.#warnings.log(this.#queue, (more) =>
        this.#env.log
          .scope('queue')
          .error(
            `queue ${this.#queue}: ${failed.length} changes could not be stored, and will be retried: ${errorLine(cause)}${more}`,
          ),
      )
      this.#env.timers.after(RETRY_MS, () => {
        this.#changes.unshift(...failed.filter((change) => !this.#pairs.isSuperseded(change)))
        void this.writtenSoon()
      })
    }
    throw cause
  }

  #recordDeliveries(): void {
    const delivered = this.#delivered
    this.#delivered = []
    for (const { attempt, isCancelled, isReplaced, order, place } of delivered)
      if (place === 'in_flight' && !isCancelled && !isReplaced)
        this.record(['note', order, attempt, null])
  }
}
