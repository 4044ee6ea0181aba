/** Replaces the stored values of a running job, when it moves to another encryption key. */
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import type { JobPart } from '../job-table.ts'
import { isClaimed } from './functions/fragments.ts'

interface Claimed {
  readonly queue: number
  readonly id: string
  readonly consumer: string
  readonly attempt: number
  readonly token?: string | undefined
}

type Replacing = Claimed & { readonly olds: readonly string[]; readonly news: readonly string[] }

const IS_CLAIMED = `m.queue = @queue AND m.name = @id
    AND ${isClaimed('@consumer::text', '@attempt::integer', '@token::text')}`
/** The lock keeps the delivery from ending, and so the signals from being numbered again. */
const IS_HELD = `(SELECT true FROM mpreg.message m WHERE ${IS_CLAIMED} FOR KEY SHARE)`

const readBody = statement<Claimed, { body: string }>(`
  SELECT body FROM mpreg.message m
  WHERE ${IS_CLAIMED}`)

const replaceBody = statement<Claimed & { body: string }>(`
  UPDATE mpreg.message m SET body = @body
  WHERE ${IS_CLAIMED}`)

const replaceParts = statement<Claimed & { names: string[]; values: string[] }>(`
  UPDATE mpreg.job_part p SET value = given.value
  FROM unnest(@names::text[], @values::text[]) AS given (name, value)
  WHERE p.queue = @queue AND p.job = @id AND p.name = given.name AND ${IS_HELD}`)

const replaceProgress = statement<Replacing>(`
  UPDATE mpreg.job SET progress = ARRAY(
    SELECT coalesce((@news::text[])[array_position(@olds::text[], note)], note)
    FROM unnest(progress) WITH ORDINALITY AS notes (note, place) ORDER BY place)
  WHERE queue = @queue AND name = @id AND ${IS_HELD}`)

/** The methods change nothing once the delivery is over. */
export class JobRewrites {
  readonly #query: Query

  constructor(query: Query) {
    this.#query = query
  }

  async body(claim: Claimed, change: (body: string) => string): Promise<void> {
    const [found] = await readBody(this.#query, claim)
    if (found !== undefined) await replaceBody(this.#query, { ...claim, body: change(found.body) })
  }

  async values(
    claim: Claimed,
    parts: readonly JobPart[],
    progress: ReadonlyMap<string, string>,
  ): Promise<void> {
    const [names, values] = [parts.map(({ name }) => name), parts.map(({ value }) => value)]
    if (parts.length > 0) await replaceParts(this.#query, { ...claim, names, values })
    const [olds, news] = [[...progress.keys()], [...progress.values()]]
    if (progress.size > 0) await replaceProgress(this.#query, { ...claim, olds, news })
  }
}
