/** The fetches that also insert new messages, and deliver those for which they have room. */
import { type Statement, statement } from '../../../../core/storage/postgres/statement.ts'
import { checksEncryptionOf } from '../functions/required-encryption.ts'
import { ENTERING_COLUMNS, enqueueAdded } from '../life-cycle.ts'
import { SETTLING, type Settling } from './acknowledge.ts'
import { batchOf } from './batches.ts'
import {
  consumerAt,
  DELIVER,
  type Fetch,
  type Fetched,
  lockNext,
  SETTLED_ROW,
  TAKE_IN_TURN,
} from './fetch.ts'
import { type BatchContents, NEW_MESSAGES, type NewMessages } from './insert.ts'

export interface Offered extends NewMessages {
  /** The places of the messages in the order of delivery, from 1, unless that is their order. */
  readonly turns: readonly number[] | undefined
  /** Only a fair queue reads this column. */
  readonly fairKey: readonly (string | null)[]
  /** These two columns are only for messages whose senders have chosen their ids. */
  readonly repeatKey?: readonly (string | null)[]
  readonly repeatSeconds?: readonly (number | null)[]
}

const NAMES = Object.keys(NEW_MESSAGES).join(', ')
const CHOSEN_IDS = { repeat_key: '@repeatKey text', repeat_seconds: '@repeatSeconds float8' }

/**
 * The senders must not wait for a lock on an acknowledged message or on a fair queue. Nor must the
 * consumers wait for an application's open transaction that has sent the same id.
 */
const LIMIT_WAITS = "(SELECT set_config('lock_timeout', '20ms', true)) IS NOT NULL"

const ARE_IDS_FREE = `${LIMIT_WAITS} AND NOT EXISTS (
      SELECT FROM sent
      WHERE repeat_key IS NOT NULL AND coalesce(
        (SELECT true FROM mpreg.fingerprint WHERE queue = @queue AND text = sent.repeat_key),
        (SELECT true FROM mpreg.message WHERE queue = @queue AND name = sent.name),
        (SELECT true FROM mpreg.job WHERE queue = @queue AND name = sent.name)))`

const REMEMBER_IDS = `
  remembered AS (
    INSERT INTO mpreg.fingerprint (queue, text, message, ends)
    SELECT @queue, repeat_key, name, now() + repeat_seconds * interval '1 s'
    FROM room, sent
    WHERE is_free AND repeat_key IS NOT NULL),`

/**
 * The row with the place -1 has the number of delivered messages as `attempt`, and the time in Unix
 * seconds as `wait`. The number is -1 if nothing was inserted, because a chosen id is known. That
 * row has `hasKey` if the fetch has given up.
 */
const build = (
  contents: BatchContents,
  hasIds: boolean,
  settling?: Settling,
): Statement<Fetch & Offered, Fetched> =>
  statement(`
  WITH ${settling === undefined ? '' : `${SETTLING[settling]},`}
  next AS (${lockNext('@max::bigint')}),
  ${DELIVER},
  sent AS (
    SELECT *, coalesce((@turns::integer[])[place], place) AS turn
    FROM ${batchOf({ ...NEW_MESSAGES, ...(hasIds && CHOSEN_IDS) })} batch),
  room AS MATERIALIZED (
    SELECT count(id) AS found, count(*) > count(id) AS has_given_up,
      ${hasIds ? ARE_IDS_FREE : 'true'} AS is_free,
      CASE WHEN (SELECT paused FROM mpreg.queue WHERE number = @queue) THEN 0
        ELSE @max - count(*) END AS places
    FROM next),${hasIds ? REMEMBER_IDS : ''}
  added AS (
    INSERT INTO mpreg.message AS m (
      queue, ${NAMES}, is_job, delay_seconds, attempt, owner, reporter, token, consumers, due)
    SELECT @queue, ${NAMES}, job_facts IS NOT NULL, 0, (turn <= places)::integer,
      CASE WHEN turn <= places THEN @owner::text END,
      CASE WHEN turn <= places THEN @token::text END,
      CASE WHEN turn <= places THEN @token::text END,
      CASE WHEN turn <= places THEN ${consumerAt('found + turn')} END,
      CASE WHEN turn <= places THEN now() + pulled_for * interval '1 s' END
    FROM room, sent
    WHERE is_free AND ${checksEncryptionOf('ARRAY[@queue::integer]')}
    ORDER BY place
    ${contents === 'jobs' ? `RETURNING ${ENTERING_COLUMNS}), ${enqueueAdded('added', 'new')}` : ')'}
  ${settling === undefined ? '' : `${SETTLED_ROW} WHERE ${LIMIT_WAITS} UNION ALL`}
  SELECT -1 AS place,
    CASE WHEN is_free THEN least(places, cardinality(@newIds))::integer ELSE -1 END AS attempt,
    '' AS body, has_given_up AS "hasKey", date_part('epoch', now()) AS wait
  FROM room
  UNION ALL
  SELECT place, attempt, body, "hasKey", 0 FROM taken
  ORDER BY place`)

/**
 * In a fair queue the new messages are inserted first, and then take their turns like all others.
 * The function sees what the statement has written so far, so `held` must be read before it. The
 * first row is that of {@link build}, but does not count the delivered messages.
 */
const buildFair = (hasIds: boolean): Statement<Fetch & Offered, Fetched> =>
  statement(`
  WITH sent AS (
    SELECT * FROM ${batchOf({ ...NEW_MESSAGES, fair_key: '@fairKey text', ...(hasIds && CHOSEN_IDS) })} batch),
  room AS MATERIALIZED (SELECT ${hasIds ? ARE_IDS_FREE : LIMIT_WAITS} AS is_free),${hasIds ? REMEMBER_IDS : ''}
  added AS (
    INSERT INTO mpreg.message AS m (queue, ${NAMES}, fair_key, is_job, delay_seconds)
    SELECT @queue, ${NAMES}, fair_key, job_facts IS NOT NULL, 0
    FROM room, sent
    WHERE is_free AND ${checksEncryptionOf('ARRAY[@queue::integer]')}
    ORDER BY place
    RETURNING ${ENTERING_COLUMNS}),
  ${enqueueAdded('added', 'new')}
  SELECT -1 AS place, CASE WHEN is_free THEN 0 ELSE -1 END AS attempt, '' AS body, false AS "hasKey",
    date_part('epoch', now()) AS wait
  FROM room
  UNION ALL
  SELECT * FROM ${TAKE_IN_TURN}
  WHERE (SELECT count FROM held) >= 0
  ORDER BY place`)

export const insertAndFetchFairly = { withIds: buildFair(true), withoutIds: buildFair(false) }

const variantsFor = (contents: BatchContents, hasIds: boolean) => ({
  alone: build(contents, hasIds),
  acknowledge: build(contents, hasIds, 'acknowledge'),
  complete: build(contents, hasIds, 'complete'),
})

export const fetchAndInsert = {
  messages: variantsFor('messages', false),
  jobs: variantsFor('jobs', false),
}
export const fetchAndInsertWithIds = {
  messages: variantsFor('messages', true),
  jobs: variantsFor('jobs', true),
}
