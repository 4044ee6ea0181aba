/** Detects that one of a node's bounded resources is used up, or nearly so. */
import type { ResourceReading, WorkInterval } from '../../../core/wire/index.ts'

export interface Shortage {
  readonly reading: ResourceReading
  /** Unix seconds. */
  readonly since: number
}

/** A shortage begins at the first share, and ends below the second, so that it does not flap. */
const SHORT_SHARE = 0.9
export const RELIEVED_SHARE = 0.8
/** Pools and buffers are meant to fill up for a moment, so one reading is not enough. */
const READINGS_MIN = 2

export class LimitDetector {
  #short = new Map<string, Shortage & { readonly readings: number }>()

  observe({ resources, seconds, start }: WorkInterval): Shortage[] {
    const before = this.#short
    this.#short = new Map()
    for (const reading of resources) {
      const { limit, name = '', resource, used } = reading
      if (reading.evicts || !(limit > 0 && used >= limit * RELIEVED_SHARE)) continue
      const key = `${resource} ${name}`
      const { readings = 0, since = start + seconds } = before.get(key) ?? {}
      if (readings >= READINGS_MIN || used >= limit * SHORT_SHARE)
        this.#short.set(key, { reading, since, readings: readings + 1 })
    }
    return [...this.#short.values()].filter(({ readings }) => readings >= READINGS_MIN)
  }
}
