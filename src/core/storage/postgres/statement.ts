/** SQL statements with named parameters. */
import type { Query } from './query.ts'

/** Runs the statement. A parameter that is undefined is sent as NULL. */
export type Statement<Parameters, Row> = (query: Query, parameters: Parameters) => Promise<Row[]>

/** Comments and quoted text are matched too, so that an `@` inside them is left alone. */
const TOKENS = /--.*|'[^']*'|"[^"]*"|@([A-Za-z]\w*)/g

/**
 * Declares a statement whose parameters are written as `@name`.
 *
 * ```ts
 * const pauseQueue = statement<{ queue: number }, { name: string }>(`
 *   UPDATE mpreg.queue SET paused = true
 *   WHERE number = @queue
 *   RETURNING name`)
 * const [paused] = await pauseQueue(query, { queue: 7 })
 * ```
 */
export function statement<Parameters extends object = object, Row = unknown>(
  sql: string,
): Statement<Parameters, Row> {
  // A process runs few of the statements that it declares, so each is converted on first use.
  let converted: { readonly text: string; readonly names: readonly string[] } | undefined
  return (query, parameters) => {
    converted ??= numbered(sql)
    return query<Row>(
      converted.text,
      converted.names.map((name) => parameters[name as keyof Parameters] ?? null),
    )
  }
}

function numbered(sql: string): { text: string; names: string[] } {
  const names: string[] = []
  const text = sql.trim().replace(TOKENS, (token, name: string | undefined) => {
    if (name === undefined) return token
    if (!names.includes(name)) names.push(name)
    return `$${names.indexOf(name) + 1}`
  })
  return { text, names }
}
