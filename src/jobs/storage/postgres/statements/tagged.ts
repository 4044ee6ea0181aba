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

export interface PostgresTagged extends PostgresWaiting {
  readonly isInFlight: boolean
}

const BYTES_MAX = 4 * 2 ** 20
/** `OFFSET 0` keeps the planner from reading the whole queue through another index. */
const TAGGED = `(
    SELECT id, queue, name, body, attempt, due, consumers, died FROM mpreg.message
    WHERE tags @> @tags::jsonb OFFSET 0) m`

export const findTaggedLetters = statement<Search, { readonly name: string }>(`
  SELECT name FROM ${TAGGED}
  WHERE queue = @queue AND ${DEAD}
  ORDER BY died, id
  LIMIT @max`)

export const findTaggedMessages = statement<Search, PostgresTagged>(`
  SELECT body, attempt AS attempts, ${IN_FLIGHT} AS "isInFlight",
    CASE WHEN ${DELAYED} THEN extract(epoch FROM due)::float8 END AS "readyAt"
  FROM (
    SELECT *, sum(octet_length(body)) OVER (ORDER BY id) - octet_length(body) AS before
    FROM (SELECT * FROM ${TAGGED} WHERE queue = @queue AND NOT ${DEAD} ORDER BY id LIMIT @max) first
  ) counted
  WHERE before < ${BYTES_MAX}
  ORDER BY id`)
