/**
 * Tracks the latest unwritten change to each key-value pair, job and job part in a journal. Unlike
 * other changes, changes to the same pair overwrite each other, so a failed write must not be
 * retried after a newer change.
 */
import type { QueueChange } from '../../../../storage/index.ts'

interface Unsaved {
  readonly change: QueueChange
  /** Why the pair could not be written, or undefined if no attempt has failed. */
  failure: unknown
}

export class UnsavedPairs {
  /** The unwritten changes, by {@link nameOf}. */
  readonly #pairs = new Map<string, Unsaved>()
  #hasFailures = false

  recorded(change: QueueChange): void {
    if (!isKeyed(change)) return
    const name = nameOf(change[1], change[2])
    this.#pairs.set(name, { change, failure: this.#pairs.get(name)?.failure })
  }

  written(changes: readonly QueueChange[]): void {
    if (this.#pairs.size === 0) return
    for (const change of changes)
      if (isKeyed(change) && !this.isSuperseded(change))
        this.#pairs.delete(nameOf(change[1], change[2]))
  }

  failed(change: QueueChange, failure: unknown): void {
    const unsaved = this.#find(change)
    if (unsaved !== undefined) unsaved.failure = failure
    this.#hasFailures = true
  }

  latest(namespace: string, key: string): QueueChange | undefined {
    return this.#pairs.get(nameOf(namespace, key))?.change
  }

  /** Whether a newer change of the same pair was recorded. */
  isSuperseded(change: QueueChange): boolean {
    return isKeyed(change) && this.#find(change)?.change !== change
  }

  /** Whether the pair of this change still has to be written. */
  has(change: QueueChange): boolean {
    return this.#find(change) !== undefined
  }

  /**
   * Returns why a pair could not be written, or undefined if it is written or no attempt has
   * failed.
   */
  failureOf(namespace: string, key: string): unknown {
    return this.#pairs.get(nameOf(namespace, key))?.failure
  }

  /** Returns the failure of any pair of a namespace, or of any part of a job. */
  failureWithin(namespace: string): unknown {
    if (!this.#hasFailures) return undefined
    const failed = [...this.#pairs.values()].filter(({ failure }) => failure !== undefined)
    this.#hasFailures = failed.length > 0
    return failed.find(({ change }) => change[1] === namespace)?.failure
  }

  #find(change: QueueChange): Unsaved | undefined {
    return isKeyed(change) ? this.#pairs.get(nameOf(change[1], change[2])) : undefined
  }
}

function nameOf(namespace: string, key: string): string {
  return `${namespace}\n${key}`
}

function isKeyed(change: QueueChange): change is Extract<QueueChange, { 1: string }> {
  return typeof change[1] === 'string'
}
