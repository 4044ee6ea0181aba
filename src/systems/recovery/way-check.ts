/**
 * How long a round trip to a cluster takes now. The figures of links follow a change slowly, and a
 * link that is hardly used was measured long ago. So when one answer takes long, all links to its
 * cluster are measured at once, and again: a node that stood still for a moment is no slow way.
 */
import type { Clock } from '../../base/index.ts'

export interface WayCheckDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  /** Ms; undefined: no answer in time. */
  measure(nodeId: string): Promise<number | undefined>
  /** There is a new figure. */
  done(): void
}

interface Checked {
  readonly ms: number | undefined
  readonly atMs: number
}

const ROUNDS = 2
/** Links of one cluster that are measured: the best of them counts. */
const LINKS_MAX = 8
const CLUSTERS_MAX = 1_000
/** Time between two checks of a cluster, ms, and how long a figure stands. */
const AGAIN_MS = 5_000
const STANDS_MS = 15_000

export class WayCheck {
  readonly #deps: WayCheckDeps
  readonly #checked = new Map<string, Checked>()
  /** When the measurement that goes on began. */
  readonly #runningSinceMs = new Map<string, number>()

  constructor(deps: WayCheckDeps) {
    this.#deps = deps
  }

  /** The round trip over the best link, ms; undefined: not measured lately. */
  roundTripMs(cluster: string): number | undefined {
    const { atMs = Number.NEGATIVE_INFINITY, ms } = this.#checked.get(cluster) ?? {}
    return this.#deps.clock.monotonic() - atMs <= STANDS_MS ? ms : undefined
  }

  /** Has no effect while the cluster is measured, or was a moment ago. */
  begin(cluster: string, nodeIds: readonly string[]): void {
    const { atMs = Number.NEGATIVE_INFINITY } = this.#checked.get(cluster) ?? {}
    const sinceMs = this.#runningSinceMs.get(cluster) ?? Number.NEGATIVE_INFINITY
    const nowMs = this.#deps.clock.monotonic()
    if (nowMs - sinceMs < STANDS_MS || nowMs - atMs < AGAIN_MS) return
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
