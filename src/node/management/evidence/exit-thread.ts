/** Writes to PostgreSQL from a process that is exiting. */
import { existsSync } from 'node:fs'
import { startThread } from '../../../core/storage/index.ts'
import type { ExitWrites } from './exit-worker.ts'

/** Loading takes a fraction of a second, unless the machine is starved. */
const LOADING_MS = 15_000
/** A database that does not answer delays the exit by this long. */
const WRITING_MS = 3_000

export function writeBeforeExit(given: Omit<ExitWrites, 'signal'>): void {
  const signal = new Int32Array(new SharedArrayBuffer(4))
  const script = new URL(
    import.meta.url.endsWith('.ts') ? './exit-worker.ts' : './exit-worker.js',
    import.meta.url,
  )
  // An application's bundler may have left the file behind.
  if (!existsSync(script)) return
  startThread(script, { ...given, signal } satisfies ExitWrites).on('error', () => {})
  Atomics.wait(signal, 0, 0, LOADING_MS)
  Atomics.wait(signal, 0, 1, WRITING_MS)
}
