/** Simulates the damage that a faulty disk does to a database. */
import { closeSync, openSync, writeSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'

/**
 * Overwrites pages of a table or an index with garbage.
 * @param which Selects the pages to damage from the list of all its pages. By default, only the
 *   root page is damaged.
 */
export function damagePages(
  path: string,
  name: string,
  which = (pages: readonly number[]): readonly number[] => pages.slice(0, 1),
): void {
  const db = new DatabaseSync(path)
  const { page_size: bytes } = db.prepare('PRAGMA page_size').get() as { page_size: number }
  const rows = db
    .prepare("SELECT pageno FROM dbstat WHERE name = ? AND pagetype <> 'overflow' ORDER BY path")
    .all(name)
  db.close()
  const file = openSync(path, 'r+')
  for (const page of which(rows.map(({ pageno }) => pageno as number)))
    writeSync(file, Buffer.alloc(bytes, 0x5a), 0, bytes, (page - 1) * bytes)
  closeSync(file)
}
