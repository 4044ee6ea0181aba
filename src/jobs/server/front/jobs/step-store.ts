/**
 * Stores the steps of jobs, and suspends jobs that wait. The records are described in
 * jobs/wire/job-steps.ts. local-steps.ts and postgres-steps.ts implement the store.
 *
 * A suspended job has no message. It is a stored row that becomes a message again when its time
 * comes or a signal arrives, so until then it is in no backlog and uses no attempt.
 */
import type { RawJson } from '../../../../core/wire/index.ts'
import type { JobPart, StoredWait } from '../../../storage/index.ts'
import {
  JOB_PLACE_MAX,
  type JobHistoryPage,
  type QueueMessage,
  type Suspension,
} from '../../../wire/index.ts'

/** Names one delivery of a job. Only the delivery that is in flight may change the job. */
export interface StepClaim {
  readonly id: string
  readonly consumer: string
  readonly attempt: number
  /** If a caller sends none, any delivery with that consumer and attempt fits. */
  readonly token?: string | undefined
}

/** Returns whether the attempt is in flight. */
export async function isInFlight(steps: StepStore, claim: StepClaim): Promise<boolean> {
  return (await steps.history(claim.id, JOB_PLACE_MAX, JOB_PLACE_MAX, claim)).is_held === true
}

export function withContent(
  message: QueueMessage,
  { headers, payload }: MessageContent,
): QueueMessage {
  return { ...message, payload, options: { ...message.options, headers } }
}

export interface Appended {
  /** If the job has been signalled during this attempt, the number of its signals. */
  readonly signals: number
}

export interface MessageContent {
  readonly payload: RawJson
  readonly headers: Readonly<Record<string, string>>
}

/** Other stored forms of values that a job already has. */
export interface Rewritten {
  readonly parts?: readonly JobPart[]
  /** The new notes, by those that they replace. */
  readonly progress?: ReadonlyMap<string, string>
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
   * @param content It replaces that of the job's message. It needs a claim with a token.
   */
  restart(
    claim: StepClaim,
    records: string,
    dropped: readonly number[],
    content?: MessageContent,
  ): Promise<boolean>
  /** Adds the next list of records to the job that ended at `endedMs`, unless it has changed. */
  appendToEnded(id: string, endedMs: number, list: JobPart): Promise<void>
  /** Stores values under another encryption key, unless the attempt is over. */
  rewrite(claim: StepClaim, values: Rewritten): Promise<void>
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
