/** Finds the times at which one call of `skip` has to stop and run the fabric. */
import type { NodeQueues } from '../../node/app/index.ts'

/** A schedule reads the wall clock every ten seconds, so it must get that long to see a jump. */
const SCHEDULE_LEAD_SECONDS = 10
/** Without a limit, a frequent schedule would make `skip` simulate the whole time. */
const TICKS_MAX = 1_000

export class SkipStops {
  /** The due times that each schedule has had so far, by queue and name. */
  readonly #ticks = new Map<string, Set<number>>()

  /** Returns the next stop in Unix seconds, or infinity if nothing is waiting for its time. */
  nextAt(ofNodes: readonly NodeQueues[]): number {
    let firstAt = Number.POSITIVE_INFINITY
    for (const queues of ofNodes) {
      for (const { jobs, name } of queues.list()) {
        firstAt = Math.min(firstAt, jobs.summary().next_wake_at ?? firstAt)
        for (const { due_at: dueAt, name: schedule, paused } of queues.info(name)?.schedules ?? [])
          if (!paused && this.#counts(JSON.stringify([name, schedule]), dueAt))
            firstAt = Math.min(firstAt, dueAt - SCHEDULE_LEAD_SECONDS)
      }
    }
    return firstAt
  }

  #counts(schedule: string, dueAt: number): boolean {
    const ticks = this.#ticks.get(schedule) ?? new Set<number>()
    this.#ticks.set(schedule, ticks.add(dueAt))
    return ticks.size <= TICKS_MAX
  }
}
