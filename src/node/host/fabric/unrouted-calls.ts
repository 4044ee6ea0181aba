/** Remembers which of this node's calls to other clusters have found no path, or got no answer. */
import { type Clock, copiedText } from '../../../core/base/index.ts'
import type { LostCall } from '../../../core/rpc/index.ts'
import { RECENT_SECONDS } from '../../../core/telemetry/index.ts'
import { NODE_QUESTIONS } from '../../../core/wire/index.ts'

/** Times are in Unix seconds. */
interface Failures {
  readonly first_at: number
  readonly last_at: number
  readonly count: number
}

interface UnroutedCall extends Failures, Omit<LostCall, 'fun'> {
  readonly name: string
  /** The failures since a call last reached the cluster. */
  series: Failures | undefined
}

/** If there are more, the function that failed longest ago is dropped. */
const FUNCTIONS_MAX = 200

export class UnroutedCalls {
  readonly #clock: Clock
  readonly #calls = new Map<string, UnroutedCall>()
  /** The clusters that may have a series, so that any other success costs one lookup. */
  readonly #failing = new Set<string>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  record({ cluster, fun, isUnanswered, target }: LostCall): void {
    if (NODE_QUESTIONS.has(fun)) return
    const name = copiedText(fun)
    const key = `${cluster}\n${name}\n${isUnanswered === true}`
    const now = this.#clock.wall()
    const known = this.#calls.get(key)
    const series = extended(known?.series, now)
    this.#calls.delete(key)
    this.#calls.set(key, { name, cluster, target, isUnanswered, ...extended(known, now), series })
    this.#failing.add(cluster)
    if (this.#calls.size > FUNCTIONS_MAX)
      this.#calls.delete(this.#calls.keys().next().value as string)
    if (this.#failing.size > FUNCTIONS_MAX)
      this.#endSeries(this.#failing.keys().next().value as string)
  }

  succeeded(fun: string, cluster: string): void {
    if (this.#failing.has(cluster) && !NODE_QUESTIONS.has(fun)) this.#endSeries(cluster)
  }

  /** Returns the functions, the latest failure first. */
  list(): UnroutedCall[] {
    return [...this.#calls.values()].reverse()
  }

  #endSeries(cluster: string): void {
    this.#failing.delete(cluster)
    for (const call of this.#calls.values()) if (call.cluster === cluster) call.series = undefined
  }
}

function extended(known: Failures | undefined, now: number): Failures {
  return known && now - known.last_at <= RECENT_SECONDS
    ? { first_at: known.first_at, last_at: now, count: known.count + 1 }
    : { first_at: now, last_at: now, count: 1 }
}
