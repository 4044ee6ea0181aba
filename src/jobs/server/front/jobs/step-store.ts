/**
 * Stores the steps of jobs, and suspends jobs that wait. The records are described in
 * jobs/wire/job-steps.ts. local-steps.ts and postgres-steps.ts implement the store.
 *
 * A suspended job has no message. It is a stored row that becomes a message again when its time
 * comes or a signal arrives, so until then it is in no backlog and uses no attempt.
 */
import type { JobPart, StoredWait } from '../../../storage/index.ts'
import { JOB_PLACE_MAX, type JobHistoryPage, type Suspension } from '../../../wire/index.ts'

/** Names one delivery of a job. Only the delivery that is in flight may change the job. */
export interface StepClaim {
  readonly id: string
  readonly consumer: string
  readonly attempt: number
  /** Workers of earlier releases send none, so any delivery with that consumer and attempt fits. */
  readonly token?: string | undefined
}

/** Returns whether the attempt is in flight. */
export async function isInFlight(steps: StepStore, claim: StepClaim): Promise<boolean> {
  return (await steps.history(claim.id, JOB_PLACE_MAX, JOB_PLACE_MAX, claim)).is_held === true
}

export interface Appended {
  /** If the job has been signalled during this attempt, the number of its signals. */
  readonly signals: number
}

/** Promises reject with StorageError, and resolve once their change is durable. */
export interface StepStore {
  /**
   * Reads a bounded number of steps and signals, from these places on.
   * @param claim If given, the page says whether that attempt is in flight. An overdue run is
   *   then cancelled first, and the signals of committed transactions are included.
   */
  history(
    id: string,
    stepPlace: number,
    signalPlace: number,
    claim?: StepClaim,
  ): Promise<JobHistoryPage>
  /**
   * Stores a list of records at a place. Returns undefined if the attempt is over, if another list
   * has that place, or if the previous place is empty, as it may be after a failover. Storing the
   * same list again succeeds.
   * @param parts They are stored in the same transaction.
   */
  append(
    claim: StepClaim,
    place: number,
    records: string,
    parts?: readonly JobPart[],
  ): Promise<Appended | undefined>
  /**
   * Replaces all steps with one list, deletes the signals at the places `dropped`, and numbers the
   * others from 0. The keys of signals age as `ageSignalKeys` describes. With a token, the same
   * write ends the attempt and puts the job back into its queue. Without one, repeating a restart
   * changes nothing. Returns false if the attempt is over.
   */
  restart(claim: StepClaim, records: string, dropped: readonly number[]): Promise<boolean>
  /**
   * Ends the attempt and suspends the job, unless it has more than `signalsSeen` signals.
   * @param wakeAt Unix seconds. With null, only a signal resumes the job.
   */
  suspend(
    claim: StepClaim,
    signalsSeen: number,
    wakeAt: number | null,
    wait?: StoredWait,
  ): Promise<Suspension>
  /** Forgets a blocked job whose outcome has been relayed as a signal. */
  dropRelay(id: string): Promise<void>
}
