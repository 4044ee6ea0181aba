/**
 * Copies the rows of a damaged table that can be read. SQLite stops at a damaged page, so the table
 * is read from both ends. For the rows between, an index says which there are, and each is read by
 * itself.
 */
import type { DatabaseSync, SQLInputValue } from 'node:sqlite'
import { CONSTRAINT, CORRUPT, IOERR, primaryCode } from './sqlite-error.ts'

export type Row = readonly SQLInputValue[]

export interface Unreadable {
  /** What the index has of each row that can not be read. */
  readonly rows: readonly Row[]
  /** False: there may be more, because the index is damaged too, or there is none. */
  readonly isAll: boolean
  /**
   * Keys of the last row before the damage and of the first one after it; undefined: there is none.
   */
  readonly after: Row | undefined
  readonly before: Row | undefined
}

export interface DamagedTable {
  readonly name: string
  /** That has all rows. */
  readonly index?: string
  /** Columns of the index that say what a row was. */
  readonly known?: string
}

/**
 * @param source the damaged database
 * @param target has the same table
 * @returns undefined: all of it was copied
 */
export function copyReadable(
  source: DatabaseSync,
  target: DatabaseSync,
  { index, known = 'rowid', name: table }: DamagedTable,
): Unreadable | undefined {
  const columns = target
    .prepare('SELECT name, pk FROM pragma_table_info(?) ORDER BY pk')
    .all(table) as { name: string; pk: number }[]
  const names = columns.map(({ name }) => name)
  const { wr } = target
    .prepare("SELECT wr FROM pragma_table_list WHERE schema = 'main' AND name = ?")
    .get(table) as { wr: number }
  // Without a row id, the primary key is the order of the table.
  const keys = wr === 1 ? columns.filter(({ pk }) => pk > 0).map(({ name }) => name) : ['rowid']
  const insert = target.prepare(
    `INSERT OR REPLACE INTO ${table} (${names}) VALUES (${names.map(() => '?')})`,
  )
  const select = `SELECT ${[...keys, ...names]} FROM ${table} NOT INDEXED`

  let hasNonsense = false
  function add(row: Row): void {
    try {
      insert.run(...row)
    } catch (error) {
      // Bytes changed in a way that SQLite reads, as a text where a number has to be.
      if (primaryCode(error) !== CONSTRAINT) throw error
      hasNonsense = true
    }
  }

  /**
   * @returns the key of the last row that can be read, and whether it is the last one of the table
   */
  function copy(sql: string, ...values: Row): { readonly last: Row | undefined; isAll: boolean } {
    let last: Row | undefined
    const isAll = readRows(source, sql, values, (row) => {
      add(row.slice(keys.length))
      last = row.slice(0, keys.length)
    })
    return { last, isAll }
  }

  const up = copy(`${select} ORDER BY ${keys}`)
  if (up.isAll && !hasNonsense) return undefined
  const down = copy(`${select} ORDER BY ${keys.map((key) => `${key} DESC`)}`)
  const missing: Row[] = []
  let isAll = false
  const isCopied = target.prepare(`SELECT 1 FROM ${table} WHERE ${keys[0]} = ?`)
  if (index !== undefined) {
    isAll = readRows(
      source,
      `SELECT rowid, ${known} FROM ${table} INDEXED BY ${index}`,
      [],
      (row) => {
        if (isCopied.get(row[0] as bigint) === undefined) missing.push(row)
      },
    )
  }
  const rows = missing
    .filter(([id]) => {
      copy(`${select} WHERE rowid = ?`, id as bigint)
      return isCopied.get(id as bigint) === undefined
    })
    .map(([, ...of]) => of)
  return { rows, isAll, after: up.last, before: down.last }
}

/** @returns false when it ended at a damaged page */
function readRows(
  db: DatabaseSync,
  sql: string,
  values: Row,
  take: (row: SQLInputValue[]) => void,
): boolean {
  const iterator = rowsOf(db, sql, values)
  for (;;) {
    let next: IteratorResult<SQLInputValue[]> | undefined
    try {
      next = iterator?.next()
    } catch (error) {
      if (isUnreadable(error)) return false
      throw error
    }
    if (next === undefined || next.done === true) return next !== undefined
    take(next.value)
  }
}

function rowsOf(db: DatabaseSync, sql: string, values: Row): Iterator<SQLInputValue[]> {
  const rows = db.prepare(sql)
  // Numbers may be larger than those of JavaScript.
  rows.setReadBigInts(true)
  rows.setReturnArrays(true)
  return rows.iterate(...values) as Iterator<unknown> as Iterator<SQLInputValue[]>
}

function isUnreadable(error: unknown): boolean {
  const code = primaryCode(error)
  return code === CORRUPT || code === IOERR
}
