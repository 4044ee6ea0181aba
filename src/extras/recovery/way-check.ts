/**
 * Measures the current round-trip time to a cluster. The links' own estimates adapt slowly, and
 * those of a rarely used link are out of date. When one reply is slow, all links to its cluster are
 * therefore measured at once, and then again, so that a node that froze briefly is not mistaken for
 * a slow path.
 */
import type { Clock } from '../../core/base/index.ts'

export interface WayCheckDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  /**
   * Measures the round trip to a node in milliseconds. Resolves with undefined if the node does not
   * reply in time.
   */
  measure(nodeId: string): Promise<number | undefined>
  /** Called when a new measurement is available. */
  done(): void
}

interface Checked {
  readonly ms: number | undefined
  readonly atMs: number
}

const ROUNDS = 2
/** The maximum number of links to measure per cluster. The fastest one counts. */
const LINKS_MAX = 8
const CLUSTERS_MAX = 1_000
/**
 * The minimum time between two checks of a cluster. `MEASUREMENT_TTL_MS` is how long a measurement
 * stays valid.
 */
const RECHECK_INTERVAL_MS = 5_000
const MEASUREMENT_TTL_MS = 15_000

export class WayCheck {
  readonly #deps: WayCheckDeps
  readonly #checked = new Map<string, Checked>()
  /** The start time of each cluster's measurement in progress. */
  readonly #runningSinceMs = new Map<string, number>()

  constructor(deps: WayCheckDeps) {
    this.#deps = deps
  }

  /**
   * Returns the round trip over the best link in milliseconds, or undefined if there is no recent
   * measurement.
   */
  roundTripMs(cluster: string): number | undefined {
    const { atMs = Number.NEGATIVE_INFINITY, ms } = this.#checked.get(cluster) ?? {}
    return this.#deps.clock.monotonic() - atMs <= MEASUREMENT_TTL_MS ? ms : undefined
  }

  /** Starts measuring a cluster, unless a measurement is in progress or has just finished. */
  begin(cluster: string, nodeIds: readonly string[]): void {
    const { atMs = Number.NEGATIVE_INFINITY } = this.#checked.get(cluster) ?? {}
    const sinceMs = this.#runningSinceMs.get(cluster) ?? Number.NEGATIVE_INFINITY
    const nowMs = this.#deps.clock.monotonic()
    if (nowMs - sinceMs < MEASUREMENT_TTL_MS || nowMs - atMs < RECHECK_INTERVAL_MS) return
    this.#runningSinceMs.set(cluster, nowMs)
    void this.#measure(nodeIds.slice(0, LINKS_MAX)).then((ms) => {
      this.#runningSinceMs.delete(cluster)
      this.#checked.delete(cluster)
      this.#checked.set(cluster, { ms, atMs: this.#deps.clock.monotonic() })
      if (this.#checked.size > CLUSTERS_MAX)
        this.#checked.delete(this.#checked.keys().next().value as string)
      this.#deps.done()
    })
  }

  async #measure(nodeIds: readonly string[]): Promise<number | undefined> {
    let bestMs = Number.POSITIVE_INFINITY
    for (let round = 0; round < ROUNDS; round++) {
      const answers = await Promise.all(nodeIds.map((id) => this.#deps.measure(id)))
      bestMs = Math.min(bestMs, ...answers.filter((ms) => ms !== undefined))
    }
    return Number.isFinite(bestMs) ? bestMs : undefined
  }
}
