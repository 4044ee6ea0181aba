/**
 * Copies the readable rows of a damaged table. SQLite stops at a damaged page, so the table is
 * scanned from both ends. An index then identifies the rows in between, and each of those is read
 * individually.
 */
import type { DatabaseSync, SQLInputValue } from 'node:sqlite'
import { CONSTRAINT, CORRUPT, IOERR, primaryCode } from './sqlite-error.ts'

export type SqliteRow = readonly SQLInputValue[]

export interface Unreadable {
  /** The index columns of each unreadable row. */
  readonly rows: readonly SqliteRow[]
  /**
   * Whether `rows` is complete. It may not be if the index is damaged too, or if there is no index.
   */
  readonly isAll: boolean
  /**
   * The keys of the last row before the damage (`after`) and of the first row after it (`before`).
   * Each is undefined if there is no such row.
   */
  readonly after: SqliteRow | undefined
  readonly before: SqliteRow | undefined
}

export interface DamagedTable {
  readonly name: string
  /** The name of an index that covers all rows. */
  readonly index?: string
  /** The index columns that identify a lost row. */
  readonly known?: string
}

/**
 * Copies all readable rows of one table.
 * @param source The damaged database.
 * @param target A database that has the same table.
 * @returns What could not be read, or undefined if every row was copied.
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
  // A table without rowids is ordered by its primary key.
  const keys = wr === 1 ? columns.filter(({ pk }) => pk > 0).map(({ name }) => name) : ['rowid']
  const insert = target.prepare(
    `INSERT OR REPLACE INTO ${table} (${names}) VALUES (${names.map(() => '?')})`,
  )
  const select = `SELECT ${[...keys, ...names]} FROM ${table} NOT INDEXED`

  let hasNonsense = false
  function add(row: SqliteRow): void {
    try {
      insert.run(...row)
    } catch (error) {
      // Corruption can leave a row readable but invalid, for example with text in a numeric column.
      if (primaryCode(error) !== CONSTRAINT) throw error
      hasNonsense = true
    }
  }

  /**
   * Copies the rows that a query selects.
   * @returns The key of the last readable row, and whether the query ran to its end.
   */
  function copy(
    sql: string,
    ...values: SqliteRow
  ): { readonly last: SqliteRow | undefined; isAll: boolean } {
    let last: SqliteRow | undefined
    const isAll = readRows(source, sql, values, (row) => {
      add(row.slice(keys.length))
      last = row.slice(0, keys.length)
    })
    return { last, isAll }
  }

  const up = copy(`${select} ORDER BY ${keys}`)
  if (up.isAll && !hasNonsense) return undefined
  const down = copy(`${select} ORDER BY ${keys.map((key) => `${key} DESC`)}`)
  const missing: SqliteRow[] = []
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

/**
 * Passes each row of a query to `take`.
 * @returns False if reading stopped at a damaged page.
 */
function readRows(
  db: DatabaseSync,
  sql: string,
  values: SqliteRow,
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

function rowsOf(db: DatabaseSync, sql: string, values: SqliteRow): Iterator<SQLInputValue[]> {
  const rows = db.prepare(sql)
  // Stored integers may exceed JavaScript's safe integer range.
  rows.setReadBigInts(true)
  rows.setReturnArrays(true)
  return rows.iterate(...values) as Iterator<unknown> as Iterator<SQLInputValue[]>
}

function isUnreadable(error: unknown): boolean {
  const code = primaryCode(error)
  return code === CORRUPT || code === IOERR
}
