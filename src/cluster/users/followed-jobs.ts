/** What `canFollow` has allowed one user. A reader polls many times a second, so a yes is kept. */
import type { Clock } from '../../core/base/index.ts'

/** A poll waits up to 20 s, so a right that is withdrawn ends within 30 s. */
const KEPT_MS = 10_000
const JOBS_MAX = 1_000

export class FollowedJobs {
  readonly #clock: Clock
  /** Until when each job is allowed, in monotonic milliseconds. The oldest answer comes first. */
  #allowed: Map<string, number> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  has(queue: string, id: string): boolean {
    return (
      (this.#allowed?.get(keyOf(queue, id)) ?? Number.NEGATIVE_INFINITY) > this.#clock.monotonic()
    )
  }

  /** @param askedMs When the hook was called, which may be seconds before it has answered. */
  add(queue: string, id: string, askedMs: number): void {
    const key = keyOf(queue, id)
    this.#allowed ??= new Map()
    this.#allowed.delete(key)
    this.#allowed.set(key, askedMs + KEPT_MS)
    if (this.#allowed.size > JOBS_MAX) this.#allowed.delete(this.#allowed.keys().next().value ?? '')
  }
}

/** No id of a job has a space. */
function keyOf(queue: string, id: string): string {
  return `${id} ${queue}`
}
