/**
 * Locates a database's journals. They are stored next to the database, with names that start with
 * its file name.
 */
import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const ENDING = '.journal'

export function journalPath(database: string, name: string): string {
  return `${database}.${name}${ENDING}`
}

export function journalsOf(database: string): string[] {
  const folder = dirname(database)
  if (!existsSync(folder)) return []
  const names = readdirSync(folder).filter(
    (name) => name.startsWith(`${basename(database)}.`) && name.endsWith(ENDING),
  )
  return names.sort().map((name) => join(folder, name))
}
