/** The calls that wait for jobs of one queue to change. */
import type { Cancel } from '../../../../core/base/index.ts'
import type { JobReport } from '../../../wire/index.ts'
import { TooManyJobWaitersError } from './job-errors.ts'
import type { JobWatcher } from './job-store.ts'

const WATCHERS_MAX = 10_000

export class JobWatchers {
  readonly #queue: string
  readonly #all = new Set<JobWatcher>()
  readonly #byJob = new Map<string, Set<JobWatcher>>()

  constructor(queue: string) {
    this.#queue = queue
  }

  get isEmpty(): boolean {
    return this.#all.size === 0
  }

  /** Returns the ids of the watched jobs. */
  ids(): string[] {
    return [...this.#byJob.keys()]
  }

  /** @throws {TooManyJobWaitersError} If the queue has reached its limit of watchers. */
  add(ids: readonly string[], listener: JobWatcher): Cancel {
    if (this.#all.size >= WATCHERS_MAX) throw new TooManyJobWaitersError(this.#queue, WATCHERS_MAX)
    this.#all.add(listener)
    for (const id of ids) this.#byJob.set(id, (this.#byJob.get(id) ?? new Set()).add(listener))
    return () => {
      this.#all.delete(listener)
      for (const id of ids) {
        const listeners = this.#byJob.get(id)
        listeners?.delete(listener)
        if (listeners?.size === 0) this.#byJob.delete(id)
      }
    }
  }

  notify(id: string, report?: JobReport): void {
    for (const listener of this.#byJob.get(id) ?? []) listener(report)
  }

  notifyAll(): void {
    for (const listener of this.#all) listener()
  }
}
