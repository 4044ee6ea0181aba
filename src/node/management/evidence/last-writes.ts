/**
 * Saves the evidence that is still unwritten when the process exits. There is no further turn of
 * the event loop then. A node on SQLite leaves a file for its next start. A replica may have no
 * next start, so it blocks for a moment while a thread writes to PostgreSQL.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type Cancel, onProcessEnd } from '../../../core/base/index.ts'
import { type BucketWrite, bucketIn, SHELVES } from './buckets.ts'

export interface ExitWatcher {
  /** The application's own handler may keep the process alive afterwards. */
  uncaught(error: unknown): void
  exit(): void
}

export function watchExit(watcher: ExitWatcher): Cancel {
  const stops = [
    onProcessEnd('uncaughtExceptionMonitor', (error) => watcher.uncaught(error)),
    onProcessEnd('exit', () => watcher.exit()),
  ]
  return () => {
    for (const stop of stops) stop()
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

function fileBeside(databasePath: string): string {
  return `${databasePath}-evidence`
}
