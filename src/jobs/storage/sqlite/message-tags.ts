/**
 * Finds messages by their tags. A stored file may have messages that were added or removed without
 * a change of this table. The first search after a start repairs that.
 */
import type { DatabaseSync } from 'node:sqlite'
import { prepared } from '../../../core/storage/sqlite/database.ts'
import { TAGS_HEADER, tagsIn, termsOf } from '../../wire/index.ts'
import type { TaggedRow } from '../queue-store.ts'
import { ROWS_AT_ONCE, RowSweep } from './row-sweep.ts'

const TABLE = `
  CREATE TABLE IF NOT EXISTS message_tag (
    id INTEGER NOT NULL, queue INTEGER NOT NULL, term TEXT NOT NULL, PRIMARY KEY (id, term)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS message_tag_term ON message_tag (queue, term, id)`

const WITH_TERM =
  'message_tag INDEXED BY message_tag_term WHERE queue = ? AND term = ? AND id > ? ORDER BY id'

const STATEMENTS = {
  any: 'SELECT id FROM message_tag LIMIT 1',
  add: 'INSERT OR REPLACE INTO message_tag (id, queue, term) VALUES (?, ?, ?)',
  remove: 'DELETE FROM message_tag WHERE id >= ? AND id <= ?',
  has: 'SELECT id FROM message_tag WHERE id = ? AND term = ?',
  ids: `SELECT id FROM ${WITH_TERM}`,
  idAt: `SELECT id FROM ${WITH_TERM} LIMIT 1 OFFSET ?`,
  read: `SELECT id, body, ifnull(attempt, 0) AS attempt, due AS dueMs
    FROM message LEFT JOIN delivery USING (id) WHERE id = ?`,
  rangeEnd: `SELECT id FROM message WHERE id > ? ORDER BY id LIMIT 1 OFFSET ${ROWS_AT_ONCE - 1}`,
  removeStale: `DELETE FROM message_tag
    WHERE id > ? AND id <= ? AND id NOT IN (SELECT id FROM message)`,
  unindexed: `SELECT id, queue, head ->> '$[4].headers."${TAGS_HEADER}"' AS text
    FROM (SELECT id, queue, substr(body, 1, instr(body, char(10))) AS head FROM message
      WHERE id > ? AND id <= ? AND NOT EXISTS (SELECT 1 FROM message_tag WHERE id = message.id))
    WHERE instr(head, '"${TAGS_HEADER}"') AND json_valid(head)`,
}

export class MessageTags {
  readonly repair: RowSweep
  readonly #sql
  /** Until a message has had tags, removing one needs no extra statement. */
  #isUsed: boolean

  constructor(db: DatabaseSync, onRollback: (undo: () => void) => void) {
    db.exec(TABLE)
    this.#sql = prepared(db, STATEMENTS)
    this.repair = new RowSweep(
      {
        rangeEnd: (after) => this.#sql.rangeEnd.get(after)?.id as number | undefined,
        visit: (after, last) => this.#repairRange(after, last),
      },
      onRollback,
    )
    this.#isUsed = this.#sql.any.get() !== undefined
  }

  add(queue: number, id: number, terms: readonly string[]): void {
    this.#isUsed = true
    for (const term of terms) this.#sql.add.run(id, queue, term)
  }

  remove(firstId: number, lastId: number): void {
    if (this.#isUsed) this.#sql.remove.run(firstId, lastId)
  }

  /** Returns the oldest messages that have all terms, up to the one that reaches a limit. */
  find(
    queue: number,
    terms: readonly string[],
    { afterId, charactersMax, max }: { afterId: number; max: number; charactersMax: number },
  ): TaggedRow[] {
    const { has, idAt, ids, read } = this.#sql
    this.repair.advance()
    // The term whose first messages reach furthest is the rarest.
    const reach = (term: string) =>
      Number(idAt.get(queue, term, afterId, max)?.id ?? Number.MAX_VALUE)
    const [rarest = '', ...others] = terms.toSorted((a, b) => reach(b) - reach(a))
    const rows: TaggedRow[] = []
    let characters = 0
    for (const { id } of ids.iterate(queue, rarest, afterId) as Iterable<{ id: number }>) {
      if (rows.length >= max || characters >= charactersMax) break
      if (!others.every((term) => has.get(id, term))) continue
      const row = read.get(id) as unknown as TaggedRow
      rows.push(row)
      characters += row.body.length
    }
    return rows
  }

  #repairRange(after: number, last: number): void {
    this.#sql.removeStale.run(after, last)
    for (const { id, queue, text } of this.#sql.unindexed.all(after, last))
      this.add(Number(queue), Number(id), termsOf(tagsIn({ [TAGS_HEADER]: String(text) })))
  }
}
