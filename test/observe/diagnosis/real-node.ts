/**
 * Runs a node in its own process, into which faults can be injected. It is configured by a file,
 * like `mpreg server start-config`. The faults are triggered by calling its functions.
 *
 *     real-node.ts SETTINGS_FILE [FUNCTION …]
 */
import { rmSync, writeFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { createOperatedNode } from '../../../src/node/app/index.ts'

const [file = '', ...functions] = process.argv.slice(2)
const node = await createOperatedNode({ file })
const kept: unknown[] = []

node.register('shop.price', () => 7, { version: '1.0.0' })
for (const name of functions) node.register(name, () => name)
// This function blocks the event loop, like a long synchronous computation.
node.register('image.resize', (ms: number) => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  return ms
})
node.register('keep.pages', (megabytesPerSecond: number) => {
  void leak(megabytesPerSecond)
})
/** @param megabytes The amount to write. 0 removes the file. */
node.register('disk.take', (path: string, megabytes: number) => {
  if (megabytes === 0) rmSync(path, { force: true })
  else take(path, megabytes)
})

async function leak(megabytesPerSecond: number): Promise<void> {
  for (;;) {
    // Leak numbers, because they count towards the heap limit. The contents of buffers are stored
    // outside the heap.
    kept.push(
      Array.from({ length: (megabytesPerSecond * 1_000_000) / 8 / 10 }, () => Math.random()),
    )
    await sleep(100)
  }
}

/** Appends the given amount to a file, and stops early if the disk is full. */
function take(path: string, megabytes: number): void {
  const block = Buffer.alloc(1_000_000)
  try {
    for (let written = 0; written < megabytes; written++) writeFileSync(path, block, { flag: 'a' })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
  }
}

await node.start()
// Flush now, because a process that is killed would otherwise write nothing to the compile cache.
flushCompileCache()
process.once('SIGTERM', () => void node.stop().then(() => process.disconnect?.()))
process.once('disconnect', () => process.exit())
// The parent process may have exited before the `disconnect` listener was added.
if (!process.connected) process.exit()
process.send?.('ready')
