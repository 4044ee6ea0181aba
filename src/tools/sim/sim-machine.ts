/**
 * The machine state that a simulated node can observe: the memory that its process retains, the
 * expiry of its certificate, and a disk that can be full or damaged. Stored data survives a crash.
 *
 * Stalls need no separate signal. The timers of a stalled host fire late, and the node detects that
 * just as it does in real time.
 */

import { StorageError } from '../../core/storage/index.ts'
import { createMemoryData, openMemoryStorage } from '../../jobs/storage/index.ts'
import type { Machine } from '../../node/app/index.ts'

const MIB = 2 ** 20
const HEAP_LIMIT_BYTES = 4_096 * MIB
const DISK_BYTES = 100_000 * MIB
const KEPT_FREE_BYTES = 64 * MIB
const CPU_PERCENT = 5

/** The store methods that need free disk space. */
const WRITES: ReadonlySet<string> = new Set(['add', 'define', 'put', 'revive', 'write'])

export class SimMachine implements Machine {
  readonly #name: string
  #data = createMemoryData()
  /**
   * The fraction of the heap limit that the process still uses after a garbage collection, from 0
   * to 1.
   */
  memoryShare = 0.1
  /**
   * When the listener's certificate expires, in Unix seconds. Leave it undefined for a node without
   * a certificate.
   */
  certificateEndsAt: number | undefined
  /**
   * The state of the disk. `full` means that other files have used up all the space, and `damaged`
   * means that stored data cannot be read.
   */
  disk: 'well' | 'full' | 'damaged' = 'well'

  /**
   * Called before each storage operation with its method and arguments. It may throw to fail it.
   */
  onStorage: ((method: string, args: readonly unknown[]) => void) | undefined

  constructor(name: string) {
    this.#name = name
  }

  /** Gives the machine an empty disk. Call this while its node is down. */
  replaceDisk(): void {
    this.#data = createMemoryData()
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
    const memory = openMemoryStorage(this.#data, ([, method, ...args]) => {
      this.onStorage?.(method, args)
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
