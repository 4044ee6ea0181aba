/** Tests faults that affect a storage file, and the errors that are reported for them. */
import fs, {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { APPLICATION_ID, bringUpToDate, FORMATS } from '../../../src/core/storage/sqlite/format.ts'
import type { Call } from '../../../src/jobs/storage/calls.ts'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import { openSqliteStorage, type SqliteOptions } from '../../../src/node/storage/index.ts'
import { openEngine } from '../../../src/node/storage/sqlite/engine.ts'
import { openInThread } from './in-thread.ts'

const FILE = 'mpreg.sqlite'
const NOW_MS = Date.UTC(2030)
const SENT = { rank: 0, sentMs: NOW_MS, dueMs: null, keep: true }

let directory: string
let path: string
const opened: LocalQueueStorage[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-storage-'))
  path = join(directory, FILE)
})
afterEach(async () => {
  for (const storage of opened.splice(0)) await storage.close()
  rmSync(directory, { recursive: true, force: true })
})

async function open(options: Partial<SqliteOptions> = {}): Promise<LocalQueueStorage> {
  const storage = openInThread({
    directory,
    filename: FILE,
    node: 'Ada',
    synchronous: 'NORMAL',
    writeAheadLog: true,
    ...options,
  })
  opened.push(storage)
  return storage
}

describe('a full storage', () => {
  it('refuses new data but still reads and removes existing data, which frees up room', async () => {
    const storage = await open({ bytesMax: 2 ** 20 })
    await storage.queues.define('q', '{}')
    const body = 'x'.repeat(10_000)
    const ids: number[] = []
    const add = async (): Promise<void> =>
      void ids.push((await storage.queues.add('q', { body, ...SENT })).id)
    await expect(
      (async () => {
        for (;;) await add()
      })(),
    ).rejects.toMatchObject({ code: 'storage_full', message: expect.stringContaining(path) })
    expect(ids.length).toBeGreaterThan(50)
    expect((await storage.status()).bytesMax).toBe(2 ** 20)

    // These changes share a transaction with a send that fails.
    const [buried = 0, ...rest] = ids
    const outcomes = await Promise.allSettled([
      add(),
      storage.queues.change('q', [['bury', buried, 'why']]),
      storage.queues.change(
        'q',
        rest.slice(0, 19).map((id) => ['remove', id]),
      ),
    ])
    expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
    await add()
    expect(await storage.queues.queues()).toMatchObject([{ messages: ids.length - 20 }])
    const together = await storage.queues.addAll(
      'q',
      [10, 2_000_000].map((bytes) => ({ body: 'x'.repeat(bytes), ...SENT })),
    )
    expect(together).toMatchObject([
      { value: { isKept: true } },
      { error: { code: 'storage_full' } },
    ])
  })
})

describe('the free space of a storage', () => {
  it('tracks the disk even while nothing is written', () => {
    const engine = openEngine({
      directory,
      filename: FILE,
      node: 'Ada',
      synchronous: 'NORMAL',
      writeAheadLog: true,
    })
    const { bytes, bytesMax, disk } = engine.status()
    engine.close()
    expect(disk?.freeBytes).toBeGreaterThan(0)
    expect(bytesMax).toBeGreaterThan(bytes)
  })
})

describe('a file that another process has locked briefly, as a backup does', () => {
  it.each([true, false])('is waited for (write-ahead log: %s)', async (writeAheadLog) => {
    const storage = openSqliteStorage({
      directory,
      filename: FILE,
      node: 'Ada',
      synchronous: 'NORMAL',
      writeAheadLog,
    })
    opened.push(storage)
    await storage.opened
    const other = new DatabaseSync(path)
    other.exec('BEGIN IMMEDIATE')
    const stored = storage.keys.put('n', 'k', 'v', null).then(() => 'stored', String)
    // A storage that did not wait would fail during this time.
    const first = await Promise.race([stored, setTimeout(100, 'waits')])
    other.exec('COMMIT')
    other.close()
    expect([first, await stored]).toEqual(['waits', 'stored'])
  })
})

describe('a queue', () => {
  const rows = () => {
    const db = new DatabaseSync(path)
    const tables = ['queue', 'message', 'delivery', 'letter']
    const counts = tables.map((table) => db.prepare(`SELECT count(*) AS rows FROM ${table}`).get())
    db.close()
    return counts.map((row) => row?.rows)
  }

  it('leaves nothing in the file of messages that are finished, and nothing at all when it is deleted', async () => {
    const { queues } = await open()
    await queues.define('q', '{}')
    const ids: number[] = []
    for (let n = 0; n < 4; n++) ids.push((await queues.add('q', { ...SENT, body: 'm' })).id)
    await queues.change(
      'q',
      ids.map((id) => ['note', id, 1, null]),
    )
    expect(rows()).toEqual([1, 4, 4, 0])
    const [first = 0, second = 0, third = 0] = ids
    await queues.change('q', [
      ['remove', first],
      ['remove', second],
      ['bury', third, '{}'],
    ])
    expect(rows()).toEqual([1, 1, 1, 1])
    await queues.drop('q')
    // The remaining rows are deleted in batches, between calls.
    for (let n = 0; n < 3; n++) await queues.queues()
    expect(rows()).toEqual([0, 0, 0, 0])
  })
})

describe('a queue with deduplication', () => {
  it('does not grow the file, because expired entries are removed with the next message', async () => {
    const { queues } = await open()
    await queues.define('q', '{}')
    for (let n = 0; n < 5; n++) {
      const fingerprint = { text: 'abc', endsMs: NOW_MS + n + 2 }
      await queues.add('q', { ...SENT, body: 'm', sentMs: NOW_MS + n, fingerprint })
    }
    const kept = await queues.fingerprints('q', 0)
    expect(kept.map(({ endsMs }) => endsMs - NOW_MS)).toEqual([5, 6])
  })

  it('does not lose its entries to the tombstones of a large erasure', async () => {
    const { queues } = await open()
    await queues.define('q', '{}')
    const tombstone = { text: `erased\n${'x'.repeat(10_000_000)}`, endsMs: NOW_MS + 9_000 }
    await queues.change('q', [['addFingerprint', tombstone]])
    // The size is checked after this many entries.
    await queues.addAll(
      'q',
      Array.from({ length: 50_000 }, (_, n) => ({
        ...SENT,
        body: 'm',
        repeatKey: { text: `${n}`, endsMs: NOW_MS + 1_000 },
      })),
    )
    expect((await queues.fingerprints('q', 0)).length).toBe(50_001)
  })
})

describe('a network file system', () => {
  // The file system is recognized by its type in statfs(2), which some machines report as a signed
  // number.
  it.runIf(process.platform === 'linux').each([
    [0x6969, 'NFS'],
    [0xff534d42 | 0, 'CIFS'],
  ])('triggers a warning, because its locks may fail', async (type, name) => {
    const disk = fs.statfsSync(directory)
    vi.spyOn(fs, 'statfsSync').mockReturnValue({ ...disk, type })
    syncBuiltinESMExports()
    const { remarks } = await open()
    vi.restoreAllMocks()
    syncBuiltinESMExports()
    expect(remarks).toMatchObject([
      { level: 'warn', text: expect.stringContaining(`is on a network file system (${name})`) },
    ])
    expect(
      (await open({ filename: 'other.sqlite', directory: join(directory, 'b') })).remarks,
    ).toEqual([])
  })
})

describe('a message that cannot be stored', () => {
  it('does not undo other writes in its batch, and no further new messages of that batch are tried in a full file', () => {
    const engine = openEngine({
      directory,
      filename: FILE,
      node: 'Ada',
      synchronous: 'NORMAL',
      writeAheadLog: true,
      bytesMax: 2 ** 20,
    })
    const add = (bytes: number): Call => [
      'queues',
      'add',
      'q',
      { body: 'x'.repeat(bytes), ...SENT },
    ]
    const outcomes = (calls: readonly Call[]): string[] =>
      engine.run(calls).map((answer) => ('error' in answer ? 'refused' : 'done'))
    const put = (key: string): Call => ['keys', 'put', 'n', key, 'v', null]
    expect(outcomes([put('before'), ['queues', 'define', 'q', '{}'], add(10)])).toEqual([
      'done',
      'done',
      'done',
    ])
    expect(outcomes([add(10), put('a'), add(2_000_000), add(10), put('b')])).toEqual([
      'done',
      'done',
      'refused',
      'refused',
      'done',
    ])
    expect(outcomes([add(10), ['keys', 'get', 'n', 'b', 0]])).toEqual(['done', 'done'])
    engine.close()
  })
})

describe('a directory', () => {
  it('belongs to one node, and another node is told the owner and how to get its own directory', async () => {
    const first = await open()
    await expect(open({ node: 'Bob' })).rejects.toMatchObject({
      code: 'storage_in_use',
      message: `${directory} belongs to node Ada (process ${process.pid}), which is running: give this node a directory of its own with --persistence-dir`,
    })
    await first.close()
    await open({ node: 'Bob' })
  })

  it('that is not writable is named in the error', async () => {
    const file = join(directory, 'file')
    writeFileSync(file, '')
    for (const blocked of [file, join(file, 'state')]) {
      await expect(open({ directory: blocked })).rejects.toMatchObject({
        code: 'storage_not_writable',
        message: `${blocked} cannot be a directory: ${file} is a file; name another one with --persistence-dir`,
      })
    }
  })

  it.runIf(process.platform === 'linux')(
    'causes an error if the system allows no user to create it',
    async () => {
      await expect(open({ directory: '/proc/nothing' })).rejects.toMatchObject({
        code: 'storage_not_writable',
        message: expect.stringContaining('/proc/nothing cannot be made'),
      })
    },
  )

  it('is created with access for its owner only', async () => {
    const made = join(directory, 'a', 'b')
    await open({ directory: made })
    expect(statSync(made).mode & 0o777).toBe(0o700)
  })
})

describe('a file', () => {
  it('that is not a database is left untouched', async () => {
    writeFileSync(path, 'my diary'.repeat(100))
    await expect(open()).rejects.toMatchObject({
      code: 'storage_foreign',
      message: expect.stringContaining(path),
    })
    expect(readFileSync(path, 'utf8')).toBe('my diary'.repeat(100))
  })

  it('of another application is left untouched', async () => {
    const foreign = new DatabaseSync(path)
    foreign.exec('CREATE TABLE diary (text)')
    foreign.close()
    const before = readFileSync(path)
    await expect(open()).rejects.toMatchObject({
      code: 'storage_foreign',
      message: expect.stringContaining('another program'),
    })
    expect(readFileSync(path)).toEqual(before)
    expect(readdirSync(directory).sort()).toEqual([FILE, 'node.lock'])
  })

  it('that was truncated is reported as damaged', async () => {
    const storage = await open()
    await storage.keys.put('n', 'k', 'x'.repeat(100_000), null)
    await storage.close()
    truncateSync(path, 20_000)
    await expect(open()).rejects.toMatchObject({
      code: 'storage_damaged',
      message: expect.stringContaining('mpreg storage restore'),
    })
  })

  it('of a newer release is refused', async () => {
    const newer = new DatabaseSync(path)
    newer.exec(
      `PRAGMA application_id = ${APPLICATION_ID}; PRAGMA user_version = 99; CREATE TABLE t (x)`,
    )
    newer.close()
    await expect(open()).rejects.toMatchObject({
      code: 'storage_newer',
      message: expect.stringContaining('has format 99'),
    })
  })

  it('opens with its contents if its version has the mark of encrypted values', async () => {
    const db = new DatabaseSync(path)
    bringUpToDate(db, path)
    db.exec("INSERT INTO pair VALUES ('n', 'k', 'v', NULL); PRAGMA user_version = 1000001")
    db.close()
    expect(await (await open()).keys.get('n', 'k', 0)).toBe('v')
  })

  it('of an older format is backed up and then migrated, and a failed migration leaves it unchanged', () => {
    const db = new DatabaseSync(path)
    bringUpToDate(db, path)
    db.exec("INSERT INTO pair VALUES ('n', 'k', 'v', NULL)")
    const broken = [...FORMATS, () => db.exec('DELETE FROM pair; nonsense')]
    expect(() => bringUpToDate(db, path, broken)).toThrow('nonsense')
    expect(db.prepare('SELECT value FROM pair').all()).toMatchObject([{ value: 'v' }])
    expect(db.prepare('PRAGMA user_version').get()).toMatchObject({ user_version: FORMATS.length })

    bringUpToDate(db, path, [...FORMATS, () => db.exec("UPDATE pair SET value = 'new'")])
    expect(db.prepare('PRAGMA user_version').get()).toMatchObject({
      user_version: FORMATS.length + 1,
    })
    db.close()
    const copies = readdirSync(directory).filter((name) =>
      name.startsWith(`${FILE}.format-${FORMATS.length}.`),
    )
    expect(copies).toHaveLength(2)
    const copy = new DatabaseSync(join(directory, copies[1] ?? ''))
    expect(copy.prepare('SELECT value FROM pair').all()).toMatchObject([{ value: 'v' }])
    copy.close()
  })
})

describe('a database of a Python node', () => {
  const vectors = join(import.meta.dirname, '../..', 'vectors', 'persistence')

  it.each(['killed', 'stopped'])('(%s) is imported once, and stays unchanged', async (name) => {
    mkdirSync(directory, { recursive: true })
    copyFileSync(join(vectors, `${name}.sqlite`), path)
    const before = readFileSync(path)
    const storage = await open()
    expect(readFileSync(path)).toEqual(before)
    expect(
      readdirSync(directory)
        .filter((file) => !/-(wal|shm)$/.test(file))
        .sort(),
    ).toEqual(['mpreg.imported.sqlite', FILE, 'node.lock'])

    const source = new DatabaseSync(path, { readOnly: true })
    const rows = source
      .prepare(
        'SELECT queue_name AS queue, CAST(message AS TEXT) AS body, status FROM queue_messages ORDER BY seq',
      )
      .all() as { queue: string; body: string; status: string }[]
    expect(await storage.queues.queues()).toMatchObject([
      { name: name === 'killed' ? 'jobs' : 'flaky' },
      { name: 'urgent', config: expect.stringContaining('"queue_type":"priority"') },
      {
        name: name === 'killed' ? 'flaky' : 'jobs',
        config: expect.stringContaining('"max_retries":'),
      },
    ])
    for (const queue of ['jobs', 'urgent', 'flaky']) {
      const of = (status: string): string[] =>
        rows.filter((row) => row.queue === queue && row.status === status).map(({ body }) => body)
      const { messages } = await storage.queues.take(queue, 100, NOW_MS)
      expect(messages.map(({ body }) => body).sort()).toEqual(of('pending').sort())
      expect((await storage.queues.letters(queue)).map((one) => 'body' in one && one.body)).toEqual(
        of('dead_letter'),
      )
    }
    expect(rows.some(({ body }) => body.includes('9223372036854775808,"text":"Zürich 東京"'))).toBe(
      true,
    )
    const kept = source
      .prepare('SELECT namespace, key, CAST(value AS TEXT) AS value FROM kv_store')
      .all() as Record<string, string>[]
    for (const { key = '', namespace = '', value } of kept)
      expect(await storage.keys.get(namespace, key, NOW_MS)).toBe(value)
    source.close()

    await storage.keys.put('n', 'k', 'ours', null)
    await storage.close()
    const again = await open()
    expect(await again.keys.get('n', 'k', NOW_MS)).toBe('ours')
    await again.close()
    rmSync(path)
    expect(await (await open()).keys.get('n', 'k', NOW_MS)).toBe('ours')
  })
})
