/** The wrappers and listeners that measure the drivers of the process, and the nodes they serve. */
import {
  applyPatch,
  type Cancel,
  currentScope,
  hostForUrl,
  type Patch,
  type PatchName,
  type WorkScope,
} from '../../../core/base/index.ts'
import { WAIT_FOR_NEW_CONNECTION } from '../../../core/wire/index.ts'
import type { CallOrigin } from '../calling-lines.ts'
import type { Caller, DependencyMeters } from '../dependency-meters.ts'
import type { RequestStep } from '../request-step.ts'
import type { Method } from '../wrap-method.ts'
import { classesOf, type DriverClass } from './driver-classes.ts'
import { DriverConnections } from './driver-connections.ts'
import { noteProduct, type ServerKind } from './server-products.ts'

const SERVERS_MAX = 1_000

/** The patch to which a class belongs, and the function that wraps its methods. */
type WrapClass = readonly [PatchName, (watch: DriverWatch, prototype: object, patch: Patch) => void]

export class DriverWatch {
  /** The nodes of the process, in the order in which they started. */
  readonly nodes: DependencyMeters[] = []
  readonly connections = new DriverConnections()
  readonly #wrappers: Readonly<Record<DriverClass, WrapClass>>
  readonly #wrapped = new WeakSet<object>()
  readonly #undo: Cancel[] = []
  readonly #servers = new Set<string>()
  #onSocketClaimed: ((socket: unknown) => void) | undefined
  #continued: CallOrigin | undefined
  #isClosed = false

  constructor(first: DependencyMeters, wrappers: Readonly<Record<DriverClass, WrapClass>>) {
    this.nodes.push(first)
    this.#wrappers = wrappers
  }

  caller(scope = currentScope(), origin?: CallOrigin): Caller {
    return this.nodeOf(scope).callerIn(scope, origin)
  }

  /**
   * A request belongs to the node whose function or handler makes it, or else to the first node.
   */
  nodeOf(scope: WorkScope | undefined): DependencyMeters {
    const { nodes } = this
    const node = nodes.length > 1 ? nodes.find(({ env }) => env === scope?.site?.env) : undefined
    return node ?? (nodes[0] as DependencyMeters)
  }

  /** Like {@link caller}, for a request that a pool may be making on behalf of the application. */
  callerBehindPool(): Caller {
    return this.caller(currentScope(), this.#continued)
  }

  /**
   * Returns a function whose queries get the calling line of this caller. A pool runs a waiting
   * query on the stack of whichever code has released a connection.
   */
  continuing({ origin }: Caller, method: unknown): Method<unknown> {
    if (origin === undefined) return method as Method<unknown>
    const watch = this
    return function (this: unknown, ...args: unknown[]): unknown {
      const outer = watch.#continued
      watch.#continued = origin
      try {
        return (method as Method<unknown>).apply(this, args)
      } finally {
        watch.#continued = outer
      }
    }
  }

  /** Like {@link continuing}, but the queries of an application's own callback keep their lines. */
  continuingBehindPool(caller: Caller, callback: unknown): Method<unknown> {
    return this.#continued ? this.continuing(caller, callback) : (callback as Method<unknown>)
  }

  /** Returns the `onStep` of a request whose client is not connected to its server. */
  unconnected(server: string): (step: RequestStep) => void {
    return (step) => this.connections.waitFor(server, step)
  }

  /** Notes that a measured client is about to connect to this server. */
  noteServer(name: string): void {
    if (this.#servers.size >= SERVERS_MAX) this.#servers.clear()
    this.#servers.add(name)
  }

  /** Whether the requests to this server are measured, so that its sockets would repeat them. */
  measures(name: string): boolean {
    return this.#servers.has(name) || this.nodes.some((node) => node.measuresDirectly(name))
  }

  /** Notes that a socket belongs to a measured client, whose server was not known in advance. */
  claimSocket(socket: unknown): void {
    this.#onSocketClaimed?.(socket)
  }

  onSocketClaimed(listener: (socket: unknown) => void): void {
    this.#onSocketClaimed = listener
  }

  /** Measures the class of this instance, or this class, if it belongs to a driver. */
  adopt(value: unknown): void {
    for (const [prototype, kind] of classesOf(value)) this.adoptPrototype(prototype, kind)
  }

  adoptPrototype(prototype: object, kind: DriverClass): void {
    if (this.#isClosed || this.#wrapped.has(prototype)) return
    this.#wrapped.add(prototype)
    const [name, wrap] = this.#wrappers[kind]
    this.patch(name, (watch, patch) => wrap(watch, prototype, patch))
  }

  /** Applies a patch until the last node stops. */
  patch(name: PatchName, apply: (watch: DriverWatch, patch: Patch) => void): void {
    // The node that has started first may have stopped by the time of a failure.
    const log = () => this.nodes[0]?.env.log
    this.onClose(applyPatch(name, log, (patch) => apply(this, patch)))
  }

  onClose(undo: Cancel): void {
    this.#undo.push(undo)
  }

  close(): void {
    this.#isClosed = true
    for (const undo of this.#undo.splice(0).reverse()) undo()
  }
}

/** @param fallback The name of a server behind a Unix socket, whose path is not stored. */
export function serverName(host: unknown, port: unknown, fallback: string): string {
  const isHost = typeof host === 'string' && /^[^/\\@?\s]+$/.test(host)
  return isHost && port ? `${hostForUrl(host)}:${port}` : fallback
}

/** Returns the name under which a driver's server is measured, and notes its product. */
export function driverServer(host: unknown, port: unknown, kind: ServerKind): string {
  const name = serverName(host, port, kind)
  if (name !== kind) noteProduct(name, kind)
  return name
}

/** The details of a wait for a pool that has opened a connection for it. */
export const OPENED = { reason: WAIT_FOR_NEW_CONNECTION } as const

/** Computes the name of a client's server once, because most clients make many requests. */
export function namedOnce<Client extends object, Name>(nameOf: (client: Client) => Name) {
  const names = new WeakMap<Client, Name>()
  return (client: Client): Name => {
    let name = names.get(client)
    if (name === undefined) {
      name = nameOf(client)
      names.set(client, name)
    }
    return name
  }
}
