/**
 * Runs `mpreg` commands in threads of the test's process. A thread has arguments, environment,
 * output and exit code of its own, as a process has, and keeps the modules that a process loads
 * anew for each command: that is most of what a command costs.
 */
import { Worker } from 'node:worker_threads'
import type { CommandEnd, CommandStart } from './command-worker.ts'

/** More would load the modules more often, and compute no faster. */
const THREADS = 2
/**
 * A command may wait for what one behind it does. When none has ended for so long, the next gets a
 * thread of its own, ms.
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
/** When the last command ended, or a thread was started for one that waited. */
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
  // A test that is over does not wait for its threads.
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
  // As a process prints what nobody caught.
  worker.on('error', (error: Error) => (printed.stderr += `${error.stack ?? error}\n`))
  // A command that ends its process ends the thread.
  worker.on('exit', (code) => {
    threads--
    end(code)
    waiting.shift()?.(startThread())
  })
  return thread
}
