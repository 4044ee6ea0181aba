/**
 * Watches the workers of one Vitest run from outside. It names tests that take long, and kills a
 * worker that hangs where Vitest's timeouts cannot fire: in a loop, in microtasks or in an import.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import path from 'node:path'
import type { WorkerState } from './worker-state.ts'

/** A test is named after this time, and again each time that it has doubled. */
const FIRST_NOTICE_SECONDS = 60

interface Watched {
  state: WorkerState
  /** The watch counts its own ticks, so that time in which the machine sleeps does not count. */
  silentSeconds: number
  runningSeconds: number
}

export class HangWatch {
  /** The number of workers that were killed. */
  hangs = 0
  readonly #folder: string
  readonly #limitSeconds: number
  readonly #workers = new Map<number, Watched>()
  readonly #timer = setInterval(() => this.#tick(), 1000)

  /**
   * @param folder The folder in which the workers write their states.
   * @param limitSeconds How long a worker may be silent, unless its test has a longer timeout.
   */
  constructor(folder: string, limitSeconds: number) {
    this.#folder = folder
    this.#limitSeconds = limitSeconds
  }

  /** Returns what the workers are doing now. */
  activities(): string[] {
    return [...this.#states().values()].flatMap(({ activities }) => activities)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #tick(): void {
    for (const [pid, state] of this.#states()) {
      const worker = this.#workers.get(pid) ?? { state, silentSeconds: 0, runningSeconds: 0 }
      this.#workers.set(pid, worker)
      const isSame = String(state.activities) === String(worker.state.activities)
      worker.runningSeconds = isSame ? worker.runningSeconds + 1 : 0
      worker.silentSeconds = state.beat === worker.state.beat ? worker.silentSeconds + 1 : 0
      worker.state = state
      if (worker.silentSeconds > Math.max(this.#limitSeconds, state.timeoutMs / 1000)) {
        print(`Hangs for ${worker.silentSeconds} s`, state)
        this.hangs++
        signal(pid, 'SIGKILL')
        this.#forget(pid)
      } else if (isNoticeDue(worker.runningSeconds))
        print(`Still running after ${worker.runningSeconds} s`, state)
    }
  }

  #states(): Map<number, WorkerState> {
    const states = new Map<number, WorkerState>()
    for (const name of readdirSync(this.#folder)) {
      const pid = Number(name)
      if (!signal(pid, 0)) {
        this.#forget(pid)
        continue
      }
      const [line = ''] = readFileSync(path.join(this.#folder, name), 'utf8').split('\n', 1)
      try {
        states.set(pid, JSON.parse(line))
      } catch {
        // The worker is writing the line at this moment.
      }
    }
    return states
  }

  #forget(pid: number): void {
    this.#workers.delete(pid)
    rmSync(path.join(this.#folder, String(pid)), { force: true })
  }
}

function isNoticeDue(seconds: number): boolean {
  return (
    seconds >= FIRST_NOTICE_SECONDS && Number.isInteger(Math.log2(seconds / FIRST_NOTICE_SECONDS))
  )
}

function print(what: string, { activities }: WorkerState): void {
  for (const activity of activities) console.log(`${what}: ${activity}`)
}

/** Returns false if the process has ended. */
function signal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name)
  } catch {
    return false
  }
}
