/**
 * What a simulated machine tells its node: how much memory the process keeps, when its certificate
 * ends, and a disk that can be full or damaged. What is stored outlives a crash.
 *
 * Stalls need no source of their own: the timers of a stalled host are late, and the node notices
 * that as it does in real time.
 */
import type { Machine } from '../node/index.ts'
import { createMemoryData, openMemoryStorage, StorageError } from '../storage/index.ts'

const MIB = 2 ** 20
const HEAP_LIMIT_BYTES = 4_096 * MIB
const DISK_BYTES = 100_000 * MIB
const KEPT_FREE_BYTES = 64 * MIB
const CPU_PERCENT = 5

/** Calls of the stores that need room. */
const WRITES: ReadonlySet<string> = new Set(['add', 'define', 'put', 'revive', 'write'])

export class SimMachine implements Machine {
  readonly #name: string
  readonly #data = createMemoryData()
  /**
   * Of the memory that a process may have, what this one keeps after a garbage collection, 0 to 1.
   */
  memoryShare = 0.1
  /** When the certificate of its listener ends, Unix seconds; undefined: it has none. */
  certificateEndsAt: number | undefined
  /** `full`: other files take all room. `damaged`: what is stored can not be read. */
  disk: 'well' | 'full' | 'damaged' = 'well'

  constructor(name: string) {
    this.#name = name
  }

  readonly probe: Machine['probe'] = {
    start: () => {},
    stop: () => {},
    read: () => {
      const keptBytes = this.memoryShare * HEAP_LIMIT_BYTES
      return {
        cpu_usage_percent: CPU_PERCENT,
        cpu_seconds_total: 0,
        rss_bytes: keptBytes,
        heap_used_bytes: keptBytes,
        heap_kept_bytes: keptBytes,
        heap_limit_bytes: HEAP_LIMIT_BYTES,
        memory_limit_bytes: 2 * HEAP_LIMIT_BYTES,
        event_loop_p99_ms: null,
        started_at: 0,
      }
    },
  }

  get certificates(): Machine['certificates'] {
    return this.certificateEndsAt === undefined
      ? []
      : [{ file: '/etc/mpreg/tls.pem', expires_at: this.certificateEndsAt }]
  }

  openStorage(): ReturnType<Machine['openStorage']> {
    const path = `/var/lib/mpreg/${this.#name}/mpreg.db`
    const memory = openMemoryStorage(this.#data, ([, method]) => {
      if (this.disk === 'damaged')
        throw new StorageError('storage_damaged', `${path} is damaged: restart the node`)
      if (this.disk === 'full' && WRITES.has(method))
        throw new StorageError('storage_full', `the disk of ${path} is full: free some space`)
    })
    return {
      ...memory,
      path,
      isDurable: true,
      status: async () => {
        const freeBytes = this.disk === 'full' ? 0 : DISK_BYTES / 2
        return {
          bytes: MIB,
          bytesMax: MIB + Math.max(0, freeBytes - KEPT_FREE_BYTES),
          disk: { bytes: DISK_BYTES, freeBytes, keptFreeBytes: KEPT_FREE_BYTES },
          isDamaged: this.disk === 'damaged',
        }
      },
    }
  }
}
