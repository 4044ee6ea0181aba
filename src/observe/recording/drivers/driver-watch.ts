/** The wrappers and listeners that measure the drivers of the process, and the nodes they serve. */
import { type ChannelListener, subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type Cancel, currentScope, hostForUrl } from '../../../core/base/index.ts'
import { WAIT_FOR_NEW_CONNECTION } from '../../../core/wire/index.ts'
import type { Caller, DependencyMeters } from '../dependency-meters.ts'
import { type Wrapper, wrapMethod } from '../wrap-method.ts'
import { classesOf, type DriverClass } from './driver-classes.ts'

export type WrapClass = (watch: DriverWatch, prototype: object) => void

export class DriverWatch {
  /** The nodes of the process, in the order in which they started. */
  readonly nodes: DependencyMeters[] = []
  readonly #wrappers: Readonly<Record<DriverClass, WrapClass>>
  readonly #wrapped = new WeakSet<object>()
  readonly #undo: Cancel[] = []
  #isClosed = false

  constructor(wrappers: Readonly<Record<DriverClass, WrapClass>>) {
    this.#wrappers = wrappers
  }

  /**
   * A request belongs to the node whose function or handler makes it, or else to the first node.
   */
  caller(): Caller {
    const scope = currentScope()
    const { nodes } = this
    const node = nodes.length > 1 ? nodes.find(({ env }) => env === scope?.site?.env) : undefined
    return (node ?? (nodes[0] as DependencyMeters)).callerIn(scope)
  }

  /** Measures the class of this instance, or this class, if it belongs to a driver. */
  adopt(value: unknown): void {
    for (const [prototype, kind] of classesOf(value)) this.adoptPrototype(prototype, kind)
  }

  adoptPrototype(prototype: object, kind: DriverClass): void {
    if (this.#isClosed || this.#wrapped.has(prototype)) return
    this.#wrapped.add(prototype)
    this.#wrappers[kind](this, prototype)
  }

  /** Replaces a method until the last node stops. */
  wrap<This>(prototype: object, name: string, wrapper: Wrapper<This>): void {
    this.onClose(wrapMethod(prototype, name, wrapper))
  }

  listen<Message>(channel: string, listener: (message: Message) => void): void {
    subscribe(channel, listener as ChannelListener)
    this.onClose(() => void unsubscribe(channel, listener as ChannelListener))
  }

  onClose(undo: Cancel): void {
    this.#undo.push(undo)
  }

  close(): void {
    this.#isClosed = true
    for (const undo of this.#undo.splice(0)) undo()
  }
}

/** @param fallback The name of a server behind a Unix socket, whose path is not stored. */
export function serverName(host: unknown, port: unknown, fallback: string): string {
  const isHost = typeof host === 'string' && /^[^/\\@?\s]+$/.test(host)
  return isHost && port ? `${hostForUrl(host)}:${port}` : fallback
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
