/**
 * Rebuilds a ledger file whose index is damaged. A ledger with a gap proves nothing, so the repair
 * is abandoned if even one row cannot be read.
 */

import { constants, copyFileSync, renameSync, rmSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { datedPath } from '../dated-path.ts'
import { withDatabase } from '../sqlite/database.ts'
import { copyReadable } from '../sqlite/readable-rows.ts'

/**
 * Copies all rows into a new file, which then replaces the damaged one.
 * @param tables The SQL statements that create the tables.
 * @returns The path where the damaged file is kept, or undefined if some rows are unreadable, in
 *   which case the file is left unchanged.
 */
export function repairChainFile(
  path: string,
  tables: string,
  patienceMs: number,
): string | undefined {
  const unfinished = `${path}.copying`
  rmSync(unfinished, { force: true })
  const copyAside = (source: DatabaseSync): string | undefined => {
    // Python processes may have the file open too. The exclusive lock stops them from writing
    // during the copy.
    source.exec('BEGIN EXCLUSIVE')
    if (!withDatabase(unfinished, (target) => isCopied(source, target, tables))) return undefined
    const kept = datedPath(path, 'damaged')
    copyFileSync(path, kept, constants.COPYFILE_FICLONE)
    // Replace the file atomically. If the ledger were missing even briefly, its node would start a
    // new one.
    renameSync(unfinished, path)
    return kept
  }
  try {
    return withDatabase(path, copyAside, { timeout: patienceMs })
  } finally {
    rmSync(unfinished, { force: true })
  }
}

/** Copies all readable rows, and returns whether every row was readable. */
function isCopied(source: DatabaseSync, target: DatabaseSync, tables: string): boolean {
  target.exec(`PRAGMA journal_mode = OFF; PRAGMA synchronous = FULL; ${tables}; BEGIN`)
  const isWhole = ['chains', 'blocks'].every(
    (name) => copyReadable(source, target, { name }) === undefined,
  )
  target.exec('COMMIT')
  return isWhole
}
