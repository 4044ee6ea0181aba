/** What an erasure needs from the engine of a queue. No method reads a value of the application. */
import type { Erased, QueueSendOptions, Tags } from '../../wire/index.ts'
import type { CancellingStore, JobStore, StoredJob } from './jobs/job-store.ts'
import type { MessageOperations } from './message-operations.ts'
import type { Tombstones } from './tombstones.ts'

/** Promises reject with `StorageError`, and resolve once their change is durable. */
export interface ErasureStore {
  /** The jobs and the messages as the engine stores them. */
  readonly jobs: JobStore
  readonly operations: MessageOperations
  /** Set only by the engine that keeps them in memory. */
  readonly tombstones?: Tombstones | undefined
  /** Returns the job that has this id now. */
  current(id: string): Promise<CurrentJob | undefined>
  /**
   * Calls `cancel`, which must check that the instance is current. Its changes then cannot reach a
   * job that takes the id after that check.
   */
  withInstance<T>(instance: JobInstance, cancel: (jobs: CancellingStore) => Promise<T>): Promise<T>
  /**
   * From now on, the queue refuses these relays, and the jobs that announce one as their waiter.
   * A name from `forkFence` refuses the forks of its run.
   */
  fence(names: readonly string[]): Promise<void>
  /**
   * Deletes ended jobs with their parts, messages and dead letters, and refuses their ids for a
   * while. Returns the ids of those that had a record. It leaves an id alone if a later job has it.
   */
  eraseJobs(instances: readonly JobInstance[]): Promise<readonly string[]>
  /**
   * Lets new events use an id that was erased before this time, in Unix milliseconds, and returns
   * whether it was. Erased events and the starts of applications stay refused.
   */
  freeId(id: string, beforeMs: number): Promise<boolean>
  /** Deletes some of the messages and dead letters that have no job. A dry run counts them. */
  eraseMessages(selection: TagSelection): Promise<ErasedMessages>
  /** Only a queue whose schedules other nodes change too has it. */
  readonly schedules?: (() => Promise<readonly SeenSchedule[]>) | undefined
}

export interface SeenSchedule {
  readonly name: string
  readonly options: QueueSendOptions
  /** Its row in PostgreSQL had this body. */
  readonly body?: string | undefined
}

/** One of the jobs that have had an id. A retry or a new generation is the same instance. */
export interface JobInstance {
  readonly id: string
  /** When it was submitted or replaced an ended run, in Unix milliseconds. */
  readonly beganMs: number
}

export interface CurrentJob extends StoredJob, JobInstance {
  /** See `givenMsOf`. */
  readonly givenMs: number
}

export interface TagSelection {
  readonly tags: Tags
  /** What the application gave after this time, in Unix milliseconds, is left alone. */
  readonly untilMs: number
  readonly isDryRun: boolean
}

export type ErasedMessages = Pick<Erased, 'deadLetters' | 'messages'>
