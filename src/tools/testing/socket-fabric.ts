/**
 * A fabric on real sockets, in the test's own process. Its nodes exchange exactly what they would
 * between separate hosts. Only reachability is simulated, at the point where a node dials another.
 */

import { createRealEnv, silentLog } from '../../core/base/index.ts'
import {
  type Connection,
  createSocketNetwork,
  type Listener,
  type Network,
} from '../../core/transport/index.ts'
import type { EncryptionOptions } from '../../jobs/encryption/index.ts'
import {
  type Contract,
  createNode,
  lifecycleOf,
  type Node,
  type NodeDeps,
  type SettingsInput,
} from '../../node/app/index.ts'
import { agree } from '../sim/index.ts'
import type { Topology } from './topology.ts'
import { waitUntil } from './wait-until.ts'

export interface SocketFabricOptions {
  /**
   * Either the number of nodes, which can then all reach one another, or a topology that describes
   * how they are arranged.
   */
  readonly nodes: number | Topology
  /**
   * The settings for all nodes, or a function that returns them for each node. They override the
   * fabric's defaults.
   */
  readonly settings?: SettingsInput | ((index: number) => SettingsInput) | undefined
  /** Called before each start of a node, to register what the node offers. */
  readonly prepare?: ((node: Node, index: number) => void) | undefined
  /** Whether to start the nodes immediately. Defaults to true. */
  readonly start?: boolean | undefined
  /**
   * Dependencies of the nodes: where log lines go, which diagnostics are enabled, and your own
   * systems.
   */
  readonly deps?: Pick<NodeDeps, 'environment' | 'logSink' | 'systems'> | undefined
  /** The contract for all nodes. See `defineContract`. */
  readonly contract?: Contract | undefined
  /** The keys of all nodes. A node reads them when it starts. */
  readonly encryption?: EncryptionOptions | undefined
}

export interface SocketFabric extends AsyncDisposable {
  readonly size: number
  /** The indexes of the nodes that are running. */
  readonly live: readonly number[]
  /** The running nodes, in index order. */
  readonly nodes: readonly Node[]
  /**
   * Returns a running node.
   * @throws {Error} If the node is down.
   */
  node(index: number): Node
  /**
   * Returns the URL on which a node listens. It stays the same after a restart.
   * @throws {Error} If the node has never been started.
   */
  url(index: number): string
  /** Starts a node that is down. A restarted node keeps its previous port. */
  start(index: number): Promise<void>
  /** Stops a node gracefully, so that it sends GOODBYE to the others. */
  stop(index: number): Promise<void>
  /**
   * Stops a node abruptly, without GOODBYE. The others see its connections close and stop listing
   * it, but keep its functions in their catalogs for another ten seconds. Resolves when the node's
   * port is free.
   */
  crash(index: number): Promise<void>
  /**
   * Partitions the network so that nodes reach only their own group. Nodes that are in no group
   * form one more group. Connections between groups are closed.
   */
  partition(...groups: readonly (readonly number[])[]): void
  /** Ends the partition. */
  heal(): void
  /** Returns whether all running nodes list one another and hold the same catalog. */
  converged(): boolean
  /**
   * Waits until {@link converged} returns true. Rejects with `WaitTimeoutError` after `limitMs`.
   */
  agreement(limitMs?: number): Promise<void>
  /** Stops all nodes, also those that are still starting. */
  close(): Promise<void>
}

/**
 * The default settings of test nodes. They find each other quickly, forget crashed nodes quickly,
 * and log almost nothing.
 */
const SETTINGS: SettingsInput = {
  host: '127.0.0.1',
  port: 0,
  gossipInterval: 0.2,
  fabricCatalogTtlSeconds: 10,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
}

interface NodeSlot {
  node: Node | undefined
  url: string | undefined
  readonly listeners: Set<Listener>
  /** The connections that the node has dialed, each with the index of its target. */
  readonly dialed: Map<Connection, number>
  island: number
  /** Whether the node has crashed, after which it cannot send anything. */
  isCrashed: boolean
}

/** Creates a fabric and starts its nodes one after another, unless `start` is false. */
export async function createSocketFabric(options: SocketFabricOptions): Promise<SocketFabric> {
  const fabric = new RunningFabric(options)
  if (options.start === false) return fabric
  try {
    for (let index = 0; index < fabric.size; index++) await fabric.start(index)
  } catch (error) {
    await fabric.close()
    throw error
  }
  return fabric
}

class RunningFabric implements SocketFabric {
  readonly size: number
  readonly #options: SocketFabricOptions
  readonly #topology: Topology
  readonly #slots: readonly NodeSlot[]
  readonly #starting = new Set<Promise<void>>()
  readonly #sockets = createSocketNetwork({ env: createRealEnv({ log: silentLog }) })

  constructor(options: SocketFabricOptions) {
    const { nodes } = options
    this.#options = options
    this.#topology =
      typeof nodes === 'number' ? { nodes, seeds: (index) => (index === 0 ? [] : [0]) } : nodes
    this.size = this.#topology.nodes
    this.#slots = Array.from(
      { length: this.size },
      (): NodeSlot => ({
        node: undefined,
        url: undefined,
        listeners: new Set(),
        dialed: new Map(),
        island: 0,
        isCrashed: false,
      }),
    )
    // Bind the methods, because tests pass them around unbound, as in `indices.map(fabric.url)`.
    Object.assign(this, {
      node: this.node.bind(this),
      url: this.url.bind(this),
      start: this.start.bind(this),
      stop: this.stop.bind(this),
      crash: this.crash.bind(this),
      partition: this.partition.bind(this),
      heal: this.heal.bind(this),
      converged: this.converged.bind(this),
      agreement: this.agreement.bind(this),
      close: this.close.bind(this),
    })
  }

  get live(): readonly number[] {
    return this.#slots.flatMap(({ node }, index) => (node === undefined ? [] : [index]))
  }

  get nodes(): readonly Node[] {
    return this.#slots.flatMap(({ node }) => node ?? [])
  }

  node(index: number): Node {
    const { node } = this.#slot(index)
    if (node === undefined) throw new Error(`node ${index} is down`)
    return node
  }

  url(index: number): string {
    const { url } = this.#slot(index)
    if (url === undefined) throw new Error(`node ${index} has not been started yet`)
    return url
  }

  start(index: number): Promise<void> {
    const started = this.#start(index).finally(() => this.#starting.delete(started))
    this.#starting.add(started)
    return started
  }

  async #start(index: number): Promise<void> {
    const at = this.#slot(index)
    if (at.node !== undefined) throw new Error(`node ${index} is up already`)
    at.isCrashed = false
    const node = await createNode(this.#settings(index), {
      ...this.#options.deps,
      contract: this.#options.contract,
      encryption: this.#options.encryption,
      network: this.#networkOf(index),
    })
    this.#options.prepare?.(node, index)
    await node.start()
    at.node = node
    at.url = node.url
  }

  async stop(index: number): Promise<void> {
    const at = this.#slot(index)
    const { node } = at
    at.node = undefined
    await node?.stop()
    at.listeners.clear()
  }

  async crash(index: number): Promise<void> {
    const at = this.#slot(index)
    const { node } = at
    if (node === undefined) return
    at.node = undefined
    at.isCrashed = true
    lifecycleOf(node).skipCallWait()
    for (const connection of at.dialed.keys()) connection.close()
    // With its connections closed, the stopping node cannot send GOODBYE to any other.
    await Promise.all([...[...at.listeners].map((listener) => listener.close()), node.stop()])
    at.listeners.clear()
  }

  partition(...groups: readonly (readonly number[])[]): void {
    for (const [index, at] of this.#slots.entries())
      at.island = groups.findIndex((group) => group.includes(index))
    for (const [from, { dialed }] of this.#slots.entries()) {
      for (const [connection, to] of dialed) if (!this.#reaches(from, to)) connection.close()
    }
  }

  heal(): void {
    for (const at of this.#slots) at.island = 0
  }

  converged(): boolean {
    const views = this.nodes.map((node) => node.debugView())
    return agree(
      views.filter((view) => view !== undefined),
      new Set(this.live.map((index) => this.url(index))),
    )
  }

  async agreement(limitMs?: number): Promise<void> {
    const what = 'all nodes list one another and hold the same catalog'
    await waitUntil(what, () => this.converged(), limitMs)
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#starting)
    // A test may leave calls behind that never end.
    for (const index of this.live) lifecycleOf(this.node(index)).skipCallWait()
    for (const index of this.live.toReversed()) await this.stop(index)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #slot(index: number): NodeSlot {
    const found = this.#slots[index]
    if (found === undefined)
      throw new RangeError(`there is no node ${index} in a fabric of ${this.size}`)
    return found
  }

  #reaches(from: number, to: number): boolean {
    if (this.#slot(from).island !== this.#slot(to).island) return false
    const { links } = this.#topology
    return (
      links === undefined ||
      links.some(([a, b]) => (a === from && b === to) || (a === to && b === from))
    )
  }

  #settings(index: number): SettingsInput {
    const { settings } = this.#options
    const { url } = this.#slot(index)
    return {
      ...SETTINGS,
      name: `n${index}`,
      peers: this.#topology.seeds(index).map((seed) => this.url(seed)),
      ...this.#topology.settings?.(index),
      ...(typeof settings === 'function' ? settings(index) : settings),
      ...(url !== undefined && { port: Number(new URL(url).port) }),
    }
  }

  /**
   * Returns a node's network: this host's sockets, restricted by the topology and any partition.
   */
  #networkOf(index: number): Network {
    const at = this.#slot(index)
    return {
      ...this.#sockets,
      listen: async (options, accept) => {
        const listener = await this.#sockets.listen(options, accept)
        at.listeners.add(listener)
        return listener
      },
      dial: async (url, options) => {
        // A stopping node dials others to send GOODBYE, which a crashed node must not do.
        if (at.isCrashed) throw new Error(`node ${index} has crashed in this test`)
        const to = this.#slots.findIndex((other) => other.url === url)
        if (to === -1) return this.#sockets.dial(url, options)
        if (!this.#reaches(index, to))
          throw new Error(`${url} is out of reach of node ${index} in this test`)
        const connection = await this.#sockets.dial(url, options)
        for (const old of at.dialed.keys()) if (!old.isOpen) at.dialed.delete(old)
        at.dialed.set(connection, to)
        // A partition may have started while the node was dialing.
        if (!this.#reaches(index, to)) connection.close()
        return connection
      },
    }
  }
}
