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

  saved(batch: ChangeBatch): void {
    if (!this.#passed.delete(batch)) return
    this.size -= batch.length
    if (this.#rows.size === 0) return
    for (const change of batch)
      if (change[0] === 'job' && this.#rows.get(change[1]) === change) this.#rows.delete(change[1])
  }

  /** Returns the job's unsaved row, null for an unsaved deletion, and undefined for neither. */
  rowOf(id: string): JobRow | null | undefined {
    return this.#rows.get(id)?.[3]
  }

  /** Whether the row or a part of this job is unsaved. It searches all changes. */
  concerns(id: string): boolean {
    return [...this.#passed, this.#recent].some((batch) => batch.some((one) => one[1] === id))
  }
}
