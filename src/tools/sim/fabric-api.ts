/** The options and operations of a simulated fabric. sim-fabric.ts implements them. */

import type { Env, Random } from '../../core/base/index.ts'
import type { FunctionOptions } from '../../core/rpc/index.ts'
import type { Connection, DialOptions } from '../../core/transport/index.ts'
import type { Problem } from '../../core/wire/index.ts'
import type { EncryptionOptions } from '../../jobs/encryption/index.ts'
import type { Contract, Node, SettingsInput } from '../../node/app/index.ts'
import type { Conditions } from './conditions.ts'
import type { NodeView } from './node-view.ts'
import type { LogRecord } from './sim-host.ts'
import type { SimMachine } from './sim-machine.ts'
import type { SimNetwork, SimNetworkOptions, Traffic } from './sim-network.ts'
import type { Fault } from './world.ts'

/** The client operations that the fabric needs. The package's own client implements them. */
export interface SimClient {
  call(fun: string, ...args: unknown[]): Promise<unknown>
  publish(topic: string, payload: unknown): Promise<void>
  subscribe(
    patterns: string | readonly string[],
    receive: (message: { readonly topic: string; readonly payload: unknown }) => void,
  ): Promise<{ unsubscribe(): Promise<void> }>
  close(): Promise<void>
}

export interface SimClientOptions {
  readonly url: string
  readonly env: Env
}

export interface FabricDeps<C extends SimClient = SimClient> {
  /** Opens a client over the given network. */
  readonly connect: (
    dial: (url: string, options: DialOptions) => Promise<Connection>,
    options: SimClientOptions,
  ) => Promise<C>
  /** Receives each log record of a node, in JSON. */
  readonly logged?: ((node: string, record: string) => void) | undefined
}

export interface FabricOptions {
  readonly nodes: number
  /** The seed that determines every random decision of the run. */
  readonly seed: number | string
  /**
   * The settings for all nodes, or a function that returns the settings for each node. They
   * override the simulator's defaults for the address, peers and logging.
   */
  readonly settings?: SettingsInput | ((index: number) => SettingsInput) | undefined
  readonly network?: SimNetworkOptions | undefined
  /** The time on the nodes' clocks when the test begins. By default it is 14 November 2023. */
  readonly startAt?: Date | undefined
  /** If true, `createTestFabric` prints each distinct error of a step, and not only mistakes. */
  readonly showStepErrors?: boolean | undefined
  /** Receives the run's log line by line. The same seed always produces a byte-identical log. */
  readonly log?: ((line: string) => void) | undefined
  /**
   * If true, the nodes monitor themselves and one another, and report problems through
   * {@link Fabric.problems}. Defaults to false.
   */
  readonly monitored?: boolean | undefined
  /**
   * If true, each node with a `persistenceConfig` stores its data on a simulated disk, which
   * survives a crash. A monitored fabric always has such disks, but takes longer. Defaults to
   * false.
   */
  readonly disks?: boolean | undefined
  /** Whether to start the nodes immediately. Defaults to true. */
  readonly start?: boolean | undefined
  /**
   * Whether operations that advance time throw as soon as a fault is recorded. Defaults to true.
   */
  readonly throwOnFault?: boolean | undefined
  /** The contract that all nodes and clients share. See `defineContract`. */
  readonly contract?: Contract | undefined
  /** The keys of all nodes. A node reads them when it starts. */
  readonly encryption?: EncryptionOptions | undefined
}

export interface CrashOptions {
  /**
   * If true, the crash behaves like a power failure: no connection is closed, and the host does not
   * respond until it is started again.
   */
  readonly silent?: boolean | undefined
}

// biome-ignore lint/suspicious/noExplicitAny: any function can be registered
export type Target = (...args: any[]) => unknown

export interface Fabric<C extends SimClient = SimClient> {
  readonly size: number
  readonly seed: number | string
  /** The virtual time since the simulation began, in milliseconds. */
  readonly nowMs: number
  readonly network: SimNetwork
  /** The recorded violations of conditions that must always hold. */
  readonly faults: readonly Fault[]
  /** The indexes of the running nodes. */
  readonly live: readonly number[]
  url(index: number): string
  /**
   * Returns a random number generator determined by the seed. Each name gets an independent
   * sequence.
   */
  random(name: string): Random
  /** Adds a line to the run's log. */
  note(who: string, line: string): void
  /** Records a violation in {@link faults}. */
  fault(kind: string, who: string, message: string): void
  /**
   * Returns the node at this index.
   *
   * @throws {Error} If the node is not running.
   */
  node(index: number): Node
  /** Returns the state of a node. `changing` means that it is starting or stopping. */
  state(index: number): 'up' | 'down' | 'changing'
  /**
   * Returns the clock, random numbers and log of the process that is currently running on the host.
   * Registered functions that need to wait must use its timers.
   */
  env(index: number): Env
  /**
   * Returns the node's view of the fabric, or undefined if the node is not running.
   *
   * @param isWanted Selects the nodes whose catalog entries are included. By default, all are
   *   included.
   */
  view(index: number, isWanted?: (nodeId: string) => boolean): NodeView | undefined
  /**
   * Returns the problems that a node has detected in the fabric, the most severe first. The list is
   * empty if the node is down or the fabric is not {@link FabricOptions.monitored}.
   */
  problems(index: number): readonly Problem[]
  /** Returns the simulated memory and disk of a node. */
  machine(index: number): SimMachine
  start(index: number): Promise<void>
  /** Stops a node gracefully, which includes sending GOODBYE. */
  stop(index: number): Promise<void>
  /** Like {@link start}, for callers that advance time themselves. */
  starting(index: number): Promise<void>
  /** Like {@link stop}, for callers that advance time themselves. */
  stopping(index: number): Promise<void>
  /** Kills the node's process immediately, whatever it is doing. */
  crash(index: number, options?: CrashOptions): void
  /** Starts the node as a new process. If the node is running, it is crashed first. */
  restart(index: number): Promise<void>
  /**
   * Splits the network so that nodes can only reach nodes in the same group. Nodes that are in no
   * group form one additional group. Clients belong to the group of their node.
   */
  partition(...groups: readonly (readonly number[])[]): void
  /** Blocks all traffic from one node to another, in that direction only. */
  cut(from: number, to: number): void
  /** Removes all partitions and cuts. */
  heal(): void
  /** Resets the open connections between two nodes, and returns how many were reset. */
  flap(a: number, b: number): number
  /** Sets the network conditions for traffic from one node to another. */
  conditions(from: number, to: number, conditions: Partial<Conditions>): void
  /** Suspends the node for `ms` milliseconds, like SIGSTOP. */
  stall(index: number, ms: number): void
  /** Shifts the node's wall clock by the given number of seconds. */
  skew(index: number, seconds: number): void
  /** Makes the node's clocks run fast or slow. */
  drift(index: number, partsPerMillion: number): void
  /**
   * Registers a function on a node, and registers it again after each restart.
   *
   * @throws {RegistrationError} If the node rejects the registration.
   */
  register(index: number, name: string, target: Target, options?: FunctionOptions): void
  unregister(index: number, name: string): number
  /**
   * Returns whether a function with this name has been registered on any node through
   * {@link register}.
   */
  isOffered(name: string): boolean
  /** Opens a client that connects to the node from a separate host next to it. */
  client(index: number): Promise<C>
  /** Like {@link client}, for callers that advance time themselves. */
  opening(index: number): Promise<C>
  /**
   * Calls a function through a client that is kept for this node, and advances time until the reply
   * arrives.
   */
  call(index: number, fun: string, ...args: unknown[]): Promise<unknown>
  /**
   * Advances virtual time.
   *
   * @throws {SimulationFaultError} If a fault is recorded.
   */
  advance(ms: number): Promise<void>
  /**
   * Moves the wall clocks of all hosts ahead, without simulating the time in between. It stops
   * wherever a workflow or a schedule is due, and runs the fabric for a moment there. After 1,000
   * ticks of one schedule, its further ticks count as an outage. Timers do not fire early.
   *
   * @throws {SimulationFaultError} If a fault is recorded.
   */
  skip(ms: number): Promise<void>
  /**
   * Advances time until the condition holds or `limitMs` has passed, and returns whether it holds.
   * The condition is checked every `everyMs` milliseconds (10 by default).
   *
   * @throws {SimulationFaultError} If a fault is recorded.
   */
  until(condition: () => boolean, limitMs: number, everyMs?: number): Promise<boolean>
  /**
   * Advances time until the promise settles, and returns its result.
   *
   * @throws The promise's rejection reason, or an Error if it has not settled after `limitMs` (120
   *   000 by default).
   */
  settle<T>(promise: Promise<T>, limitMs?: number): Promise<T>
  /** Returns whether all live nodes list one another and have the same catalog. */
  converged(): boolean
  /** Describes the remaining differences between the nodes' views. */
  disagreements(): string[]
  traffic(index: number): Readonly<Traffic>
  /** Returns the node's most recent log records, including those from before a restart. */
  records(index: number): readonly LogRecord[]
  /** Ends all nodes and clients immediately. */
  close(): void
  [Symbol.dispose](): void
}
