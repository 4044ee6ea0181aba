/** Texts by key, in namespaces that do not see one another. */
export interface KeyValueStore {
  /** Undefined also for one that has expired. */
  get(namespace: string, key: string, nowMs: number): string | undefined
  /**
   * Replaces what was there.
   * @param expiresMs Unix ms; null: never
   */
  put(namespace: string, key: string, value: string, expiresMs: number | null): void
  /** False when there was none. */
  remove(namespace: string, key: string): boolean
  /** Those whose key begins with `prefix`, letter by letter, ordered by key. */
  list(namespace: string, prefix: string, nowMs: number): readonly KeyValue[]
  /**
   * At most `max` of those that come after a key, in the same order: for namespaces too large to be
   * listed at once.
   */
  page(namespace: string, after: string, max: number, nowMs: number): readonly KeyValue[]
}

export interface KeyValue {
  readonly key: string
  readonly value: string
}
