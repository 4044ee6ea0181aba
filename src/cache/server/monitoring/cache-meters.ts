/** Records the reads and loads of the cache by namespace. */
import type { WorkMeter, WorkSeries, WorkTable } from '../../../core/telemetry/index.ts'
import type { MissReason } from '../../../core/wire/index.ts'
import type { CacheKey } from '../../wire/index.ts'
import type { Departure } from '../copies/copies.ts'

const NO_LABELS = {}
const MISS_LABELS: Readonly<Record<Departure['reason'] | 'unknown', { reason: MissReason }>> = {
  deleted: { reason: 'deleted' },
  evicted_by_count: { reason: 'evicted' },
  evicted_by_memory: { reason: 'evicted' },
  expired: { reason: 'expired' },
  invalidated: { reason: 'invalidated' },
  unknown: { reason: 'unknown' },
}

export class CacheMeters {
  readonly #reads: WorkSeries
  readonly #loads: WorkSeries
  /** The latest namespace with its colon. Comparing a key with it avoids cutting the key. */
  #lastPrefix = ':'
  #lastNamespace = ''

  constructor(work: WorkTable) {
    this.#reads = work.series('cache', { operation: 'read' })
    this.#loads = work.series('cache', { operation: 'load' })
  }

  read(key: CacheKey | string): void {
    this.#reads.meter(this.#namespaceOf(key), NO_LABELS).count()
  }

  /**
   * Returns the meter for loads. A miss counts as a load, which the application then does.
   * @param reason Why the entry left the cache, if the node remembers that.
   */
  loads(key: CacheKey | string, reason: Departure['reason'] | undefined): WorkMeter {
    return this.#loads.meter(this.#namespaceOf(key), MISS_LABELS[reason ?? 'unknown'])
  }

  #namespaceOf(key: CacheKey | string): string {
    if (typeof key !== 'string') return key.namespace
    if (!key.startsWith(this.#lastPrefix)) {
      this.#lastNamespace = key.slice(0, Math.max(0, key.indexOf(':')))
      this.#lastPrefix = `${this.#lastNamespace}:`
    }
    return this.#lastNamespace
  }
}
