/**
 * Replaces a database with a restored copy. If the process stops halfway, the next process to open
 * the database completes the replacement.
 */

import { existsSync, renameSync, rmSync } from 'node:fs'
import { datedPath } from '../../../core/storage/dated-path.ts'

/**
 * Returns the path of a complete copy that is waiting to replace the database. The suffix
 * `.restored` is avoided because earlier versions used it for incomplete copies.
 */
export function restoredCopy(path: string): string {
  return `${path}.to-restore`
}

/**
 * Moves the old database aside and renames the restored copy into its place.
 * @param why The label to add to the old database's file name.
 * @returns The path where the old database is kept, or undefined if there was none.
 */
export function placeRestored(path: string, why = 'replaced'): string | undefined {
  // Move the write-ahead log and the journal too. If left behind, they would be applied to the new
  // file, and they may hold the old file's latest changes.
  const old = ['', '-wal', '-journal'].filter((suffix) => existsSync(path + suffix))
  const kept = old.length === 0 ? undefined : datedPath(path, why)
  for (const suffix of old) renameSync(path + suffix, kept + suffix)
  rmSync(`${path}-shm`, { force: true })
  renameSync(restoredCopy(path), path)
  return kept
}
