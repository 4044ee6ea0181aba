/**
 * What a node gets from its host, apart from time and the network. A real node uses the runtime and
 * the disk, whereas a simulated host implements this interface.
 */

import type { StorageSettings } from '../../../cluster/persistence/index.ts'
import type { CertificateFacts, ProcessProbe } from '../../../core/telemetry/index.ts'
import type { QueueStorage } from '../../../jobs/storage/index.ts'

export interface Machine {
  /** Measures the CPU and memory usage of the process. */
  readonly probe: ProcessProbe
  /** The certificates of the node's listeners. */
  readonly certificates: readonly CertificateFacts[]
  /**
   * Opens a substitute for a storage file or database server. Called only if the settings configure
   * a storage.
   */
  openStorage(settings: StorageSettings): QueueStorage
}
