/**
 * Lists in pages. A cursor names the key of the last row shown, so that the next page goes on from
 * there, whatever has come or gone since.
 */
import type { ManagementPage } from '../../wire/index.ts'
import { RequestRefusal } from '../errors.ts'
import { type MonitorRequest, queryCount, queryText } from '../route.ts'

/** For the query parameters of a route that answers a list. */
export const PAGE_QUERY = {
  limit: 'Largest number of rows; without it 100',
  cursor: 'The next_cursor of the page before',
} as const

const LIMIT = 100
export const LIMIT_MAX = 1_000

/**
 * @param keyOf by which the rows are in order, ascending
 * @throws RequestRefusal 400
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
 * For rows that are chosen where they are.
 * @returns `after`: the key of the last one shown; empty: from the first on.
 * @throws RequestRefusal 400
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

/** @param next the key of the last one shown; null: there are no more */
export function pageAfter(limit: number, total: number, next: string | null): ManagementPage {
  return { limit, next_cursor: next && Buffer.from(next).toString('base64url'), total }
}

/** A key for rows of which the latest come first. */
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
