/** Connects the decorated methods of an application to its node. */
import { type DiscoveryService, MetadataScanner } from '@nestjs/core'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { Node } from '../../node/app/index.ts'
import { type Method, marksOf } from './decorators.ts'
import type { Guards, Provider } from './guards.ts'

export class Handlers {
  readonly #node: Node
  readonly #discovery: DiscoveryService
  readonly #guards: Guards
  readonly #scanner = new MetadataScanner()
  /** The functions that stop the subscriptions and consumers. */
  readonly #stops: (() => unknown)[] = []

  constructor(node: Node, discovery: DiscoveryService, guards: Guards) {
    this.#guards = guards
    this.#node = node
    this.#discovery = discovery
  }

  /**
   * Connects all decorated methods.
   * @throws {InvalidOptionError} If an option is invalid, or a decorated class is not a singleton.
   * @throws {RegistrationError} If a function cannot be registered.
   */
  connectAll(): void {
    const all = [...this.#discovery.getProviders(), ...this.#discovery.getControllers()]
    // An instance can be provided under several tokens.
    // An alias comes first, so that the provider in whose module the guards are replaces it.
    all.sort((a, b) => Number(b.isAlias) - Number(a.isAlias))
    const byInstance = new Map<unknown, Provider>(all.map((one) => [one.instance, one]))
    for (const provider of byInstance.values()) this.#connect(provider)
  }

  /**
   * Stops the subscriptions and consumers. Resolves when their running handlers have finished.
   */
  async stop(): Promise<void> {
    await Promise.all(this.#stops.splice(0).map((stop) => stop()))
  }

  #connect(provider: Provider): void {
    const { instance } = provider
    if (typeof instance !== 'object' || instance === null) return
    const prototype = Object.getPrototypeOf(instance)
    for (const name of this.#scanner.getAllMethodNames(prototype)) {
      const method: Method = prototype[name]
      for (const connect of marksOf(method)) {
        if (provider.isTransient || !provider.isDependencyTreeStatic()) {
          throw new InvalidOptionError(
            `${instance.constructor.name}.${name} has a decorator of MPREG, and its class has no single instance: give the class and its dependencies the default scope`,
          )
        }
        const authorizer = () => this.#guards.authorizerOf(provider, method)
        const stop = connect(this.#node, { instance, name, method, authorizer })
        if (stop === undefined) continue
        this.#stops.push(stop)
        this.#guards.demandNone(instance.constructor, name, method)
      }
    }
  }
}
