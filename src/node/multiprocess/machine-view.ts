/** What the rest of a node sees of its machine. */
import type { Settings } from '../../settings/index.ts'
import type { CallCounts } from './calls/machine-call.ts'
import type { MachineReport } from './messages.ts'

export interface MachineView {
  readonly settings: Settings
  /** Of this process, from 1. */
  readonly number: number
  /** The address of the machine for clients. */
  readonly sharedUrl: string
  /** For temporary files of all its processes. */
  readonly directory: string
  readonly report: MachineReport
  /** Undefined before the start. */
  readonly callCounts: Readonly<CallCounts> | undefined
  /**
   * Called before the node opens its storage. Blocks until the process before this one has closed
   * it.
   */
  takeStorage(): void
  /** Resolves with true in the first process that asks for a key with this time or a later one. */
  claim(key: string, dueMs: number): Promise<boolean>
}

/** By the settings of a node. Nodes that run alone have none. */
export const machineViews = new WeakMap<Settings, MachineView>()
