/** Reads and changes the buckets of evidence, in whichever storage a node has. */
import type { Clock } from '../../../core/base/index.ts'
import type { NodeStorage, SharedPairs } from '../../../core/storage/index.ts'
import {
  adding,
  type Bucket,
  type BucketWrite,
  bucketIn,
  EMPTY_BUCKET,
  namespaceOf,
  SHELVES,
  type Shelf,
} from './buckets.ts'

/** Each method rejects with `StorageError` if the storage fails. */
export class BucketStore {
  readonly #storage: NodeStorage
  readonly #clock: Clock

  constructor(storage: NodeStorage, clock: Clock) {
    this.#storage = storage
    this.#clock = clock
  }

  /** Whether other nodes use the same buckets. */
  get isShared(): boolean {
    return 'shared' in this.#storage
  }

  async read(shelf: Shelf): Promise<Map<string, Bucket>> {
    const pairs = await (this.#shared(shelf)?.read() ??
      this.#storage.keys.page(namespaceOf(shelf), '', SHELVES[shelf].buckets, this.#nowMs()))
    return new Map(pairs.map(({ key, value }) => [key, bucketIn(value)]))
  }

  /** Without a shared storage, two calls must not overlap. A passive node stores nothing. */
  async add(write: BucketWrite): Promise<void> {
    if (this.#storage.passive) return
    const { key, shelf } = write
    const change = adding(write, this.#clock.wall())
    const shared = this.#shared(shelf)
    if (shared !== undefined) return shared.update(key, change)
    const { keys } = this.#storage
    const before = await keys.get(namespaceOf(shelf), key, this.#nowMs())
    await keys.put(namespaceOf(shelf), key, change(before), null)
  }

  /** Returns the writes that remove the expired entries. */
  async expired(): Promise<BucketWrite[]> {
    const now = this.#clock.wall()
    const writes: BucketWrite[] = []
    for (const shelf of Object.keys(SHELVES) as Shelf[])
      for (const [key, { sections }] of await this.read(shelf))
        if (sections.some(({ entries }) => entries.some(({ expires }) => expires <= now)))
          writes.push({ shelf, key, bucket: EMPTY_BUCKET })
    return writes
  }

  #shared(shelf: Shelf): SharedPairs | undefined {
    return 'shared' in this.#storage ? this.#storage.sharedPairs?.(namespaceOf(shelf)) : undefined
  }

  #nowMs(): number {
    return 1000 * this.#clock.wall()
  }
}
