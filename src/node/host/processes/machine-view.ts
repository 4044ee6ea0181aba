/** What the rest of a node sees of its machine. */
import type { Settings } from '../../../core/settings/index.ts'
import type { CallCounts } from './calls/machine-call.ts'
import type { MachineReport } from './messages.ts'

export interface MachineView {
  readonly settings: Settings
  /** The number of this process, starting at 1. */
  readonly number: number
  /** The address at which clients reach the machine. */
  readonly sharedUrl: string
  /** The directory for the temporary files of all the machine's processes. */
  readonly directory: string
  readonly report: MachineReport
  /** Undefined until the node has started. */
  readonly callCounts: Readonly<CallCounts> | undefined
  /**
   * Called before the node opens its storage. Blocks until the process that this one replaces has
   * closed it.
   */
  takeStorage(): void
  /**
   * Claims a key for a due time. Resolves with true only if no process has already claimed the key
   * for the same or a later time.
   */
  claim(key: string, dueMs: number): Promise<boolean>
}

/** Maps a node's settings to its machine. Standalone nodes have no entry. */
export const machineViews = new WeakMap<Settings, MachineView>()
