/**
 * Tells which requests of one run repeat an earlier one, whatever their transport.
 *
 * A request repeats a failed one if it has the same target. A caller can also give a request up
 * without saying so, as `Promise.race` with a timer does. That shows when it sends an equal request
 * while the first is still open, or when it ends before the answer.
 */
import { LinkedList, type ListHandle } from '../collections/linked-list.ts'
import { isSameData } from './same-data.ts'

export interface Attempt {
  /** What is asked, such as a function, or a server with the summary of a query. */
  readonly target: string
  /**
   * The arguments or the URL. They are only compared. Without them, no open request is repeated.
   */
  readonly request?: unknown
  /** Monotonic milliseconds. */
  readonly sinceMs: number
  /**
   * The caller has stopped waiting. The attempt has ended with this.
   * @param nowMs Monotonic milliseconds.
   */
  abandon?(nowMs: number): void
}

/** Requests that begin closer together than this belong to one burst, and nobody waited between. */
export const BURST_MS = 5
/** Only the oldest open requests are compared, so that a large fan-out stays cheap. */
const COMPARED_MAX = 16
const TARGETS_MAX = 100

export class Attempts {
  readonly #open = new LinkedList<Attempt>()
  /** The failures of each target that have not been repeated yet. */
  #failed: Map<string, number> | undefined
  /** The open attempts that have been repeated. */
  #replaced: Set<Attempt> | undefined
  #answeredMs = Number.NEGATIVE_INFINITY

  /** Returns whether a new request repeats an earlier one. Call it before {@link begin}. */
  repeats(attempt: Attempt): boolean {
    const failures = this.#failed?.get(attempt.target) ?? 0
    if (failures > 0) {
      this.#failed?.set(attempt.target, failures - 1)
      return true
    }
    const earlier = this.#waitedFor(attempt)
    if (earlier === undefined) return false
    this.#replaced ??= new Set()
    this.#replaced.add(earlier)
    earlier.abandon?.(attempt.sinceMs)
    return true
  }

  /** Returns the handle for {@link end}. */
  begin(attempt: Attempt): ListHandle {
    return this.#open.add(attempt)
  }

  /** @param isFailed Whether it has failed, or was given up. */
  end(handle: ListHandle, isFailed: boolean, nowMs: number): void {
    const attempt = handle.value as Attempt | undefined
    this.#open.remove(handle)
    if (attempt === undefined || this.#replaced?.delete(attempt)) return
    if (!isFailed) {
      this.#answeredMs = nowMs
      return
    }
    this.#failed ??= new Map()
    const failures = this.#failed.get(attempt.target)
    if (failures !== undefined || this.#failed.size < TARGETS_MAX)
      this.#failed.set(attempt.target, (failures ?? 0) + 1)
  }

  /** Gives up what is still open, because the run has ended. */
  close(scope: { now(): number }): void {
    if (this.#open.size === 0) return
    const nowMs = scope.now()
    for (const attempt of this.#open.values()) attempt.abandon?.(nowMs)
  }

  /** Returns an equal request for which the caller has waited in vain. */
  #waitedFor({ request, sinceMs, target }: Attempt): Attempt | undefined {
    const latestMs = sinceMs - BURST_MS
    // A pool of workers begins its next request as soon as one is answered.
    if (request === undefined || this.#answeredMs > latestMs) return undefined
    if ((this.#open.first?.sinceMs ?? sinceMs) > latestMs) return undefined
    return this.#open
      .values(COMPARED_MAX)
      .find(
        (one) =>
          one.target === target &&
          one.sinceMs <= latestMs &&
          !this.#replaced?.has(one) &&
          isSameData(one.request, request),
      )
  }
}
