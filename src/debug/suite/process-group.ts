/** A command with a process group of its own, so that it ends with all that it started. */
import { spawn } from 'node:child_process'
import { appendFileSync, closeSync, openSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { listeningPorts, type ProcessRow, processTable, readOrNothing } from './process-table.ts'

/** Between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000
const LOOK_MS = 100
/** Marks all descendants, also those that left the group. */
const MARK = 'MPREG_DEBUG_RUN'

export interface Survivor {
  readonly pid: number
  readonly ports: readonly number[]
  readonly command: string
}

export class ProcessGroup {
  /** 0 if the command could not be started: that is also the group of the kernel's threads. */
  readonly pid: number
  /** The exit code of the command; null if a signal ended it, or if it could not be started. */
  readonly ended: Promise<number | null>
  /**
   * Begins with the mark of the run that this one is part of, if any, so that both find its
   * processes.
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

  /** Processes of the group, and those that it started and put elsewhere. */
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

  /** What still runs though the command has ended. */
  survivors(): Survivor[] {
    const rows = this.members()
    const ports = listeningPorts(rows.map(({ pid }) => pid))
    return rows.map(({ command, pid }) => ({ pid, ports: ports.get(pid) ?? [], command }))
  }

  /** Ends all of them: SIGTERM, five seconds, SIGKILL. */
  async end(): Promise<void> {
    const deadline = performance.now() + GRACE_MS
    this.#send('SIGTERM')
    while (this.members().length > 0) {
      if (performance.now() > deadline) this.#send('SIGKILL')
      await sleep(LOOK_MS)
    }
  }

  #send(signal: NodeJS.Signals): void {
    for (const { pid } of this.members()) {
      try {
        process.kill(pid, signal)
      } catch {
        // It has ended meanwhile.
      }
    }
  }
}

/** Without what a test runner sets for its own workers: this may run in one. */
function ownEnvironment(): NodeJS.ProcessEnv {
  return {
    NO_COLOR: '1',
    ...Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^(?:VITEST|TEST$|FORCE_COLOR$)/.test(name)),
    ),
  }
}
