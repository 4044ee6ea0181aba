/**
 * How a script declares its fabric and its fault. The runner and every child process import the
 * same script: the runner reads the plans, and each child runs the code of its own plan.
 */
import type {
  Client,
  ClientOptions,
  ClusterClient,
  QueueOptions,
} from '../../../../../src/client-node.ts'
import type { Node, NodeDeps, SettingsInput } from '../../../../../src/node/app/index.ts'
import type { Truth } from './judge.ts'
import type { Provocation } from './provocation.ts'

export interface Scenario {
  readonly name: string
  /** The `import.meta.url` of the module that exports this scenario. Children import it. */
  readonly file: string
  /** The runner asks the first of these nodes that is running for its problems. */
  readonly nodes: Readonly<Record<string, NodePlan>>
  /** A trailing number marks a replica: `mailer-1` and `mailer-2` are both the program `mailer`. */
  readonly programs: Readonly<Record<string, ProgramPlan>>
  /** The settings of all nodes, where the defaults do not suffice. */
  readonly settings?: SettingsInput
  /** With `replicas`, the nodes get only a database URL, and find each other through it. */
  readonly storage?: 'sqlite' | 'postgres' | 'replicas'
}

export interface Incident extends Scenario {
  /** The public report on which the incident is modelled. */
  readonly source?: string
  /** Runs after the warm-up, when all processes have been told that the fault begins. */
  inject?(stage: Deployment): Promise<void>
  readonly provoked: Provocation
  /** It is absent for a harmless event, which must raise no warning. */
  readonly truth?: Truth
  /** How long the problems are read after the fault has begun. The default is 120. */
  readonly watchSeconds?: number
}

/** What an incident can do to its running processes. */
export interface Deployment {
  /** Replaces the processes one after the other, each with a graceful stop. */
  deploy(names: readonly string[], change: Change): Promise<void>
  /** Starts a spare node. */
  start(name: string, change: Change): Promise<void>
  /** Stops a process gracefully. */
  stop(name: string): Promise<void>
  /** Runs a command of `mpreg` against the first node, and returns its output. */
  follow(command: string): Promise<string>
}

/** What a restart changes about a process. */
export interface Change {
  readonly release?: string
  readonly settings?: SettingsInput
}

interface ProcessPlan {
  /** The process starts again one second after a crash. Otherwise a crash ends the run. */
  readonly isSupervised?: boolean
  /** The limit of open files, as set by `ulimit -n`. */
  readonly descriptorsMax?: number
}

export interface NodePlan extends ProcessPlan {
  /** The node runs only once the incident starts it. */
  readonly isSpare?: boolean
  /** The node is a member of the coordination group. */
  readonly isMember?: boolean
  /** The queues that this node creates. */
  readonly queues?: Readonly<Record<string, QueueOptions>>
  readonly deps?: NodeDeps
  /** Returns the settings that only the node's own process can know. */
  settingsOf?(role: Role): Promise<SettingsInput>
  /** Runs before the node starts. */
  setUp?(node: Node, role: Role): void
  /** Runs once the node has started. */
  started?(node: Node, role: Role): unknown
}

export interface ProgramPlan extends ProcessPlan {
  /** Connects and starts the work. The program counts as started when this returns. */
  run(role: ProgramRole): Promise<void> | void
}

/** What the code of a plan can use in its process. */
export interface Role {
  readonly name: string
  /** The value of `MPREG_RELEASE`: 1.0.0 until the process is deployed. */
  readonly release: string
  /** A temporary folder for this process. */
  readonly folder: string
  /** A free port, which is the same in all processes. One of them may serve HTTP on it. */
  readonly httpPort: number
  /** Empty unless the storage is PostgreSQL. */
  readonly databaseUrl: string
  urlOf(node: string): string
  isFaulty(): boolean
  /** Calls `begin` when the fault begins, or at once in a process that started after that. */
  onFault(begin: () => unknown): void
  /** Awaits `stop` when the process is stopped gracefully. */
  onStop(stop: () => unknown): void
  /** Reports what a user has seen. The default value, 1, counts an event. */
  record(series: string, value?: number): void
  /** Starts `work` at a steady rate, and records its milliseconds and whether it failed. */
  repeat(series: string, perSecond: number, work: (no: number) => Promise<unknown>): void
  /** Records like `repeat`, but starts `work` again only after it has ended. */
  loop(series: string, work: () => Promise<unknown>): void
}

export interface ProgramRole extends Role {
  connect(node: string, options?: Omit<ClientOptions, 'url'>): Promise<Client>
  connectCluster(): Promise<ClusterClient>
}
