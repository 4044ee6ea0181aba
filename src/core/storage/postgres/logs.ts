/** Logs in PostgreSQL. */
import type { LogBounds, LogStore } from '../log-store.ts'
import type { Promised } from '../storage.ts'
import type { Query } from './query.ts'
import { statement } from './statement.ts'

const EMPTY: LogBounds = { first: 1, next: 1, state: null }

const readBounds = statement<{ log: string }, LogBounds>(`
  SELECT first, next, state FROM mpreg.log
  WHERE name = @log`)

const createLog = statement<{ log: string }>(`
  INSERT INTO mpreg.log (name, first, next)
  VALUES (@log, 1, 1)
  ON CONFLICT DO NOTHING`)

/**
 * Replaces the entries from a given position onwards. It is a single statement, so it is atomic.
 */
const writeEntries = statement<
  { log: string; from: number | undefined; entries: readonly string[]; state: string | undefined },
  LogBounds
>(`
  WITH held AS (
    SELECT first, greatest(first, least(coalesce(@from::bigint, next), next)) AS start
    FROM mpreg.log
    WHERE name = @log
    FOR UPDATE),
  cut AS (
    DELETE FROM mpreg.entry e
    USING held
    WHERE e.log = @log AND e.position >= held.start + cardinality(@entries::text[])),
  written AS (
    INSERT INTO mpreg.entry (log, position, body)
    SELECT @log, held.start + n - 1, body
    FROM held, unnest(@entries::text[]) WITH ORDINALITY AS e (body, n)
    ON CONFLICT (log, position) DO UPDATE SET body = excluded.body)
  UPDATE mpreg.log
  SET next = held.start + cardinality(@entries::text[]), state = coalesce(@state::text, state)
  FROM held
  WHERE name = @log
  RETURNING log.first, next, state`)

const readEntries = statement<{ log: string; position: number; max: number }, { body: string }>(`
  SELECT body FROM mpreg.entry
  WHERE log = @log AND position >= @position
  ORDER BY position
  LIMIT @max`)

const trimLog = statement<{ log: string; position: number }>(`
  WITH moved AS (
    UPDATE mpreg.log SET first = greatest(first, least(@position::bigint, next))
    WHERE name = @log
    RETURNING first)
  DELETE FROM mpreg.entry
  USING moved
  WHERE log = @log AND position < moved.first`)

/** @param home The prefix of each name, which keeps the logs of different nodes apart. */
export function createLogTables(query: Query, home: string): Promised<LogStore> {
  return {
    async bounds(log) {
      return (await readBounds(query, { log: home + log }))[0] ?? EMPTY
    },
    async write(log, { entries, from, state }) {
      await createLog(query, { log: home + log })
      const [after] = await writeEntries(query, { log: home + log, from, entries, state })
      return after as LogBounds
    },
    async read(log, position, max) {
      return (await readEntries(query, { log: home + log, position, max })).map(({ body }) => body)
    },
    async trim(log, position) {
      await trimLog(query, { log: home + log, position })
    },
  }
}
