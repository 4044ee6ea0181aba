/** Remembers the neighbouring clusters whose updates are refused because of their area. */
import type { Clock } from '../../../core/base/index.ts'
import type { Area } from './area-policy.ts'

/** A cluster in several areas sends an update for each, and the one that fits may come last. */
const SETTLED_MS = 5_000
const CLUSTERS_MAX = 100

export class ForeignAreas {
  readonly #clock: Clock
  readonly #ttlMs: number
  readonly #refused = new Map<string, { area: Area; firstMs: number; lastMs: number }>()

  constructor(clock: Clock, ttlSeconds: number) {
    this.#clock = clock
    this.#ttlMs = ttlSeconds * 1000
  }

  note(cluster: string, area: Area): void {
    const nowMs = this.#clock.monotonic()
    const known = this.#refused.get(cluster)
    const firstMs =
      known !== undefined && nowMs - known.lastMs <= this.#ttlMs ? known.firstMs : nowMs
    this.#refused.delete(cluster)
    this.#refused.set(cluster, { area, firstMs, lastMs: nowMs })
    if (this.#refused.size > CLUSTERS_MAX)
      this.#refused.delete(this.#refused.keys().next().value as string)
  }

  list(): { readonly cluster_id: string; readonly area: Area }[] {
    const nowMs = this.#clock.monotonic()
    return [...this.#refused]
      .filter(([, one]) => nowMs - one.firstMs >= SETTLED_MS && nowMs - one.lastMs <= this.#ttlMs)
      .map(([cluster_id, { area }]) => ({ cluster_id, area }))
  }
}
