/**
 * Values by key, each with the revision that it was written at, and the latest changes for those
 * who watch.
 */
import { SortedKeys } from './sorted-keys.ts'

export interface KeyValue {
  readonly key: string
  /** JSON text. */
  readonly value: string
  /** Of its last change: later is greater, whatever the key. */
  readonly revision: number
}

export interface KeyChange {
  readonly key: string
  /** JSON text; null: deleted. */
  readonly value: string | null
  readonly revision: number
}

export interface KeyWrite {
  readonly key: string
  /** JSON text; null: delete the key. */
  readonly value: string | null
  /** The next command sets the key again, so those who watch do not hear that it was deleted. */
  readonly isReplaced?: boolean
}

export interface KeyCondition {
  readonly key: string
  /** 0: there is no such key. */
  readonly revision: number
}

/** A part of a long list. */
export interface Page<Item> {
  readonly items: Item[]
  /** Nothing follows. */
  readonly isLast: boolean
}

const CHANGES_MAX = 10_000
/** Characters of the changes that are kept. */
const CHANGES_SIZE_MAX = 32 * 1024 * 1024
/**
 * What an item adds to a page besides its characters: thousands of short ones take time as well.
 */
const ITEM_SIZE = 100
/** Characters of all keys and values. */
const SIZE_MAX = 64 * 1024 * 1024

export class KeyValueTable {
  readonly #values = new Map<string, KeyValue>()
  readonly #keys = new SortedKeys()
  /** Characters of all keys and values. */
  #size = 0
  #changes: KeyChange[] = []
  #changesSize = 0
  /** Changes after this revision are known. */
  #knownAfter: number

  constructor(values: readonly KeyValue[] = [], knownAfter = 0) {
    for (const value of values) this.#put(value)
    this.#knownAfter = knownAfter
  }

  get size(): number {
    return this.#values.size
  }

  /** Characters that new keys and values may still have. */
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

  /** All whose key begins with `prefix`, in the order of their keys. */
  list(prefix: string): KeyValue[] {
    return this.page(prefix, '', Number.POSITIVE_INFINITY).items
  }

  /**
   * The values of {@link list} that follow the key `after`, until they have so many characters
   * together. One always fits.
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
   * All of the writes, or none.
   * @returns the first condition that does not hold, or `full`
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
    // In one piece, so that each change costs the same on average.
    if (this.#changes.length > 2 * CHANGES_MAX || this.#changesSize > 2 * CHANGES_SIZE_MAX)
      this.#forgetChanges()
    return undefined
  }

  /**
   * Those of keys that begin with `prefix`, until they have so many characters together. Changes of
   * one write are never parted.
   * @returns undefined: some of them are not kept any more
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
