/** Tests `mpreg storage` as an operator uses it. */
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { databaseIn, usualDatabases } from '../../../src/core/storage/index.ts'
import { openJournal } from '../../../src/core/storage/journal/journal.ts'
import { journalPath } from '../../../src/core/storage/journal/place.ts'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import {
  compactDatabase,
  copyDatabase,
  inspectDatabase,
  restoreDatabase,
  verifyDatabase,
} from '../../../src/node/storage/sqlite/maintenance.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { openInThread } from './in-thread.ts'

let directory: string
let path: string
let storage: LocalQueueStorage
const SENT = { rank: 0, sentMs: 0, dueMs: null, keep: true }

const open = () =>
  openInThread({
    directory,
    filename: 'mpreg.sqlite',
    node: 'Ada',
    synchronous: 'FULL',
    writeAheadLog: true,
  })

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-maintenance-'))
  path = join(directory, 'mpreg.sqlite')
  storage = open()
  storage.now.queues.define('jobs', '{}')
  storage.now.queues.add('jobs', { body: 'x'.repeat(500_000), ...SENT })
  storage.now.keys.put('mpreg:fabric', 'k', 'v', null)
  storage.now.logs.write('policy', { entries: ['a', 'b'] })
})
afterEach(async () => {
  await storage.close()
  rmSync(directory, { recursive: true })
})

describe('the storage of a node', () => {
  it('can be inspected, verified and copied while the node runs, and restored from a copy while it is stopped', async () => {
    expect(inspectDatabase(path)).toMatchObject({
      format: 1,
      owner: `node Ada (process ${process.pid})`,
      queues: [{ name: 'jobs', messages: 1, dead_letters: 0 }],
      entries: [
        { namespace: 'mpreg:fabric', count: 1 },
        { namespace: 'policy', count: 2 },
      ],
    })
    expect(verifyDatabase(path)).toEqual([])
    const copy = join(directory, 'copy.sqlite')
    copyDatabase(path, copy)
    expect(() => copyDatabase(path, copy)).toThrow('already exists')

    storage.now.queues.drop('jobs')
    storage.now.keys.remove('mpreg:fabric', 'k')
    expect(() => restoreDatabase(copy, path, true)).toThrow(
      `node Ada (process ${process.pid}), which is running: stop it first`,
    )
    expect(() => compactDatabase(path)).toThrow('stop it first')
    await storage.close()
    const { after, before } = compactDatabase(path)
    expect(after).toBeLessThan(before / 2)
    expect(() => restoreDatabase(copy, path, false)).toThrow('--force')
    const kept = restoreDatabase(copy, path, true)
    expect(inspectDatabase(path)).toMatchObject({
      owner: null,
      queues: [{ name: 'jobs', messages: 1 }],
    })
    expect(inspectDatabase(kept ?? '').queues).toEqual([])
  })

  it('fails verification if stored text was altered, even if the database itself is intact', () => {
    const { keys, queues } = storage.now
    queues.add('jobs', { body: '["1","jobs"]\n{"no":1}', ...SENT })
    keys.put('problems', 'a', '{"id":1}', null)
    expect(verifyDatabase(path)).toEqual([])
    queues.add('jobs', { body: '["2","jobs"]\n{"no" 2}', ...SENT })
    queues.add('jobs', { body: '["3" "jobs"]\n{"no":3}', ...SENT })
    keys.put('problems', 'b', '{"id" 1}', null)
    expect(verifyDatabase(path)).toEqual([
      expect.stringMatching(/^message \d+ of queue jobs is no longer valid JSON/),
      expect.stringMatching(/^message \d+ of queue jobs/),
      expect.stringContaining('entry b of problems'),
    ])
  })

  it.each(['-wal', '-journal'])(
    'ignores the %s that a killed node left next to a file that is gone',
    (suffix) => {
      const copy = join(directory, 'copy.sqlite')
      copyDatabase(path, copy)
      storage.now.queues.drop('jobs')
      const other = join(mkdtempSync(join(directory, 'other-')), 'mpreg.sqlite')
      copyFileSync(`${path}-wal`, other + suffix)
      const kept = restoreDatabase(copy, other, false)
      expect(inspectDatabase(other).queues).toEqual([
        { name: 'jobs', messages: 1, dead_letters: 0 },
      ])
      expect(existsSync(kept + suffix)).toBe(true)
    },
  )

  it.each([[['', '-wal']], [['']], [[]]])(
    'can be restored even if the command was killed after it had moved %j',
    async (moved: string[]) => {
      copyDatabase(path, `${path}.to-restore`)
      storage.now.queues.drop('jobs')
      copyFileSync(`${path}-wal`, join(directory, 'wal'))
      await storage.close()
      copyFileSync(join(directory, 'wal'), `${path}-wal`)
      for (const suffix of moved) renameSync(path + suffix, `${path}.replaced${suffix}`)
      storage = open()
      await storage.opened
      expect(inspectDatabase(path).queues).toEqual([{ name: 'jobs', messages: 1, dead_letters: 0 }])
    },
  )

  it('is not replaced by a file that is not a valid copy', async () => {
    await storage.close()
    const diary = join(directory, 'diary')
    writeFileSync(diary, 'dear diary'.repeat(100))
    expect(() => restoreDatabase(diary, path, true)).toThrow(
      `${diary} is not a storage file: name a file that mpreg storage backup has made`,
    )
    expect(() => restoreDatabase(join(directory, 'none'), path, true)).toThrow(
      'does not exist: name a file that mpreg storage backup has made',
    )
    expect(existsSync(join(directory, 'none'))).toBe(false)
    expect(inspectDatabase(path).queues).toHaveLength(1)
    expect(readdirSync(directory).sort()).toEqual(['diary', 'mpreg.sqlite', 'node.lock'])
  })

  it('can be restored after its directory was lost', async () => {
    const copy = join(directory, 'copy.sqlite')
    copyDatabase(path, copy)
    const lost = join(directory, 'state', 'my-cluster', 'ada')
    expect(await mpreg(['storage', 'restore', copy, '--from', lost])).toMatchObject({
      code: 0,
      stdout: `Restored ${join(lost, 'mpreg.sqlite')}.\n`,
    })
    expect(inspectDatabase(databaseIn(lost)).queues).toMatchObject([{ name: 'jobs', messages: 1 }])
  })

  it('is shown and verified together with its journals', async () => {
    const journal = journalPath(path, 'raft-a')
    const { close, logs } = await openJournal(journal, true)
    for (const entry of ['one', 'two', 'three']) await logs.write('raft/a', { entries: [entry] })
    await close()
    expect(inspectDatabase(path).journals).toMatchObject([
      { path: journal, logs: [{ namespace: 'raft/a', count: 3 }] },
    ])
    expect(verifyDatabase(path)).toEqual([])
    const bytes = readFileSync(journal)
    bytes[bytes.indexOf('two')] = 0
    writeFileSync(journal, bytes)
    expect(verifyDatabase(path)).toEqual([expect.stringContaining(`${journal} is damaged`)])
  })

  it('is found by its directory', () => {
    expect(databaseIn(directory)).toBe(path)
    expect(databaseIn(path)).toBe(path)
    expect(usualDatabases().every(existsSync)).toBe(true)
  })

  it.each(['info', 'verify', 'compact', 'repair'])(
    'is reported with its path if it is missing: %s',
    async (command) => {
      const missing = join(directory, 'nowhere')
      expect(await mpreg(['storage', command, '--from', missing])).toMatchObject({
        code: 1,
        stderr: `there is no storage at ${join(missing, 'mpreg.sqlite')}: name its file or directory with --from\n`,
      })
      expect(existsSync(missing)).toBe(false)
    },
  )

  it('can be maintained from the command line', async () => {
    const copy = join(directory, 'copy.sqlite')
    const info = await mpreg(['storage', 'info', '--from', directory])
    expect(info).toMatchObject({ code: 0, stdout: expect.stringContaining('in use by node Ada') })
    expect(info.stdout).toMatch(/jobs\s.*1\s.*0/)
    expect(await mpreg(['storage', 'backup', copy, '--from', path])).toMatchObject({
      code: 0,
      stdout: `Saved ${copy}.\n`,
    })
    expect(await mpreg(['storage', 'verify', '--from', copy])).toMatchObject({
      code: 0,
      stdout: `${copy} is sound.\n`,
    })
    expect(await mpreg(['storage', 'restore', copy, '--from', path])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('which is running: stop it first'),
    })
    await storage.close()
    expect(await mpreg(['storage', 'restore', copy, '--force', '--from', path])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('What was there is now'),
    })
    expect((await mpreg(['storage', 'compact', '--from', path])).stdout).toMatch(
      /^\d\.\d MB before, \d\.\d MB now\.\n$/,
    )
  })
})
