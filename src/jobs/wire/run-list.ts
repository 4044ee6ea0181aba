/** The list of the runs of all workflows. */
import type { JobPage, JobQuery, JobState, ListedJob } from './jobs.ts'
import type { Tags } from './tags.ts'

/** A run is listed if it matches all filters that are given. */
export interface RunQuery<Workflow = string> extends JobQuery {
  /** Only the runs of this workflow are listed. */
  readonly workflow?: Workflow | undefined
}

/** A run in a list. `workflows.get(workflow, id)` returns its handle. */
export interface ListedRun<Workflow = string> {
  readonly workflow: Workflow
  readonly id: string
  readonly state: JobState
  readonly tags: Tags
  /** The key of the event that has started the run, if its trigger has a `key`. */
  readonly eventKey?: string | undefined
  /** Unix seconds. */
  readonly startedAt: number
  readonly endedAt: number | null
  readonly error: string | null
}

export interface RunPage<Workflow = string> {
  /** The most recently started run comes first. */
  readonly runs: readonly ListedRun<Workflow>[]
  /** Continues the list. Only null means that no further run matches, even if the page is short. */
  readonly cursor: string | null
}

/** A job in a list that covers several queues. */
export interface FoundJob extends ListedJob {
  readonly queue_name: string
}

export interface FoundJobs extends JobPage {
  readonly jobs: readonly FoundJob[]
}
