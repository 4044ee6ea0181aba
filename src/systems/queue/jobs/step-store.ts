/**
 * Stores the steps and signals of jobs, and suspends jobs that wait. The records are described in
 * wire/systems/job-steps.ts. local-steps.ts and shared-steps.ts implement the store.
 *
 * A suspended job has no message. It is a stored row that becomes a message again when its time
 * comes or a signal arrives, so until then it is in no backlog and uses no attempt.
 */
import type { JobHistoryPage, JobState, Suspension } from '../../../wire/index.ts'

/** One attempt of a job. Only the attempt that is in flight may change the job. */
export interface StepClaim {
  readonly id: string
  readonly consumer: string
  readonly attempt: number
}

export interface NewSignal {
  /** A job takes one signal under each key, so a sender can repeat it. */
  readonly key: string
  readonly name: string
  /** JSON text. */
  readonly value: string
}

/** Promises reject with StorageError, and resolve once their change is durable. */
export interface StepStore {
  /** Reads a bounded number of steps and signals, from these places on. */
  history(id: string, stepPlace: number, signalPlace: number): Promise<JobHistoryPage>
  /**
   * Stores a list of records at a place. Returns false if the attempt is over, or if another list
   * has that place. Storing the same list again succeeds.
   */
  append(claim: StepClaim, place: number, records: string): Promise<boolean>
  /**
   * Ends the attempt and suspends the job, unless it has more than `signalsSeen` signals.
   * @param wakeAt Unix seconds. With null, only a signal resumes the job.
   */
  suspend(claim: StepClaim, signalsSeen: number, wakeAt: number | null): Promise<Suspension>
  /**
   * Adds a signal to a job that may still run, and resumes the job if it is suspended.
   * @returns The state that the job had, or `full` if it has too many signals.
   */
  signal(id: string, signal: NewSignal): Promise<JobState | 'full'>
  /** Forgets a blocked job whose outcome has been relayed as a signal. */
  dropRelay(id: string): Promise<void>
}
