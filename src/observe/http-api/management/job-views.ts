/** What the routes of the job browser need from a node. */
import type { EventsReport, JobCounts, JobDetail, JobOutput } from '../../../core/wire/index.ts'
import type { FoundJobs, JobPage, JobQuery } from '../../../jobs/wire/index.ts'

export interface QueueAddress {
  readonly cluster: string
  readonly name: string
}

/**
 * The methods ask the nodes that have the queue. They reject with a `RequestRefusal` if the queue
 * or the job is unknown, or if those nodes cannot answer.
 */
export interface JobViews {
  /** @param withData Whether the caller may see and search whole errors. */
  list(
    queue: QueueAddress,
    query: JobQuery,
    withData: boolean,
  ): Promise<JobPage & { readonly missing: string | null }>
  /** Lists the jobs of all queues of this node's cluster. */
  search(query: JobQuery, withData: boolean): Promise<FoundJobs & { readonly cluster_id: string }>
  /** Explains the events of this node's cluster. */
  events(query: {
    readonly name: string | undefined
    readonly id: string | undefined
  }): Promise<EventsReport & { readonly cluster_id: string; readonly is_in_development: boolean }>
  counts(queue: QueueAddress): Promise<JobCounts & { readonly missing: string | null }>
  /**
   * @param withheld Why the caller may not see payloads and results, or null if the caller may.
   * @param rights `withProgress` lets the caller see the progress all the same.
   */
  detail(
    queue: QueueAddress,
    id: string,
    withheld: string | null,
    rights?: { readonly withProgress: boolean },
  ): Promise<JobDetail>
  output(
    queue: QueueAddress,
    id: string,
    from: Pick<JobOutput, 'after' | 'revision'>,
  ): Promise<JobOutput>
}
