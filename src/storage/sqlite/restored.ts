/**
 * How a restored copy takes the place of a database. If its program is stopped halfway, the next
 * one that opens the database finishes that.
 */

import { existsSync, renameSync, rmSync } from 'node:fs'
import { datedPath } from '../dated-path.ts'

/**
 * A whole copy that is to take the place of the database. Not `.restored`: earlier versions gave
 * that name to unfinished copies.
 */
export function restoredCopy(path: string): string {
  return `${path}.to-restore`
}

/**
 * @param why the end of the name that the old database gets
 * @returns where it is kept; undefined: there was none
 */
export function placeRestored(path: string, why = 'replaced'): string | undefined {
  // A log or journal that stays behind would be applied to the new file. It may also hold the
  // latest changes of the old one.
  const old = ['', '-wal', '-journal'].filter((suffix) => existsSync(path + suffix))
  const kept = old.length === 0 ? undefined : datedPath(path, why)
  for (const suffix of old) renameSync(path + suffix, kept + suffix)
  rmSync(`${path}-shm`, { force: true })
  renameSync(restoredCopy(path), path)
  return kept
}
