/**
 * A power cut is simulated by copying what had reached the disk. With `FULL`, SQLite syncs its log
 * before it acknowledges a transaction, so the copy contains all acknowledged transactions and any
 * part of what followed. With `NORMAL`, it syncs the log only before checkpoints.
 */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, statSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import type { SqliteOptions } from '../../../src/node/storage/index.ts'
import { openInThread } from './in-thread.ts'

const FILE = 'mpreg.sqlite'
const NOW_MS = Date.UTC(2030)
const CUTS = 12

let root: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'mpreg-power-'))
})
afterEach(() => rmSync(root, { recursive: true }))

function open(directory: string, synchronous: SqliteOptions['synchronous']): LocalQueueStorage {
  return openInThread({ directory, filename: FILE, node: 'Ada', synchronous, writeAheadLog: true })
}

const add = (storage: LocalQueueStorage, n: number): Promise<unknown> =>
  storage.queues.add('q', {
    body: `${n}`.padEnd(3_000, '.'),
    rank: 0,
    sentMs: NOW_MS,
    dueMs: null,
    keep: true,
  })

/** Returns the contents of a copy whose log is cut off after the given number of bytes. */
async function survivors(name: string, logBytes: number): Promise<number[]> {
  const directory = join(root, name)
  mkdirSync(directory)
  copyFileSync(join(root, 'node', FILE), join(directory, FILE))
  if (logBytes > 0) {
    copyFileSync(join(root, 'node', `${FILE}-wal`), join(directory, `${FILE}-wal`))
    truncateSync(join(directory, `${FILE}-wal`), logBytes)
  }
  const storage = open(directory, 'FULL')
  const { messages } = await storage.queues.take('q', 1_000, NOW_MS)
  await storage.close()
  return messages.map(({ body }) => Number.parseInt(body, 10))
}

describe('after a power cut', () => {
  it('FULL keeps every acknowledged write, and later writes completely or not at all, wherever the disk stopped', async () => {
    const storage = open(join(root, 'node'), 'FULL')
    expect(await storage.status()).toMatchObject({ synchronous: 'FULL' })
    await storage.queues.define('q', '{}')
    const logBytes = (): number => statSync(join(root, 'node', `${FILE}-wal`)).size
    for (let n = 0; n < 20; n++) await add(storage, n)
    const answeredBytes = logBytes()
    for (let n = 20; n < 40; n++) await add(storage, n)
    const bytes = logBytes()
    for (let cut = 0; cut <= CUTS; cut++) {
      const there = await survivors(
        `cut-${cut}`,
        answeredBytes + Math.floor(((bytes - answeredBytes) * cut) / CUTS),
      )
      expect(there).toEqual(there.map((_, index) => index))
      expect(there.length).toBeGreaterThanOrEqual(cut === CUTS ? 40 : 20)
    }
    await storage.close()
  })

  it('NORMAL loses the latest writes, and the rest is intact', async () => {
    const before = open(join(root, 'node'), 'NORMAL')
    await before.queues.define('q', '{}')
    await add(before, 0)
    await before.close()
    const storage = open(join(root, 'node'), 'NORMAL')
    expect(await storage.status()).toMatchObject({ synchronous: 'NORMAL' })
    await add(storage, 1)
    expect(await survivors('cut', 0)).toEqual([0])
    await storage.close()
  })
})
