/**
 * Reads discovery queries from clients. A query is one optional object with loosely typed fields.
 * Scopes are validated, a scalar counts as a list with one element, and a page is selected by a
 * token that holds an offset and a limit.
 */

import { MpregError } from '../errors.ts'
import { SCOPES, type Scope } from '../fabric/catalog.ts'

export type QueryFields = Readonly<Record<string, unknown>>

/**
 * Thrown for an invalid field in a query. It is reported as a failed execution, under the name
 * `ValueError` that such failures have on the wire.
 */
export class QueryError extends MpregError {
  override readonly name = 'ValueError'
  readonly code = 'invalid_query'
}

/**
 * Reads the scope of a query. Returns undefined if none is given.
 * @throws {QueryError} If the scope is unknown. The message is `Unsupported discovery scope: x`.
 */
export function queryScope(value: unknown): Scope | undefined {
  const word = queryText(value).trim().toLowerCase()
  if (word === '') return undefined
  const scope = scopeNamed(word)
  if (scope === undefined) throw new QueryError(`Unsupported discovery scope: ${word}`)
  return scope
}

/** Looks up a scope by name, ignoring case. `cluster` is another name for `zone`. */
export function scopeNamed(text: string): Scope | undefined {
  const word = text.toLowerCase()
  return SCOPES.find((known) => known === (word === 'cluster' ? 'zone' : word))
}

/** Returns the rank of a scope, from 0 for `local` to 3 for `global`. */
export function scopeRank(scope: string): number {
  return SCOPES.indexOf(scope as Scope)
}

export function queryText(value: unknown): string {
  return value === undefined || value === null ? '' : String(value)
}

/**
 * The length of names is limited because they are stored in audit logs and in per-viewer counters.
 */
const NAME_CHARACTERS_MAX = 512

/**
 * Reads a name that will be stored.
 * @throws {QueryError} If the name is too long.
 */
export function queryName(request: QueryFields, field: string): string {
  const name = queryText(request[field])
  if (name.length <= NAME_CHARACTERS_MAX) return name
  throw new QueryError(`${field} has ${name.length} characters, more than ${NAME_CHARACTERS_MAX}`)
}

export function queryList(value: unknown): string[] {
  if (value === undefined || value === null || value === '') return []
  return (Array.isArray(value) ? value : [value]).map(String)
}

/**
 * Reads a boolean field. Returns undefined if it is not given.
 * @throws {QueryError} If the value is neither true nor false.
 */
export function queryFlag(request: QueryFields, field: string): boolean | undefined {
  const value = request[field]
  if (value === undefined || value === null) return undefined
  const word = String(value).trim().toLowerCase()
  if (word === 'true' || word === '1') return true
  if (word === 'false' || word === '0') return false
  throw new QueryError(`${field} must be true or false, not ${word}`)
}

const PAGE_LIMIT_DEFAULT = 200
const PAGE_LIMIT_MAX = 2000

export interface Page<T> {
  readonly items: readonly T[]
  /** The token for the next page. It is absent on the last page. */
  readonly next_page_token?: string
}

/**
 * Returns one page of a list. An explicit `limit` overrides the limit in the page token. An invalid
 * token selects the first page.
 */
export function pageOf<T>(list: readonly T[], request: QueryFields): Page<T> {
  const token = /^(\d+):(\d+)$/.exec(queryText(request.page_token).trim())
  const [, offset = 0, kept = PAGE_LIMIT_DEFAULT] = token?.map(Number) ?? []
  const asked = queryText(request.limit) === '' ? Number.NaN : Number(request.limit)
  const wanted = Number.isFinite(asked) ? Math.trunc(asked) : kept
  const limit = Math.min(PAGE_LIMIT_MAX, Math.max(1, wanted))
  const items = list.slice(offset, offset + limit)
  return offset + limit < list.length
    ? { items, next_page_token: `${offset + limit}:${limit}` }
    : { items }
}
