/** Helpers for opening a database briefly and for preparing named statements. */
import { statSync } from 'node:fs'
import type { DatabaseSyncOptions, StatementSync } from 'node:sqlite'
import { DatabaseSync } from 'node:sqlite'

/** Opens a database, runs `work`, and closes the database even if `work` throws. */
export function withDatabase<T>(
  path: string,
  work: (db: DatabaseSync) => T,
  options: DatabaseSyncOptions = {},
): T {
  const db = new DatabaseSync(path, options)
  try {
    return work(db)
  } finally {
    db.close()
  }
}

/** Whether the file exists but is empty. SQLite treats such a file as a new database. */
export function isEmptyFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.size === 0
}

/** Returns the first value of a pragma's answer. */
export function pragma(db: DatabaseSync, name: string): number {
  return Number(Object.values(db.prepare(`PRAGMA ${name}`).get() ?? {})[0])
}

export function prepared<Name extends string>(
  db: DatabaseSync,
  statements: Readonly<Record<Name, string>>,
): Readonly<Record<Name, StatementSync>> {
  const entries = Object.entries<string>(statements).map(([name, sql]) => [name, db.prepare(sql)])
  return Object.fromEntries(entries) as Record<Name, StatementSync>
}
