/**
 * The services registered on this node. Those registered by clients survive a restart, while those
 * registered by the node's own application end with it. A service is announced while it is healthy.
 */

import type { Announcer } from '../../cluster/fabric/index.ts'
import type { Clock, LogScope, Random } from '../../core/base/index.ts'
import type { StateStorage } from '../../core/storage/index.ts'
import { errorLine, QueryError } from '../../core/wire/index.ts'
import { type Service, serviceKey, serviceOf } from './service.ts'

export interface Registered {
  readonly id: string
  readonly service: Service
  /** Time of registration, in Unix seconds. */
  readonly registeredAt: number
  /** Why and since when the service has been unhealthy, or undefined if it is announced. */
  readonly trouble: { readonly since: number; readonly reason: string } | undefined
}

export interface RegistryDeps {
  readonly clock: Pick<Clock, 'wall'>
  readonly random: Pick<Random, 'ulid'>
  readonly log: LogScope
  /** The namespace in which services are stored. */
  readonly namespace: string
  /** Returns the node's storage, or undefined if registrations are not persisted. */
  storage(): Pick<StateStorage, 'keys'> | undefined
}

/** The maximum number of services per node. Every node in the fabric keeps them all in memory. */
const SERVICES_MAX = 10_000

export class Registry {
  readonly #deps: RegistryDeps
  readonly #all = new Map<string, Registered>()
  /** The announcer, which is undefined until the node starts. */
  #announcer: Pick<Announcer, 'offer' | 'withdraw'> | undefined

  constructor(deps: RegistryDeps) {
    this.#deps = deps
  }

  /** Registers the services that an earlier run of the node stored. */
  restore(stored: readonly { readonly key: string; readonly value: string }[]): void {
    const { clock, log, random } = this.#deps
    for (const { key, value } of stored) {
      // A service that the application registered before startup takes precedence over the stored
      // one.
      if (this.#all.has(key)) continue
      try {
        const service = serviceOf(JSON.parse(value))
        const registeredAt = clock.wall()
        this.#all.set(key, { id: random.ulid(), service, registeredAt, trouble: undefined })
      } catch (error) {
        log.warn(`the stored service ${key} is left out: ${errorLine(error)}`)
      }
    }
  }

  join(announcer: Pick<Announcer, 'offer' | 'withdraw'>): void {
    this.#announcer = announcer
  }

  list(): readonly Registered[] {
    return [...this.#all.values()]
  }

  /** Returns the healthy services, which are the ones that are announced. */
  offers(): readonly Service[] {
    return this.list().flatMap(({ service, trouble }) => (trouble === undefined ? service : []))
  }

  /**
   * Registers a service, replacing any service with the same key. If the node has storage, the
   * service is persisted first.
   * @throws {QueryError} If the node has reached its limit on services.
   * @throws {StorageError} If the service cannot be persisted.
   */
  async keep(service: Service): Promise<Registered> {
    this.#checkCapacity(service)
    const { keys } = this.#deps.storage() ?? {}
    await keys?.put(this.#deps.namespace, serviceKey(service), JSON.stringify(service), null)
    return this.add(service)
  }

  /**
   * Registers a service in memory only, so that it lasts until the node stops.
   * @param reason If set, the service starts out unhealthy for this reason and is not announced
   *   yet.
   * @throws {QueryError} If the node has reached its limit on services.
   */
  add(service: Service, reason?: string): Registered {
    this.#checkCapacity(service)
    const { clock, log, random } = this.#deps
    const registeredAt = clock.wall()
    log.info(
      `registered ${service.name} namespace=${service.namespace || '-'} port=${service.port} targets=${service.targets.length}`,
    )
    const trouble = reason === undefined ? undefined : { since: registeredAt, reason }
    return this.#set({ id: random.ulid(), service, registeredAt, trouble })
  }

  /** Removes a service from memory and from storage. Returns false if it was not registered. */
  async remove(service: Parameters<typeof serviceKey>[0]): Promise<boolean> {
    const key = serviceKey(service)
    if (!this.#all.has(key)) return false
    await this.#deps.storage()?.keys.remove(this.#deps.namespace, key)
    const known = this.#all.get(key)
    if (known !== undefined) this.end(known.service)
    return true
  }

  /** Unregisters a service that was added, unless another registration has replaced it. */
  end(service: Service): void {
    const key = serviceKey(service)
    if (this.#all.get(key)?.service !== service) return
    this.#all.delete(key)
    this.#announcer?.withdraw('services', service)
    this.#deps.log.info(
      `removed ${service.name} namespace=${service.namespace || '-'} port=${service.port}`,
    )
  }

  /**
   * Updates a service's health, and announces or withdraws the service accordingly.
   * @param reason Why the service is unhealthy, or undefined if it is healthy.
   */
  judge(service: Service, reason: string | undefined): void {
    const { clock, log } = this.#deps
    const known = this.#all.get(serviceKey(service))
    if (known?.service !== service || known.trouble?.reason === reason) return
    const since = known.trouble?.since ?? clock.wall()
    if (reason === undefined) log.info(`${service.name} is well, and announced`)
    else if (known.trouble === undefined)
      log.warn(`${service.name} is no longer announced: ${reason}`)
    this.#set({ ...known, trouble: reason === undefined ? undefined : { since, reason } })
  }

  #set(registered: Registered): Registered {
    const { service, trouble } = registered
    this.#all.set(serviceKey(service), registered)
    if (trouble === undefined) this.#announcer?.offer('services', service)
    else this.#announcer?.withdraw('services', service)
    return registered
  }

  /**
   * Checks the limit on the number of services.
   * @throws {QueryError} If the service is new and the limit has been reached.
   */
  #checkCapacity(service: Service): void {
    if (this.#all.size < SERVICES_MAX || this.#all.has(serviceKey(service))) return
    throw new QueryError(
      `this node has reached its limit of ${SERVICES_MAX} services: remove some, or use another node`,
    )
  }
}
