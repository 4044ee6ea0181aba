/** One place of a machine. Its number decides name, ports and storage, whichever process has it. */
import type { Cancel } from '../../../base/index.ts'
import type { ProcessFailure, ProcessReport, ProcessState } from '../messages.ts'
import type { ChildProcess } from './child-process.ts'

const PAUSE_INITIAL_MS = 100
const PAUSE_MAX_MS = 30_000

export class Slot {
  readonly number: number
  /** Undefined during the pause after a failure. */
  child: ChildProcess | undefined
  /** Ends that pause, or the wait until the process counts as stable. */
  cancelTimer: Cancel | undefined
  url: string | null = null
  restarts = 0
  replacements = 0
  failuresInRow = 0
  lastFailure: ProcessFailure | null = null

  constructor(number: number) {
    this.number = number
  }

  /** Records a failure, and returns the pause before the next start, ms. */
  failed(failure: ProcessFailure): number {
    this.lastFailure = failure
    return Math.min(PAUSE_MAX_MS, PAUSE_INITIAL_MS * 2 ** this.failuresInRow++)
  }

  report(): ProcessReport {
    const { child, failuresInRow, lastFailure, number, replacements, restarts, url } = this
    return {
      number,
      id: child?.id ?? null,
      pid: child?.spawned.pid ?? null,
      state: stateOf(child),
      isStuck: child?.isStuck ?? false,
      url,
      startedAt: child?.startedAt ?? null,
      restarts,
      replacements,
      failuresInRow,
      lastFailure,
    }
  }
}

function stateOf(child: ChildProcess | undefined): ProcessState {
  if (child === undefined) return 'waiting'
  if (child.phase === 'ready') return 'running'
  return child.phase === 'stopping' ? 'stopping' : 'starting'
}
