import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  createMemoryData,
  type LocalQueueStorage,
  openMemoryStorage,
} from '../../../src/jobs/storage/index.ts'
import { openSqliteStorage, type SqliteOptions } from '../../../src/node/storage/index.ts'
import { type Subject, storageCases } from './cases.ts'
import { openInThread } from './in-thread.ts'

storageCases('memory', () => {
  const data = createMemoryData()
  return { open: async () => openMemoryStorage(data), dispose() {} }
})

function sqlite(
  open: (options: SqliteOptions) => LocalQueueStorage,
): Omit<Subject, 'open'> & { open(): Promise<LocalQueueStorage> } {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-storage-'))
  return {
    open: async () =>
      open({
        directory,
        filename: 'mpreg.sqlite',
        node: 'Ada',
        synchronous: 'FULL',
        writeAheadLog: true,
      }),
    dispose: () => rmSync(directory, { recursive: true }),
  }
}

storageCases('SQLite', () => sqlite(openInThread))

describe('the storage thread', () => {
  let subject: ReturnType<typeof sqlite>
  let storage: LocalQueueStorage
  beforeEach(async () => {
    subject = sqlite(openSqliteStorage)
    storage = await subject.open()
  })
  afterEach(async () => {
    await storage.close()
    await subject.dispose()
  })

  it('answers calls in order whether or not they are awaited, and finishes them before it exits', async () => {
    const answers: (string | undefined)[] = []
    const noted = (value: string): Promise<void> =>
      storage.keys
        .put('n', 'k', value, null)
        .then(async () => void answers.push(await storage.keys.get('n', 'k', 0)))
    const first = noted('promised')
    storage.now.keys.put('n', 'k', 'waited for', null)
    expect(storage.now.keys.get('n', 'k', 0)).toBe('waited for')
    await first
    expect(answers).toEqual(['waited for'])
    const last = storage.keys.put('n', 'k', 'last', null)
    const closed = storage.close()
    await expect(storage.keys.get('n', 'k', 0)).rejects.toMatchObject({ code: 'storage_closed' })
    expect(() => storage.now.keys.get('n', 'k', 0)).toThrow('closed')
    await last
    await closed
    storage = await subject.open()
    expect(await storage.keys.get('n', 'k', 0)).toBe('last')
  })

  it('passes on errors with their code, and lets no call undo another', async () => {
    await storage.queues.define('q', '{}')
    const message = { body: 'm', rank: 0, sentMs: 0, dueMs: null, keep: true }
    const outcomes = await Promise.allSettled([
      storage.queues.add('q', message),
      storage.queues.add('none', message),
      storage.queues.add('q', message),
    ])
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    expect(await storage.queues.queues()).toMatchObject([{ messages: 2 }])
    const second = openSqliteStorage({
      directory: dirname(storage.path ?? ''),
      filename: 'x',
      node: 'Bob',
      synchronous: 'FULL',
      writeAheadLog: true,
    })
    expect(() => second.now.keys.get('n', 'k', 0)).toThrow('belongs to node Ada')
    await expect(second.opened).rejects.toMatchObject({ code: 'storage_in_use' })
    await expect(second.keys.get('n', 'k', 0)).rejects.toMatchObject({ code: 'storage_in_use' })
    await second.close()
  })

  it('refuses more writes than the disk can currently keep up with', async () => {
    await storage.queues.define('q', '{}')
    const body = 'x'.repeat(5_000_000)
    const sent = Array.from({ length: 6 }, () =>
      storage.queues.add('q', { body, rank: 0, sentMs: 0, dueMs: null, keep: true }),
    )
    const outcomes = await Promise.allSettled(sent)
    expect(outcomes.filter(({ status }) => status === 'fulfilled').length).toBeGreaterThan(1)
    expect(outcomes.find(({ status }) => status === 'rejected')).toMatchObject({
      reason: { code: 'storage_busy' },
    })
  })
})
