/** Ridding a SQLite file of deleted rows, beside writers, readers and damage. */
import fs, {
  copyFileSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { pragma, withDatabase } from '../../../src/core/storage/sqlite/database.ts'
import { LockedPages } from '../../../src/core/storage/sqlite/scrub/locked-pages.ts'
import { TemporaryLog } from '../../../src/core/storage/sqlite/scrub/temporary-log.ts'
import { sampleOf } from '../../support/sampled.ts'
import {
  checkScrub,
  ErasedDatabase,
  hasMarker,
  MARKER,
  OTHER_KINDS,
  WITHOUT_LOG,
} from './scrub-model.ts'

let path: string
beforeEach(() => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-scrub-'))
  path = join(folder, 'data.sqlite')
  onTestFinished(() => rmSync(folder, { recursive: true }))
})

function open(pragmas?: string): ErasedDatabase {
  const erased = new ErasedDatabase(path, 0, pragmas)
  onTestFinished(() => erased.close())
  return erased
}

function finish(erased: ErasedDatabase): void {
  while (erased.scrubber.step() !== 'done');
  expect(hasMarker(path)).toBe(false)
  erased.checkRows()
}

function leaveOnlyTheReserve(): Disposable {
  const disk = { ...fs.statfsSync(path), bavail: 64, bsize: 2 ** 20 }
  const spy = vi.spyOn(fs, 'statfsSync').mockReturnValue(disk)
  syncBuiltinESMExports()
  return {
    [Symbol.dispose]() {
      spy.mockRestore()
      syncBuiltinESMExports()
    },
  }
}

const withCode = (code: string) => expect.objectContaining({ code })

it.each(sampleOf([0, 1, 2, 4, 5, 15, 54]))(
  'removes only deleted rows while others change, seed %i',
  (seed) => checkScrub(path, seed),
)

it('returns to the pages that SQLite has freed without writing them', () => {
  const erased = open()
  const { db, scrubber } = erased
  db.prepare('INSERT INTO keyed VALUES (1000, ?)').run(MARKER.repeat(5_000))
  for (let left = pragma(db, 'page_count'); left > 1; left--) expect(scrubber.step(0)).toBe('more')
  db.exec('DELETE FROM keyed WHERE id = 1000')
  finish(erased)
})

it('needs no free space', () => {
  const erased = open()
  erased.db.exec('PRAGMA wal_checkpoint(TRUNCATE)')
  const { size } = statSync(path)
  using _ = leaveOnlyTheReserve()
  while (erased.scrubber.step(0) !== 'done')
    expect(statSync(path).size + statSync(`${path}-wal`).size).toBe(size)
  expect(hasMarker(path)).toBe(false)
})

it('leaves the same rows if a crash lets only some of its bytes reach the disk', () => {
  const erased = open()
  erased.db.exec('PRAGMA wal_checkpoint(TRUNCATE)')
  const before = readFileSync(path)
  finish(erased)
  const torn = readFileSync(path).map((byte, at) => (erased.below(2) ? byte : before.readUInt8(at)))
  writeFileSync(`${path}.torn`, torn)
  using db = new DatabaseSync(`${path}.torn`)
  erased.checkRows(db)
})

it('keeps the snapshot of a reader that arrives in the middle, and then continues', () => {
  const erased = open()
  for (let step = 0; step < 20; step++) erased.scrubber.step(0)
  using reader = new DatabaseSync(path, { readOnly: true })
  const rows = () => reader.prepare('SELECT * FROM plain').all()
  reader.exec('BEGIN')
  const snapshot = rows()
  erased.change()
  expect(erased.scrubber.step()).toBe('blocked')
  erased.change()
  reader.exec('PRAGMA shrink_memory')
  expect(rows()).toEqual(snapshot)
  reader.exec('COMMIT')
  finish(erased)
})

it('says what to do about a reader that never leaves', () => {
  const erased = open()
  using reader = new DatabaseSync(path, { readOnly: true })
  reader.exec('BEGIN; SELECT count(*) FROM plain')
  erased.change()
  expect(erased.scrubber.step()).toBe('blocked')
  const laterMs = performance.now() + 5_001
  using _ = vi.spyOn(performance, 'now').mockReturnValue(laterMs)
  expect(() => erased.scrubber.step()).toThrow(/Litestream.*stop it, repeat the erasure/)
  reader.exec('COMMIT')
  finish(erased)
})

it.each([
  ['the number of cells', 104],
  ['the length of the freelist', 39],
])('writes nothing if %s is damaged', (_, offset) => {
  const { db, scrubber } = open()
  db.exec('PRAGMA wal_checkpoint(TRUNCATE)')
  const damaged = readFileSync(path)
  damaged[offset] = damaged.readUInt8(offset) - 1
  writeFileSync(path, damaged)
  expect(() => scrubber.step()).toThrow(withCode('storage_damaged'))
  expect(readFileSync(path).equals(damaged)).toBe(true)
})

it('leaves another file at its path alone', () => {
  const { scrubber } = open()
  renameSync(path, `${path}.moved`)
  copyFileSync(`${path}.moved`, path)
  expect(() => scrubber.step()).toThrow(withCode('storage_unavailable'))
})

it.each(OTHER_KINDS)('works in steps and without free space after %s', (pragmas) => {
  const erased = open(pragmas)
  using _ = leaveOnlyTheReserve()
  for (let step = 0; step < 20; step++) expect(erased.scrubber.step(0)).toBe('more')
  erased.change()
  finish(erased)
  for (const seed of [1, 54]) checkScrub(`${path}.${seed}`, seed, pragmas)
})

it('scrubs a file whose pages have reserved bytes, as the SQLite of macOS creates it', () => {
  withDatabase(path, (db) => db.exec('PRAGMA page_size = 4096; PRAGMA user_version = 1'))
  const empty = readFileSync(path)
  empty.writeUInt8(12, 20)
  empty.writeUInt16BE(4_096 - 12, 105)
  writeFileSync(path, empty)
  using _ = leaveOnlyTheReserve()
  checkScrub(path, 0)
})

it('needs no shared memory for a file without a log, and gives it back as it was', () => {
  const erased = open(WITHOUT_LOG)
  using reader = new DatabaseSync(path)
  reader.exec('BEGIN; SELECT count(*) FROM plain')
  expect(erased.scrubber.step(0)).toBe('blocked')
  withDatabase(path, (second) => erased.checkRows(second))
  reader.exec('COMMIT')
  expect(erased.scrubber.step(0)).toBe('more')
  erased.change()
  expect(fs.existsSync(`${path}-shm`)).toBe(false)
  finish(erased)
  erased.change(reader)
  expect(reader.prepare('PRAGMA journal_mode').get()).toEqual({ journal_mode: 'delete' })
  expect(pragma(erased.db, 'wal_autocheckpoint')).toBe(5)
  erased.checkRows()
})

it('zeroes the same bytes if it finds the pages from their roots, as in a huge file', () => {
  const erased = open()
  const { db } = erased
  db.exec('PRAGMA wal_checkpoint(TRUNCATE)')
  copyFileSync(path, `${path}.copy`)
  const file = fs.openSync(`${path}.copy`, 'r+')
  onTestFinished(() => fs.closeSync(file))
  const trees = db.prepare('SELECT rootpage FROM sqlite_schema').all()
  const size = { pages: pragma(db, 'page_count'), pageBytes: pragma(db, 'page_size') }
  const pages = new LockedPages(file, size, [1, ...trees.map(({ rootpage }) => Number(rootpage))])
  for (let number = 1; number <= size.pages; number++) pages.scrub(number)
  finish(erased)
  expect(readFileSync(`${path}.copy`).equals(readFileSync(path))).toBe(true)
})

it('reports why a pass has failed, even if its log cannot be removed either', () => {
  const erased = open(WITHOUT_LOG)
  expect(erased.scrubber.step(0)).toBe('more')
  using closing = vi.spyOn(TemporaryLog.prototype, 'close')
  closing.mockImplementationOnce(() => {
    throw new Error('disk I/O error')
  })
  using scrubbing = vi.spyOn(LockedPages.prototype, 'scrub')
  scrubbing.mockImplementationOnce(() => {
    throw new RangeError('a cell is outside its page')
  })
  expect(() => erased.scrubber.step()).toThrow('is damaged')
  finish(erased)
})
