/**
 * Tells scripts/test.ts what this test worker is doing, through one file for each process. The
 * writes are synchronous. Vitest's own reports need the event loop, so it never sends the one about
 * a test that blocks the loop.
 */
import { openSync, writeSync } from 'node:fs'
import path from 'node:path'

export interface WorkerState {
  /** The running tests, or the file and its phase if no test is running. */
  readonly activities: readonly string[]
  /** The longest timeout among the running tests. */
  readonly timeoutMs: number
  /** A counter that rises for as long as Vitest's own timeouts can end the activities. */
  readonly beat: number
}

export interface RunningTest {
  readonly name: string
  readonly timeoutMs: number
}

/** Vitest has no timeout for the import of a file, so that phase has no heartbeat. */
type Phase = 'importing' | 'running' | 'finished'

const BEAT_MS = 500

class StateFile {
  readonly #descriptor: number
  readonly #tests = new Set<RunningTest>()
  #file = ''
  #phase: Phase = 'finished'
  #beat = 0

  constructor(folder: string) {
    this.#descriptor = openSync(path.join(folder, String(process.pid)), 'w')
    setInterval(() => this.#phase !== 'importing' && this.#write(), BEAT_MS).unref()
  }

  enter(file: string, phase: Phase): void {
    this.#file = file
    this.#phase = phase
    this.#tests.clear()
    this.#write()
  }

  /** Returns the function to call when the test has ended. */
  begin(test: RunningTest): () => void {
    this.#tests.add(test)
    this.#write()
    return () => {
      this.#tests.delete(test)
      this.#write()
    }
  }

  #activities(): string[] {
    if (this.#tests.size > 0) return [...this.#tests].map(({ name }) => `${this.#file} > ${name}`)
    switch (this.#phase) {
      case 'importing':
        return [`${this.#file}, while it is imported`]
      case 'running':
        return [`${this.#file}, in a hook`]
      case 'finished':
        return [`${this.#file}, after its last test`]
    }
  }

  /** Overwrites the first line. What a longer, earlier line leaves behind it is never read. */
  #write(): void {
    const state: WorkerState = {
      activities: this.#activities(),
      timeoutMs: Math.max(0, ...[...this.#tests].map(({ timeoutMs }) => timeoutMs)),
      beat: ++this.#beat,
    }
    writeSync(this.#descriptor, `${JSON.stringify(state)}\n`, 0)
  }
}

const folder = process.env.MPREG_TEST_WATCH

/** All test files of a process share this. It is undefined if no process watches the run. */
export const stateFile: StateFile | undefined = folder ? new StateFile(folder) : undefined
