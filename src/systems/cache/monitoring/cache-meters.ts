/** Records the reads and loads of the cache by namespace. */
import type { WorkMeter, WorkSeries, WorkTable } from '../../../telemetry/index.ts'
import type { CacheKey } from '../../../wire/index.ts'

const NO_LABELS = {}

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

  /** Returns the meter for loads. A miss counts as a load, which the application then does. */
  loads(key: CacheKey | string): WorkMeter {
    return this.#loads.meter(this.#namespaceOf(key), NO_LABELS)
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
