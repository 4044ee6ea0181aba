/**
 * A node in a process of its own that can be brought into trouble. Configured by a file, like
 * `mpreg server start-config`; what harms it are functions.
 *
 *     real-node.ts SETTINGS_FILE [FUNCTION …]
 */
import { rmSync, writeFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { createOperatedNode } from '../../src/node/index.ts'

const [file = '', ...functions] = process.argv.slice(2)
const node = await createOperatedNode({ file })
const kept: unknown[] = []

node.register('shop.price', () => 7, { version: '1.0.0' })
for (const name of functions) node.register(name, () => name)
// As a synchronous function does that computes for long.
node.register('image.resize', (ms: number) => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  return ms
})
node.register('keep.pages', (megabytesPerSecond: number) => {
  void leak(megabytesPerSecond)
})
/** @param megabytes 0: the file is removed */
node.register('disk.take', (path: string, megabytes: number) => {
  if (megabytes === 0) rmSync(path, { force: true })
  else take(path, megabytes)
})

async function leak(megabytesPerSecond: number): Promise<void> {
  for (;;) {
    // Numbers of the heap, which its limit counts; the content of buffers lies outside.
    kept.push(
      Array.from({ length: (megabytesPerSecond * 1_000_000) / 8 / 10 }, () => Math.random()),
    )
    await sleep(100)
  }
}

/** Until the disk is full. */
function take(path: string, megabytes: number): void {
  const block = Buffer.alloc(1_000_000)
  try {
    for (let written = 0; written < megabytes; written++) writeFileSync(path, block, { flag: 'a' })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
  }
}

await node.start()
// A process that is killed leaves nothing in the compile cache otherwise.
flushCompileCache()
process.once('SIGTERM', () => void node.stop().then(() => process.disconnect?.()))
process.once('disconnect', () => process.exit())
// Whoever started it may have ended before it began to listen for that.
if (!process.connected) process.exit()
process.send?.('ready')
