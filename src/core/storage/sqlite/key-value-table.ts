import type { DatabaseSync } from 'node:sqlite'
import type { KeyValue, KeyValueStore } from '../key-value-store.ts'
import { prepared } from './database.ts'

/** The highest Unicode code point, which sorts after every other character. */
const LAST_CHARACTER = '\u{10FFFF}'

const STATEMENTS = {
  select:
    'SELECT value FROM pair WHERE namespace = ? AND key = ? AND (expires IS NULL OR expires > ?)',
  replace: 'INSERT OR REPLACE INTO pair (namespace, key, value, expires) VALUES (?, ?, ?, ?)',
  remove: 'DELETE FROM pair WHERE namespace = ? AND key = ?',
  prune: 'DELETE FROM pair WHERE namespace = ? AND expires <= ?',
  // Prefixes are matched with a range, because LIKE and GLOB would interpret wildcards in the
  // prefix.
  range: 'SELECT key, value FROM pair WHERE namespace = ? AND key >= ? AND key < ? ORDER BY key',
  next: 'SELECT key, value FROM pair WHERE namespace = ? AND key > ? AND (expires IS NULL OR expires > ?) ORDER BY key LIMIT ?',
}

export function createKeyValueTable(db: DatabaseSync): KeyValueStore {
  const { next, prune, range, remove, replace, select } = prepared(db, STATEMENTS)

  return {
    get: (namespace, key, nowMs) =>
      (select.get(namespace, key, nowMs) as { value: string } | undefined)?.value,
    // The expiry is rounded up, because the column accepts only integers and clock readings can be
    // fractional.
    put: (namespace, key, value, expiresMs) =>
      void replace.run(namespace, key, value, expiresMs === null ? null : Math.ceil(expiresMs)),
    remove: (namespace, key) => remove.run(namespace, key).changes === 1,
    list(namespace, prefix, nowMs) {
      prune.run(namespace, nowMs)
      return range.all(namespace, prefix, prefix + LAST_CHARACTER) as unknown as KeyValue[]
    },
    page: (namespace, after, max, nowMs) =>
      next.all(namespace, after, nowMs, max) as unknown as KeyValue[],
  }
}
