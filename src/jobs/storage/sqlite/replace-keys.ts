/**
 * Tracks the latest message for each `replace_key`. The table is not part of the versioned file
 * format, so a stored file may have rows for messages that were removed without it. They are
 * deleted when the file is opened.
 */
import type { DatabaseSync } from 'node:sqlite'
import { prepared } from '../../../core/storage/sqlite/database.ts'
import type { Replaceable } from '../queue-store.ts'

const TABLE = `
  CREATE TABLE IF NOT EXISTS replaceable (
    id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, key TEXT NOT NULL, name TEXT NOT NULL, UNIQUE (queue, key)
  ) STRICT;
  DELETE FROM replaceable WHERE id NOT IN (SELECT id FROM message)`

const STATEMENTS = {
  any: 'SELECT id FROM replaceable LIMIT 1',
  latest: `SELECT id, name, rank, ifnull(attempt, 0) AS attempt, due, ifnull(is_taken, 0) AS isHeld
   FROM replaceable JOIN message USING (id) LEFT JOIN delivery USING (id) WHERE replaceable.queue = ? AND key = ?`,
  set: 'INSERT OR REPLACE INTO replaceable (id, queue, key, name) VALUES (?, ?, ?, ?)',
  remove: 'DELETE FROM replaceable WHERE id >= ? AND id <= ?',
}

export interface KeyedMessage {
  readonly id: number
  readonly name: string
  readonly rank: number
  readonly attempt: number
  /** The due time in Unix milliseconds, or null if the message is not delayed. */
  readonly due: number | null
  /**
   * 1 if the message is marked as read into the node's memory. A message that is not delayed can be
   * in memory without that mark, so 0 proves nothing for it.
   */
  readonly isHeld: number
}

export class ReplaceKeys {
  readonly #sql
  /**
   * Whether any replace key has been stored. Until then, removing a message needs no extra
   * statement.
   */
  #isUsed: boolean

  constructor(db: DatabaseSync) {
    db.exec(TABLE)
    this.#sql = prepared(db, STATEMENTS)
    this.#isUsed = this.#sql.any.get() !== undefined
  }

  hasUndelivered(queue: number, key: string): boolean {
    return (this.#sql.latest.get(queue, key) as KeyedMessage | undefined)?.attempt === 0
  }

  /**
   * Makes a message the latest one for its key.
   * @returns The message that was the latest before, if any.
   */
  exchange(
    queue: number,
    id: number,
    { key, name, replacesNone }: Replaceable,
  ): KeyedMessage | undefined {
    const before = this.#sql.latest.get(queue, key) as KeyedMessage | undefined
    if (before !== undefined && replacesNone === true) return undefined
    this.#sql.set.run(id, queue, key, name)
    this.#isUsed = true
    return before
  }

  /** Deletes the keys of the removed messages in this id range. */
  remove(firstId: number, lastId: number): void {
    if (this.#isUsed) this.#sql.remove.run(firstId, lastId)
  }
}
