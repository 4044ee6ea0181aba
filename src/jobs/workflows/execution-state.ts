/**
 * The states of an execution. Each can change only to one that is further down.
 *
 *     state     the function              its steps                 ends when
 *     running   gets outcomes             begin and act             the function ends, or a halt
 *     ending    has returned or thrown    end, or clean up          none is open, or a halt
 *     halting   gets nothing any more     are aborted               none acts, or the grace is over
 *     over      gets nothing any more     store nothing any more
 *
 * A suspension is no state of its own, because a suspended execution can go on. See idling.ts.
 */
import type { Ending } from './branches.ts'
import type { Misfit } from './misfit.ts'

/** How a run ends. */
export type RunEnd = Ending | { readonly cancelled: string }

/**
 * The run is for another worker, because the code of this one does not fit, or because it stops.
 */
export interface HandBack {
  readonly handBack: Misfit | 'stopping'
}

/** Why an execution ends without a word to its function. */
export type Halt = Exclude<RunEnd, { readonly result: unknown }> | HandBack

/** The reason is set once the function has been told that the run is cancelled. */
export type ExecutionState =
  | { readonly is: 'running'; readonly cancelReason?: string }
  | { readonly is: 'ending'; readonly cancelReason?: string; readonly ending: Ending }
  | { readonly is: 'halting'; readonly halt: Halt }
  | { readonly is: 'over' }

export type LiveState = Extract<ExecutionState, { readonly is: 'running' | 'ending' }>
