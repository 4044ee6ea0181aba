import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { sampled } from '../../../../../test/support/sampled.ts'
import { filesOf } from '../machine-files.ts'
import { CallJournal, readJournal } from './journal.ts'

function directory(): string {
  const made = mkdtempSync(join(tmpdir(), 'journal-'))
  onTestFinished(() => rmSync(made, { recursive: true, force: true }))
  return made
}

function rethrow(error: unknown): never {
  throw error
}

describe('the call journal', () => {
  it('distinguishes calls that started here from calls that were handed over or still waiting', () => {
    const files = filesOf(directory(), 1)
    const journal = new CallJournal(files, rethrow)
    const stream = journal.openStream('1-a')
    journal.begin(stream, 3)
    journal.handOver(stream, 1, { processId: 2, number: 7 })
    journal.flush()
    journal.close()

    const fateOf = readJournal(files)

    expect([1, 2, 3, 4].map((seq) => fateOf('1-a', seq))).toEqual([
      { processId: 2, number: 7 },
      'not_begun',
      'maybe_begun',
      'not_begun',
    ])
    expect(fateOf('1-other', 4)).toBe('maybe_begun')
  })

  it('never reports a started call as not started, however many entries it has dropped', async () => {
    const folder = directory()
    let id = 0
    const calls = fc.array(fc.tuple(fc.nat(1), fc.integer({ min: 1, max: 30 })), { maxLength: 25 })
    const holds = fc.property(calls, (begun) => {
      const files = filesOf(folder, ++id)
      const journal = new CallJournal(files, rethrow, 4)
      const streams = [journal.openStream('t0'), journal.openStream('t1')] as const
      for (const [index, seq] of begun) journal.begin(streams[index as 0 | 1], seq)
      journal.close()

      const fateOf = readJournal(files)

      for (const [index, seq] of begun) expect(fateOf(`t${index}`, seq)).toBe('maybe_begun')
      expect(fateOf('t0', 31)).toBe('not_begun')
    })
    await fc.assert(holds, { numRuns: sampled(30) })
  })

  it('reports calls as possibly started after a failed write', () => {
    const folder = directory()
    const files = { journal: join(folder, 'calls'), olderJournal: join(folder, 'missing', 'older') }
    const failures: unknown[] = []
    const journal = new CallJournal(files, (error) => failures.push(error), 2)
    const stream = journal.openStream('t')

    for (const seq of [1, 2, 3]) journal.begin(stream, seq)

    expect(failures).toHaveLength(1)
    expect(readJournal(files)('t', 3)).toBe('maybe_begun')
  })
})
