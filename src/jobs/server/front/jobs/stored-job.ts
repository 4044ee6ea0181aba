/** A job as its stores take and return it. */
import type { JobPart, ScannedJob, WaitCause } from '../../../storage/index.ts'
import type {
  DependencyFailurePolicy,
  JobAttempt,
  JobReference,
  QueueSendOptions,
} from '../../../wire/index.ts'

export interface BlockAnswer {
  readonly isNew: boolean
  /** Why the queue does not take the job. */
  readonly problem?: string
}

/** The message that a job sends to its queue. */
export interface StoredJobMessage {
  readonly topic: string
  /** The payload, as JSON text. */
  readonly payload: string
  readonly options: QueueSendOptions
  readonly onDependencyFailure?: DependencyFailurePolicy | undefined
}

export interface BlockedJob extends StoredJobMessage {
  /** The queue accepts the message once under this key, however many nodes or runs send it. */
  readonly repeatKey: string
  readonly after: readonly JobReference[]
}

/** The steps and signals with which a fork begins. */
export interface CopiedHistory {
  readonly parts: readonly JobPart[]
  readonly signalCount: number
}

export interface StoredJob extends ScannedJob {
  readonly attemptLog: readonly JobAttempt[]
  readonly children: readonly JobReference[]
  /** It is undefined once the job has completed or was removed. */
  readonly message: StoredJobMessage | undefined
  /** The token of the running delivery. */
  readonly token: string | undefined
  /** What a suspended job waits for, if its worker has said so. */
  readonly wait: WaitCause | undefined
  /** Set while a failure handler has yet to take the job, or to finish with it. */
  readonly failure: { readonly isLeased: boolean } | undefined
}
