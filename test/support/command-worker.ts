/**
 * The worker thread of command-thread.ts. It runs one command at a time, and reports each as
 * finished when the event loop has no more work.
 */
import { enableCompileCache } from 'node:module'
import { parentPort } from 'node:worker_threads'
import '../../scripts/load-sources.mjs'

export interface CommandStart {
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

export interface CommandEnd {
  readonly code: number
}

/** The exit code of Node.js when a module's top-level `await` can never settle. */
const EXIT_UNSETTLED = 13

enableCompileCache(process.env.NODE_COMPILE_CACHE)
const entry = new URL('../../src/cli/main.ts', import.meta.url)
const environment = { ...process.env }
let commands = 0
let settled = true

parentPort?.on('message', ({ args, env }: CommandStart) => {
  // From here on, only the command keeps the thread alive, just as it would keep its process alive.
  parentPort?.unref()
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name]
  Object.assign(process.env, environment, env)
  process.argv = [process.execPath, 'mpreg', ...args]
  process.exitCode = undefined
  settled = false
  // A unique query string makes Node.js evaluate the module again. Its imports stay cached.
  void import(`${entry.href}?command=${++commands}`).then(() => (settled = true))
})

process.on('beforeExit', () => {
  const code = settled ? Number(process.exitCode ?? 0) : EXIT_UNSETTLED
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.removeAllListeners(signal)
  for (const stream of [process.stdout, process.stderr]) stream.removeAllListeners('error')
  parentPort?.ref()
  parentPort?.postMessage({ code } satisfies CommandEnd)
})
