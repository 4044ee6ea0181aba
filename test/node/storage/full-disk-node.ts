/**
 * Opens a storage on a disk that other programs have filled, and acknowledges all its messages. The
 * first argument is a folder on a separate disk of a few megabytes. The second says whether the
 * previous node was `killed` or `stopped`.
 */
import fs, { closeSync, openSync, writeSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import type { Call } from '../../../src/jobs/storage/calls.ts'
import type { TakenMessage } from '../../../src/jobs/storage/index.ts'
import { openEngine } from '../../../src/node/storage/sqlite/engine.ts'

const MESSAGES = 300
const [folder = '', end] = process.argv.slice(2)

/**
 * A node keeps a reserve of free space that is larger than this whole disk. Report plenty of free
 * space until the disk has been filled.
 */
const { statfsSync } = fs
fs.statfsSync = ((path: string) => ({ ...statfsSync(path), bavail: 2 ** 30 })) as typeof statfsSync
syncBuiltinESMExports()

const open = () =>
  openEngine({
    directory: join(folder, 'state'),
    filename: 'mpreg.sqlite',
    node: 'Ada',
    synchronous: 'FULL',
    writeAheadLog: true,
  })

const before = open()
const message = {
  body: 'x'.repeat(5_000),
  rank: 0,
  sentMs: Date.UTC(2030),
  dueMs: null,
  keep: false,
}
const send: Call = ['queues', 'add', 'jobs', message]
before.run([['queues', 'define', 'jobs', '{}']])
// Send enough messages for the write-ahead log to wrap around. After that, it needs no more space.
for (let n = 0; n < MESSAGES; n++) before.run([send])
if (end === 'stopped') before.close()
else {
  // Recreate the state that a killed node leaves behind: its files, with no lock held.
  for (const name of ['mpreg.sqlite', 'mpreg.sqlite-wal', 'mpreg.sqlite-shm', 'node.lock']) {
    fs.mkdirSync(join(folder, 'left'), { recursive: true })
    fs.copyFileSync(join(folder, 'state', name), join(folder, 'left', name))
  }
  before.close()
  fs.rmSync(join(folder, 'state'), { recursive: true })
  fs.renameSync(join(folder, 'left'), join(folder, 'state'))
}

const filler = openSync(join(folder, 'filler'), 'a')
for (const bytes of [65_536, 4_096, 1]) {
  try {
    for (;;) writeSync(filler, Buffer.alloc(bytes))
  } catch {
    // The disk is full for writes of this size, but smaller ones may still fit.
  }
}
closeSync(filler)
fs.statfsSync = statfsSync
syncBuiltinESMExports()

try {
  const engine = open()
  let acknowledged = 0
  for (;;) {
    const [taken] = engine.run([['queues', 'take', 'jobs', 10, Date.UTC(2031)]])
    const { messages } = (taken as { value: { messages: TakenMessage[] } }).value
    if (messages.length === 0) break
    const removals = messages.map(({ id }) => ['remove', id])
    const [done] = engine.run([['queues', 'change', 'jobs', removals]])
    if (done === undefined || 'error' in done) throw done?.error
    acknowledged += messages.length
  }
  console.log(`acknowledged ${acknowledged}`)
  engine.close()
} catch (error) {
  console.log((error as Error).message)
}
