/**
 * Runs `mpreg` commands in worker threads of the test process. Like a process, a thread has its own
 * arguments, environment, output and exit code. Unlike a new process, it keeps its modules loaded
 * between commands, and loading them is most of the cost of a command.
 */
import { Worker } from 'node:worker_threads'
import type { CommandEnd, CommandStart } from './command-worker.ts'

/** More threads would load the modules more often without running any faster. */
const THREADS = 2
/**
 * A running command may be waiting for a command that is queued behind it. If no command has
 * finished for this long, the next one gets its own thread.
 */
const PATIENCE_MS = 2_000

export interface Finished {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

interface Thread {
  run(command: CommandStart): Promise<Finished>
}

const idle: Thread[] = []
const waiting: ((thread: Thread) => void)[] = []
let threads = 0
/** The last time that a command finished or a new thread was started. */
let progressMs = 0

export async function runInThread(
  args: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<Finished> {
  const thread = idle.pop() ?? (threads < THREADS ? startThread() : await nextThread())
  return thread.run({ args, env })
}

function nextThread(): Promise<Thread> {
  return new Promise((resolve) => {
    const take = (thread: Thread) => {
      clearTimeout(impatience)
      resolve(thread)
    }
    const look = () => {
      const leftMs = progressMs + PATIENCE_MS - performance.now()
      if (leftMs > 0) {
        impatience = setTimeout(look, leftMs)
        return
      }
      waiting.splice(waiting.indexOf(take), 1)
      resolve(startThread())
    }
    let impatience = setTimeout(look, PATIENCE_MS)
    waiting.push(take)
  })
}

function startThread(): Thread {
  threads++
  progressMs = performance.now()
  const worker = new Worker(new URL('./command-worker.ts', import.meta.url), {
    stdout: true,
    stderr: true,
    execArgv: [],
    env: process.env,
  })
  // An idle thread must not keep the test process alive.
  worker.unref()
  const printed = { stdout: '', stderr: '' }
  for (const stream of ['stdout', 'stderr'] as const) {
    worker[stream].setEncoding('utf8').on('data', (text: string) => (printed[stream] += text))
  }
  let end = (_code: number): void => {}
  const thread: Thread = {
    run(command) {
      printed.stdout = ''
      printed.stderr = ''
      worker.ref()
      worker.postMessage(command)
      return new Promise((resolve) => {
        end = (code) => resolve({ code, ...printed })
      })
    },
  }
  worker.on('message', ({ code }: CommandEnd) => {
    worker.unref()
    progressMs = performance.now()
    end(code)
    const next = waiting.shift()
    if (next === undefined) idle.push(thread)
    else next(thread)
  })
  // Print uncaught errors to the error output, as a process would.
  worker.on('error', (error: Error) => (printed.stderr += `${error.stack ?? error}\n`))
  // A command that calls `process.exit` ends its thread.
  worker.on('exit', (code) => {
    threads--
    end(code)
    waiting.shift()?.(startThread())
  })
  return thread
}
