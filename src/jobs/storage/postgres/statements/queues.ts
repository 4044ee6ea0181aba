/** Statements about queues as a whole: their definitions, routes, schedules and statistics. */

import { statement } from '../../../../core/storage/postgres/statement.ts'
import { inSlotStages, WAITING_STAGES } from '../job-slots.ts'
import type {
  PostgresQueueDeaths,
  PostgresQueueDefinition,
  PostgresQueueState,
  PostgresSchedule,
  PostgresService,
} from '../queue-store-types.ts'
import { DEAD } from './message-states.ts'
import { type Bounds, readyIn, spansOf, TIMED } from './spans.ts'

const PRUNED_AT_ONCE = 100_000
const DEATHS_READ_MAX = 100
/** Deliveries are counted in periods of this length, and the last hour is shown. */
const PERIOD_SECONDS = 600

interface Named {
  readonly cluster: string
  readonly name: string
}
export interface Ages {
  readonly minSeconds: number
  readonly maxSeconds: number
}
interface Tick {
  readonly queue: number
  readonly name: string
  readonly dueMs: number
  /** The schedule as the node knows it. A statement does nothing if it has been replaced since. */
  readonly body: string
}

const DEFINITION = `number, id::text AS id, name, config,
    first_config AS "firstConfig",
    paused AS "isPaused"`

export const STATES = `
  SELECT ${DEFINITION},
    routes::text AS routes,
    shares::text AS shares,
    in_flight AS "inFlight",
    delayed,
    delayed + (SELECT count(*) FROM ${readyIn('q.number', spansOf('q.number'), 'id')}) AS waiting,
    (SELECT count(*) FROM mpreg.message WHERE queue = q.number AND ${DEAD}) AS dead,
    (SELECT count(*) FROM ${inSlotStages('q.number', WAITING_STAGES)}) AS held,
    EXISTS (SELECT FROM ${inSlotStages('q.number', "'cancelling'")}) AS "hasCancelling",
    EXISTS (SELECT FROM mpreg.slot_change WHERE queue = q.number) AS "hasSlotChanges",
    (
      SELECT coalesce(
        json_agg(
          json_build_object('name', s.name, 'dueMs', due, 'body', body, 'isPaused', s.paused)
          ORDER BY s.name),
        '[]')::text
      FROM mpreg.schedule s
      WHERE queue = q.number
    ) AS schedules,
    extract(epoch FROM clock_timestamp())::float8 * 1000 AS "nowMs"
  FROM mpreg.queue q,
    LATERAL (
      SELECT count(consumers) AS in_flight, count(*) - count(consumers) AS delayed
      FROM mpreg.message
      WHERE queue = q.number AND ${TIMED}
    ) timed`

export const listQueues = statement<
  Bounds & { cluster: string; queue: number | undefined },
  PostgresQueueState
>(`${STATES}
  WHERE cluster = @cluster AND (@queue::integer IS NULL OR number = @queue)
  ORDER BY number`)

export const findQueue = statement<Bounds & Named, PostgresQueueState & { blocked: number }>(`
  SELECT *, (SELECT count(*) FROM mpreg.job WHERE queue = number AND state = 'blocked') AS blocked
  FROM (${STATES}
    WHERE cluster = @cluster AND name = @name) named`)

export const listQueuesWithDeaths = statement<
  Bounds & { cluster: string; names: readonly string[] } & Ages,
  PostgresQueueDeaths
>(`
  SELECT *, (
      SELECT coalesce(json_agg(latest), '[]')::text
      FROM (
        SELECT reason, detail, extract(epoch FROM now() - died)::float8 AS "agoSeconds"
        FROM mpreg.message
        WHERE queue = number AND died
          BETWEEN now() - @maxSeconds::float8 * interval '1 s' AND now() - @minSeconds::float8 * interval '1 s'
        ORDER BY died DESC
        LIMIT ${DEATHS_READ_MAX}) latest
    ) AS deaths
  FROM (${STATES}
    WHERE cluster = @cluster AND name = ANY (@names::text[])) named`)

export const findDefinition = statement<Named, PostgresQueueDefinition>(`
  SELECT ${DEFINITION}
  FROM mpreg.queue
  WHERE cluster = @cluster AND name = @name`)

export const listQueueNames = statement<{ cluster: string }, { name: string }>(`
  SELECT name FROM mpreg.queue
  WHERE cluster = @cluster
  ORDER BY name`)

export const listTriggers = statement<
  { cluster: string },
  { name: string; triggers: string; requiresEncryption: boolean }
>(`
  SELECT name, config::json->>'triggers' AS triggers,
    (config::json->>'require_encryption' = 'true') IS TRUE AS "requiresEncryption"
  FROM mpreg.queue
  WHERE cluster = @cluster AND strpos(config::text, '"triggers":"') > 0`)

export const sendPrepared = statement<{ id: string; rows: string }, { answer: string | null }>(`
  SELECT mpreg.send_prepared(@id::uuid, @rows::text::json)::text AS answer`)

/** Lists a few of the clusters that have queues, beginning with the given one. */
export const listClusters = statement<{ cluster: string }, { cluster: string }>(`
  SELECT cluster FROM mpreg.queue
  GROUP BY cluster
  ORDER BY cluster <> @cluster, cluster
  LIMIT 5`)

/** After a restore, entering the epoch keeps the queue from getting the number of a lost one. */
export const createQueue = statement<Named & { config: string }>(`
  INSERT INTO mpreg.queue (cluster, name, config)
  SELECT @cluster::text, @name::text, @config::text FROM mpreg.enter_epoch(@cluster, NULL)
  ON CONFLICT DO NOTHING
  RETURNING number`)

export const reconfigureQueue = statement<{ queue: number; expected: string; config: string }>(`
  UPDATE mpreg.queue SET config = @config
  WHERE number = @queue AND config = @expected
  RETURNING number`)

export const deleteQueue = statement<Named>(`
  DELETE FROM mpreg.queue
  WHERE cluster = @cluster AND name = @name
  RETURNING number`)

/** A copied queue becomes an ordinary one when it is first resumed. */
export const pauseQueue = statement<{ queue: number; isPaused: boolean }>(`
  WITH resumed AS (
    DELETE FROM mpreg.copied_queue
    WHERE NOT @isPaused AND id = (SELECT id FROM mpreg.queue WHERE number = @queue))
  UPDATE mpreg.queue SET paused = @isPaused
  WHERE number = @queue
  RETURNING number`)

export const setRoute = statement<{
  queue: number
  pattern: string
  guarantee: string | null
  share: string | null
}>(`
  UPDATE mpreg.queue
  SET routes = CASE
        WHEN @guarantee::text IS NULL THEN routes - @pattern::text
        ELSE routes || jsonb_build_object(@pattern::text, @guarantee::text)
      END,
      shares = CASE
        WHEN @share::text IS NULL THEN shares - @pattern::text
        ELSE shares || jsonb_build_object(@pattern::text, @share::jsonb)
      END
  WHERE number = @queue AND (@guarantee::text IS NOT NULL OR routes ? @pattern::text)
  RETURNING number`)

/** PostgreSQL cannot read a member of JSON that has certain escapes, such as that of U+0000. */
const timesIn = (body: string) => `(
    SELECT ARRAY[given->>'cron', given->>'time_zone']
    FROM CAST(replace(${body}, chr(92) || 'u', chr(92) || 'u005c') AS json) given)`

/**
 * A schedule whose times stay the same keeps its due time, because every replica that starts
 * declares it again, and must neither skip nor repeat a tick.
 */
export const upsertSchedule = statement<PostgresSchedule & { queue: number }>(`
  INSERT INTO mpreg.schedule AS s (queue, name, due, body)
  VALUES (@queue, @name, @dueMs, @body)
  ON CONFLICT (queue, name) DO UPDATE
  SET body = excluded.body,
    due = CASE WHEN ${timesIn('s.body')} = ${timesIn('excluded.body')} THEN s.due ELSE excluded.due END
  WHERE s.body <> excluded.body`)

export const deleteSchedule = statement<{
  queue: number
  name: string
  body?: string | undefined
}>(`
  DELETE FROM mpreg.schedule
  WHERE queue = @queue AND name = @name AND body = coalesce(@body::text, body)
  RETURNING name`)

/** While a schedule is paused, the trigger `schedule_held` overrides its due time. */
export const pauseSchedule = statement<Tick & { isPaused: boolean }>(`
  UPDATE mpreg.schedule SET paused = @isPaused::boolean, due = @dueMs
  WHERE queue = @queue AND name = @name AND body = @body AND paused <> @isPaused::boolean
  RETURNING name`)

const IS_DUE = 'queue = @queue AND name = @name AND due = @dueMs AND body = @body'

export const findTick = statement<Tick>(`
  SELECT name FROM mpreg.schedule
  WHERE ${IS_DUE} AND NOT mpreg.is_paused_copy(@queue)`)

export const advanceSchedule = statement<Tick & { nextMs: number }, { name: string }>(`
  UPDATE mpreg.schedule SET due = @nextMs
  WHERE ${IS_DUE}
  RETURNING name`)

export const finishSchedule = statement<Tick, { name: string }>(`
  DELETE FROM mpreg.schedule
  WHERE ${IS_DUE}
  RETURNING name`)

export const countDeliveries = statement<{
  node: string
  queues: number[]
  consumers: string[]
  counts: number[]
  areBrief: boolean[]
}>(`
  INSERT INTO mpreg.served AS s (queue, node, consumer, since, taken, is_brief)
  SELECT number, @node, consumer,
    to_timestamp(floor(extract(epoch FROM now()) / ${PERIOD_SECONDS}) * ${PERIOD_SECONDS}), taken, is_brief
  FROM unnest(@queues::integer[], @consumers::text[], @counts::bigint[], @areBrief::boolean[])
    AS d (queue, consumer, taken, is_brief)
  JOIN mpreg.queue ON number = d.queue
  ON CONFLICT (queue, node, consumer, since) DO UPDATE
  SET taken = s.taken + excluded.taken, is_brief = s.is_brief AND excluded.is_brief`)

export const listConsumers = statement<Bounds & { cluster: string }, PostgresService>(`
  SELECT queue, node, consumer, sum(taken)::bigint AS taken, sum(held)::bigint AS "inFlight",
    bool_and(is_brief) IS TRUE AS "isBrief"
  FROM (
    SELECT s.queue, node, consumer, taken, 0 AS held, is_brief
    FROM mpreg.served s
    JOIN mpreg.queue ON number = s.queue
    WHERE cluster = @cluster
    UNION ALL
    SELECT m.queue, coalesce(node, ''), coalesce(consumers[1], ''), 0, 1, NULL
    FROM mpreg.queue
    CROSS JOIN LATERAL (
      SELECT queue, owner, consumers FROM mpreg.message
      WHERE queue = number AND ${TIMED} AND consumers IS NOT NULL
      OFFSET 0) m
    LEFT JOIN mpreg.owner ON owner.id = m.owner
    WHERE cluster = @cluster
  ) service
  GROUP BY queue, node, consumer
  ORDER BY queue, taken DESC, node, consumer`)

/** It changes with each call of {@link countDeliveries}, and when counts are pruned. */
export const fingerprintOfCounts = statement<{ cluster: string }>(`
  SELECT sum(hashtextextended(s.xmin::text, 0))
  FROM mpreg.served s
  JOIN mpreg.queue ON number = s.queue
  WHERE cluster = @cluster`)

/**
 * Says for how long each queue has at least had no consumer, if it has had one in the last hour.
 */
export const listUnserved = statement<{ cluster: string }, { name: string; seconds: number }>(`
  SELECT name, (extract(epoch FROM now() - max(since)) - ${PERIOD_SECONDS})::float8 AS seconds
  FROM mpreg.served s
  JOIN mpreg.queue ON number = s.queue
  WHERE cluster = @cluster
  GROUP BY name`)

const OLD_DELIVERY_COUNTS = "mpreg.served WHERE since < now() - interval '1 hour'"
const OLD_KEY_RATES = `mpreg.queue q
    JOIN mpreg.key_pace p ON p.queue + 0 = q.number
    WHERE p.paced < now() - interval '1 s'`
const OLD_FINGERPRINTS = 'mpreg.fingerprint WHERE ends <= now()'

/** Whether any of the three pruning statements would find something. */
export const MAY_PRUNE = [OLD_DELIVERY_COUNTS, OLD_KEY_RATES, OLD_FINGERPRINTS]
  .map((rows) => `EXISTS (SELECT FROM ${rows})`)
  .join(' OR ')

export const needsPruning = statement(`SELECT ${MAY_PRUNE}`)

export const pruneDeliveryCounts = statement(`DELETE FROM ${OLD_DELIVERY_COUNTS}`)

export const pruneKeyRates = statement(`
  DELETE FROM mpreg.key_pace
  WHERE (queue, key) IN (
    SELECT p.queue, key
    FROM ${OLD_KEY_RATES}
    LIMIT ${PRUNED_AT_ONCE}
    FOR UPDATE OF p SKIP LOCKED)`)

export const pruneFingerprints = statement(`
  DELETE FROM mpreg.fingerprint
  WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM ${OLD_FINGERPRINTS}
    LIMIT ${PRUNED_AT_ONCE}
    FOR UPDATE SKIP LOCKED))`)
