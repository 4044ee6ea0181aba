/** The changes that a journal has recorded, and that its store has not confirmed yet. */
import type { JobRow, QueueChange } from '../../../../storage/index.ts'

export type ChangeBatch = readonly QueueChange[]

export class UnsavedChanges {
  /** The changes that have not been passed to the store. */
  #recent: QueueChange[] = []
  /** The batches that the store is writing or has refused, oldest first. */
  readonly #passed = new Set<ChangeBatch>()
  /** The latest unsaved change of each job's row. */
  readonly #rows = new Map<string, Extract<QueueChange, { 0: 'job' }>>()
  size = 0

  get hasRecent(): boolean {
    return this.#recent.length > 0
  }

  add(change: QueueChange): void {
    this.#recent.push(change)
    this.size++
    if (change[0] === 'job') this.#rows.set(change[1], change)
  }

  /** Returns the changes since the last batch. */
  nextBatch(): ChangeBatch {
    const batch = this.#recent
    this.#recent = []
    this.#passed.add(batch)
    return batch
  }

  /** Returns all unsaved changes as one batch, which replaces the earlier batches. */
  wholeBatch(): ChangeBatch {
    this.#recent = [...this.#passed, this.#recent].flat()
    this.#passed.clear()
    return this.nextBatch()
  }

  /** Whether the batch is still unsaved, and has not become part of a later one. */
  has(batch: ChangeBatch): boolean {
    return this.#passed.has(batch)
  }

  /** The store keeps the order, so it has the earlier batches too, whose answers may come later. */
  saved(batch: ChangeBatch): void {
    for (const earlier of this.#passed) if (this.#passed.has(batch)) this.#forget(earlier)
  }

  #forget(batch: ChangeBatch): void {
    this.#passed.delete(batch)
    this.size -= batch.length
    if (this.#rows.size === 0) return
    for (const change of batch)
      if (change[0] === 'job' && this.#rows.get(change[1]) === change) this.#rows.delete(change[1])
  }

  /** Returns the job's unsaved row, null for an unsaved deletion, and undefined for neither. */
  rowOf(id: string): JobRow | null | undefined {
    return this.#rows.get(id)?.[3]
  }

  /** Yields the id of the job for each unsaved row and part. It searches all changes. */
  *jobIds(): Generator<string> {
    for (const batch of [...this.#passed, this.#recent])
      for (const change of batch)
        if (change[0] === 'job' || change[0] === 'jobPart') yield change[1]
  }
}
