/**
 * What a node learns from the machine it runs on, apart from time and network. Real nodes ask the
 * runtime and the disk; a simulated host answers itself.
 */
import type { NodeStorage } from '../../storage/index.ts'
import type { CertificateFacts, ProcessProbe } from '../../telemetry/index.ts'
import type { StorageSettings } from '../persistence/storage-directory.ts'

export interface Machine {
  /** Processor and memory of the process. */
  readonly probe: ProcessProbe
  /** Of its listeners. */
  readonly certificates: readonly CertificateFacts[]
  /** In place of a file or a server. Called only where the settings ask for a storage. */
  openStorage(settings: StorageSettings): NodeStorage
}
