/** Statements that find messages and dead letters by their tags. */
import { statement } from '../../../../core/storage/postgres/statement.ts'
import type { PostgresWaiting } from '../queue-store-types.ts'
import { DEAD, DELAYED, IN_FLIGHT } from './message-states.ts'

interface Search {
  readonly queue: number
  /** JSON text. */
  readonly tags: string
  readonly max: number
}

const BYTES_MAX = 4 * 2 ** 20
const TAGGED = 'mpreg.tagged_messages(@queue, @tags)'

export const findTaggedLetters = statement<Search, { readonly name: string }>(`
  SELECT name FROM ${TAGGED}
  WHERE ${DEAD}
  ORDER BY died, id
  LIMIT @max`)

export const findTaggedMessages = statement<Search, PostgresWaiting>(`
  SELECT body, attempt AS attempts,
    CASE WHEN ${DELAYED} THEN extract(epoch FROM due)::float8 END AS "readyAt"
  FROM (
    SELECT *, sum(octet_length(body)) OVER (ORDER BY id) - octet_length(body) AS before
    FROM (
      SELECT * FROM (SELECT id FROM ${TAGGED} WHERE NOT ${DEAD} ORDER BY id) found,
        LATERAL (SELECT body, attempt, due, consumers FROM mpreg.message WHERE id = found.id LIMIT 1) m
      WHERE NOT (${IN_FLIGHT})
      ORDER BY id LIMIT @max
    ) first
  ) counted
  WHERE before < ${BYTES_MAX}
  ORDER BY id`)

export interface UnsettledRow {
  readonly id: string
  /** JSON text. */
  readonly tags: string
  readonly order: number
}

export const findUnsettled = statement<Search, UnsettledRow>(`
  SELECT found.name AS id, m.tags::text AS tags, found.id::float8 AS "order"
  FROM (SELECT id, name FROM ${TAGGED} WHERE NOT ${DEAD} ORDER BY id LIMIT @max) found,
    LATERAL (SELECT tags FROM mpreg.message WHERE id = found.id LIMIT 1) m
  ORDER BY found.id`)

export const readOrder = statement<{ queue: number; id: string }, Pick<UnsettledRow, 'order'>>(`
  SELECT id::float8 AS "order" FROM mpreg.message
  WHERE queue = @queue AND name = @id`)
