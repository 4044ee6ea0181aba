/**
 * Runs reading statements in a transaction of the application. Its library may rename columns and
 * convert values in any way, so each statement takes only strings, and returns one JSON text.
 */
import type { Query } from '../../../../core/storage/postgres/query.ts'

/** Runs the parts of a template literal, and resolves with the column `answer` of its one row. */
export type AskTransaction = (parts: string[], values: string[]) => Promise<string | undefined>

/** A statement must cast each parameter that is a list, or a string of another type than `text`. */
export function transactionQuery(ask: AskTransaction): Query {
  return async <Row>(text: string, values: readonly unknown[] = []) => {
    const whole = `SELECT ' ' || json_agg(found)::text AS answer FROM (${text}\n) found`
    const [first = '', ...rest] = whole.split(/\$(\d+)/)
    const parts = [first]
    const texts: string[] = []
    for (let at = 0; at < rest.length; at += 2) {
      const value = values[Number(rest[at]) - 1] ?? null
      if (typeof value === 'string' || Array.isArray(value)) {
        texts.push(typeof value === 'string' ? value : listLiteral(value))
        parts.push(`::text${rest[at + 1]}`)
      } else parts.push(`${parts.pop()}(${value === null ? 'NULL' : Number(value)})${rest[at + 1]}`)
    }
    return JSON.parse((await ask(parts, texts)) ?? '[]') as Row[]
  }
}

/** https://www.postgresql.org/docs/current/arrays.html#ARRAYS-IO */
function listLiteral(texts: readonly string[]): string {
  return `{${texts.map((text) => `"${text.replace(/["\\]/g, '\\$&')}"`).join(',')}}`
}
