/**
 * Makes a new file of a ledger whose index is damaged. A ledger with a gap proves nothing, so it is
 * not repaired if a single row can not be read.
 */

import { constants, copyFileSync, renameSync, rmSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { datedPath } from '../dated-path.ts'
import { withDatabase } from '../sqlite/database.ts'
import { copyReadable } from '../sqlite/readable-rows.ts'

/**
 * @param tables statements that make them
 * @returns where the damaged file is now; undefined: something is lost, and the file stays as it is
 */
export function repairChainFile(
  path: string,
  tables: string,
  patienceMs: number,
): string | undefined {
  const unfinished = `${path}.copying`
  rmSync(unfinished, { force: true })
  const copyAside = (source: DatabaseSync): string | undefined => {
    // Python programs may have it open too: none writes while it is copied.
    source.exec('BEGIN EXCLUSIVE')
    if (!withDatabase(unfinished, (target) => isCopied(source, target, tables))) return undefined
    const kept = datedPath(path, 'damaged')
    copyFileSync(path, kept, constants.COPYFILE_FICLONE)
    // At no moment is there no ledger, for its node would begin another one.
    renameSync(unfinished, path)
    return kept
  }
  try {
    return withDatabase(path, copyAside, { timeout: patienceMs })
  } finally {
    rmSync(unfinished, { force: true })
  }
}

/** Whether that was everything. */
function isCopied(source: DatabaseSync, target: DatabaseSync, tables: string): boolean {
  target.exec(`PRAGMA journal_mode = OFF; PRAGMA synchronous = FULL; ${tables}; BEGIN`)
  const isWhole = ['chains', 'blocks'].every(
    (name) => copyReadable(source, target, { name }) === undefined,
  )
  target.exec('COMMIT')
  return isWhole
}
