/**
 * The key-value table. It holds each value with the revision at which it was written, and keeps the
 * most recent changes for watchers.
 */
import { SortedKeys } from './sorted-keys.ts'

export interface KeyValue {
  readonly key: string
  /** The value, as JSON text. */
  readonly value: string
  /** The revision of the key's last change. Revisions increase across all keys. */
  readonly revision: number
}

export interface KeyChange {
  readonly key: string
  /** The new value as JSON text, or null if the key was deleted. */
  readonly value: string | null
  readonly revision: number
}

export interface KeyWrite {
  readonly key: string
  /** The new value as JSON text, or null to delete the key. */
  readonly value: string | null
  /** Whether the next command sets the key again. If so, watchers are not told of this deletion. */
  readonly isReplaced?: boolean
}

export interface KeyCondition {
  readonly key: string
  /** The key's revision, where 0 means that the key does not exist. */
  readonly revision: number
}

/** One page of a long list. */
export interface Page<Item> {
  readonly items: Item[]
  /** Whether this is the last page. */
  readonly isLast: boolean
}

const CHANGES_MAX = 10_000
/** The maximum total size of the retained changes, in characters. */
const CHANGES_SIZE_MAX = 32 * 1024 * 1024
/**
 * The overhead that each item adds to a page's size, because thousands of short items also take
 * time to process.
 */
const ITEM_SIZE = 100
/** The maximum total size of all keys and values, in characters. */
const SIZE_MAX = 64 * 1024 * 1024

export class KeyValueTable {
  readonly #values = new Map<string, KeyValue>()
  readonly #keys = new SortedKeys()
  /** The current total size of all keys and values, in characters. */
  #size = 0
  #changes: KeyChange[] = []
  #changesSize = 0
  /** All changes after this revision are retained. */
  #knownAfter: number

  constructor(values: readonly KeyValue[] = [], knownAfter = 0) {
    for (const value of values) this.#put(value)
    this.#knownAfter = knownAfter
  }

  get size(): number {
    return this.#values.size
  }

  /** The number of characters still available for new keys and values. */
  get room(): number {
    return SIZE_MAX - this.#size
  }

  get knownAfter(): number {
    return this.#knownAfter
  }

  get(key: string): KeyValue | undefined {
    return this.#values.get(key)
  }

  all(): IterableIterator<KeyValue> {
    return this.#values.values()
  }

  /** Returns all values whose key begins with `prefix`, sorted by key. */
  list(prefix: string): KeyValue[] {
    return this.page(prefix, '', Number.POSITIVE_INFINITY).items
  }

  /**
   * Returns the values of {@link list} that follow the key `after`, up to a total size of
   * `characters`. The first value is included even if it exceeds that size.
   */
  page(prefix: string, after: string, characters: number): Page<KeyValue> {
    const items: KeyValue[] = []
    let size = 0
    for (const key of this.#keys.from(after > prefix ? after : prefix)) {
      if (!key.startsWith(prefix)) break
      if (key === after) continue
      const value = this.#values.get(key) as KeyValue
      size += sizeOf(value) + ITEM_SIZE
      if (size > characters && items.length > 0) return { items, isLast: false }
      items.push(value)
    }
    return { items, isLast: true }
  }

  /**
   * Applies all of the writes, or none of them.
   * @returns The first key whose condition fails, with its actual revision; `full` if there is no
   *   room; or undefined on success.
   */
  write(
    conditions: readonly KeyCondition[],
    writes: readonly KeyWrite[],
    revision: number,
  ): KeyCondition | 'full' | undefined {
    for (const { key, revision: expected } of conditions) {
      const present = this.#values.get(key)?.revision ?? 0
      if (present !== expected) return { key, revision: present }
    }
    const grows = writes.reduce(
      (sum, { key, value }) => sum + (value === null ? 0 : key.length + value.length),
      0,
    )
    if (grows > 0 && this.#size + grows > SIZE_MAX) return 'full'
    for (const { isReplaced, key, value } of writes) {
      if (value === null && !this.#values.has(key)) continue
      if (value === null) this.#remove(key)
      else this.#put({ key, value, revision })
      if (isReplaced) continue
      const change: KeyChange = { key, value, revision }
      this.#changes.push(change)
      this.#changesSize += sizeOf(change)
    }
    // Old changes are discarded in bulk, so that the amortized cost of each change is constant.
    if (this.#changes.length > 2 * CHANGES_MAX || this.#changesSize > 2 * CHANGES_SIZE_MAX)
      this.#forgetChanges()
    return undefined
  }

  /**
   * Returns the changes after `revision` to keys that begin with `prefix`, up to a total size of
   * about `characters`. The changes of one write are never split across pages.
   * @returns The page, or undefined if some of these changes are no longer retained.
   */
  changesAfter(revision: number, prefix: string, characters: number): Page<KeyChange> | undefined {
    if (revision < this.#knownAfter) return undefined
    let next = this.#changes.length
    while (next > 0 && (this.#changes[next - 1] as KeyChange).revision > revision) next--
    const items: KeyChange[] = []
    let size = 0
    for (; next < this.#changes.length; next++) {
      const change = this.#changes[next] as KeyChange
      if (!change.key.startsWith(prefix)) continue
      const before = items.at(-1)
      if (size > characters && before !== undefined && before.revision < change.revision)
        return { items, isLast: false }
      size += sizeOf(change) + ITEM_SIZE
      items.push(change)
    }
    return { items, isLast: true }
  }

  #forgetChanges(): void {
    let first = this.#changes.length
    let size = 0
    while (first > 0 && this.#changes.length - first < CHANGES_MAX) {
      const before = sizeOf(this.#changes[first - 1] as KeyChange)
      if (size + before > CHANGES_SIZE_MAX) break
      size += before
      first--
    }
    this.#knownAfter = this.#changes[first - 1]?.revision ?? this.#knownAfter
    this.#changes = this.#changes.slice(first)
    this.#changesSize = size
  }

  #put(value: KeyValue): void {
    const present = this.#values.get(value.key)
    if (present === undefined) this.#keys.add(value.key)
    else this.#size -= sizeOf(present)
    this.#values.set(value.key, value)
    this.#size += sizeOf(value)
  }

  #remove(key: string): void {
    const present = this.#values.get(key)
    if (present === undefined) return
    this.#values.delete(key)
    this.#keys.remove(key)
    this.#size -= sizeOf(present)
  }
}

export function sizeOf({ key, value }: KeyWrite): number {
  return key.length + (value?.length ?? 0)
}
