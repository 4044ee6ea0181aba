/**
 * Brings a cache's own counters into the table of measurements, for the monitoring protocol. An
 * operation is a read or a change. Only a few reads are timed. All other operations are added when
 * the metrics are read, so they cost nothing. Failed loads count as errors, but misses do not.
 */

import type { SystemMeter } from '../../../cluster/contract/index.ts'
import type { Clock, Histogram } from '../../../core/base/index.ts'
import {
  SystemReader,
  type SystemReading,
  type WorkMeter,
  type WorkTable,
} from '../../../core/telemetry/index.ts'

export interface CountedCache {
  /** The node's name. */
  readonly systemName: string
  /** Returns the number of other nodes that have a cache. */
  peers(): number
  /** These return the numbers since the node started. */
  operations(): number
  failures(): number
}

export class CacheOperations implements SystemMeter {
  readonly #cache: CountedCache
  readonly #meter: WorkMeter
  readonly #reader: SystemReader
  #operations = 0
  #failures = 0

  constructor(clock: Clock, work: WorkTable, cache: CountedCache) {
    this.#cache = cache
    this.#meter = work.meter('cache_access', '')
    this.#reader = new SystemReader(clock, {
      system: 'cache',
      systemName: cache.systemName,
      activeConnections: cache.peers,
      operations: work.recent('cache_access'),
    })
  }

  /** Records the duration of one timed operation. */
  measured(ms: number): void {
    this.#operations++
    this.#meter.done(ms)
  }

  metrics(): SystemReading {
    const done = this.#cache.operations() - this.#operations
    const failed = this.#cache.failures() - this.#failures
    this.#operations += done
    this.#failures += failed
    if (done > 0) this.#meter.count(done)
    if (failed > 0) this.#meter.allFailed(failed, 'the load failed')
    return this.#reader.metrics()
  }

  lifetimeLatencies(): Histogram {
    return this.#reader.lifetimeLatencies()
  }
}
