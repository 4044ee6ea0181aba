/**
 * The latest message of each `replace_key`. The table is no part of the format: the last release
 * skips it, and rows of messages that have ended meanwhile are removed when the file is opened.
 */
import type { DatabaseSync } from 'node:sqlite'
import type { Replaceable } from '../queue-store.ts'
import { prepared } from './database.ts'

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
  /** Unix ms; null: it is not delayed. */
  readonly due: number | null
  /** 1: the node has it. Of a message that is not delayed, 0 proves nothing. */
  readonly isHeld: number
}

export class ReplaceKeys {
  readonly #sql
  /** Until then, removing a message costs nothing more. */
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
   * Makes a message the latest of its key.
   * @returns the one that was
   */
  exchange(queue: number, id: number, { key, name }: Replaceable): KeyedMessage | undefined {
    const before = this.#sql.latest.get(queue, key) as KeyedMessage | undefined
    this.#sql.set.run(id, queue, key, name)
    this.#isUsed = true
    return before
  }

  /** The messages of these ids have ended. */
  remove(firstId: number, lastId: number): void {
    if (this.#isUsed) this.#sql.remove.run(firstId, lastId)
  }
}
