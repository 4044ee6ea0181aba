/**
 * A whole fabric in one process and in virtual time. It consists of the hosts, the network, the
 * nodes that run on the hosts, and operations that inject faults.
 *
 * The nodes are the production ones, created by {@link createNode} with a simulated host's Env and
 * network. Nothing happens until time is advanced, either by `advance` or `until`, or by an
 * operation that waits for a result (`start`, `stop`, `call`).
 */

import { defined, type Env, type Random } from '../../core/base/index.ts'
import type { FunctionOptions } from '../../core/rpc/index.ts'
import { copyValue, InvalidOptionError, type Problem } from '../../core/wire/index.ts'
import {
  createNode,
  loadMonitoring,
  loadSystems,
  type Node,
  type SettingsInput,
} from '../../node/app/index.ts'
import type { Conditions } from './conditions.ts'
import { agree, disagreements } from './convergence.ts'
import type {
  CrashOptions,
  Fabric,
  FabricDeps,
  FabricOptions,
  SimClient,
  Target,
} from './fabric-api.ts'
import type { NodeView } from './node-view.ts'
import { watchRealIo } from './real-io.ts'
import { type Incarnation, type LogRecord, SimHost } from './sim-host.ts'
import { SimMachine } from './sim-machine.ts'
import { ModelledNetwork, type SimNetwork, type Traffic } from './sim-network.ts'
import { SkipStops } from './skip-stops.ts'
import { type Fault, SimulationFaultError, World } from './world.ts'

const PORT = 7000
/** The timeout for a start, a stop or a call, in virtual milliseconds. */
const SETTLE_TIMEOUT_MS = 120_000
/** How often `until` checks its condition, in virtual milliseconds. */
const POLL_MS = 10
/** How long `skip` runs the fabric at each stop. Queues read the wall clock once a second. */
const SKIP_STOP_MS = 2_000

interface NodeSlot<C> {
  readonly host: SimHost
  readonly machine: SimMachine
  node: Node | undefined
  readonly functions: Map<
    string,
    { readonly target: Target; readonly options: FunctionOptions | undefined }
  >
  /** The hosts of the node's clients, which are on the same side of every partition as the node. */
  readonly clientHosts: SimHost[]
  clientsMade: number
  /** The client that `call` uses, together with the node process (`of`) for which it was opened. */
  client:
    | {
        readonly of: Incarnation | undefined
        readonly instance: Incarnation
        readonly opened: Promise<C>
      }
    | undefined
}

/** Returns the URL of a simulated node, which is also its id. */
export function simUrl(index: number): string {
  return `ws://n${index}:${PORT}`
}

/** Creates the hosts and starts the nodes one after another. */
export async function createFabric<C extends SimClient>(
  deps: FabricDeps<C>,
  options: FabricOptions,
): Promise<Fabric<C>> {
  const { startAt } = options
  if (startAt !== undefined && !(startAt instanceof Date && startAt.getTime() > 0))
    throw new InvalidOptionError(
      "startAt must be a Date after 1970, such as new Date('2030-03-29T16:00Z')",
    )
  if (options.disks !== undefined && typeof options.disks !== 'boolean')
    throw new InvalidOptionError('the option disks of a test fabric must be true or false')
  // Load the code up front, because nodes cannot read files in virtual time.
  await loadSystems()
  if (options.monitored) await loadMonitoring()
  const fabric = new RunningFabric(deps, options)
  if (options.start !== false) for (let i = 0; i < options.nodes; i++) await fabric.start(i)
  return fabric
}

class RunningFabric<C extends SimClient> implements Fabric<C> {
  readonly size: number
  readonly seed: number | string
  readonly network: SimNetwork
  readonly #deps: FabricDeps<C>
  readonly #options: FabricOptions
  readonly #world: World
  readonly #slots: NodeSlot<C>[] = []
  readonly #stopWatching: () => void
  /**
   * Serialises the operations that advance time, so that only one runs at a time and the others
   * wait.
   */
  #driving: Promise<unknown> = Promise.resolve()
  #faultsThrown = 0

  constructor(deps: FabricDeps<C>, options: FabricOptions) {
    this.#deps = deps
    this.#options = options
    this.size = options.nodes
    this.seed = options.seed
    this.#world = new World(options.seed, options.log, options.startAt)
    this.network = new ModelledNetwork(this.#world, {
      codecSample: codecSample(options.nodes),
      ...defined(options.network),
    })
    for (let i = 0; i < options.nodes; i++) {
      const host = new SimHost(this.#world, `n${i}`)
      this.network.add(host)
      this.#slots.push({
        host,
        machine: new SimMachine(host.name),
        node: undefined,
        functions: new Map(),
        clientHosts: [],
        clientsMade: 0,
        client: undefined,
      })
    }
    this.#stopWatching = watchRealIo()
  }

  get nowMs(): number {
    return this.#world.time.clock.monotonic()
  }

  get faults(): readonly Fault[] {
    return this.#world.faults
  }

  get live(): readonly number[] {
    return this.#slots.flatMap((place, index) => (place.node === undefined ? [] : [index]))
  }

  url(index: number): string {
    return simUrl(index)
  }

  random(name: string): Random {
    return this.#world.random(name)
  }

  note(who: string, line: string): void {
    this.#world.note(who, line)
  }

  fault(kind: string, who: string, message: string): void {
    this.#world.fault(kind, who, message)
  }

  node(index: number): Node {
    const { node } = this.#slot(index)
    if (node === undefined) throw new Error(`node ${index} is down`)
    return node
  }

  state(index: number): 'up' | 'down' | 'changing' {
    const { host, node } = this.#slot(index)
    if (node !== undefined) return 'up'
    return host.incarnation === undefined ? 'down' : 'changing'
  }

  env(index: number): Env {
    const { incarnation } = this.#slot(index).host
    if (incarnation === undefined) throw new Error(`node ${index} is down`)
    return incarnation.env
  }

  view(index: number, isWanted?: (nodeId: string) => boolean): NodeView | undefined {
    const { node } = this.#slot(index)
    return node?.debugView(isWanted)
  }

  problems(index: number): readonly Problem[] {
    return this.#slot(index).node?.debugProblems() ?? []
  }

  machine(index: number): SimMachine {
    return this.#slot(index).machine
  }

  #slot(index: number): NodeSlot<C> {
    const place = this.#slots[index]
    if (place === undefined)
      throw new RangeError(`there is no node ${index} in a fabric of ${this.size}`)
    return place
  }

  #settings(index: number): SettingsInput {
    const { disks, monitored = false, settings } = this.#options
    return {
      host: this.#slot(index).host.name,
      port: PORT,
      name: this.#slot(index).host.name,
      peers: index === 0 ? [] : [this.url(0)],
      monitoringEnabled: monitored,
      logLevel: 'WARNING',
      ...(this.#options.showStepErrors && { withholdErrorMessages: false }),
      ...(typeof settings === 'function' ? settings(index) : settings),
      // Only a monitored fabric has loaded the code that this setting would start.
      ...(disks && !monitored && { monitoringEnabled: false }),
      logFormat: 'json',
    }
  }

  start(index: number): Promise<void> {
    return this.settle(this.starting(index))
  }

  async starting(index: number): Promise<void> {
    const place = this.#slot(index)
    const incarnation = place.host.boot()
    this.#world.note(place.host.name, `starts, instance ${incarnation.number}`)
    const started = inStep(incarnation, async () => {
      const node = await createNode(this.#settings(index), {
        contract: this.#options.contract,
        encryption: this.#options.encryption,
        env: incarnation.env,
        network: this.network.of(incarnation),
        ...((this.#options.monitored || this.#options.disks) && { machine: place.machine }),
        logSink: (record) => {
          incarnation.log(record)
          this.#deps.logged?.(place.host.name, record)
        },
      })
      for (const [name, { options, target }] of place.functions)
        node.register(name, target, options)
      await node.start()
      return node
    })
    const node = await started
    if (incarnation.alive) place.node = node
  }

  stop(index: number): Promise<void> {
    return this.settle(this.stopping(index))
  }

  async stopping(index: number): Promise<void> {
    const place = this.#slot(index)
    const { host, node } = place
    const { incarnation } = host
    if (node === undefined || incarnation === undefined) return
    this.#world.note(host.name, 'stops')
    place.node = undefined
    await inStep(incarnation, () => node.stop())
    // The node may have crashed meanwhile.
    if (host.incarnation === incarnation) this.#end(host, false)
  }

  crash(index: number, options: CrashOptions = {}): void {
    const place = this.#slot(index)
    place.node = undefined
    if (place.host.incarnation === undefined) return
    this.#world.note(place.host.name, options.silent ? 'loses power' : 'crashes')
    this.#end(place.host, options.silent ?? false)
  }

  #end(host: SimHost, silent: boolean): void {
    const { incarnation } = host
    if (incarnation === undefined) return
    host.kill()
    if (silent) host.powered = false
    this.network.abandon(incarnation, silent)
  }

  async restart(index: number): Promise<void> {
    this.crash(index)
    await this.start(index)
  }

  partition(...groups: readonly (readonly number[])[]): void {
    this.#world.note(
      'network',
      `partition ${groups.map((group) => group.map((i) => `n${i}`).join(' ')).join(' | ')}`,
    )
    this.network.partition(
      groups.map((group) =>
        group.flatMap((i) => [this.#slot(i).host, ...this.#slot(i).clientHosts]),
      ),
    )
  }

  cut(from: number, to: number): void {
    this.#world.note('network', `cut n${from} > n${to}`)
    this.network.cut(this.#slot(from).host, this.#slot(to).host)
  }

  heal(): void {
    this.#world.note('network', 'heal')
    this.network.heal()
  }

  flap(a: number, b: number): number {
    const broken = this.network.breakConnections(this.#slot(a).host, this.#slot(b).host)
    this.#world.note('network', `flap n${a} n${b}, ${broken} connections reset`)
    return broken
  }

  conditions(from: number, to: number, conditions: Partial<Conditions>): void {
    this.network.setConditions(this.#slot(from).host, this.#slot(to).host, conditions)
  }

  stall(index: number, ms: number): void {
    const { host } = this.#slot(index)
    if (host.incarnation === undefined) return
    this.#world.note(host.name, `stalls for ${ms} ms`)
    host.stall(ms)
  }

  skew(index: number, seconds: number): void {
    this.#world.note(`n${index}`, `clock moved by ${seconds} s`)
    this.#slot(index).host.skew(seconds)
  }

  drift(index: number, partsPerMillion: number): void {
    this.#world.note(`n${index}`, `clock drifts by ${partsPerMillion} ppm`)
    this.#slot(index).host.drift(partsPerMillion)
  }

  register(index: number, name: string, target: Target, options?: FunctionOptions): void {
    const place = this.#slot(index)
    const { node } = place
    if (node !== undefined) asStep(place.host, () => node.register(name, target, options))
    place.functions.set(name, { target, options })
  }

  unregister(index: number, name: string): number {
    const place = this.#slot(index)
    const { node } = place
    const known = place.functions.delete(name) ? 1 : 0
    return node === undefined ? known : (asStep(place.host, () => node.unregister(name)) ?? known)
  }

  isOffered(name: string): boolean {
    return this.#slots.some(({ functions }) => functions.has(name))
  }

  client(index: number): Promise<C> {
    return this.settle(this.opening(index))
  }

  opening(index: number): Promise<C> {
    return this.#openClient(index).opened
  }

  #openClient(index: number) {
    const place = this.#slot(index)
    const host = new SimHost(this.#world, `c${index}.${place.clientsMade++}`)
    place.clientHosts.push(host)
    host.island = place.host.island
    this.network.add(host)
    const instance = host.boot()
    const { dial } = this.network.of(instance)
    const opened = inStep(instance, () =>
      this.#deps.connect(dial, { url: this.url(index), env: instance.env }),
    )
    return { instance, opened }
  }

  call(index: number, fun: string, ...given: unknown[]): Promise<unknown> {
    const args = copyValue(given)
    const place = this.#slot(index)
    const { incarnation } = place.host
    // Open a new client if the node has restarted or was not running. The old client would first
    // have to detect that its connection is gone.
    if (place.client !== undefined && place.client.of !== incarnation) {
      this.#retireClient(place, place.client.instance.host)
      place.client = undefined
    }
    place.client ??= { of: incarnation, ...this.#openClient(index) }
    const { instance, opened } = place.client
    opened.catch(() => {
      place.client = undefined
    })
    return this.settle(opened.then((client) => inStep(instance, () => client.call(fun, ...args))))
  }

  #retireClient(place: NodeSlot<C>, host: SimHost): void {
    this.#end(host, false)
    place.clientHosts.splice(place.clientHosts.indexOf(host), 1)
  }

  advance(ms: number): Promise<void> {
    return this.#drive(() => this.#world.time.advance(ms))
  }

  skip(ms: number): Promise<void> {
    return this.#drive(async () => {
      const { time } = this.#world
      const endAt = time.clock.wall() + ms / 1000
      const stops = new SkipStops()
      for (let isOver = false; !isOver;) {
        await time.advance(SKIP_STOP_MS)
        const queues = this.live.flatMap((index) => this.node(index).queues ?? [])
        const seconds = Math.max(0, Math.min(endAt, stops.nextAt(queues)) - time.clock.wall())
        time.shiftWall(seconds)
        for (const queue of queues.flatMap((ofNode) => ofNode.list()))
          queue.skipTime(1000 * seconds)
        isOver = time.clock.wall() >= endAt || this.#hasNewFault()
      }
      await time.advance(SKIP_STOP_MS)
    })
  }

  until(condition: () => boolean, limitMs: number, everyMs: number = POLL_MS): Promise<boolean> {
    return this.#drive(async () => {
      const { clock } = this.#world.time
      const endMs = clock.monotonic() + limitMs
      while (!condition()) {
        const leftMs = endMs - clock.monotonic()
        if (leftMs <= 0 || this.#hasNewFault()) return condition()
        await this.#world.time.advance(Math.min(everyMs, leftMs))
      }
      return true
    })
  }

  async settle<T>(promise: Promise<T>, limitMs: number = SETTLE_TIMEOUT_MS): Promise<T> {
    let settled = false
    const settle = () => {
      settled = true
    }
    promise.then(settle, settle)
    const inTime = await this.#drive(() =>
      this.#world.time.runUntil(() => settled || this.#hasNewFault(), limitMs),
    )
    if (!inTime)
      throw new Error(`the promise did not settle within ${limitMs / 1000} virtual seconds`)
    return promise
  }

  #hasNewFault(): boolean {
    return this.#options.throwOnFault !== false && this.#world.faults.length > this.#faultsThrown
  }

  async #drive<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#driving.then(work)
    this.#driving = turn.catch(() => {})
    const result = await turn
    if (this.#hasNewFault()) {
      const fault = this.#world.faults[this.#faultsThrown] as Fault
      this.#faultsThrown = this.#world.faults.length
      throw new SimulationFaultError(fault)
    }
    return result
  }

  converged(): boolean {
    const { live } = this
    return agree(this.#views(live), new Set(live.map(simUrl)))
  }

  disagreements(): string[] {
    return disagreements([...this.#views(this.live)])
  }

  *#views(indices: readonly number[]): Generator<NodeView> {
    for (const index of indices) {
      const view = this.view(index)
      if (view !== undefined) yield view
    }
  }

  traffic(index: number): Readonly<Traffic> {
    return { ...(this.network.traffic.get(this.#slot(index).host.name) as Traffic) }
  }

  records(index: number): readonly LogRecord[] {
    return this.#slot(index).host.records
  }

  close(): void {
    for (const place of this.#slots) {
      place.node = undefined
      for (const host of [place.host, ...place.clientHosts]) this.#end(host, true)
    }
    this.#stopWatching()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

/**
 * Runs `work` as a step of the host's process and returns its result. If the host is stalled, the
 * step runs after the stall and undefined is returned.
 *
 * @throws Whatever `work` throws.
 */
function asStep<T>(host: SimHost, work: () => T): T | undefined {
  let result: { readonly value: T } | { readonly error: unknown } | undefined
  host.incarnation?.enter(() => {
    try {
      result = { value: work() }
    } catch (error) {
      result = { error }
    }
  })
  if (result === undefined) return undefined
  if ('error' in result) throw result.error
  return result.value
}

/** Starts asynchronous work as a step of a simulated process. */
function inStep<T>(incarnation: Incarnation, work: () => Promise<T>): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    incarnation.enter(() => {
      work().then(resolve, reject)
    })
  })
}

/**
 * Returns the fraction of messages that are checked against the codec. A large fabric samples
 * fewer, because it sends more messages than a small one but no more kinds of message.
 */
function codecSample(nodes: number): number {
  return Math.min(1 / 8, 2 / nodes)
}
