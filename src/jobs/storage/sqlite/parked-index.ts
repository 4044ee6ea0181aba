/**
 * Finds the parked messages of an order key. The table is temporary, because the store holds all
 * messages again after a restart. SQLite moves it to a temporary file when it outgrows its cache.
 */
import type { DatabaseSync } from 'node:sqlite'
import { prepared } from '../../../core/storage/sqlite/database.ts'
import type { MessagePosition } from '../queue-store.ts'

const TABLE = `
  CREATE TEMP TABLE IF NOT EXISTS parked (
    id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, key TEXT NOT NULL, rank INTEGER NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS temp.parked_order ON parked (queue, key, rank DESC, id)`

const STATEMENTS = {
  add: 'INSERT OR REPLACE INTO parked SELECT id, queue, ?, rank FROM message WHERE id = ?',
  has: 'SELECT id FROM parked WHERE id = ?',
  first: 'SELECT id, rank FROM parked WHERE queue = ? AND key = ? ORDER BY rank DESC, id LIMIT ?',
  old: 'SELECT id FROM parked WHERE +queue = ? AND id < ? LIMIT ?',
  remove: 'DELETE FROM parked WHERE id >= ? AND id <= ?',
}

export class ParkedIndex {
  readonly #sql
  /** Until a message has been parked, removing one needs no extra statement. */
  #isUsed = false

  constructor(db: DatabaseSync) {
    db.exec(TABLE)
    this.#sql = prepared(db, STATEMENTS)
  }

  /** Returns false if there is no such message. As JSON, any two keys stay different in UTF-8. */
  add(id: number, key: string): boolean {
    this.#isUsed = true
    return this.#sql.add.run(JSON.stringify(key), id).changes > 0
  }

  has(id: number): boolean {
    return this.#isUsed && this.#sql.has.get(id) !== undefined
  }

  first(queue: number | null, key: string, max: number): MessagePosition[] {
    return this.#sql.first.all(queue, JSON.stringify(key), max) as unknown as MessagePosition[]
  }

  before(queue: number, id: number, max: number): { id: number }[] {
    return this.#sql.old.all(queue, id, max) as { id: number }[]
  }

  remove(firstId: number, lastId: number): void {
    if (this.#isUsed) this.#sql.remove.run(firstId, lastId)
  }
}
