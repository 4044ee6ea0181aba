/**
 * Tests data loss that SQLite treats as a normal state: a gap in the write-ahead log, and an empty
 * file.
 */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openChainDatabase } from '../../../src/core/storage/chains/chain-database.ts'
import { type Engine, openEngine } from '../../../src/node/storage/sqlite/engine.ts'
import { verifyDatabase } from '../../../src/node/storage/sqlite/maintenance.ts'

const FILE = 'mpreg.sqlite'
const FRAME_BYTES = 24 + 4096

let base: string
const engines: Engine[] = []
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'mpreg-loss-'))
})
afterEach(() => {
  for (const engine of engines.splice(0)) engine.close()
  rmSync(base, { recursive: true, force: true })
})

function open(directory: string): Engine {
  const engine = openEngine({
    directory,
    filename: FILE,
    node: 'Ada',
    synchronous: 'OFF',
    writeAheadLog: true,
  })
  engines.push(engine)
  return engine
}

/**
 * Stores the given number of values, and returns a copy of the directory as a killed node would
 * leave it.
 */
function killedAfter(values: number, directory = join(base, 'first'), engine = open(directory)) {
  for (let n = 0; n < values; n++) engine.run([['keys', 'put', 'n', `${n % 30}`, `${n}`, null]])
  const copy = mkdtempSync(join(base, 'killed-'))
  for (const name of [FILE, `${FILE}-wal`]) cpSync(join(directory, name), join(copy, name))
  return copy
}

/** @param at The offset to corrupt. A negative offset counts from the end. */
function spoilLog(directory: string, at: number): void {
  const log = join(directory, `${FILE}-wal`)
  const bytes = readFileSync(log)
  const place = at < 0 ? bytes.length + at : at
  bytes.writeUInt8(bytes.readUInt8(place) ^ 0xff, place)
  writeFileSync(log, bytes)
}

describe('damage in the write-ahead log', () => {
  it.each([
    ['a page', 32 + 10 * FRAME_BYTES + 500, 32 + 10 * FRAME_BYTES],
    ['the salt of a frame', 32 + 10 * FRAME_BYTES + 9, 32 + 10 * FRAME_BYTES],
    ['the header', 17, 0],
  ])('is found in %s by verify, and logged at startup', (_place, at, offset) => {
    const directory = killedAfter(30)
    spoilLog(directory, at)
    const text = `${FILE}-wal is damaged at byte ${offset}: the transactions from there on`
    expect(verifyDatabase(join(directory, FILE))).toEqual([expect.stringContaining(text)])
    expect(open(directory).remarks).toEqual([
      { level: 'error', text: expect.stringContaining(text) },
    ])
    expect(readdirSync(directory).filter((name) => name.includes('.damaged.'))).toHaveLength(1)
  })

  it('is logged once, even if the node is killed again', () => {
    const directory = killedAfter(30)
    spoilLog(directory, 32 + 10 * FRAME_BYTES + 500)
    expect(open(killedAfter(1, directory)).remarks).toEqual([])
  })

  it('is not reported for a last frame that a kill has torn', () => {
    const directory = killedAfter(30)
    spoilLog(directory, -1)
    expect(verifyDatabase(join(directory, FILE))).toEqual([])
    expect(open(directory).remarks).toEqual([])
  })

  it('is not reported for the stale frames of a log that has been reset', () => {
    const directory = killedAfter(1_100)
    expect(readFileSync(join(directory, `${FILE}-wal`)).length).toBeLessThan(1_100 * FRAME_BYTES)
    expect(open(directory).remarks).toEqual([])
  })
})

describe('an empty file', () => {
  it('is initialized again with a warning if it is the database', () => {
    writeFileSync(join(base, FILE), '')
    expect(open(base).remarks).toEqual([
      { level: 'warn', text: expect.stringMatching(/was empty.*mpreg storage restore/) },
    ])
  })

  it('is initialized again with a warning if it is a ledger', () => {
    const path = join(base, 'ledger.sqlite')
    writeFileSync(path, '')
    const ledger = openChainDatabase({ path })
    ledger.close()
    expect(ledger.remark).toMatch(/was empty.*restore it from a copy/)
  })
})
