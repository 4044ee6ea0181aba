/**
 * What an investigation reads from the fabric. All of it is limited to the rights of its reader.
 */
import type {
  CaseComparison,
  Investigation,
  JobDetail,
  Problem,
  WorkChange,
  WorkSubject,
} from '../../../core/wire/index.ts'
import type { Measured } from '../accounts/comparison.ts'
import type { MeasuredStep } from './onset.ts'

/** Unix seconds. */
export interface Period {
  readonly since: number
  readonly until: number
}

export interface QueuedJob {
  readonly cluster: string
  readonly queue: string
  readonly job: JobDetail
}

export interface InvestigationSources {
  readonly mayReadChanges: boolean
  now(): number
  /** Returns the seconds of one step of the history at that time. */
  resolutionAt(time: number): number
  /** Says how many nodes have answered the question that fewest have answered so far. */
  coverage(): Pick<Investigation, 'answered' | 'asked'>
  /** Returns the rows of all work, with the labels that accounts need. */
  rows(period: Period): Promise<Measured>
  /** Returns the rows of these subjects and of the resources, with their nodes and releases. */
  placedRows(period: Period, subjects: readonly WorkSubject[]): Promise<Measured>
  /** Returns the subject's rows step by step, from its first whole step with work. */
  steps(subject: WorkSubject, period: Period): Promise<MeasuredStep[]>
  changes(period: Period): Promise<readonly WorkChange[]>
  cases(
    subject: WorkSubject,
    period: Period,
    symptom: 'failed' | 'slow',
    refusedWith?: string,
  ): Promise<CaseComparison>
  /** Returns the ongoing problems, the most severe first. */
  problems(): readonly Problem[]
  /** Returns the first ongoing problem that is about this work. */
  problemOf(subject: WorkSubject): Problem | undefined
  profiledCode(problem: Problem): Promise<Investigation['code']>
  hasLeft(node: string): boolean
  /** Both return undefined if there is no such job, or if its queue does not answer. */
  job(queue: string, id: string): Promise<QueuedJob | undefined>
  longestWaiting(queue: string, reason: string): Promise<QueuedJob | undefined>
}
