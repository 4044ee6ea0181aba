/**
 * Detects that a node has come back with different storage, for example when an empty host takes
 * over the address of a lost one. Its queues then disappear exactly as deleted queues do, and only
 * the storage id shows the difference.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'

interface Vanished {
  readonly entry: QueueEntry
  /** When the queue disappeared, in Unix seconds. */
  readonly at: number
  isConfirmed: boolean
}

/**
 * A loss is confirmed only if the node reports new storage within this time. After that, it may
 * simply have deleted the queue earlier.
 */
const CONFIRMED_WITHIN_SECONDS = 120
const REPORTED_SECONDS = 3_600
const QUEUES_MAX = 1_000

export class ReplacedStorage {
  readonly #clock: Clock
  /** The queues that have disappeared, oldest first. */
  #vanished: Vanished[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Records that a durable queue is no longer on its node, for whatever reason. */
  vanished(entry: QueueEntry): void {
    if (entry.metadata.storage_id === undefined) return
    this.#prune()
    this.#vanished.push({ entry, at: this.#clock.wall(), isConfirmed: false })
    if (this.#vanished.length > QUEUES_MAX) this.#vanished.shift()
  }

  /**
   * Records the storage that a node currently uses.
   * @param storageId The storage's id, or null if the node has no storage.
   */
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
