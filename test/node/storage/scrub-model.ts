/**
 * Scrubs generated databases while they change, and compares them with a twin in memory. It uses no
 * test framework, so that other runtimes can run it.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { Scrubber } from '../../../src/core/storage/sqlite/scrub/scrubber.ts'

export const MARKER = '#secret'
export const WITHOUT_LOG = 'PRAGMA journal_mode = DELETE'
export const OTHER_KINDS: readonly string[] = [
  WITHOUT_LOG,
  'PRAGMA auto_vacuum = 1; PRAGMA journal_mode = WAL',
  'PRAGMA auto_vacuum = 2; PRAGMA journal_mode = WAL',
]
const TABLES = ['plain', 'keyed']
const SCHEMA = `
  CREATE TABLE plain (id INTEGER PRIMARY KEY, body TEXT);
  CREATE INDEX plain_body ON plain (body);
  CREATE TABLE keyed (id INTEGER PRIMARY KEY, body TEXT) WITHOUT ROWID;
  CREATE TABLE tiny (id INTEGER PRIMARY KEY) WITHOUT ROWID;
  INSERT INTO tiny VALUES (0), (1), (2)`

/** Another process reads the files, because closing them here would release SQLite's locks. */
export function hasMarker(path: string): boolean {
  const files = [path, `${path}-wal`, `${path}-journal`].filter((file) => existsSync(file))
  return execFileSync('cat', files, { maxBuffer: 2 ** 30 }).includes(MARKER)
}

/** A database from which marked rows were deleted without `secure_delete`. */
export class ErasedDatabase {
  readonly db: DatabaseSync
  readonly scrubber: Scrubber
  readonly #twin = new DatabaseSync(':memory:')
  readonly #pageBytes: number
  #state: number

  constructor(path: string, seed: number, pragmas = 'PRAGMA journal_mode = WAL') {
    this.#state = seed * 7_919 + 1
    this.#pageBytes = seed % 16 === 15 ? 65_536 : ([4_096, 512, 1_024][seed % 3] as number)
    this.db = new DatabaseSync(path)
    this.db.exec(`PRAGMA page_size = ${this.#pageBytes}; PRAGMA synchronous = OFF; ${pragmas}`)
    this.db.exec('PRAGMA secure_delete = OFF; PRAGMA wal_autocheckpoint = 5')
    this.#exec(this.db, SCHEMA)
    for (let round = 0; round < 16; round++) this.change(this.db, round % 2 ? MARKER : 'public')
    for (const table of TABLES) this.#exec(this.db, `DELETE FROM ${table} WHERE body LIKE '#%'`)
    this.scrubber = new Scrubber(this.db, path)
  }

  below(limit: number): number {
    this.#state = (this.#state * 48_271) % 2_147_483_647
    return this.#state % limit
  }

  /** A page that is freed and reused within one transaction keeps its old bytes. */
  change(db = this.db, word = 'public'): void {
    const statements = Array.from({ length: 1 + this.below(40) }, () => {
      const table = TABLES[this.below(2)]
      const id = this.below(200) - 20
      if (this.below(8) === 0) return `DELETE FROM ${table} WHERE id BETWEEN ${id} AND ${id + 5}`
      const length = 1 + this.below(this.below(4) ? this.#pageBytes / 4 : 3 * this.#pageBytes)
      return `REPLACE INTO ${table} VALUES (${id}, '${''.padEnd(length, word + id)}')`
    })
    this.#exec(db, `BEGIN; ${statements.join(';')}; COMMIT`)
  }

  checkRows(db = this.db): void {
    assert.equal(db.prepare('PRAGMA integrity_check').get()?.integrity_check, 'ok')
    for (const table of [...TABLES, 'tiny']) {
      const select = `SELECT * FROM ${table} ORDER BY id`
      assert.deepEqual(db.prepare(select).all(), this.#twin.prepare(select).all())
    }
  }

  close(): void {
    this.scrubber.closeWithDatabase()
    this.#twin.close()
  }

  #exec(db: DatabaseSync, sql: string): void {
    db.exec(sql)
    this.#twin.exec(sql)
  }
}

export function checkScrub(path: string, seed: number, pragmas?: string): void {
  const erased = new ErasedDatabase(path, seed, pragmas)
  const other = new DatabaseSync(path)
  try {
    other.exec('PRAGMA synchronous = OFF')
    assert.ok(hasMarker(path))
    const rarity = 10 + erased.below(100)
    const writer = pragmas === WITHOUT_LOG ? erased.db : other
    while (erased.scrubber.step(0) !== 'done') {
      if (erased.below(rarity) > 0) continue
      erased.change(seed % 4 === 0 ? writer : erased.db)
      if (seed % 2 === 0 && writer === other) other.exec('PRAGMA wal_checkpoint(TRUNCATE)')
      erased.change()
    }
    assert.ok(!hasMarker(path), 'a deleted row has stayed')
    erased.checkRows(other)
    erased.change()
    assert.ok(!hasMarker(path), 'a deleted row has come back')
    erased.checkRows()
  } finally {
    other.close()
    erased.close()
  }
}
