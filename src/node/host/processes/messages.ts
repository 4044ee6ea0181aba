/**
 * The messages that a machine's supervisor and its processes exchange over the `node:cluster`
 * channel. After a reload, a newer release may run under an older supervisor and alongside older
 * processes. You may therefore add messages and fields, but must not change existing ones.
 */

/**
 * The environment variable that holds each process's number, starting at 1. Applications may read
 * it.
 */
export const PROCESS_VARIABLE = 'MPREG_PROCESS'
/**
 * The environment variable that holds the supervisor's pid. An application's own child processes
 * inherit the variables, but can be told apart by their different parent.
 */
export const SUPERVISOR_VARIABLE = 'MPREG_SUPERVISOR_PID'

/** How often a process sends `alive` while its node is running. */
export const HEARTBEAT_MS = 2_000

/** Whether a supervisor has started this process. */
export function isSupervisedProcess(): boolean {
  return process.send !== undefined && process.env[SUPERVISOR_VARIABLE] === `${process.ppid}`
}

/** The ports that the settings request. Null means any free port. */
export interface WantedPorts {
  readonly host: string
  readonly port: number | null
  readonly monitoringPort: number | null
}

/** The ports of a machine. They stay the same as long as its supervisor runs. */
export interface MachinePorts {
  readonly shared: number
  /** One port for each process, ordered by process number. */
  readonly own: readonly number[]
  readonly monitoring: readonly number[]
}

export type ProcessState = 'starting' | 'running' | 'stopping' | 'waiting'

export interface ProcessFailure {
  /** When the process failed, in Unix seconds. */
  readonly at: number
  /** For example `exit code 1: Error: no database` or `signal SIGKILL`. */
  readonly reason: string
}

/** One slot of the machine, and the process that currently occupies it. */
export interface ProcessReport {
  readonly number: number
  /** Unique for each process that the supervisor starts. Null while the slot has no process. */
  readonly id: number | null
  readonly pid: number | null
  readonly state: ProcessState
  /** True if the process takes too long to start, or its heartbeats have stopped. */
  readonly isStuck: boolean
  /** The URL of the process's node. Null before the first start. */
  readonly url: string | null
  /** When the process started, in Unix seconds. */
  readonly startedAt: number | null
  /** The number of restarts after failures. */
  readonly restarts: number
  /** The number of replacements by a reload or by `mpreg node restart`. */
  readonly replacements: number
  /** The number of failures since a process in this slot last ran stably. */
  readonly failuresInRow: number
  readonly lastFailure: ProcessFailure | null
}

export function isServing({ isStuck, state }: ProcessReport): boolean {
  return state === 'running' && !isStuck
}

export interface MachineReport {
  readonly processes: readonly ProcessReport[]
  /** The ids of the processes that exited most recently. Their journals are complete. */
  readonly ended: readonly number[]
  /** Null unless the last reload was aborted. */
  readonly reloadFailure: ProcessFailure | null
  /**
   * During a reload, the id of the node from its process's `closing` until its successor serves.
   */
  readonly replacedNode?: string | undefined
}

/** The slot assigned to one process. */
export interface Assignment {
  readonly id: number
  readonly number: number
  readonly ports: MachinePorts
  /**
   * The directory for sockets and journals. Only the user that runs the processes can access it.
   */
  readonly directory: string
}

export interface ProcessAddresses {
  readonly url: string
  readonly sharedUrl: string
  readonly monitoringUrl: string | null
}

/** The `mpreg` field distinguishes these messages from the application's own. */
export type ToSupervisor =
  | { readonly mpreg: 'created'; readonly wanted: WantedPorts; readonly drainSeconds: number }
  /** The application has called `start`, or needs its storage. Nothing has been opened yet. */
  | { readonly mpreg: 'prepared' }
  | ({ readonly mpreg: 'ready' } & ProcessAddresses)
  | { readonly mpreg: 'alive' }
  /** The process has drained, and is about to stop its node while the others go on. */
  | { readonly mpreg: 'closing' }
  | { readonly mpreg: 'claim'; readonly key: string; readonly dueMs: number }
  | { readonly mpreg: 'failing'; readonly reason: string; readonly isUncaught?: boolean }

export type ToProcess =
  | { readonly mpreg: 'assigned'; readonly assignment: Assignment; readonly report: MachineReport }
  | { readonly mpreg: 'refused'; readonly reason: string }
  | { readonly mpreg: 'start' }
  | { readonly mpreg: 'report'; readonly report: MachineReport }
  /** Sent once for each claim, in the order of the claims. */
  | { readonly mpreg: 'claimed'; readonly isGranted: boolean }
  | { readonly mpreg: 'stop' }
