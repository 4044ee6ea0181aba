import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { newRow } from '../../../src/jobs/server/front/jobs/job-entries.ts'
import {
  JOB_HOLD_SECONDS,
  JOB_PARTS,
  type LocalQueueStorage,
  openMemoryStorage,
} from '../../../src/jobs/storage/index.ts'
import { openInThread } from './in-thread.ts'
import { comparePruning, type PrunedTable } from './job-pruning.ts'

function openSqlite(): LocalQueueStorage {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-pruning-'))
  const options = { directory, filename: 'jobs.sqlite', node: 'ada', writeAheadLog: true }
  const storage = openInThread({ ...options, synchronous: 'OFF' })
  onTestFinished(() => storage.close().then(() => rmSync(directory, { recursive: true })))
  return storage
}

function tableIn({ now: { jobs, queues } }: LocalQueueStorage, queue: string): PrunedTable {
  const ids: string[] = []
  let nowMs = 1e12
  queues.define(queue, '{}')
  return {
    async end(id) {
      ids.push(id)
      queues.change(queue, [['job', id, '', newRow(id, 'completed', ++nowMs)]])
    },
    setPart: async (id, name, value) => queues.change(queue, [['jobPart', id, name, value]]),
    async advance(seconds) {
      nowMs += seconds * 1000
    },
    async prune({ countMax, seconds }) {
      const { kept } = jobs.pruneJobs(queue, {
        endedUntilMs: nowMs - seconds * 1000,
        keptMax: countMax,
        holdsEndedUntilMs: nowMs - JOB_HOLD_SECONDS * 1000,
      })
      const left = jobs.readJobs(queue, ids).map(({ id }) => id)
      expect(kept + jobs.countSetAside(queue)).toBe(left.length)
      return left
    },
  }
}

describe.each([
  ['memory', () => openMemoryStorage()],
  ['SQLite', openSqlite],
])('pruning in %s', (_name, open) => {
  it('deletes the jobs beyond its limits, unless they are held', { timeout: 120_000 }, () => {
    const storage = open()
    let queues = 0
    return comparePruning(async () => tableIn(storage, `q${++queues}`), 300)
  })

  it('ends the hold of a job that was set aside again behind a later one', async () => {
    const table = tableIn(open(), 'q')
    const prune = () => table.prune({ seconds: 1, countMax: 1 })
    for (const id of ['first', 'second']) {
      await table.end(id)
      await table.setPart(id, `${JOB_PARTS.hold}a`, '')
      await table.advance(JOB_HOLD_SECONDS / 4)
    }
    await prune()
    await table.setPart('first', `${JOB_PARTS.hold}b`, null)
    expect(await prune()).toEqual(['first', 'second'])
    await table.advance(JOB_HOLD_SECONDS / 2)
    expect(await prune()).toEqual(['second'])
  })

  it('examines each held job only once', () => {
    const { jobs, queues } = open().now
    const changes = Array.from({ length: 2_500 }, (_, at) => [
      ['job', `j${at}`, '', newRow(`j${at}`, 'completed', at + 1)] as const,
      ['jobPart', `j${at}`, `${JOB_PARTS.hold}a`, ''] as const,
    ])
    queues.define('q', '{}')
    queues.change('q', changes.flat())
    const prune = () => jobs.pruneJobs('q', { endedUntilMs: 0, keptMax: 1, holdsEndedUntilMs: 0 })
    const rounds = [prune()]
    while (rounds.at(-1)?.isMore) rounds.push(prune())
    expect(rounds.reduce((sum, { spared }) => sum + spared, 0)).toBe(2_499)
    expect(prune()).toEqual({ kept: 1, spared: 0, dropped: 0, isMore: false })
  })
})
