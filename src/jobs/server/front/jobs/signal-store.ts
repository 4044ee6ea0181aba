/**
 * Stores the signals of jobs, by the rules in job-life-cycle.ts. local-signals.ts and
 * postgres-signals.ts implement the store.
 */
import type { NewJobSignal, PendingStart } from '../../../storage/index.ts'
import type { Closing, JobState, Tags } from '../../../wire/index.ts'
import type { SignalOrigin, SignalOutcome } from './job-life-cycle.ts'
import type { StepClaim } from './step-store.ts'
import type { BlockAnswer, BlockedJob, StoredJob } from './stored-job.ts'

export interface Signalled {
  readonly outcome: SignalOutcome
  /** The state that the job had. A running job counts as waiting. */
  readonly state: JobState
  /** The time of the storage, if the signal was refused because of `NewJobSignal.sent`. */
  readonly nowMs?: number | undefined
}

/** The ended job that a new run replaces. */
export interface Predecessor {
  readonly job: StoredJob
  /** The stored records of the signals that the new run gets ahead of its own. */
  readonly signals: readonly string[]
  /** If set, the same write keeps the job with its descendants, unless it is being erased. */
  readonly keeping?: Keeping | undefined
}

/** The calls of `startOrSignal` that transactions have committed. See committed-starts.ts. */
export interface StartOutbox {
  /** Whether it was used lately. The notice of a run's end may then be outdated by a start. */
  readonly isInUse: boolean
  noteUse(): void
  /** Gives the open run what it can take, and returns the first start that is left. */
  next(id: string): Promise<PendingStart | undefined>
  /** Unlike `next`, it changes nothing. */
  first(id: string): Promise<PendingStart | undefined>
  /** Returns whether a start must come before this signal. */
  holdsUp(id: string, signal: NewJobSignal): Promise<boolean>
  drop(id: string, start: PendingStart): Promise<void>
  dropTagged(tags: Tags, untilMs: number): Promise<void>
  /** Calls the listener with each id that may have a start. An outbox has one listener. */
  follow(listener: (id: string) => void): void
}

/** Promises reject with StorageError, and resolve once their change is durable. */
export interface SignalStore {
  /** Only a queue in PostgreSQL has it. */
  readonly outbox?: StartOutbox | undefined
  /**
   * Adds a signal, and resumes the job if it is suspended. A run that is being cancelled takes no
   * signal with `start`, because that is meant for the next run. For a relay, a later run with
   * the same id counts as unknown, unless it has taken over the descendants of the relay's run.
   * @param caller The work that sends it, for the measurements.
   */
  add(id: string, signal: NewJobSignal, origin: SignalOrigin, caller?: string): Promise<Signalled>
  /** Refuses signals until the attempt ends, unless the job has more than `signalsSeen`. */
  close(claim: StepClaim, signalsSeen: number): Promise<Closing>
  /**
   * Stores a new run together with its signal. Of a job that it replaces, the keys of the signals
   * stay. It is not new if the id has changed hands, or if that job's handler still runs.
   */
  start(
    id: string,
    job: BlockedJob,
    signal: NewJobSignal,
    ended?: Predecessor,
  ): Promise<BlockAnswer>
  /** Calls the listener with each ended job that may have signals. A store has one listener. */
  followEnded(listener: (id: string) => void): void
}

export function isAccepted({ outcome }: Signalled): boolean {
  return outcome === 'stored' || outcome === 'repeated'
}

/** How a run is kept when another takes its id. See kept-runs.ts. */
export interface Keeping {
  /** The new id of the run. */
  readonly id: string
  /** The places of the signals that its successor gets instead. */
  readonly passedOn?: readonly number[]
}
