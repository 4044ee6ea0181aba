/**
 * The objects that the option `transaction` accepts, and how each of them runs a statement. The
 * transactions of libraries are recognised by their members, so that none of them is imported.
 */

/**
 * A PostgreSQL connection on which the application has begun a transaction: a `pg` client, or
 * anything with the same interface. A connection pool does not qualify.
 */
export interface SqlTransaction {
  /** Runs a statement. Resolves with `{ rows }`, or with the rows themselves. */
  query(text: string, values: string[]): PromiseLike<unknown>
}

/**
 * An adapter for the transaction of any library. Libraries have different placeholders, but each
 * can run a statement that is given as the parts of a template literal.
 */
export interface SqlTemplateTransaction {
  /** Runs a statement. Resolves with `{ rows }`, or with the rows themselves. */
  sql(parts: TemplateStringsArray, ...values: string[]): PromiseLike<unknown>
}

/** What Drizzle, Kysely, Prisma, Postgres.js or Knex gives to the callback of a transaction. */
export type LibraryTransaction =
  | { readonly execute: Method; readonly rollback: Method }
  | { readonly executeQuery: Method; readonly isTransaction: true }
  | { readonly $queryRawUnsafe: Method }
  | { readonly unsafe: Method; readonly savepoint: Method }
  | { readonly raw: Method; readonly savepoint: Method }

type Method = (...args: never[]) => unknown

export type Transaction = SqlTransaction | SqlTemplateTransaction | LibraryTransaction

export type RunStatement = (parts: readonly string[], values: string[]) => PromiseLike<unknown>

type Member =
  | 'query'
  | 'sql'
  | 'execute'
  | 'rollback'
  | 'executeQuery'
  | '$queryRawUnsafe'
  | '$connect'
  | 'unsafe'
  | 'savepoint'
  | 'raw'
type Members = Readonly<Record<Member, (...args: unknown[]) => PromiseLike<unknown>>> & {
  readonly isTransaction?: unknown
}

/**
 * Returns undefined for anything else than a transaction, and for the pools of the known libraries.
 * A pool behind an adapter is found out when it runs the statements.
 */
export function runnerOf(given: unknown): RunStatement | undefined {
  const it: Members = Object(given)
  const has = (member: Member): boolean => typeof it[member] === 'function'
  if ('idleCount' in it) return undefined
  if (has('query')) return (parts, values) => it.query(textOf(parts), values)
  if (has('sql'))
    return (parts, values) => it.sql(Object.assign([...parts], { raw: parts }), ...values)
  if (has('execute') && has('rollback'))
    return (parts, values) => it.execute(forDrizzle(textOf(parts), values))
  if (has('executeQuery') && it.isTransaction === true)
    return (parts, values) => it.executeQuery(forKysely(textOf(parts), values))
  if (has('$queryRawUnsafe') && !has('$connect'))
    return (parts, values) => it.$queryRawUnsafe(textOf(parts), ...values)
  // Postgres.js prepares the statements of its template tag, which not every pooler supports.
  if (has('unsafe') && has('savepoint')) return (parts, values) => it.unsafe(textOf(parts), values)
  if (has('raw') && has('savepoint')) return (parts, values) => it.raw(parts.join('?'), values)
  return undefined
}

function textOf(parts: readonly string[]): string {
  return parts.reduce((text, part, index) => `${text}$${index}${part}`)
}

/** Drizzle asks an `SQLWrapper` for its `SQL`, and that for the text and the parameters. */
function forDrizzle(sql: string, params: string[]): object {
  return { getSQL: () => ({ toQuery: () => ({ sql, params }) }) }
}

/** This is the shape of Kysely's `CompiledQuery.raw`. */
function forKysely(sql: string, parameters: string[]): object {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] }
  return { sql, parameters, query, queryId: { queryId: 'mpreg' } }
}
