/**
 * The services of this node: those that clients registered, which stay over a restart, and those of
 * the program that runs the node, which end with it. A service is announced while it is well.
 */
import type { Clock, LogScope, Random } from '../../base/index.ts'
import type { Announcer } from '../../fabric/index.ts'
import type { StateStorage } from '../../storage/index.ts'
import { errorLine, QueryError } from '../../wire/index.ts'
import { type Service, serviceKey, serviceOf } from './service.ts'

export interface Registered {
  readonly id: string
  readonly service: Service
  /** Unix seconds. */
  readonly registeredAt: number
  /** Since when, and why it is not announced; undefined: it is. */
  readonly trouble: { readonly since: number; readonly reason: string } | undefined
}

export interface RegistryDeps {
  readonly clock: Pick<Clock, 'wall'>
  readonly random: Pick<Random, 'ulid'>
  readonly log: LogScope
  /** Undefined: nothing is kept. */
  storage(): Pick<StateStorage, 'keys'> | undefined
}

const NAMESPACE = 'mpreg:services'
/** All nodes of the fabric keep them in memory. */
const SERVICES_MAX = 10_000

export class Registry {
  readonly #deps: RegistryDeps
  readonly #all = new Map<string, Registered>()
  /** Undefined before the start. */
  #announcer: Pick<Announcer, 'offer' | 'withdraw'> | undefined

  constructor(deps: RegistryDeps) {
    this.#deps = deps
  }

  async restore(): Promise<void> {
    const { clock, log, random, storage } = this.#deps
    const kept = await storage()?.keys.list(NAMESPACE, '', clock.wall() * 1000)
    for (const { key, value } of kept ?? []) {
      // The program has registered its own before the start.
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

  /** Those that are announced. */
  offers(): readonly Service[] {
    return this.list().flatMap(({ service, trouble }) => (trouble === undefined ? service : []))
  }

  /**
   * Registers a service in the place of one with the same key. It is stored first, if the node has
   * a storage.
   * @throws QueryError, StorageError
   */
  async keep(service: Service): Promise<Registered> {
    this.#checkRoom(service)
    const { keys } = this.#deps.storage() ?? {}
    await keys?.put(NAMESPACE, serviceKey(service), JSON.stringify(service), null)
    return this.add(service)
  }

  /**
   * The same until the node ends.
   * @param reason why it is not announced yet.
   * @throws QueryError
   */
  add(service: Service, reason?: string): Registered {
    this.#checkRoom(service)
    const { clock, log, random } = this.#deps
    const registeredAt = clock.wall()
    log.info(
      `registered ${service.name} namespace=${service.namespace || '-'} port=${service.port} targets=${service.targets.length}`,
    )
    const trouble = reason === undefined ? undefined : { since: registeredAt, reason }
    return this.#set({ id: random.ulid(), service, registeredAt, trouble })
  }

  /** False: there is none. */
  async remove(service: Parameters<typeof serviceKey>[0]): Promise<boolean> {
    const key = serviceKey(service)
    if (!this.#all.has(key)) return false
    await this.#deps.storage()?.keys.remove(NAMESPACE, key)
    const known = this.#all.get(key)
    if (known !== undefined) this.end(known.service)
    return true
  }

  /** Ends a service that was added, unless another one has taken its place. */
  end(service: Service): void {
    const key = serviceKey(service)
    if (this.#all.get(key)?.service !== service) return
    this.#all.delete(key)
    this.#announcer?.withdraw('services', service)
    this.#deps.log.info(
      `removed ${service.name} namespace=${service.namespace || '-'} port=${service.port}`,
    )
  }

  /** @param reason why it is not well; undefined: it is */
  judge(service: Service, reason: string | undefined): void {
    const { clock, log } = this.#deps
    const known = this.#all.get(serviceKey(service))
    if (known?.service !== service || known.trouble?.reason === reason) return
    const since = known.trouble?.since ?? clock.wall()
    if (reason === undefined) log.info(`${service.name} is well, and announced`)
    else if (known.trouble === undefined)
      log.warn(`${service.name} is not announced any more: ${reason}`)
    this.#set({ ...known, trouble: reason === undefined ? undefined : { since, reason } })
  }

  #set(registered: Registered): Registered {
    const { service, trouble } = registered
    this.#all.set(serviceKey(service), registered)
    if (trouble === undefined) this.#announcer?.offer('services', service)
    else this.#announcer?.withdraw('services', service)
    return registered
  }

  /** @throws QueryError when there is no room for it */
  #checkRoom(service: Service): void {
    if (this.#all.size < SERVICES_MAX || this.#all.has(serviceKey(service))) return
    throw new QueryError(
      `this node has ${SERVICES_MAX} services, and takes no more: remove some, or use another node`,
    )
  }
}
