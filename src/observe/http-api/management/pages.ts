/**
 * Cursor pagination. A cursor holds the key of the last row returned, so the next page continues
 * from there even if rows were added or removed in between.
 */
import type { ManagementPage } from '../../../core/wire/index.ts'
import { RequestRefusal } from '../errors.ts'
import { type MonitorRequest, queryCount, queryText } from '../route.ts'

/** The descriptions of the query parameters of a paginated route. */
export const PAGE_QUERY = {
  limit: 'Maximum number of rows; default 100',
  cursor: 'The next_cursor of the previous page',
} as const

const LIMIT = 100
export const LIMIT_MAX = 1_000

/**
 * Returns the requested page of `rows`.
 * @param keyOf Returns a row's sort key. The rows must be in ascending order of this key.
 * @throws {RequestRefusal} With status 400 if `limit` or `cursor` is invalid.
 */
export function pageOf<T>(
  request: Pick<MonitorRequest, 'query'>,
  rows: readonly T[],
  keyOf: (row: T) => string,
  limitMax = LIMIT_MAX,
): { readonly rows: readonly T[]; readonly page: ManagementPage } {
  const { after, limit } = askedPage(request, limitMax)
  const start = after === '' ? 0 : firstAfter(rows, keyOf, after)
  const shown = start === 0 && rows.length <= limit ? rows : rows.slice(start, start + limit)
  const last = shown.at(-1)
  const isLast = last === undefined || start + shown.length >= rows.length
  return { rows: shown, page: pageAfter(limit, rows.length, isLast ? null : keyOf(last)) }
}

/**
 * Parses the pagination parameters, for routes whose data source selects the rows itself.
 * @returns The limit, and in `after` the key of the last row of the previous page. `after` is empty
 *   for the first page.
 * @throws {RequestRefusal} With status 400 if `limit` or `cursor` is invalid.
 */
export function askedPage(
  request: Pick<MonitorRequest, 'query'>,
  limitMax: number,
): { readonly limit: number; readonly after: string } {
  const cursor = queryText(request, 'cursor')
  return {
    limit: queryCount(request, 'limit', LIMIT, limitMax),
    after: cursor === undefined ? '' : keyIn(cursor),
  }
}

/**
 * Builds the pagination metadata of a response.
 * @param next The key of the last row returned, or null if there are no more rows.
 */
export function pageAfter(limit: number, total: number, next: string | null): ManagementPage {
  return { limit, next_cursor: next && Buffer.from(next).toString('base64url'), total }
}

/** Returns a key that sorts rows from newest to oldest. */
export function latestFirst(at: number, id: string): string {
  return `${String(TIME_MAX_MS - Math.round(at * 1000)).padStart(TIME_DIGITS, '0')} ${id}`
}

const TIME_DIGITS = 15
const TIME_MAX_MS = 10 ** TIME_DIGITS - 1

function firstAfter<T>(rows: readonly T[], keyOf: (row: T) => string, key: string): number {
  const found = rows.findIndex((row) => keyOf(row) > key)
  return found < 0 ? rows.length : found
}

function keyIn(cursor: string): string {
  if (!/^[\w-]{1,4000}$/.test(cursor))
    throw new RequestRefusal(400, 'cursor must be the next_cursor of a page')
  return Buffer.from(cursor, 'base64url').toString()
}
