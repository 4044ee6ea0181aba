/** The calls of `startOrSignal` that transactions have left in the outbox of signals. */
import type { Cancel } from '../../../core/base/index.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import type { Tags } from '../../wire/index.ts'
import { IS_START } from './functions/fragments.ts'
import { isBehindStart } from './functions/signals.ts'

interface OneRun {
  readonly queue: number
  readonly id: string
}

export interface PendingStart {
  readonly place: string
  /** The row that `queue_job_prepare_start` has made, as JSON text. */
  readonly row: string
  readonly sentMs: number
}

export const deliverSignals = statement<OneRun>(`
  SELECT mpreg.deliver_signals_of(@queue, @id)::text`)

const readFirst = statement<OneRun, PendingStart>(`
  SELECT id::text AS place, prepared::text AS row, 1000 * (prepared->>'at')::float8 AS "sentMs"
  FROM mpreg.pending_signal WHERE queue = @queue AND job = @id AND ${IS_START} ORDER BY id LIMIT 1`)

const readOrder = statement<OneRun & { key: string }, { isBehind: boolean | null }>(`
  SELECT ${isBehindStart('@queue', '@id', '@key::text')} AS "isBehind"`)

const deleteOne = statement<OneRun & { place: string }>(`
  DELETE FROM mpreg.pending_signal WHERE queue = @queue AND job = @id AND id = @place::bigint`)

/** The plain signals behind such a start were meant for its run. */
const deleteTagged = statement<{ queue: number; tags: string; untilMs: number }>(`
  DELETE FROM mpreg.pending_signal p
  WHERE queue = @queue AND 1000 * (prepared->>'at')::float8 <= @untilMs::float8 AND @tags::jsonb <@ (
    SELECT (prepared->>'tags')::jsonb FROM mpreg.pending_signal
    WHERE queue = p.queue AND job = p.job AND id <= p.id AND ${IS_START} ORDER BY id DESC LIMIT 1)`)

export class PostgresPendingStarts {
  readonly #query: Query
  readonly #listeners = new Map<number, (id: string) => void>()

  constructor(query: Query) {
    this.#query = query
  }

  async deliver(queue: number, id: string): Promise<void> {
    await deliverSignals(this.#query, { queue, id })
  }

  async first(queue: number, id: string): Promise<PendingStart | undefined> {
    return (await readFirst(this.#query, { queue, id }))[0]
  }

  async isBehind(queue: number, id: string, key: string): Promise<boolean> {
    return (await readOrder(this.#query, { queue, id, key }))[0]?.isBehind === true
  }

  async drop(queue: number, id: string, place: string): Promise<void> {
    await deleteOne(this.#query, { queue, id, place })
  }

  async dropTagged(queue: number, tags: Tags, untilMs: number): Promise<void> {
    await deleteTagged(this.#query, { queue, tags: JSON.stringify(tags), untilMs })
  }

  /** Calls the listener with each id for which a poll finds a start. */
  follow(queue: number, listener: (id: string) => void): Cancel {
    this.#listeners.set(queue, listener)
    return () => void (this.#listeners.get(queue) === listener && this.#listeners.delete(queue))
  }

  found(queue: number, id: string): void {
    this.#listeners.get(queue)?.(id)
  }
}
