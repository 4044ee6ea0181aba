/**
 * What the supervisor of a machine and its processes send each other, over the channel of
 * `node:cluster`. A reload may bring a newer release under an older supervisor, and beside older
 * processes: add messages and members, and change none.
 */

/** In the environment of each process: its number, from 1. Programs may read it. */
export const PROCESS_VARIABLE = 'MPREG_PROCESS'
/**
 * The process id of the supervisor. Children of a program inherit the variables, and have another
 * parent.
 */
export const SUPERVISOR_VARIABLE = 'MPREG_SUPERVISOR_PID'

/** How often a process whose node runs sends `alive`. */
export const HEARTBEAT_MS = 2_000

/** Whether a supervisor has started this process. */
export function isSupervisedProcess(): boolean {
  return process.send !== undefined && process.env[SUPERVISOR_VARIABLE] === `${process.ppid}`
}

/** What the settings say of ports. Null: any free one. */
export interface WantedPorts {
  readonly host: string
  readonly port: number | null
  readonly monitoringPort: number | null
}

/** The ports of a machine. They stay the same as long as its supervisor runs. */
export interface MachinePorts {
  readonly shared: number
  /** One for each process, in their order. */
  readonly own: readonly number[]
  readonly monitoring: readonly number[]
}

export type ProcessState = 'starting' | 'running' | 'stopping' | 'waiting'

export interface ProcessFailure {
  /** Unix seconds. */
  readonly at: number
  /** `exit code 1: Error: no database`, `signal SIGKILL` */
  readonly reason: string
}

/** One place of the machine, and the process that has it now. */
export interface ProcessReport {
  readonly number: number
  /** Differs for each process that the supervisor starts. Null while none runs. */
  readonly id: number | null
  readonly pid: number | null
  readonly state: ProcessState
  /** Its start takes too long, or its heartbeats have stopped. */
  readonly isStuck: boolean
  /** Of its node. Null before the first start. */
  readonly url: string | null
  /** Unix seconds. */
  readonly startedAt: number | null
  /** After failures. */
  readonly restarts: number
  /** By reloads, and by `mpreg node restart`. */
  readonly replacements: number
  /** Failures since a process last ran for a while. */
  readonly failuresInRow: number
  readonly lastFailure: ProcessFailure | null
}

export function isServing({ isStuck, state }: ProcessReport): boolean {
  return state === 'running' && !isStuck
}

export interface MachineReport {
  readonly processes: readonly ProcessReport[]
  /** Ids of the latest processes that have ended. Their journals are complete. */
  readonly ended: readonly number[]
  /** Null unless the last reload was given up. */
  readonly reloadFailure: ProcessFailure | null
  /**
   * During a reload, the id of the node from its process's `closing` until its successor serves.
   */
  readonly replacedNode?: string | undefined
}

/** The place of one process. */
export interface Assignment {
  readonly id: number
  readonly number: number
  readonly ports: MachinePorts
  /** For sockets and journals. Only the user of the processes can enter it. */
  readonly directory: string
}

export interface ProcessAddresses {
  readonly url: string
  readonly sharedUrl: string
  readonly monitoringUrl: string | null
}

/** The member `mpreg` keeps them apart from messages of the program. */
export type ToSupervisor =
  | { readonly mpreg: 'created'; readonly wanted: WantedPorts; readonly drainSeconds: number }
  /** The program has called `start`, or needs its storage. Nothing is open yet. */
  | { readonly mpreg: 'prepared' }
  | ({ readonly mpreg: 'ready' } & ProcessAddresses)
  | { readonly mpreg: 'alive' }
  /** The process has drained, and is about to stop its node while the others go on. */
  | { readonly mpreg: 'closing' }
  | { readonly mpreg: 'claim'; readonly key: string; readonly dueMs: number }
  | { readonly mpreg: 'failing'; readonly reason: string }

export type ToProcess =
  | { readonly mpreg: 'assigned'; readonly assignment: Assignment; readonly report: MachineReport }
  | { readonly mpreg: 'refused'; readonly reason: string }
  | { readonly mpreg: 'start' }
  | { readonly mpreg: 'report'; readonly report: MachineReport }
  /** One for each claim, in their order. */
  | { readonly mpreg: 'claimed'; readonly isGranted: boolean }
  | { readonly mpreg: 'stop' }
