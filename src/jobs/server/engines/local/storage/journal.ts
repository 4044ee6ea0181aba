/**
 * Writes the state changes of a durable queue's messages to its store. All changes from one event
 * loop turn are written together.
 *
 * A recorded change is final, and the store gets the changes whole and in their order. When a write
 * fails, the journal is *stalled*: that batch and all later ones are retried as one transaction,
 * and none of them is confirmed meanwhile. A node that stops before then has lost only changes
 * that it never confirmed. `ChangeFence` rejects the batches that were already on their way.
 */
import type { Cancel, Env } from '../../../../../core/base/index.ts'
import { logOncePer } from '../../../../../core/telemetry/index.ts'
import { errorLine } from '../../../../../core/wire/index.ts'
import type { JobRow, LocalQueueStorage, QueueChange } from '../../../../storage/index.ts'
import type { DeadLetter } from '../../../../wire/index.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import { type ChangeBatch, UnsavedChanges } from './unsaved-changes.ts'

/**
 * The delay before a delivery is recorded. The record matters only if the handler crashes the node,
 * and most messages are acknowledged before then.
 */
const DELIVERY_MS = 5
const RETRY_MS = 1_000
/** A stalled journal with more changes than this is retried only by its timer. */
const RETRIED_ON_DEMAND_MAX = 1_000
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

interface Stall {
  /** Why the latest write has failed. */
  readonly error: unknown
  readonly cancelRetry: Cancel | undefined
}

export class Journal {
  readonly #env: Env
  readonly #queue: string
  readonly #storage: QueuePlace['storage']
  readonly #nowMs: () => number
  readonly #warnings: ReturnType<typeof logOncePer>
  readonly #unsaved = new UnsavedChanges()
  /** Set from a failed write until its retry has succeeded. */
  #stall: Stall | undefined
  /** Set while the store has a retry of the unsaved changes. */
  #retrying: Promise<void> | undefined
  /** Resolves when the changes of this turn have been written. */
  #writing: Promise<void> | undefined
  /** Resolves when the latest batch that was passed to the store has been written. */
  #passed: Promise<void> | undefined
  /**
   * Whether a caller is waiting for the pending changes. The store then writes them immediately,
   * without waiting for other changes to share the transaction.
   */
  #isUrgent = false
  /** The batch that the store has and may delay. */
  #lingering: ChangeBatch | undefined
  /** Recent deliveries. Each is recorded if its message is still in flight after `DELIVERY_MS`. */
  #delivered: StoredMessage[] = []
  #isClosed = false
  readonly #write = (): Promise<void> | undefined => this.#writeRecent()

  constructor(env: Env, queue: string, { nowMs, storage }: QueuePlace) {
    this.#env = env
    this.#queue = queue
    this.#storage = storage
    this.#nowMs = nowMs
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  record(change: QueueChange): void {
    this.#unsaved.add(change)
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
   * Like {@link written}, for an operator's deletion. It may be what ends a stall, so the journal
   * tries at once, however many changes it has.
   */
  async writtenAtAnyCost(): Promise<void> {
    await this.settled()
    if (this.#stall !== undefined) await this.#retry()
  }

  /**
   * Waits for the writes that are under way, before a read that must see all changes. Rejects with
   * `StorageError` while the journal is stalled.
   * @param id If given, only unsaved changes of this job make it reject.
   */
  async flushed(id?: string): Promise<void> {
    await this.settled()
    this.checkSaved(id)
  }

  /** Like {@link flushed}, for a read that may lag behind. It never rejects. */
  async settled(): Promise<void> {
    const isPending = this.#writing !== undefined || this.#lingering !== undefined
    await Promise.allSettled([this.#passed, this.#retrying, isPending && this.written()])
  }

  /**
   * Returns a job's row if it has not been written yet, or null if its deletion has not been
   * written yet.
   */
  unsavedJob(id: string): JobRow | null | undefined {
    return this.#unsaved.rowOf(id)
  }

  /** Returns the ids of the jobs whose row or parts in the store may be out of date. */
  unsavedJobIds(): Set<string> {
    return new Set(this.#unsaved.jobIds())
  }

  get isStalled(): boolean {
    return this.#stall !== undefined
  }

  /**
   * Callers also use it to refuse new work, which would pile up behind the failed write.
   * @param id If given, only unsaved changes of this job or of its parts count.
   * @throws {StorageError} If the journal is stalled.
   */
  checkSaved(id?: string): void {
    if (this.#stall === undefined) return
    if (id === undefined || this.#unsaved.jobIds().some((one) => one === id))
      throw this.#stall.error
  }

  /**
   * Like {@link written}, but blocks the process.
   * @throws {StorageError} If the write fails.
   */
  writeNow(): void {
    if (this.#unsaved.size === 0 && this.#stall === undefined) return
    if (this.#retrying !== undefined) this.checkSaved()
    const resumes = this.#stall !== undefined
    const batch = resumes ? this.#unsaved.wholeBatch() : this.#unsaved.nextBatch()
    try {
      this.#storage.now.queues.change(this.#queue, batch, resumes ? 'resuming' : undefined)
    } catch (error) {
      this.#stalled(error)
      throw error
    }
    this.#unsaved.saved(batch)
    if (resumes) this.#resumed()
  }

  close(): void {
    this.#isClosed = true
    this.#recordDeliveries()
    if (this.#stall === undefined) return
    this.#stall.cancelRetry?.()
    this.#retry().catch(() => {})
  }

  #writeRecent(): Promise<void> | undefined {
    const isUrgent = this.#isUrgent
    this.#writing = undefined
    this.#isUrgent = false
    // The store may be delaying an earlier batch, and even an empty urgent one takes that along.
    const hurries = isUrgent && this.#lingering !== undefined
    if (this.#stall !== undefined) this.#passed = this.#writeStalled()
    else if (this.#unsaved.hasRecent || hurries) this.#passed = this.#writeBatch(isUrgent)
    else if (this.#unsaved.size === 0) return undefined
    return this.#passed
  }

  async #writeBatch(isUrgent: boolean): Promise<void> {
    const batch = this.#unsaved.nextBatch()
    this.#lingering = isUrgent ? undefined : batch
    try {
      await this.#storage.queues.change(this.#queue, batch, isUrgent ? undefined : 'lingering')
      this.#unsaved.saved(batch)
    } catch (error) {
      // The retry of an earlier batch may have taken this one along.
      if (this.#unsaved.has(batch)) this.#stall ??= { error, cancelRetry: undefined }
      await this.#writeStalled()
    } finally {
      if (this.#lingering === batch) this.#lingering = undefined
    }
  }

  /** Resolves when the changes that are unsaved now have been written. */
  async #writeStalled(): Promise<void> {
    // The changes that are recorded during a retry are not part of it.
    while (this.#retrying !== undefined) await this.#retrying
    if (this.#stall === undefined)
      return this.#unsaved.size > 0 ? this.#writeBatch(true) : undefined
    const isCostly = this.#unsaved.size > RETRIED_ON_DEMAND_MAX
    if (isCostly && this.#stall.cancelRetry !== undefined) throw this.#stall.error
    await this.#retry()
  }

  #retry(): Promise<void> {
    if (this.#retrying !== undefined) return this.#retrying
    const batch = this.#unsaved.wholeBatch()
    this.#retrying = this.#storage.queues.change(this.#queue, batch, 'resuming').then(
      () => {
        this.#retrying = undefined
        this.#unsaved.saved(batch)
        this.#resumed()
      },
      (error: unknown) => {
        this.#retrying = undefined
        this.#stalled(error)
        throw error
      },
    )
    return this.#retrying
  }

  #stalled(error: unknown): void {
    const isTimed = this.#stall?.cancelRetry !== undefined || this.#isClosed
    const cancelRetry = isTimed
      ? this.#stall?.cancelRetry
      : this.#env.timers.every(RETRY_MS, () => void this.#retry().catch(() => {}))
    this.#stall = { error, cancelRetry }
    if (this.#isClosed) return
    this.#warnings.log(this.#queue, (more) =>
      this.#env.log
        .scope('queue')
        .error(
          `queue ${this.#queue}: ${this.#unsaved.size} changes could not be stored, and will be retried. Until then, it takes no new work: ${errorLine(error)}${more}`,
        ),
    )
  }

  #resumed(): void {
    this.#stall?.cancelRetry?.()
    this.#stall = undefined
  }

  #recordDeliveries(): void {
    const delivered = this.#delivered
    this.#delivered = []
    for (const { attempt, isCancelled, isReplaced, order, place } of delivered)
      if (place === 'in_flight' && !isCancelled && !isReplaced)
        this.record(['note', order, attempt, null])
  }
}
