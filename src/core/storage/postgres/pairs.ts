/**
 * Stores key-value pairs in PostgreSQL. An index entry can have at most 2,704 bytes, so longer keys
 * go into a separate table.
 */
import { hash } from 'node:crypto'
import type { KeyValue, KeyValueStore } from '../key-value-store.ts'
import type { Promised } from '../promised.ts'
import type { Question } from './poll-watches.ts'
import type { Query } from './query.ts'
import { statement } from './statement.ts'

/** The limit for namespace and key together. https://www.postgresql.org/docs/current/btree.html */
const INDEXED_BYTES_MAX = 2_600
/** The maximum number of bytes that one UTF-16 code unit takes in UTF-8. */
const CHARACTER_BYTES_MAX = 3

const ALIVE = '(expires IS NULL OR expires > @nowMs)'

interface Key {
  readonly namespace: string
  readonly key: string
  /** The hash that represents a long key in the index. It is undefined for a short key. */
  readonly hash: string | undefined
}
interface Entry extends Key {
  readonly value: string
  readonly expiresMs: number | null
}

const getShort = statement<Key & { nowMs: number }, { value: string }>(`
  SELECT value FROM mpreg.pair
  WHERE namespace = @namespace AND key = @key AND ${ALIVE}`)

const putShort = statement<Entry>(`
  INSERT INTO mpreg.pair (namespace, key, value, expires)
  VALUES (@namespace, @key, @value, @expiresMs)
  ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value, expires = excluded.expires`)

const deleteShort = statement<Key>(`
  DELETE FROM mpreg.pair
  WHERE namespace = @namespace AND key = @key
  RETURNING key`)

// An index compresses its entries, so a database may have some long keys stored among the short
// ones. The statements for long keys therefore use both tables.

const getLong = statement<Key & { nowMs: number }, { value: string }>(`
  SELECT value FROM mpreg.long_pair
  WHERE namespace = @namespace AND hash = @hash AND ${ALIVE}
  UNION ALL
  SELECT value FROM mpreg.pair
  WHERE namespace = @namespace AND key = @key AND ${ALIVE}`)

const putLong = statement<Entry>(`
  WITH moved AS (DELETE FROM mpreg.pair WHERE namespace = @namespace AND key = @key)
  INSERT INTO mpreg.long_pair (namespace, hash, key, value, expires)
  VALUES (@namespace, @hash, @key, @value, @expiresMs)
  ON CONFLICT (namespace, hash) DO UPDATE SET value = excluded.value, expires = excluded.expires`)

const deleteLong = statement<Key>(`
  WITH short AS (
    DELETE FROM mpreg.pair WHERE namespace = @namespace AND key = @key RETURNING key),
  long AS (
    DELETE FROM mpreg.long_pair WHERE namespace = @namespace AND hash = @hash RETURNING key)
  SELECT key FROM short
  UNION ALL
  SELECT key FROM long`)

const pruneExpired = statement<{ namespace: string; nowMs: number }>(`
  WITH long AS (DELETE FROM mpreg.long_pair WHERE namespace = @namespace AND expires <= @nowMs)
  DELETE FROM mpreg.pair WHERE namespace = @namespace AND expires <= @nowMs`)

const listByPrefix = statement<{ namespace: string; prefix: string; nowMs: number }, KeyValue>(`
  SELECT key, value FROM mpreg.pair
  WHERE namespace = @namespace AND starts_with(key, @prefix) AND ${ALIVE}
  UNION ALL
  SELECT key, value FROM mpreg.long_pair
  WHERE namespace = @namespace AND starts_with(key, @prefix) AND ${ALIVE}
  ORDER BY key`)

const listPage = statement<
  { namespace: string; after: string; max: number; nowMs: number },
  KeyValue
>(`
  (SELECT key, value FROM mpreg.pair
    WHERE namespace = @namespace AND key > @after AND ${ALIVE}
    ORDER BY key
    LIMIT @max)
  UNION ALL
  (SELECT key, value FROM mpreg.long_pair
    WHERE namespace = @namespace AND key > @after AND ${ALIVE}
    ORDER BY key
    LIMIT @max)
  ORDER BY key
  LIMIT @max`)

/** Each write gives its row a new `xmin`, so no value has to be read. */
const readFingerprint = statement<{ namespace: string; nowMs: number }>(`
  SELECT sum(hashtextextended(key || xmin::text, 0)) FROM (
    SELECT key, xmin FROM mpreg.pair WHERE namespace = @namespace AND ${ALIVE}
    UNION ALL
    SELECT hash, xmin FROM mpreg.long_pair WHERE namespace = @namespace AND ${ALIVE}) pairs`)

/** Asks whether a pair was written, was removed or has expired. The name includes the home. */
export function changesOfPairs(namespace: string): Question {
  const ask = (query: Query) => readFingerprint(query, { namespace, nowMs: Date.now() })
  return { kind: 'fingerprint', ask }
}

/**
 * @param home The prefix of each namespace, which keeps the pairs of different nodes apart.
 * @param options.isPassive If true, a list leaves the expired pairs in the table.
 */
export function createPairTables(
  query: Query,
  home: string,
  { isPassive = false }: { readonly isPassive?: boolean | undefined } = {},
): Promised<KeyValueStore> {
  function keyOf(name: string, key: string): Key {
    const namespace = home + name
    const isShort =
      (namespace.length + key.length) * CHARACTER_BYTES_MAX <= INDEXED_BYTES_MAX ||
      Buffer.byteLength(namespace + key) <= INDEXED_BYTES_MAX
    return { namespace, key, hash: isShort ? undefined : hash('sha256', key) }
  }

  // Times are rounded because the `expires` column is an integer, and clocks return fractions.
  return {
    async get(namespace, key, nowMs) {
      const at = keyOf(namespace, key)
      const get = at.hash === undefined ? getShort : getLong
      return (await get(query, { ...at, nowMs: Math.floor(nowMs) }))[0]?.value
    },
    async put(namespace, key, value, expiresMs) {
      const at = keyOf(namespace, key)
      const put = at.hash === undefined ? putShort : putLong
      await put(query, {
        ...at,
        value,
        expiresMs: expiresMs === null ? null : Math.ceil(expiresMs),
      })
    },
    async remove(namespace, key) {
      const at = keyOf(namespace, key)
      return (await (at.hash === undefined ? deleteShort : deleteLong)(query, at)).length > 0
    },
    async list(namespace, prefix, nowMs) {
      const at = { namespace: home + namespace, nowMs: Math.floor(nowMs) }
      if (!isPassive) await pruneExpired(query, at)
      return listByPrefix(query, { ...at, prefix })
    },
    page: (namespace, after, max, nowMs) =>
      listPage(query, { namespace: home + namespace, after, max, nowMs: Math.floor(nowMs) }),
  }
}
