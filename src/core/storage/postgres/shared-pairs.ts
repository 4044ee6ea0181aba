/** The pairs of one namespace, which any number of processes change at the same time. */
import type { KeyValue } from '../key-value-store.ts'
import type { Query } from './query.ts'
import { statement } from './statement.ts'

const readPairs = statement<{ namespace: string; keys: readonly string[] | undefined }, KeyValue>(`
  SELECT key, value FROM mpreg.pair
  WHERE namespace = @namespace AND (@keys::text[] IS NULL OR key = ANY (@keys))`)

const swapPair = statement<KeyValue & { namespace: string; before: string | undefined }>(`
  INSERT INTO mpreg.pair AS p (namespace, key, value)
  VALUES (@namespace, @key, @value)
  ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value WHERE p.value = @before
  RETURNING key`)

export class SharedPairs {
  readonly #query: Query
  readonly #namespace: string

  constructor(query: Query, namespace: string) {
    this.#query = query
    this.#namespace = namespace
  }

  /** Without keys, it returns all pairs. */
  read(keys?: readonly string[]): Promise<KeyValue[]> {
    return readPairs(this.#query, { namespace: this.#namespace, keys })
  }

  /** Changes a value by compare-and-swap. A swap fails only if that of another process succeeds. */
  async update(key: string, change: (before: string | undefined) => string): Promise<void> {
    for (;;) {
      const before = (await this.read([key]))[0]?.value
      const swap = { namespace: this.#namespace, key, before, value: change(before) }
      if ((await swapPair(this.#query, swap)).length > 0) return
    }
  }
}
