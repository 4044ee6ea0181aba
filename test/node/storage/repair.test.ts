/**
 * Tests database pages that a bad disk has corrupted. Readable data must be kept, and lost data
 * must be reported.
 */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { damagePages } from './damage-pages.ts'
import { openInThread } from './in-thread.ts'

const NOW_MS = Date.UTC(2030)
const SENT = { rank: 0, sentMs: NOW_MS, dueMs: null, keep: false }
const MESSAGES = 500

let directory: string
let path: string
const opened: LocalQueueStorage[] = []

function open(): LocalQueueStorage {
  const storage = openInThread({
    directory,
    filename: 'mpreg.sqlite',
    node: 'Ada',
    synchronous: 'NORMAL',
    writeAheadLog: true,
  })
  opened.push(storage)
  return storage
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-repair-'))
  path = join(directory, 'mpreg.sqlite')
  const { close, now } = open()
  now.queues.define('jobs', '{}')
  now.queues.define('mail', '{"max_size":7}')
  for (let n = 0; n < MESSAGES; n++) {
    const dueMs = n < 50 ? NOW_MS + 1 : null
    now.queues.add('jobs', { ...SENT, sentMs: NOW_MS + n, dueMs, body: `[${n}]${' '.repeat(100)}` })
  }
  const { id } = now.queues.add('mail', { ...SENT, body: '["dead"]' })
  now.queues.change('mail', [['bury', id, '{}']])
  now.queues.add('mail', { ...SENT, body: '["mail"]' })
  for (let n = 0; n < 100; n++) {
    now.keys.put('mpreg:cache.l2', `key ${100 + n}`, 'x'.repeat(200), null)
    now.keys.put('rules', `key ${100 + n}`, 'x'.repeat(200), null)
    now.logs.write('votes', { entries: ['y'.repeat(200)], state: 'kept' })
  }
  await close()
})
afterEach(async () => {
  for (const storage of opened.splice(0)) await storage.close()
  rmSync(directory, { recursive: true })
})

const damage = (name: string, which?: (pages: readonly number[]) => readonly number[]) =>
  damagePages(path, name, which)
const leaf = (pages: readonly number[]) => pages.slice(5, 6)

function bodies(storage: LocalQueueStorage, queue = 'jobs'): string[] {
  const found = storage.now.queues.take(queue, 10_000, NOW_MS + 10_000).messages
  return found.map(({ body }) => body.trim())
}

const kept = () => readdirSync(directory).filter((name) => name.includes('.damaged.'))

describe('a storage with a damaged index', () => {
  it.each([
    'message_order',
    'delivery_due',
    'letter_order',
    'sqlite_autoindex_queue_1',
    'sqlite_autoindex_log_1',
  ])('loses nothing, and the next start of its node repairs it: %s', (index) => {
    damage(index)
    const storage = open()
    expect(storage.remarks).toEqual([
      {
        level: 'warn',
        text: expect.stringMatching(/was damaged.* Nothing is lost\. .*mpreg\.sqlite\.damaged\./),
      },
    ])
    expect(bodies(storage)).toHaveLength(MESSAGES)
    expect(bodies(storage, 'mail')).toEqual(['["mail"]'])
    expect(storage.now.queues.letters('mail')).toHaveLength(1)
    expect(storage.now.queues.queues()).toMatchObject([
      { config: '{}' },
      { config: '{"max_size":7}' },
    ])
    expect(storage.now.logs.read('votes', 1, 999)).toHaveLength(100)
    expect(kept()).toHaveLength(1)
  })

  it('is reported in the log of its node', async () => {
    damage('letter_order')
    const lines: string[] = []
    const node = await createNode(
      {
        monitoringEnabled: false,
        logLevel: 'WARNING',
        persistenceConfig: { mode: 'sqlite', dataDir: directory },
      },
      { logSink: (line) => void lines.push(line) },
    )
    await node.start()
    await node.stop()
    expect(lines).toEqual([expect.stringMatching(/WARN.*was damaged.*Nothing is lost/)])
  })
})

describe('a node that encounters damage while it runs', () => {
  it('reports it to consumers, the log and the doctor, and repairs the file on its next start', async () => {
    damage('message', leaf)
    const lines: string[] = []
    const node = await createNode(
      {
        logLevel: 'ERROR',
        enableDefaultQueue: true,
        monitoringPort: 0,
        persistenceConfig: { mode: 'sqlite', dataDir: directory },
      },
      { logSink: (line) => void lines.push(line) },
    )
    await node.start()
    const queue = node.queues.get('jobs')
    const reason = /mpreg\.sqlite is damaged.*restart its node/
    await expect(queue?.receive({ subscriberId: 'Ada' })).rejects.toThrow(reason)
    await expect(queue?.peek(1)).rejects.toThrow(reason)
    expect(lines.filter((line) => line.includes('queue jobs'))).toEqual([
      expect.stringMatching(reason),
    ])
    const url = `${node.monitoringUrl}/diagnosis`
    await expect
      .poll(async () => (await fetch(url)).json())
      .toMatchObject({ diagnosis: { storage: { is_damaged: true } } })
    await node.stop()
    expect(open().remarks).toEqual([
      { level: 'error', text: expect.stringMatching(/Lost: \d+ messages of queue jobs/) },
    ])
  })
})

describe('a storage with a damaged page of messages', () => {
  it('says how many messages of each queue are lost, and keeps the others', async () => {
    damage('message', leaf)
    const storage = open()
    // The damaged page has not been read yet.
    expect(storage.remarks).toEqual([])
    expect(() => bodies(storage)).toThrow(/restart its node or run mpreg storage repair/)
    await storage.close()
    const again = open()
    const left = bodies(again).length
    expect(left).toBeGreaterThan(MESSAGES - 60)
    expect(left).toBeLessThan(MESSAGES)
    expect(again.remarks).toEqual([
      {
        level: 'error',
        text: expect.stringContaining(
          `Lost: ${MESSAGES - left} messages of queue jobs. The damaged file`,
        ),
      },
    ])
    await again.close()
    expect(open().remarks).toEqual([])
  })

  it('says when the lost messages were sent if the index is damaged as well', () => {
    damage('message', leaf)
    damage('message_order')
    const { remarks } = open()
    expect(remarks[0]?.text).toMatch(
      /Lost: an unknown number of messages sent between 2030-01-01T00:00:00\.\d+Z and 2030-01-01T00:00:00\.\d+Z/,
    )
  })

  it('recovers the messages between damaged pages', () => {
    damage('message', (pages) => [pages[2] as number, pages[8] as number])
    damage('letter_order')
    const storage = open()
    expect(bodies(storage).length).toBeGreaterThan(MESSAGES - 120)
    expect(storage.remarks[0]?.text).toMatch(/Lost: \d+ messages of queue jobs\./)
  })
})

describe('a storage with damage elsewhere', () => {
  it('keeps the messages of queues whose definitions are lost', () => {
    damage('queue')
    const storage = open()
    expect(storage.remarks[0]?.text).toContain(
      'the options of queue jobs, which now has the default options',
    )
    expect(bodies(storage)).toHaveLength(MESSAGES)
  })

  it('continues without the lost cache entries', () => {
    damage('pair', leaf)
    damage('letter_order')
    const storage = open()
    expect(storage.remarks[0]?.text).toMatch(
      /Lost: entries between key \d+ of mpreg:cache\.l2 and key \d+ of mpreg:cache\.l2\./,
    )
    expect(storage.now.keys.list('rules', '', 0)).toHaveLength(100)
  })

  it('waits for an operator if a repair would make the node forget what it promised', async () => {
    damage('entry', leaf)
    damage('letter_order')
    expect(open).toThrow(
      /more than messages is lost \(the entries of log votes\).*run mpreg storage repair/,
    )
    expect(kept()).toEqual([])
    expect(await mpreg(['storage', 'verify', '--from', path])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('run mpreg storage repair'),
    })
    expect(await mpreg(['storage', 'repair', '--from', path])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /Lost: the entries of log votes\. The damaged file is now .*\.\n$/,
      ),
    })
    expect(await mpreg(['storage', 'repair', '--from', path])).toMatchObject({
      code: 0,
      stdout: `${path} is sound.\n`,
    })
    const { now } = open()
    // The bounds are kept, so a reader of the log can tell that the entries are gone.
    expect(now.logs.bounds('votes')).toEqual({ first: 1, next: 101, state: 'kept' })
    expect(now.logs.read('votes', 1, 999)).toEqual([])
  })
})
