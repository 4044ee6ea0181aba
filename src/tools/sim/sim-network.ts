/**
 * The simulated network, which provides the {@link Network} of every simulated host.
 *
 * It gives the same guarantees as the socket transports: messages arrive whole, in order and at
 * most once, both sides enforce limits, and the outbound buffer is bounded. Every pair of hosts is
 * linked by a path with {@link Conditions}. A path can be cut in one or both directions. Dials then
 * time out, sent data waits, and a silent connection breaks when its keep-alive times out, as a
 * real one does. If the cut is repaired in time, the connection continues as if nothing had
 * happened.
 *
 * When a process crashes, its host's kernel resets its connections. After a power failure, the host
 * simply stops responding.
 */
import type { Random, VirtualTime } from '../../core/base/index.ts'
import {
  CLOSE_GOING_AWAY,
  DEFAULT_LIMITS,
  type DialOptions,
  type Listener,
  type ListenOptions,
  type Network,
  PING_INTERVAL_MS,
  PONG_TIMEOUT_MS,
  TransportConnectionError,
} from '../../core/transport/index.ts'
import { type Conditions, crossingMs, GOOD_CONDITIONS } from './conditions.ts'
import { Handover } from './handover.ts'
import { joinConnections, SimConnection, type Wire } from './sim-connection.ts'
import { type Admission, type BoundListener, type DialNetwork, SimDial } from './sim-dial.ts'
import type { Incarnation, SimHost } from './sim-host.ts'
import type { World } from './world.ts'

export interface SimNetworkOptions {
  readonly conditions?: Partial<Conditions> | undefined
  /**
   * The fraction of messages that are serialised and parsed, to check the codec, instead of being
   * passed as objects. It ranges from 0 to 1, and defaults to 1/8, or to 2/nodes in a fabric of
   * more than 16 nodes.
   */
  readonly codecSample?: number | undefined
  /**
   * If true, every message is serialised to measure its exact size, which is slower. Defaults to
   * false, which assumes that a message is as large as the last serialised message of its kind.
   */
  readonly exactBytes?: boolean | undefined
}

/** The number of messages and bytes that one host has sent and received. */
export interface Traffic {
  messagesSent: number
  messagesReceived: number
  bytesSent: number
  bytesReceived: number
}

/** A callback that observes every message as it is sent. */
export type Tap = (from: SimHost, to: SimHost, body: string | object) => void

/**
 * The operations that an application's tests can perform on the network, available as
 * `fabric.network`.
 */
export interface SimNetwork {
  /** The traffic counters, by host name. */
  readonly traffic: ReadonlyMap<string, Readonly<Traffic>>
  /** Adds a host under its name. */
  add(host: SimHost): void
  /** Returns the network interface for the process that is currently running on a host. */
  of(incarnation: Incarnation): Network
  /** Adds another name for a host, as DNS or a virtual address does. */
  alias(name: string, host: SimHost): void
  /**
   * Changes the conditions for traffic from one host to another. All other paths keep their
   * conditions.
   */
  setConditions(from: SimHost, to: SimHost, conditions: Partial<Conditions>): void
  /** Blocks all traffic from `from` to `to`. */
  cut(from: SimHost, to: SimHost): void
  /**
   * Splits the network into islands, so that hosts can only reach hosts on the same island. Hosts
   * that are not listed form one additional island.
   */
  partition(islands: readonly (readonly SimHost[])[]): void
  /** Repairs a cut. */
  mend(from: SimHost, to: SimHost): void
  /** Repairs all cuts and removes all partitions. The conditions of the paths are not changed. */
  heal(): void
  /** Resets the open connections between two hosts. */
  breakConnections(a: SimHost, b: SimHost): number
  /**
   * Ends the connections of a process. If `silent` is true, the peers are not notified, as in a
   * power failure.
   */
  abandon(incarnation: Incarnation, silent: boolean): void
  readonly connectionsOpen: number
  tap(tap: Tap): void
}

export class ModelledNetwork implements SimNetwork {
  readonly #traffic = new Map<string, Traffic>()
  readonly traffic: ReadonlyMap<string, Readonly<Traffic>> = this.#traffic

  readonly #world: World
  readonly #time: VirtualTime
  readonly #random: Random
  readonly #defaultConditions: Conditions
  readonly #hosts = new Map<string, SimHost>()
  readonly #listeners = new Map<string, BoundListener>()
  readonly #pathConditions = new Map<string, Conditions>()
  readonly #cuts = new Set<string>()
  readonly #open = new Set<SimConnection>()
  readonly #taps: Tap[] = []
  #connectionsMade = 0
  #nextPort = 30_000
  readonly #wire: Wire
  readonly #dialNetwork: DialNetwork

  constructor(world: World, options: SimNetworkOptions = {}) {
    this.#world = world
    this.#time = world.time
    this.#random = world.random('network')
    this.#defaultConditions = { ...GOOD_CONDITIONS, ...options.conditions }
    this.#wire = {
      random: this.#random,
      handover: new Handover({
        random: world.random('codec'),
        mismatch: (path, frame) =>
          world.fault('codec_mismatch', 'network', `${path} of ${frame.text.slice(0, 300)}`),
        sample: options.codecSample ?? 1 / 8,
        exactBytes: options.exactBytes ?? false,
      }),
      isCut: (from, to) => this.#isCut(from, to),
      conditionsOf: (from, to) => this.#conditionsOf(from, to),
      sent: (from, to, body, bytes) => {
        const counters = this.#trafficOf(from)
        counters.messagesSent++
        counters.bytesSent += bytes
        for (const tap of this.#taps) tap(from, to, body)
      },
      received: (to, bytes) => {
        const counters = this.#trafficOf(to)
        counters.messagesReceived++
        counters.bytesReceived += bytes
      },
      gone: (connection) => this.#open.delete(connection),
    }
    this.#dialNetwork = {
      isCut: this.#wire.isCut,
      cross: (from, to, then) => this.#cross(from, to, then),
      hostNamed: (name) => this.#hosts.get(name),
      listenerAt: (host, port) => this.#listeners.get(`${host.name}:${port}`),
      connect: (dial, listener, admission) => this.#connect(dial, listener, admission),
    }
  }

  add(host: SimHost): void {
    this.#hosts.set(host.name, host)
    this.#trafficOf(host)
    host.onStall = () => {
      for (const connection of this.#open)
        if (connection.peer?.owner.host === host) connection.pathChanged()
    }
  }

  of(incarnation: Incarnation): Network {
    return {
      listen: async (listenOptions, accept) => this.#listen(incarnation, listenOptions, accept),
      dial: async (url, dialOptions = {}) =>
        new SimDial(this.#dialNetwork, incarnation, url, dialOptions).run(),
    }
  }

  alias(name: string, host: SimHost): void {
    this.#hosts.set(name, host)
  }

  setConditions(from: SimHost, to: SimHost, conditions: Partial<Conditions>): void {
    const key = pathKey(from, to)
    this.#pathConditions.set(key, {
      ...(this.#pathConditions.get(key) ?? this.#defaultConditions),
      ...conditions,
    })
  }

  cut(from: SimHost, to: SimHost): void {
    this.#cuts.add(pathKey(from, to))
    this.#pathsChanged()
  }

  partition(islands: readonly (readonly SimHost[])[]): void {
    for (const host of this.#hosts.values()) host.island = 0
    islands.forEach((island, index) => {
      for (const host of island) host.island = index + 1
    })
    this.#pathsChanged()
  }

  mend(from: SimHost, to: SimHost): void {
    this.#cuts.delete(pathKey(from, to))
    this.#pathsChanged()
  }

  heal(): void {
    this.#cuts.clear()
    for (const host of this.#hosts.values()) host.island = 0
    this.#pathsChanged()
  }

  breakConnections(a: SimHost, b: SimHost): number {
    let broken = 0
    for (const connection of [...this.#open]) {
      if (!connection.dialed || connection.peer === undefined) continue
      const far = connection.peer.owner.host
      const near = connection.owner.host
      if (!((near === a && far === b) || (near === b && far === a))) continue
      connection.reset('connection reset by the network')
      connection.peer.reset('connection reset by the network')
      broken++
    }
    return broken
  }

  abandon(incarnation: Incarnation, silent: boolean): void {
    for (const [key, bound] of this.#listeners)
      if (bound.owner === incarnation) this.#listeners.delete(key)
    for (const connection of [...this.#open])
      if (connection.owner === incarnation) connection.abandon(silent)
  }

  get connectionsOpen(): number {
    return this.#open.size / 2
  }

  tap(tap: Tap): void {
    this.#taps.push(tap)
  }

  #isCut(from: SimHost, to: SimHost): boolean {
    return from.island !== to.island || (this.#cuts.size > 0 && this.#cuts.has(pathKey(from, to)))
  }

  #conditionsOf(from: SimHost, to: SimHost): Conditions {
    return this.#pathConditions.size === 0
      ? this.#defaultConditions
      : (this.#pathConditions.get(pathKey(from, to)) ?? this.#defaultConditions)
  }

  #trafficOf(host: SimHost): Traffic {
    let found = this.#traffic.get(host.name)
    if (found === undefined) {
      found = { messagesSent: 0, messagesReceived: 0, bytesSent: 0, bytesReceived: 0 }
      this.#traffic.set(host.name, found)
    }
    return found
  }

  #listen(
    owner: Incarnation,
    listenOptions: ListenOptions,
    accept: BoundListener['accept'],
  ): Listener {
    const port = listenOptions.port === 0 ? this.#nextPort++ : listenOptions.port
    const key = `${owner.host.name}:${port}`
    if (!owner.alive)
      throw new TransportConnectionError(`Cannot listen on ${key}: the process has ended`, {
        code: 'LISTEN',
      })
    if (this.#listeners.has(key))
      throw new TransportConnectionError(`Cannot listen on ${key}: in use`, { code: 'LISTEN' })
    const bound: BoundListener = {
      options: listenOptions,
      owner,
      accept,
      connections: new Set(),
      total: 0,
    }
    this.#listeners.set(key, bound)
    return {
      protocol: listenOptions.protocol,
      url: `${listenOptions.protocol}://${listenOptions.host}:${port}`,
      port,
      get connections() {
        return bound.connections.size
      },
      get connectionsTotal() {
        return bound.total
      },
      reloadCertificates: async () => false,
      close: () =>
        new Promise((resolve) => {
          if (this.#listeners.get(key) === bound) this.#listeners.delete(key)
          for (const connection of bound.connections)
            connection.close(CLOSE_GOING_AWAY, 'listener shutdown')
          const wait = () =>
            bound.connections.size === 0 ? resolve() : owner.env.timers.after(1, wait)
          wait()
        }),
    }
  }

  #cross(from: SimHost, to: SimHost, then: () => void): void {
    const ms = crossingMs(this.#conditionsOf(from, to), this.#random)
    if (!Number.isFinite(ms)) return
    this.#time.timers.after(ms, () => {
      if (!this.#isCut(from, to)) then()
    })
  }

  #connect(
    dial: SimDial,
    listener: BoundListener,
    admission: Admission,
  ): { readonly near: SimConnection; readonly far: SimConnection } {
    const { options, owner, target } = dial
    const from = owner.host
    const number = ++this.#connectionsMade
    const near = new SimConnection(this.#wire, {
      id: `sim-${number}d`,
      owner,
      kind: options.kind ?? 'client',
      protocol: target.scheme,
      dialed: true,
      remote: `${target.host}:${target.port}`,
      headers: {},
      identity: { method: 'none' },
      limits: { ...DEFAULT_LIMITS, ...options.limits },
      silenceMs: silenceMsOf(options),
      onGone: () => dial.lost(),
    })
    const far = new SimConnection(this.#wire, {
      id: `sim-${number}a`,
      owner: listener.owner,
      kind: listener.options.kind ?? 'client',
      protocol: target.scheme,
      dialed: false,
      remote: `${from.name}:${40_000 + (number % 20_000)}`,
      headers: admission.headers,
      identity: admission.identity,
      limits: { ...DEFAULT_LIMITS, ...listener.options.limits },
      silenceMs: silenceMsOf(listener.options),
      onGone: () => listener.connections.delete(far),
    })
    joinConnections(near, far)
    listener.connections.add(far)
    listener.total++
    this.#open.add(near)
    this.#open.add(far)
    this.#world.note(
      from.name,
      `${near.id} connected to ${listener.owner.host.name}:${target.port}`,
    )
    return { near, far }
  }

  /** Updates the connections that a change of cuts affects. */
  #pathsChanged(): void {
    for (const connection of this.#open) connection.pathChanged()
  }
}

/**
 * Returns how long a peer may stay silent. It includes the ping interval, because the last answered
 * ping was sent up to one interval earlier.
 */
function silenceMsOf({
  pingIntervalMs = PING_INTERVAL_MS,
  pongTimeoutMs = PONG_TIMEOUT_MS,
}: Pick<DialOptions, 'pingIntervalMs' | 'pongTimeoutMs'>): number {
  return pingIntervalMs + pongTimeoutMs
}

function pathKey(from: SimHost, to: SimHost): string {
  return `${from.name}>${to.name}`
}
