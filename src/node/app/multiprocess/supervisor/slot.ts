/**
 * One slot of a machine. The slot's number determines the name, ports and storage of whichever
 * process occupies it.
 */
import type { Cancel } from '../../../../core/base/index.ts'
import type { ProcessFailure, ProcessReport, ProcessState } from '../../../host/index.ts'
import type { ChildProcess } from './child-process.ts'

const PAUSE_INITIAL_MS = 100
const PAUSE_MAX_MS = 30_000

export class Slot {
  readonly number: number
  /** Undefined during the backoff after a failure. */
  child: ChildProcess | undefined
  /** Cancels the backoff timer, or the timer after which the process counts as stable. */
  cancelTimer: Cancel | undefined
  url: string | null = null
  restarts = 0
  replacements = 0
  failuresInRow = 0
  lastFailure: ProcessFailure | null = null

  constructor(number: number) {
    this.number = number
  }

  /** Records a failure and returns the backoff before the next start, in ms. */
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
