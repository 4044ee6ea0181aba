/**
 * Runs the `mpreg` command as a user does, and waits for what it prints rather than for time to
 * pass.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { type Finished, runInThread } from './command-thread.ts'

const EXECUTABLE = fileURLToPath(new URL('../../bin/mpreg', import.meta.url))

export interface Running {
  readonly process: ChildProcess
  readonly stdout: string
  readonly stderr: string
  /** Resolves when standard output matches; rejects when the process ends first. */
  printed(pattern: RegExp): Promise<RegExpExecArray>
  readonly finished: Promise<Finished>
}

/** What a developer's shell may hold for the command, and a test must not see. */
const BLANKED = {
  MPREG_URL: '',
  MPREG_MONITORING_URL: '',
  MPREG_MONITORING_TOKEN: '',
  MPREG_TOKEN: '',
  MPREG_REGISTRY: '',
  MPREG_FEDERATION_CONFIG: '',
}

/** Those that have not ended. */
const running = new Set<ChildProcess>()

/** Ends what a failed test left behind. */
export function endLeftovers(): void {
  for (const child of running) child.kill('SIGKILL')
}

export function startMpreg(args: readonly string[], env: Record<string, string> = {}): Running {
  return startProgram(EXECUTABLE, args, env)
}

export function startProgram(
  file: string,
  args: readonly string[] = [],
  env: Record<string, string> = {},
): Running {
  return startCommand(process.execPath, [file, ...args], { env })
}

/** Any executable, not only Node.js. */
export function startCommand(
  command: string,
  args: readonly string[],
  { cwd, env }: { readonly cwd?: string; readonly env?: Record<string, string> } = {},
): Running {
  const child = spawn(command, args, {
    cwd,
    env: { ...process.env, ...BLANKED, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  running.add(child)
  child.on('exit', () => running.delete(child))
  const out = { stdout: '', stderr: '' }
  const watchers = new Set<() => void>()
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream]?.setEncoding('utf8').on('data', (chunk: string) => {
      out[stream] += chunk
      for (const watcher of watchers) watcher()
    })
  }
  // A command that cannot start also emits 'close', which then reports this reason.
  child.on('error', (error) => {
    running.delete(child)
    out.stderr += error.message
  })
  const finished = new Promise<Finished>((resolve) =>
    child.on('close', (code) => resolve({ code, ...out })),
  )
  return {
    process: child,
    get stdout() {
      return out.stdout
    },
    get stderr() {
      return out.stderr
    },
    finished,
    printed: (pattern) =>
      new Promise((resolve, reject) => {
        const watcher = () => {
          const match = pattern.exec(out.stdout)
          if (match === null) return
          watchers.delete(watcher)
          resolve(match)
        }
        watchers.add(watcher)
        watcher()
        void finished.then(({ code, stderr }) =>
          reject(new Error(`ended with ${code} before printing ${pattern}: ${stderr}`)),
        )
      }),
  }
}

/**
 * Runs a command to its end. In a thread of this process, which is cheap: `mpregProcess` is for
 * commands that depend on being one.
 */
export function mpreg(
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<Finished> {
  return runInThread(args, { ...BLANKED, ...env })
}

export function mpregProcess(
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<Finished> {
  return startMpreg(args, env).finished
}
