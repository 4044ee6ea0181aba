/**
 * The jobs that this node has just added to a shared queue. A caller usually waits for such a job
 * at once, and need not read it from the database for that. The record is cleared whenever the node
 * polls its watched jobs, so a change that it has missed is noticed at the next poll.
 */
import type { JobReport } from '../../../wire/index.ts'

const JOBS_MAX = 10_000

export class RecentJobs {
  /** The report of a completed job, or undefined while nothing has been heard of the job. */
  readonly #jobs = new Map<string, JobReport | undefined>()

  /** Must be called before the job is stored, because its completion may be heard of first. */
  adding(id: string): void {
    if (this.#jobs.size < JOBS_MAX) this.#jobs.set(id, undefined)
  }

  notAdded(id: string): void {
    this.#jobs.delete(id)
  }

  completed(report: JobReport): void {
    if (this.#jobs.has(report.job_id)) this.#jobs.set(report.job_id, report)
  }

  /** Returns the completed ones among these jobs, or undefined unless all of them are recent. */
  completedAmong(ids: readonly string[]): JobReport[] | undefined {
    if (!ids.every((id) => this.#jobs.has(id))) return undefined
    return ids.flatMap((id) => this.#jobs.get(id) ?? [])
  }

  clear(): void {
    this.#jobs.clear()
  }
}
