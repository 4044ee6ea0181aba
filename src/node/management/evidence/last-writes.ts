/**
 * Saves the evidence that is still unwritten when the process exits. There is no further turn of
 * the event loop then. A node on SQLite leaves a file for its next start. A replica may have no
 * next start, so it blocks for a moment while a thread writes to PostgreSQL.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { Cancel } from '../../../core/base/index.ts'
import { type BucketWrite, bucketIn, SHELVES } from './buckets.ts'

export interface ExitWatcher {
  /** The application's own handler may keep the process alive afterwards. */
  uncaught(error: unknown): void
  exit(): void
}

/** All nodes of a process share the listeners, because Node.js warns about more than ten. */
const watchers = new Set<ExitWatcher>()

/** Neither event changes whether the process ends, or with which code. */
export function watchExit(watcher: ExitWatcher): Cancel {
  if (watchers.size === 0) process.on('uncaughtExceptionMonitor', onUncaught).on('exit', onExit)
  watchers.add(watcher)
  return () => {
    watchers.delete(watcher)
    if (watchers.size === 0) process.off('uncaughtExceptionMonitor', onUncaught).off('exit', onExit)
  }
}

export function leaveWrites(databasePath: string, writes: readonly BucketWrite[]): void {
  writeFileSync(fileBeside(databasePath), JSON.stringify(writes), { mode: 0o600 })
}

/** Returns and removes what the previous process has left. */
export function takeWrites(databasePath: string): BucketWrite[] {
  try {
    const text = readFileSync(fileBeside(databasePath), 'utf8')
    rmSync(fileBeside(databasePath))
    return (JSON.parse(text) as BucketWrite[])
      .filter(({ key, shelf }) => Object.hasOwn(SHELVES, shelf) && +key < SHELVES[shelf].buckets)
      .map((write) => ({ ...write, bucket: bucketIn(JSON.stringify(write.bucket)) }))
  } catch {
    // Usually there is no file. A damaged one must not keep the node from starting.
    return []
  }
}

function onUncaught(error: unknown): void {
  forAll((watcher) => watcher.uncaught(error))
}

function onExit(): void {
  forAll((watcher) => watcher.exit())
}

function forAll(action: (watcher: ExitWatcher) => void): void {
  for (const watcher of watchers) {
    try {
      action(watcher)
    } catch {
      // An error thrown here would hide the one that ends the process.
    }
  }
}

function fileBeside(databasePath: string): string {
  return `${databasePath}-evidence`
}
