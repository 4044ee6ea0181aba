/**
 * A fabric on real sockets, in the process of the test. All that passes between its nodes is what
 * passes between machines; only who can reach whom is decided here, where a node dials.
 */
import { createRealEnv, silentLog } from '../base/index.ts'
import {
  type Contract,
  createNode,
  type Node,
  type NodeDeps,
  type SettingsInput,
} from '../node/index.ts'
import { agree } from '../sim/index.ts'
import {
  type Connection,
  createSocketNetwork,
  type Listener,
  type Network,
} from '../transport/index.ts'
import type { Topology } from './topology.ts'
import { waitUntil } from './wait-until.ts'

export interface SocketFabricOptions {
  /** Number of nodes, all of which reach one another, or how they are arranged. */
  readonly nodes: number | Topology
  /** Settings of every node, or of each; they win over those of the fabric. */
  readonly settings?: SettingsInput | ((index: number) => SettingsInput) | undefined
  /** Registers what a node offers, before each of its starts. */
  readonly prepare?: ((node: Node, index: number) => void) | undefined
  /** False: no node is started yet. */
  readonly start?: boolean | undefined
  /** Where log lines go, which diagnostics are on, and systems of your own. */
  readonly deps?: Pick<NodeDeps, 'environment' | 'logSink' | 'systems'> | undefined
  /** Of all nodes: see `defineContract`. */
  readonly contract?: Contract | undefined
}

export interface SocketFabric extends AsyncDisposable {
  readonly size: number
  /** Nodes that are up. */
  readonly live: readonly number[]
  /** The same as objects, in their order. */
  readonly nodes: readonly Node[]
  /** @throws Error when it is down */
  node(index: number): Node
  /**
   * Where a node listens; the same after a restart.
   * @throws Error before its first start
   */
  url(index: number): string
  /** Starts a node that is down, on the port it had. */
  start(index: number): Promise<void>
  /** In good order, with GOODBYE. */
  stop(index: number): Promise<void>
  /**
   * Without GOODBYE: the others see its connections end, list it no more, and know its functions
   * for another ten seconds. Resolves when its port is free.
   */
  crash(index: number): Promise<void>
  /**
   * Every group reaches only itself; nodes in none form one more. Connections between groups end.
   */
  partition(...groups: readonly (readonly number[])[]): void
  /** Ends the partition. */
  heal(): void
  /** True when all live nodes list one another and hold the same catalog. */
  converged(): boolean
  /**
   * Waits until {@link converged}.
   * @throws WaitTimeoutError
   */
  agreement(limitMs?: number): Promise<void>
  /** Stops all nodes, also those that are still starting. */
  close(): Promise<void>
}

/**
 * What a test wants of a node that nothing else is said of: quick to find others, and to forget
 * those that crashed, and silent.
 */
const SETTINGS: SettingsInput = {
  host: '127.0.0.1',
  port: 0,
  gossipInterval: 0.2,
  fabricCatalogTtlSeconds: 10,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
}

interface Place {
  node: Node | undefined
  url: string | undefined
  readonly listeners: Set<Listener>
  /** Connections it has dialed, and to whom. */
  readonly dialed: Map<Connection, number>
  island: number
  /** Nothing leaves it any more. */
  isCrashed: boolean
}

/** Builds a fabric and starts its nodes one after another, unless `start` is false. */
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
  readonly #places: readonly Place[]
  readonly #starting = new Set<Promise<void>>()
  readonly #sockets = createSocketNetwork({ env: createRealEnv({ log: silentLog }) })

  constructor(options: SocketFabricOptions) {
    const { nodes } = options
    this.#options = options
    this.#topology =
      typeof nodes === 'number' ? { nodes, seeds: (index) => (index === 0 ? [] : [0]) } : nodes
    this.size = this.#topology.nodes
    this.#places = Array.from(
      { length: this.size },
      (): Place => ({
        node: undefined,
        url: undefined,
        listeners: new Set(),
        dialed: new Map(),
        island: 0,
        isCrashed: false,
      }),
    )
    // Tests take them out of the fabric, as in `indices.map(fabric.url)`.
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
    return this.#places.flatMap(({ node }, index) => (node === undefined ? [] : [index]))
  }

  get nodes(): readonly Node[] {
    return this.#places.flatMap(({ node }) => node ?? [])
  }

  node(index: number): Node {
    const { node } = this.#place(index)
    if (node === undefined) throw new Error(`node ${index} is down`)
    return node
  }

  url(index: number): string {
    const { url } = this.#place(index)
    if (url === undefined) throw new Error(`node ${index} has not been started yet`)
    return url
  }

  start(index: number): Promise<void> {
    const started = this.#start(index).finally(() => this.#starting.delete(started))
    this.#starting.add(started)
    return started
  }

  async #start(index: number): Promise<void> {
    const at = this.#place(index)
    if (at.node !== undefined) throw new Error(`node ${index} is up already`)
    at.isCrashed = false
    const node = await createNode(this.#settings(index), {
      ...this.#options.deps,
      contract: this.#options.contract,
      network: this.#networkOf(index),
    })
    this.#options.prepare?.(node, index)
    await node.start()
    at.node = node
    at.url = node.url
  }

  async stop(index: number): Promise<void> {
    const at = this.#place(index)
    const { node } = at
    at.node = undefined
    await node?.stop()
    at.listeners.clear()
  }

  async crash(index: number): Promise<void> {
    const at = this.#place(index)
    const { node } = at
    if (node === undefined) return
    at.node = undefined
    at.isCrashed = true
    for (const connection of at.dialed.keys()) connection.close()
    // With no connection left, the node has nobody to say goodbye to.
    await Promise.all([...[...at.listeners].map((listener) => listener.close()), node.stop()])
    at.listeners.clear()
  }

  partition(...groups: readonly (readonly number[])[]): void {
    for (const [index, at] of this.#places.entries())
      at.island = groups.findIndex((group) => group.includes(index))
    for (const [from, { dialed }] of this.#places.entries()) {
      for (const [connection, to] of dialed) if (!this.#reaches(from, to)) connection.close()
    }
  }

  heal(): void {
    for (const at of this.#places) at.island = 0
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
    for (const index of this.live.toReversed()) await this.stop(index)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #place(index: number): Place {
    const found = this.#places[index]
    if (found === undefined)
      throw new RangeError(`there is no node ${index} in a fabric of ${this.size}`)
    return found
  }

  #reaches(from: number, to: number): boolean {
    if (this.#place(from).island !== this.#place(to).island) return false
    const { links } = this.#topology
    return (
      links === undefined ||
      links.some(([a, b]) => (a === from && b === to) || (a === to && b === from))
    )
  }

  #settings(index: number): SettingsInput {
    const { settings } = this.#options
    const { url } = this.#place(index)
    return {
      ...SETTINGS,
      name: `n${index}`,
      peers: this.#topology.seeds(index).map((seed) => this.url(seed)),
      ...this.#topology.settings?.(index),
      ...(typeof settings === 'function' ? settings(index) : settings),
      ...(url !== undefined && { port: Number(new URL(url).port) }),
    }
  }

  /** The sockets of this machine, as far as the topology and partitions allow. */
  #networkOf(index: number): Network {
    const at = this.#place(index)
    return {
      ...this.#sockets,
      listen: async (options, accept) => {
        const listener = await this.#sockets.listen(options, accept)
        at.listeners.add(listener)
        return listener
      },
      dial: async (url, options) => {
        // A node that stops dials others to say goodbye.
        if (at.isCrashed) throw new Error(`node ${index} has crashed in this test`)
        const to = this.#places.findIndex((other) => other.url === url)
        if (to === -1) return this.#sockets.dial(url, options)
        if (!this.#reaches(index, to))
          throw new Error(`${url} is out of reach of node ${index} in this test`)
        const connection = await this.#sockets.dial(url, options)
        for (const old of at.dialed.keys()) if (!old.isOpen) at.dialed.delete(old)
        at.dialed.set(connection, to)
        // The partition may have come while it dialed.
        if (!this.#reaches(index, to)) connection.close()
        return connection
      },
    }
  }
}
