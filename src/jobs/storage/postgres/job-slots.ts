/** The statements about the slots of runs. Their functions are in `functions/slots.ts`. */

import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { storableText } from '../../../core/storage/postgres/storable-text.ts'
import type { Lender } from '../../wire/index.ts'
import { HAS_TICKET } from './functions/fragments.ts'
import { IS_INSTANCE, type OneInstance } from './job-statements.ts'

/**
 * A subquery for the open jobs of a queue in these stages, through `job_slot_line`. It probes the
 * stages one by one, because the planner may turn an IN list into a filter over the whole queue.
 */
export const inSlotStages = (queue: string, stages: string, key = 'IS NOT NULL'): string => `(
    SELECT ticket.* FROM unnest(ARRAY[${stages}]) stage, LATERAL (
      SELECT name, slot_order FROM mpreg.job
      WHERE queue * 1 = ${queue} AND slot_stage = stage AND slot_key ${key} AND ${HAS_TICKET}
      OFFSET 0) ticket) tickets`

export const WAITING_STAGES = "'delayed', 'waiting'"

const inStage = (stage: string, key: string) =>
  `mpreg.job WHERE queue * 1 = @queue AND slot_stage = '${stage}' AND ${key} AND ${HAS_TICKET}`

const advanceSlots = statement<{ queue: number; max: number }, { begun: number; ids: string }>(`
  SELECT begun, to_json(superseded)::text AS ids FROM mpreg.advance_slots(@queue, @max)`)

/** The job then resumes like one whose sleep is over. */
const admitJob = statement<{ queue: number; id: string }>(`
  UPDATE mpreg.job SET slot_stage = 'begun', wake = greatest(slot_due, now()), slot_due = NULL
  WHERE queue = @queue AND name = @id AND slot_rivals IS NULL
    AND CASE WHEN slot_stage IN (${WAITING_STAGES}) THEN state = 'suspended' END`)

const lendSlots = statement<{ queue: number; id: string; relay: string; lenders: string }>(`
  SELECT mpreg.lend_slots(@queue, @id, @relay, @lenders::jsonb)::text`)

const expediteJob = statement<{ queue: number; id: string }>(`
  SELECT mpreg.expedite_job(@queue, @id)::text`)

/** The count makes the statement lock the message before its job, as all statements do. */
const expediteInstance = statement<{ queue: number; id: string } & OneInstance>(`
  WITH message AS MATERIALIZED (SELECT FROM mpreg.message WHERE queue = @queue AND name = @id FOR UPDATE),
  locked AS MATERIALIZED (
    SELECT FROM mpreg.job
    WHERE (SELECT count(*) FROM message) >= 0 AND queue = @queue AND name = @id AND ${IS_INSTANCE}
    FOR NO KEY UPDATE)
  SELECT mpreg.expedite_job(@queue, @id)::text FROM locked`)

const rivals = (queue: string, key: string) =>
  `mpreg.job WHERE queue * 1 = ${queue} AND slot_rivals = ${key} AND ${HAS_TICKET}`

interface Line {
  readonly held: number
  readonly hasRival: boolean
}

/** Each key is counted once. */
const readLines = statement<
  { queue: number; keys: string[]; rivals: string[]; max: number },
  Line
>(`
  WITH line AS MATERIALIZED (
    SELECT jsonb_object_agg(fair_key, (
      SELECT count(*) FROM (SELECT FROM ${inSlotStages('@queue', WAITING_STAGES, '= fair_key')} LIMIT @max) first
    )) AS lengths
    FROM (SELECT DISTINCT unnest(@keys::text[]) AS fair_key) keys)
  SELECT (lengths->>fair_key)::integer AS held,
    fair_key IS NOT DISTINCT FROM (
      SELECT slot_key
      FROM ${rivals('@queue', 'rivals')}
      ORDER BY slot_order DESC LIMIT 1) AS "hasRival"
  FROM line, unnest(@keys::text[], @rivals::text[]) WITH ORDINALITY AS claim (fair_key, rivals, place)
  ORDER BY place`)

const firstNames = (jobs: string) => `(
    SELECT json_agg(name)::text FROM (SELECT name FROM ${jobs} ORDER BY slot_order LIMIT @max) first)`

const readSlotWait = statement<
  { queue: number; id: string; max: number },
  { rivals: string | null; holders: string | null; dueMs: number | null }
>(`
  SELECT
    ${firstNames(`${rivals('j.queue', 'j.slot_rivals')} AND name <> j.name`)} AS rivals,
    ${firstNames(`${inSlotStages('j.queue', "'begun', 'cancelling'", '= j.slot_key')}
      WHERE j.slot_key <> '' AND j.slot_stage <> 'delayed' AND name <> j.name`)} AS holders,
    CASE WHEN slot_stage = 'delayed' THEN 1000 * date_part('epoch', slot_due) END AS "dueMs"
  FROM mpreg.job j
  WHERE queue = @queue AND name = @id AND ended IS NULL
    AND (slot_stage IN (${WAITING_STAGES}) OR slot_depth < 0 AND envelope->>'turn' = 'returning')`)

/** A row in `slot_change` means that `advance_slots` has yet to look at the run's key. */
const readBlockers = statement<{ queue: number; id: string }, { ids: string | null }>(`
  SELECT CASE
    WHEN rival.ids IS NOT NULL THEN CASE WHEN rival.are_cancelling THEN rival.ids END
    WHEN j.slot_key <> '' THEN (
      SELECT json_agg(name ORDER BY name)::text
      FROM ${inSlotStages('j.queue', "'begun', 'cancelling'", '= j.slot_key')})
    END AS ids
  FROM mpreg.job j, LATERAL (
    SELECT json_agg(name ORDER BY name)::text AS ids,
      bool_and(slot_stage = 'cancelling') AS are_cancelling
    FROM ${rivals('j.queue', 'j.slot_rivals')} AND name <> j.name) rival
  WHERE j.queue = @queue AND j.name = @id AND j.state = 'suspended' AND j.slot_stage = 'waiting'
    AND NOT EXISTS (
      SELECT FROM mpreg.slot_change change WHERE change.queue = @queue
        AND (change.key IS NULL OR change.key = j.slot_key OR change.rivals = j.slot_rivals))`)

const WAITS_FOR_JOB =
  "state = 'suspended' AND wake IS NULL AND (envelope->'wait'->'isForJob')::boolean"

const lastWaitingKey = (key: string) => `(
      SELECT slot_key FROM ${inStage('waiting', key)} ORDER BY slot_key DESC LIMIT 1)`

/**
 * It skips from key to key. That goes downwards, so that keys which increase over time cannot keep
 * a pass from ending. A deadlock has all holders of a key, so one of them is enough.
 */
const readSuspects = statement<
  { queue: number; before: string | null; max: number },
  { ids: string; nextKey: string | null }
>(`
  WITH RECURSIVE line (fair_key, place) AS (
    SELECT CASE WHEN @before::text IS NULL THEN ${lastWaitingKey("slot_key >= ''")}
      ELSE ${lastWaitingKey('slot_key < @before')} END, 1
    UNION ALL
    SELECT ${lastWaitingKey('slot_key < line.fair_key')}, place + 1
    FROM line WHERE fair_key IS NOT NULL AND place < @max)
  SELECT
    to_json(ARRAY(
      SELECT name FROM line, LATERAL (
        SELECT * FROM ${inStage('begun', 'slot_key = line.fair_key')} ORDER BY slot_order LIMIT 1) holder
      WHERE fair_key <> '' AND ${WAITS_FOR_JOB}
      UNION ALL
      SELECT name FROM (
        SELECT * FROM ${inStage('cancelling', "slot_key >= ''")} ORDER BY random() LIMIT @max) cancelling
      WHERE ${WAITS_FOR_JOB}))::text AS ids,
    (SELECT fair_key FROM line WHERE place = @max) AS "nextKey"`)

/** It begins with the lenders that have a held child, because most slots have none. */
const readIdleBorrowers = statement<{ queue: number; max: number }, { name: string }>(`
  SELECT DISTINCT holder.name
  FROM (SELECT lender FROM mpreg.slot_loan WHERE queue + 0 = @queue GROUP BY lender ORDER BY random() LIMIT @max) loan,
    LATERAL (SELECT * FROM mpreg.job WHERE queue = @queue AND name = loan.lender LIMIT 1) lending,
    LATERAL (
      SELECT name, state, slot_depth, envelope->>'turn' AS turn, max(slot_depth) OVER () AS top_depth
      FROM ${inStage('begun', 'slot_key = lending.slot_key')}
        AND coalesce(slot_id, name) = coalesce(lending.slot_id, lending.name)) holder
  WHERE holder.name <> loan.lender AND holder.state = 'suspended' AND abs(holder.slot_depth) >= top_depth
    AND (holder.slot_depth > 0 OR holder.slot_depth < 0 AND turn = 'resting')
  LIMIT @max`)

const yieldSlot = statement<{ queue: number; id: string }>(`
  SELECT mpreg.yield_slot(@queue, @id)::text`)

/** It makes one pass over the waiting runs of the queue. `slot_order` is in Unix microseconds. */
const readLongLines = statement<
  { queue: number; latelyMs: number; max: number },
  { key: string; count: number; head: string }
>(`
  SELECT fair_key AS key, length AS count,
    (SELECT name FROM ${inStage('waiting', 'slot_key = line.fair_key')} ORDER BY slot_order LIMIT 1) AS head
  FROM (
    SELECT slot_key AS fair_key, count(*)::integer AS length
    FROM ${inStage('waiting', "slot_key > ''")}
    GROUP BY slot_key HAVING count(*) > 1
    ORDER BY max(slot_order) < 1000 * (1000 * date_part('epoch', now()) - @latelyMs), min(slot_order)
    LIMIT @max) line`)

export class PostgresJobSlots {
  readonly #query: Query

  constructor(query: Query) {
    this.#query = query
  }

  async advance(queue: number, max: number): Promise<{ begun: number; superseded: string[] }> {
    const [row] = await advanceSlots(this.#query, { queue, max })
    return { begun: row?.begun ?? 0, superseded: JSON.parse(row?.ids ?? '[]') }
  }

  async admit(queue: number, id: string): Promise<void> {
    await admitJob(this.#query, { queue, id })
  }

  async lend(queue: number, id: string, relay: string, all: readonly Lender[]): Promise<void> {
    const lenders = JSON.stringify(
      all.map((one) => ({ ...one, fair_key: storableText(one.fair_key) })),
    )
    await lendSlots(this.#query, { queue, id, relay, lenders })
  }

  async expedite(queue: number, id: string, beganMs?: number): Promise<void> {
    if (beganMs === undefined) await expediteJob(this.#query, { queue, id })
    else await expediteInstance(this.#query, { queue, id, beganMs })
  }

  /** Returns the line of each new run. It counts at most `max` held runs for each. */
  async linesOf(
    queue: number,
    runs: readonly { fairKey: string; rivals: string | undefined }[],
    max: number,
  ): Promise<Line[]> {
    if (runs.length === 0) return []
    const all = (name: keyof (typeof runs)[0]) => runs.map((run) => storableText(run[name] ?? ''))
    return readLines(this.#query, {
      queue,
      keys: all('fairKey'),
      rivals: all('rivals'),
      max,
    })
  }

  async blockersOf(queue: number, id: string): Promise<string[]> {
    const [row] = await readBlockers(this.#query, { queue, id })
    return JSON.parse(row?.ids ?? '[]')
  }

  /** @returns With `nextKey`, the `before` of the next page. */
  async suspects(
    queue: number,
    before: string | null,
    max: number,
  ): Promise<{ ids: string[]; nextKey: string | null }> {
    const [row] = await readSuspects(this.#query, { queue, before, max })
    return { ids: JSON.parse(row?.ids ?? '[]'), nextKey: row?.nextKey ?? null }
  }

  async idleBorrowers(queue: number, max: number): Promise<string[]> {
    return (await readIdleBorrowers(this.#query, { queue, max })).map(({ name }) => name)
  }

  async yieldSlot(queue: number, id: string): Promise<void> {
    await yieldSlot(this.#query, { queue, id })
  }

  async longLines(queue: number, latelyMs: number, max: number) {
    return readLongLines(this.#query, { queue, latelyMs, max })
  }

  async slotWaitOf(queue: number, id: string, max: number) {
    const [row] = await readSlotWait(this.#query, { queue, id, max })
    if (row === undefined) return undefined
    const holders: string[] = JSON.parse(row.rivals ?? row.holders ?? '[]')
    return { holders, hasRivals: row.rivals !== null, dueMs: row.dueMs }
  }
}
