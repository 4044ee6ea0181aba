/**
 * Notices that a node has come back with other storage, as when an empty machine takes over the
 * address of a lost one. Its queues then vanish exactly as deleted queues do, and only the id of
 * the storage shows the difference.
 */
import type { Clock } from '../../../base/index.ts'
import type { QueueEntry } from '../../../wire/index.ts'

interface Vanished {
  readonly entry: QueueEntry
  /** Unix seconds. */
  readonly at: number
  isConfirmed: boolean
}

/** A node that names its new storage later than this may have deleted the queue before. */
const CONFIRMED_WITHIN_SECONDS = 120
const REPORTED_SECONDS = 3_600
const QUEUES_MAX = 1_000

export class ReplacedStorage {
  readonly #clock: Clock
  /** Oldest first. */
  #vanished: Vanished[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** A stored queue is no longer at its node, for whatever reason. */
  vanished(entry: QueueEntry): void {
    if (entry.metadata.storage_id === undefined) return
    this.#prune()
    this.#vanished.push({ entry, at: this.#clock.wall(), isConfirmed: false })
    if (this.#vanished.length > QUEUES_MAX) this.#vanished.shift()
  }

  /** @param storageId null if the node has no storage */
  seen(node: string, storageId: unknown): void {
    if (this.#vanished.length === 0) return
    this.#prune()
    // A storage that is in use again, at any address, has lost nothing.
    this.#vanished = this.#vanished.filter(({ entry }) => entry.metadata.storage_id !== storageId)
    for (const one of this.#vanished) if (one.entry.node_id === node) one.isConfirmed = true
  }

  /** Returns the queues that were lost within the last hour. */
  list(): readonly Pick<Vanished, 'at' | 'entry'>[] {
    this.#prune()
    return this.#vanished.filter(({ isConfirmed }) => isConfirmed)
  }

  #prune(): void {
    const now = this.#clock.wall()
    this.#vanished = this.#vanished.filter(
      ({ at, isConfirmed }) =>
        now - at < (isConfirmed ? REPORTED_SECONDS : CONFIRMED_WITHIN_SECONDS),
    )
  }
}
