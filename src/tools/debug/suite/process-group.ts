/**
 * Runs a command in its own process group, so that it can be ended together with every process that
 * it started.
 */
import { spawn } from 'node:child_process'
import { appendFileSync, closeSync, openSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { listeningPorts, type ProcessRow, processTable, readOrNothing } from './process-table.ts'

/** The time between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000
const POLL_MS = 100
/**
 * The environment variable that marks all descendants of the command, including those that have
 * left the group.
 */
const MARK = 'MPREG_DEBUG_RUN'

export interface Survivor {
  readonly pid: number
  readonly ports: readonly number[]
  readonly command: string
}

export class ProcessGroup {
  /**
   * The command's process id, or 0 if it could not be started. Note that 0 is also the process
   * group of kernel threads.
   */
  readonly pid: number
  /**
   * Resolves with the command's exit code, or with null if it was ended by a signal or could not be
   * started.
   */
  readonly ended: Promise<number | null>
  /**
   * The value that marks this run's processes. If this run is nested in another, the value starts
   * with the outer run's mark, so that both runs find these processes.
   */
  readonly #mark = `${process.env[MARK] ?? ''}/${process.pid}-${performance.now()}`

  /** Starts a command whose output is appended to a log. */
  constructor(
    [program = '', ...args]: readonly string[],
    logFile: string,
    env: Readonly<Record<string, string>> = {},
  ) {
    const log = openSync(logFile, 'a')
    const child = spawn(program, args, {
      detached: true,
      stdio: ['ignore', log, log],
      env: { ...ownEnvironment(), ...env, [MARK]: this.#mark },
    })
    closeSync(log)
    this.pid = child.pid ?? 0
    this.ended = new Promise((resolve) => {
      child.once('exit', resolve)
      child.once('error', (error) => {
        appendFileSync(logFile, `${error.message}\n`)
        resolve(null)
      })
    })
  }

  /** Returns the processes in the group, and any descendants that have moved to another group. */
  members(): ProcessRow[] {
    const table = processTable()
    const since = table.find(({ pid }) => pid === process.pid)?.started ?? 0
    const isMarked = (pid: number): boolean =>
      readOrNothing(`/proc/${pid}/environ`).includes(`${MARK}=${this.#mark}`)
    return table.filter(
      ({ group, pid, started, state }) =>
        state !== 'Z' &&
        ((this.pid !== 0 && group === this.pid) || (started >= since && isMarked(pid))),
    )
  }

  /** Returns the processes that are still running after the command has exited. */
  survivors(): Survivor[] {
    const rows = this.members()
    const ports = listeningPorts(rows.map(({ pid }) => pid))
    return rows.map(({ command, pid }) => ({ pid, ports: ports.get(pid) ?? [], command }))
  }

  /** Ends all member processes. Sends SIGTERM first, and SIGKILL after five seconds. */
  async end(): Promise<void> {
    const deadline = performance.now() + GRACE_MS
    this.#send('SIGTERM')
    while (this.members().length > 0) {
      if (performance.now() > deadline) this.#send('SIGKILL')
      await sleep(POLL_MS)
    }
  }

  #send(signal: NodeJS.Signals): void {
    for (const { pid } of this.members()) {
      try {
        process.kill(pid, signal)
      } catch {
        // The process has already exited.
      }
    }
  }
}

/**
 * Returns this process's environment without the variables that a test runner sets for its workers,
 * because this code may itself be running in such a worker.
 */
function ownEnvironment(): NodeJS.ProcessEnv {
  return {
    NO_COLOR: '1',
    ...Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^(?:VITEST|TEST$|FORCE_COLOR$)/.test(name)),
    ),
  }
}
