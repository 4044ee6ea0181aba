/**
 * Pairs of key and value in PostgreSQL. An index takes entries of up to 2,704 bytes, so longer keys
 * have a table of their own.
 */
import { hash } from 'node:crypto'
import type { KeyValue, KeyValueStore } from '../key-value-store.ts'
import type { Promised } from '../promised.ts'
import type { Query } from './query.ts'

/** Namespace and key together. https://www.postgresql.org/docs/current/btree.html */
const INDEXED_BYTES_MAX = 2_600
/** Of a character (UTF-16 code unit) in UTF-8. */
const CHARACTER_BYTES_MAX = 3

const ALIVE = '(expires IS NULL OR expires > $3)'

/** @param home before each namespace */
export function createPairTables(query: Query, home: string): Promised<KeyValueStore> {
  /** What stands for a long key in its table; undefined: the key is short. */
  function hashOf(namespace: string, key: string): string | undefined {
    const characters = home.length + namespace.length + key.length
    if (characters * CHARACTER_BYTES_MAX <= INDEXED_BYTES_MAX) return undefined
    if (Buffer.byteLength(home + namespace + key) <= INDEXED_BYTES_MAX) return undefined
    return hash('sha256', key)
  }

  return {
    async get(namespace, key, nowMs) {
      const hash = hashOf(namespace, key)
      const values = [home + namespace, key, Math.floor(nowMs)]
      const short = `SELECT value FROM mpreg.pair WHERE namespace = $1 AND key = $2 AND ${ALIVE}`
      const [found] =
        hash === undefined
          ? await query<{ value: string }>(short, values)
          : await query<{ value: string }>(
              `SELECT value FROM mpreg.long_pair WHERE namespace = $1 AND hash = $4 AND ${ALIVE} UNION ALL ${short}`,
              [...values, hash],
            )
      return found?.value
    },
    async put(namespace, key, value, expiresMs) {
      const hash = hashOf(namespace, key)
      const replace = 'DO UPDATE SET value = excluded.value, expires = excluded.expires'
      // The column takes whole numbers only, and clocks have fractions.
      const endsMs = expiresMs === null ? null : Math.ceil(expiresMs)
      const values = [home + namespace, key, value, endsMs]
      if (hash === undefined)
        await query(
          `INSERT INTO mpreg.pair VALUES ($1, $2, $3, $4) ON CONFLICT (namespace, key) ${replace}`,
          values,
        )
      // An index compresses its entries, so the last release could store some long keys with the
      // short ones.
      else
        await query(
          `WITH moved AS (DELETE FROM mpreg.pair WHERE namespace = $1 AND key = $2)
           INSERT INTO mpreg.long_pair VALUES ($1, $5, $2, $3, $4) ON CONFLICT (namespace, hash) ${replace}`,
          [...values, hash],
        )
    },
    async remove(namespace, key) {
      const hash = hashOf(namespace, key)
      const short = 'DELETE FROM mpreg.pair WHERE namespace = $1 AND key = $2 RETURNING key'
      const removed =
        hash === undefined
          ? await query(short, [home + namespace, key])
          : await query(
              `WITH short AS (${short}), long AS (DELETE FROM mpreg.long_pair WHERE namespace = $1 AND hash = $3 RETURNING key)
               SELECT key FROM short UNION ALL SELECT key FROM long`,
              [home + namespace, key, hash],
            )
      return removed.length > 0
    },
    async list(namespace, prefix, nowMs) {
      await query(
        `WITH long AS (DELETE FROM mpreg.long_pair WHERE namespace = $1 AND expires <= $2)
         DELETE FROM mpreg.pair WHERE namespace = $1 AND expires <= $2`,
        [home + namespace, Math.floor(nowMs)],
      )
      const from = (table: string) =>
        `SELECT key, value FROM mpreg.${table} WHERE namespace = $1 AND starts_with(key, $2)`
      return query<KeyValue>(`${from('pair')} UNION ALL ${from('long_pair')} ORDER BY key`, [
        home + namespace,
        prefix,
      ])
    },
    page(namespace, after, max, nowMs) {
      const from = (table: string) =>
        `(SELECT key, value FROM mpreg.${table} WHERE namespace = $1 AND key > $2 AND ${ALIVE} ORDER BY key LIMIT $4)`
      return query<KeyValue>(
        `${from('pair')} UNION ALL ${from('long_pair')} ORDER BY key LIMIT $4`,
        [home + namespace, after, Math.floor(nowMs), max],
      )
    },
  }
}
