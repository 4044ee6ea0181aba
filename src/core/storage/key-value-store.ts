/** Stores strings by key, in separate namespaces. */
export interface KeyValueStore {
  /** Returns the value, or undefined if the key is missing or has expired. */
  get(namespace: string, key: string, nowMs: number): string | undefined
  /**
   * Stores a value, replacing any previous one.
   * @param expiresMs Expiry time in Unix milliseconds, or null for no expiry.
   */
  put(namespace: string, key: string, value: string, expiresMs: number | null): void
  /** Removes a key. Returns false if it did not exist. */
  remove(namespace: string, key: string): boolean
  /** Lists the entries whose key starts with exactly `prefix`, ordered by key. */
  list(namespace: string, prefix: string, nowMs: number): readonly KeyValue[]
  /**
   * Lists up to `max` entries whose key sorts after `after`, ordered by key. Use this for
   * namespaces that are too large to list at once.
   */
  page(namespace: string, after: string, max: number, nowMs: number): readonly KeyValue[]
}

export interface KeyValue {
  readonly key: string
  readonly value: string
}
