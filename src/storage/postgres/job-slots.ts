/** The statements about the slots of runs. Migration 90 defines their columns and functions. */
import type { Query } from './query.ts'
import { statement } from './statement.ts'
import { storableText } from './storable-text.ts'

/** Matches the open jobs of a queue that are in one of these stages, through `job_slot_line`. */
export const inSlotStages = (queue: string, stages: string): string =>
  `queue * 1 = ${queue} AND slot_stage IN (${stages}) AND slot_key IS NOT NULL AND ${HAS_TICKET}`

const HAS_TICKET = "CASE WHEN slot_stage IS NOT NULL THEN state IN ('queued', 'suspended') END"
export const HELD = "'delayed', 'waiting'"

const advanceSlots = statement<{ queue: number; max: number }, { begun: number; ids: string }>(`
  SELECT begun, to_json(superseded)::text AS ids FROM mpreg.advance_slots(@queue, @max)`)

const expediteJob = statement<{ queue: number; id: string }>(`
  SELECT mpreg.expedite_job(@queue, @id)::text`)

const countHeld = statement<{ queue: number; key: string; max: number }, { held: number }>(`
  SELECT count(*) AS held FROM (
    SELECT FROM mpreg.job WHERE ${inSlotStages('@queue', HELD)} AND slot_key = @key LIMIT @max) held`)

const firstNames = (condition: string) => `(
    SELECT json_agg(name)::text FROM (
      SELECT name FROM mpreg.job WHERE ${condition} ORDER BY slot_order LIMIT @max) first)`

const readHolders = statement<{ queue: number; id: string; max: number }, { ids: string }>(`
  SELECT coalesce(
    ${firstNames(`queue * 1 = j.queue AND slot_rivals = j.slot_rivals AND name <> j.name AND ${HAS_TICKET}`)},
    ${firstNames(`${inSlotStages('j.queue', "'begun', 'cancelling'")}
        AND slot_key = nullif(j.slot_key, '') AND j.slot_stage = 'waiting'`)},
    '[]') AS ids
  FROM mpreg.job j
  WHERE queue = @queue AND name = @id AND ended IS NULL AND slot_stage IN (${HELD})`)

export class PostgresJobSlots {
  readonly #query: Query

  constructor(query: Query) {
    this.#query = query
  }

  async advance(queue: number, max: number): Promise<{ begun: number; superseded: string[] }> {
    const [row] = await advanceSlots(this.#query, { queue, max })
    return { begun: row?.begun ?? 0, superseded: JSON.parse(row?.ids ?? '[]') }
  }

  async expedite(queue: number, id: string): Promise<void> {
    await expediteJob(this.#query, { queue, id })
  }

  async countHeld(queue: number, key: string, max: number): Promise<number> {
    return (await countHeld(this.#query, { queue, key: storableText(key), max }))[0]?.held ?? 0
  }

  async holdersFor(queue: number, id: string, max: number): Promise<string[] | undefined> {
    const [row] = await readHolders(this.#query, { queue, id, max })
    return row && JSON.parse(row.ids)
  }
}
