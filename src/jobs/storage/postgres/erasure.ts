/** Erases jobs and messages in PostgreSQL. Tombstones are rows of `mpreg.fingerprint`. */
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import {
  ERASED_ID_SECONDS,
  FENCE_SECONDS,
  PAST_TOMBSTONE,
  REUSED_TOMBSTONE,
  type Tags,
} from '../../wire/index.ts'
import { TOMBSTONE_LOCK } from './functions/erasure.ts'
import { timeAt } from './job-statements.ts'

interface Jobs {
  readonly queue: number
  readonly ids: readonly string[]
}

interface Instances extends Jobs {
  /** For each id, when the job that is meant was submitted. */
  readonly beganMs: readonly number[]
}

interface Selection {
  readonly queue: number
  /** JSON text. */
  readonly tags: string
  readonly untilMs: number
  /** The rows that are meant although they were sent later. */
  readonly ticks: readonly number[]
}

interface Counts {
  readonly messages: number
  readonly deadLetters: number
}

const ERASED_AT_ONCE = 10_000
const READ_AT_ONCE = 100

/** When the job that is meant by this id was submitted. */
const began = (id: string) =>
  timeAt(`((@beganMs::numeric[])[array_position(@ids::text[], ${id} COLLATE "C")])`)

/** The ids that no later job has taken. */
const MEANT = `ARRAY(
  SELECT given FROM unnest(@ids::text[]) given
  WHERE NOT EXISTS (
    SELECT FROM mpreg.job WHERE queue = @queue AND name = given AND submitted > ${began('given')} OFFSET 0))`

const fence = <Input extends Jobs>(ids: string, tombstones: string) =>
  statement<Input>(`
  INSERT INTO mpreg.fingerprint AS f (queue, text, message, ends)
  SELECT DISTINCT ON (text) @queue::integer, text, message, now() + seconds * interval '1 s'
  FROM unnest(${ids}) id, LATERAL (VALUES ${tombstones}) tombstone (text, message, seconds)
  WHERE text IS NOT NULL
  ORDER BY text
  ON CONFLICT (queue, text) DO UPDATE SET message = excluded.message, ends = greatest(f.ends, excluded.ends)`)

const fenceNames = fence<Jobs>('@ids::text[]', `('erased ' || id, '', ${FENCE_SECONDS})`)

const fenceJobs = fence<Instances>(
  MEANT,
  `
    ('erased ' || id, '', ${ERASED_ID_SECONDS}),
    ('erased ${PAST_TOMBSTONE}' || id, '', ${FENCE_SECONDS}),
    ('id ' || id, id, ${ERASED_ID_SECONDS})`,
)

/** These tombstones stop a node that has read a blocked job, and is about to release it. */
const fenceReleases = fence<Jobs>('@ids::text[]', `('id ' || id, '', ${FENCE_SECONDS})`)

const renameTombstone = statement<{ queue: number; id: string; beforeMs: number }>(`
  WITH freed AS (
    DELETE FROM mpreg.fingerprint
    WHERE queue = @queue::integer AND text = 'erased ' || @id::text
      AND ends < to_timestamp(@beforeMs::float8 / 1000 + ${ERASED_ID_SECONDS})
    RETURNING queue, ends)
  INSERT INTO mpreg.fingerprint (queue, text, message, ends)
  SELECT queue, 'erased ${REUSED_TOMBSTONE}' || @id::text, '', ends FROM freed
  ON CONFLICT (queue, text) DO UPDATE SET ends = excluded.ends
  RETURNING text`)

/** Waits for the statements that have looked for a tombstone before it was there. */
const awaitInserts = statement<{ queue: number }>(
  `SELECT pg_advisory_xact_lock(${TOMBSTONE_LOCK}, @queue::integer)`,
)

/**
 * Deletes what the queue remembers about the `name` and the `key` of the rows `gone`. Only the
 * fingerprints of contents have no space.
 */
const FORGET = `
  fingerprints AS (
    DELETE FROM mpreg.fingerprint
    WHERE EXISTS (SELECT FROM gone)
      AND (SELECT (config::json->>'enable_deduplication')::boolean FROM mpreg.queue WHERE number = @queue)
      AND queue = @queue AND strpos(text, ' ') = 0 AND message IN (SELECT name FROM gone)),
  served AS (DELETE FROM mpreg.last_key WHERE queue = @queue AND key IN (SELECT key FROM gone))`

/** Each row is found by its own lookup, so that no plan scans the queue. */
const rowsOf = (table: string): string =>
  `unnest(${MEANT}) wanted, LATERAL (SELECT * FROM mpreg.${table} WHERE queue = @queue AND name = wanted OFFSET 0) found`

const readOnceBlocked = statement<Instances, { readonly message: string }>(`
  SELECT message FROM ${rowsOf('job')} WHERE children IS NOT NULL AND message IS NOT NULL`)

/** The count makes the statement lock the messages before their jobs, as all statements do. */
const deleteJobs = statement<Instances, { readonly name: string }>(`
  WITH messages AS (
    DELETE FROM mpreg.message WHERE id = ANY (ARRAY(SELECT id FROM ${rowsOf('message')}))
    RETURNING id),
  gone AS (
    DELETE FROM mpreg.job
    WHERE (SELECT count(*) FROM messages) >= 0 AND queue = @queue AND name = ANY (@ids)
      AND submitted <= ${began('name')}
    RETURNING name, key),
  ${FORGET}
  SELECT name FROM gone`)

/**
 * It is a statement of its own, because `deleteJobs` may have waited for a signal's transaction.
 */
const deleteLeftovers = statement<Instances>(`
  WITH loans AS (DELETE FROM mpreg.slot_loan WHERE queue + 0 = @queue AND lender = ANY (${MEANT}))
  DELETE FROM mpreg.pending_signal WHERE queue = @queue AND job = ANY (${MEANT})`)

const IS_EARLIER = "1000 * date_part('epoch', sent) <= @untilMs::float8"
const TAGGED = `mpreg.tagged_messages(@queue, @tags) m
  WHERE (${IS_EARLIER} OR id IN (SELECT unnest(@ticks::bigint[])))
    AND NOT (is_job AND EXISTS (SELECT FROM mpreg.job WHERE queue = m.queue AND name = m.name OFFSET 0))`
const COUNTS =
  '(count(*) - count(died))::integer AS messages, count(died)::integer AS "deadLetters"'

const findLater = statement<Omit<Selection, 'ticks'>, { readonly id: number }>(`
  SELECT id FROM mpreg.tagged_messages(@queue, @tags) WHERE NOT ${IS_EARLIER}`)

const readBodies = statement<
  { ids: readonly number[] },
  { readonly id: number; readonly body: string }
>(`
  SELECT id, body FROM mpreg.message WHERE id = ANY (@ids::bigint[])`)

const countMessages = statement<Selection, Counts>(`SELECT ${COUNTS} FROM ${TAGGED}`)

const deleteMessages = statement<Selection, Counts>(`
  WITH gone AS (
    DELETE FROM mpreg.message
    WHERE id = ANY (ARRAY(SELECT id FROM ${TAGGED} LIMIT ${ERASED_AT_ONCE}))
    RETURNING name, fair_key AS key, died),
  ${FORGET}
  SELECT ${COUNTS} FROM gone`)

const findSchedules = statement<
  { queue: number },
  { readonly name: string; readonly body: string }
>(`
  SELECT name, body FROM mpreg.schedule WHERE queue = @queue`)

const readUser = statement<object, { readonly name: string }>('SELECT session_user::text AS name')

export class PostgresErasureTables {
  readonly #query: Query

  constructor(query: Query) {
    this.#query = query
  }

  async fence(queue: number, ids: readonly string[]): Promise<void> {
    await fenceNames(this.#query, { queue, ids })
    await awaitInserts(this.#query, { queue })
  }

  async freeId(queue: number, id: string, beforeMs: number): Promise<boolean> {
    return (await renameTombstone(this.#query, { queue, id, beforeMs })).length > 0
  }

  async eraseJobs(
    queue: number,
    instances: readonly { readonly id: string; readonly beganMs: number }[],
  ): Promise<string[]> {
    const jobs = {
      queue,
      ids: instances.map(({ id }) => id),
      beganMs: instances.map(({ beganMs }) => beganMs),
    }
    await fenceJobs(this.#query, jobs)
    // A job that has been released has the body of its message instead of this object.
    const repeatKeys = (await readOnceBlocked(this.#query, jobs)).flatMap(({ message }) =>
      message.startsWith('{') ? (JSON.parse(message) as { repeatKey: string }).repeatKey : [],
    )
    if (repeatKeys.length > 0) await fenceReleases(this.#query, { queue, ids: repeatKeys })
    const rows = await deleteJobs(this.#query, jobs)
    await deleteLeftovers(this.#query, jobs)
    return rows.map(({ name }) => name)
  }

  async eraseMessages(
    queue: number,
    {
      isDryRun,
      tags,
      ...limits
    }: { tags: Tags; untilMs: number; ticks: readonly number[]; isDryRun: boolean },
  ): Promise<Counts> {
    const run = isDryRun ? countMessages : deleteMessages
    return (await run(this.#query, { queue, tags: JSON.stringify(tags), ...limits }))[0] as Counts
  }

  /** Yields the messages and dead letters with these tags that were sent after a time. */
  async *sentLater(queue: number, tags: Tags, untilMs: number) {
    const rows = await findLater(this.#query, { queue, tags: JSON.stringify(tags), untilMs })
    for (let at = 0; at < rows.length; at += READ_AT_ONCE)
      yield* await readBodies(this.#query, {
        ids: rows.slice(at, at + READ_AT_ONCE).map(({ id }) => id),
      })
  }

  schedules(queue: number) {
    return findSchedules(this.#query, { queue })
  }

  /** Returns the user of the database, who is the actor of a process without a node. */
  async user(): Promise<string | undefined> {
    return (await readUser(this.#query, {}))[0]?.name
  }
}
