/** The statements of `FollowerStore`, which has their rules. */

import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { JOB_STEPS_MAX, type QueueMessage } from '../../wire/index.ts'
import { JOB_PARTS, type JobPart, numberedPart } from '../job-table.ts'
import { isClaimed } from './functions/fragments.ts'
import type { NewJobSignal } from './job-signals.ts'
import { milliseconds } from './job-statements.ts'
import { EVENTS } from './life-cycle.ts'
import type { PostgresClaim } from './queue-store-types.ts'
import { READY } from './statements/message-states.ts'
import { locked } from './statements/spans.ts'

export interface Absorption {
  readonly completed: readonly {
    readonly message: QueueMessage
    /** JSON text. */
    readonly result: string
  }[]
  readonly recipients: readonly {
    readonly id: string
    readonly signals: readonly Pick<NewJobSignal, 'key' | 'name' | 'value'>[]
    readonly parts: readonly JobPart[]
  }[]
}

type Claimed = PostgresClaim & { readonly queue: number }
type Listing = Claimed & { readonly max: number; readonly bytesMax: number }

interface FollowerRow {
  readonly body: string
  /** It is null if the message is no job, or if the job has steps. */
  readonly submittedMs: number | null
}

type Columns = Record<
  | 'ids'
  | 'results'
  | 'recipients'
  | `signal${'Jobs' | 'Keys' | 'Names' | 'Values'}`
  | `part${'Jobs' | 'Names' | 'Values'}`,
  readonly string[]
>

const HOLDER = `SELECT m.key FROM mpreg.message m
    WHERE m.queue = @queue AND m.name = @id
      AND coalesce(${isClaimed('@consumer::text', '@attempt::integer', '@token::text')}, false)`

/** `BETWEEN` keeps the key in the sort order, which only the index `message_keyed` provides. */
const listFollowers = statement<Listing, FollowerRow>(`
  WITH holder AS MATERIALIZED (${HOLDER}),
  behind AS (
    SELECT next.*, sum(octet_length(body)) OVER (ORDER BY rank DESC, id) AS bytes
    FROM holder, LATERAL (
      SELECT id, rank, name, body FROM mpreg.message
      WHERE queue = @queue AND key BETWEEN holder.key AND holder.key AND ${READY}
        AND (key IS NOT NULL AND ${READY} OR mpreg.costly(id))
      ORDER BY key, rank DESC, id
      LIMIT @max::integer) next)
  SELECT body, (
      SELECT ${milliseconds('submitted')} FROM mpreg.job
      WHERE queue = @queue AND name = behind.name AND NOT EXISTS (
        SELECT FROM mpreg.job_part
        WHERE queue = @queue AND job = behind.name AND name = '${numberedPart(JOB_PARTS.step, 0)}'
        OFFSET 0)
    ) AS "submittedMs"
  FROM behind
  WHERE bytes <= @bytesMax::integer
  ORDER BY rank DESC, id`)

/** The lock on the holder keeps its delivery from timing out before the commit. */
const absorbFollowers = statement<Claimed & Columns, { readonly isAllowed: boolean }>(`
  WITH holder AS MATERIALIZED (${HOLDER}
    FOR KEY SHARE),
  followers AS MATERIALIZED (
    SELECT locked.id, given.name, given.result
    FROM unnest(@ids::text[], @results::text[]) AS given (name, result),
    LATERAL (SELECT ctid AS tid FROM mpreg.message WHERE queue = @queue AND name = given.name LIMIT 1) c,
    ${locked('c.tid', `${READY} AND key = (SELECT key FROM holder)`)}),
  recipients AS MATERIALIZED (
    SELECT FROM unnest(@recipients::text[]) AS given (name), LATERAL (
      SELECT ended, is_closed, signals FROM mpreg.job
      WHERE queue = @queue AND name = given.name
      LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED) j
    WHERE ended IS NULL AND is_closed IS NOT TRUE
      AND signals + cardinality(@signalJobs::text[]) <= ${JOB_STEPS_MAX}),
  allowed AS MATERIALIZED (
    SELECT FROM holder
    WHERE (SELECT count(*) FROM followers) = cardinality(@ids)
      AND (SELECT count(*) FROM recipients) = cardinality(@recipients)),
  removed AS (
    DELETE FROM mpreg.message WHERE id = ANY (ARRAY(SELECT id FROM followers, allowed))),
  attempts AS MATERIALIZED (
    SELECT @queue::integer AS queue, name, result, 1 AS attempt, ARRAY[@consumer::text] AS consumers,
      now() AS delivered
    FROM followers, allowed),
  completed AS (${EVENTS.complete('attempts')}),
  parts AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT @queue, part.* FROM allowed, unnest(@partJobs::text[], @partNames::text[], @partValues::text[]) part
    ON CONFLICT DO NOTHING)
  SELECT EXISTS (SELECT FROM allowed) AS "isAllowed",
    count(mpreg.store_signal(@queue, job, key, name, value, NULL, 'sender', ${JOB_STEPS_MAX}, NULL))
  FROM unnest(@signalJobs, @signalKeys::text[], @signalNames::text[], @signalValues::text[])
    AS signal (job, key, name, value)
  WHERE EXISTS (SELECT FROM allowed)`)

export class PostgresJobFollowers {
  readonly #query: Query

  constructor(query: Query) {
    this.#query = query
  }

  list(listing: Listing): Promise<FollowerRow[]> {
    return listFollowers(this.#query, listing)
  }

  async absorb(claim: Claimed, { completed, recipients }: Absorption): Promise<boolean> {
    const signals = recipients.flatMap((to) => to.signals.map((one) => ({ ...one, id: to.id })))
    const parts = recipients.flatMap((to) => to.parts.map((one) => ({ ...one, id: to.id })))
    const [row] = await absorbFollowers(this.#query, {
      ...claim,
      ids: completed.map(({ message }) => message.message_id),
      results: completed.map(({ result }) => result),
      recipients: recipients.map(({ id }) => id),
      signalJobs: signals.map(({ id }) => id),
      signalKeys: signals.map(({ key }) => JOB_PARTS.signalKey + key),
      signalNames: signals.map(({ name }) => JSON.stringify(name)),
      signalValues: signals.map(({ value }) => value),
      partJobs: parts.map(({ id }) => id),
      partNames: parts.map(({ name }) => name),
      partValues: parts.map(({ value }) => value),
    })
    return row?.isAllowed === true
  }
}
