import type { KeyValue, KeyValueStore } from '../key-value-store.ts'

const SURROGATE = /[\uD800-\uDFFF]/

interface Entry {
  readonly value: string
  readonly expiresMs: number | null
}
/** Entries indexed by namespace, then by key. */
export type KeyValueData = Map<string, Map<string, Entry>>

export function createKeyValueMap(data: KeyValueData): KeyValueStore {
  function valid(namespace: string, key: string, nowMs: number): Entry | undefined {
    const entry = data.get(namespace)?.get(key)
    if (entry === undefined || entry.expiresMs === null || entry.expiresMs > nowMs) return entry
    data.get(namespace)?.delete(key)
    return undefined
  }

  function listed(namespace: string, isMeant: (key: string) => boolean, nowMs: number): KeyValue[] {
    const keys = [...(data.get(namespace)?.keys() ?? [])].filter(isMeant)
    return keys.sort(compareAsBytes).flatMap((key) => {
      const entry = valid(namespace, key, nowMs)
      return entry === undefined ? [] : [{ key, value: entry.value }]
    })
  }

  return {
    get: (namespace, key, nowMs) => valid(namespace, key, nowMs)?.value,
    put(namespace, key, value, expiresMs) {
      const entries = data.get(namespace) ?? new Map<string, Entry>()
      data.set(namespace, entries.set(key, { value, expiresMs }))
    },
    remove: (namespace, key) => data.get(namespace)?.delete(key) ?? false,
    list: (namespace, prefix, nowMs) => listed(namespace, (key) => key.startsWith(prefix), nowMs),
    page: (namespace, after, max, nowMs) =>
      listed(namespace, (key) => compareAsBytes(key, after) > 0, nowMs).slice(0, max),
  }
}

/** Compares strings by their UTF-8 bytes, which is how the databases sort them. */
function compareAsBytes(a: string, b: string): number {
  // UTF-16 has the same order, except for surrogates.
  if (!SURROGATE.test(a) && !SURROGATE.test(b)) return a < b ? -1 : Number(a > b)
  return Buffer.compare(Buffer.from(a), Buffer.from(b))
}
