/**
 * Runs the `mpreg` command as a user would. Tests wait for its output instead of waiting for a
 * fixed time.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { type Finished, runInThread } from './command-thread.ts'

const EXECUTABLE = fileURLToPath(new URL('../../bin/mpreg', import.meta.url))

export interface Running {
  readonly process: ChildProcess
  readonly stdout: string
  readonly stderr: string
  /** Resolves when the standard output matches the pattern. Rejects if the process exits first. */
  printed(pattern: RegExp): Promise<RegExpExecArray>
  readonly finished: Promise<Finished>
}

/**
 * Environment variables that a developer's shell may set for the command, and that must not affect
 * tests.
 */
export const BLANKED = {
  DATABASE_URL: '',
  MPREG_DATABASE_URL: '',
  MPREG_URL: '',
  MPREG_MONITORING_URL: '',
  MPREG_MONITORING_TOKEN: '',
  MPREG_TOKEN: '',
  MPREG_REGISTRY: '',
  MPREG_FEDERATION_CONFIG: '',
}

/** The child processes that are still running. */
const running = new Set<ChildProcess>()

/** Kills the processes that a failed test left running. */
export function endLeftovers(): void {
  for (const child of running) child.kill('SIGKILL')
}

export function startMpreg(args: readonly string[], env: Record<string, string> = {}): Running {
  return startProgram(EXECUTABLE, args, env)
}

export function startProgram(
  file: string,
  args: readonly string[] = [],
  env: NodeJS.ProcessEnv = {},
): Running {
  return startCommand(process.execPath, [file, ...args], { env })
}

/** Starts any executable, not only a Node.js program. */
export function startCommand(
  command: string,
  args: readonly string[],
  { cwd, env }: { readonly cwd?: string; readonly env?: NodeJS.ProcessEnv } = {},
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
 * Runs a command to completion in a thread of this process, which is cheap. Use `mpregProcess` for
 * commands that need a process of their own.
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
