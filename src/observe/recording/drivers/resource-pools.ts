/**
 * Measures tarn and sequelize-pool, in which Knex and Sequelize keep their connections instead of
 * using the driver's pool. Neither publishes the caller of a wait, and no instrumentation does.
 */
import type { Patch } from '../../../core/base/index.ts'
import type { EndOperation } from '../dependency-meters.ts'
import { wrapMethod } from '../wrap-method.ts'
import { observedPromise } from './callbacks.ts'
import { type DriverWatch, OPENED, serverName } from './driver-watch.ts'
import { postgresFailure } from './failures.ts'

type Slots = readonly { readonly resource: object }[]

interface TarnPool {
  readonly used: Slots
  readonly free: Slots
  readonly pendingValidations?: readonly object[]
  numPendingCreates(): number
}

interface SequelizePool {
  readonly size: number
  readonly _inUseObjects: Slots
  readonly _availableObjects: Slots
}

/** The name of a pool whose connections do not say where they lead, or that has never had one. */
const UNKNOWN_SERVER = 'database'

export function wrapTarn(watch: DriverWatch, prototype: object, patch: Patch): void {
  const pools = new PoolWaits(watch)
  wrapMethod<TarnPool>(patch, prototype, 'acquire', (pool, args, acquire) => {
    const opening = pool.numPendingCreates()
    const pending = acquire.apply(pool, args) as { promise: unknown }
    const isOpening = pool.numPendingCreates() > opening
    const promise = pools.wait(pool, pending.promise, pool.used[0] ?? pool.free[0], isOpening)
    // tarn handles the rejection of a wait for which it has found a free resource. If it finds one
    // only later, it does that to the new promise.
    if (pool.pendingValidations?.includes(pending)) (promise as Promise<unknown>).catch(() => {})
    pending.promise = promise
    return pending
  })
  pools.endHoldsIn(patch, prototype, 'release')
}

export function wrapSequelizePool(watch: DriverWatch, prototype: object, patch: Patch): void {
  const pools = new PoolWaits(watch)
  wrapMethod<SequelizePool>(patch, prototype, 'acquire', (pool, args, acquire) => {
    const { size } = pool
    const promise = acquire.apply(pool, args)
    const slot = pool._inUseObjects[0] ?? pool._availableObjects[0]
    return pools.wait(pool, promise, slot, pool.size > size)
  })
  pools.endHoldsIn(patch, prototype, 'release')
  pools.endHoldsIn(patch, prototype, 'destroy')
}

class PoolWaits {
  readonly #watch: DriverWatch
  readonly #holds = new WeakMap<object, EndOperation>()
  /** A pool may close all its connections, and only those know the server. */
  readonly #servers = new WeakMap<object, string>()

  constructor(watch: DriverWatch) {
    this.#watch = watch
  }

  /** Records a wait and the hold that follows it, and returns the promise for the application. */
  wait(pool: object, promise: unknown, slot: Slots[0] | undefined, isOpening: boolean): unknown {
    const caller = this.#watch.caller()
    const server = this.#servers.get(pool) ?? serverOf(slot?.resource)
    const end = caller.begin(server, 'acquire', {
      pool,
      waitsFor: isOpening ? () => OPENED.reason : undefined,
      onStep: isOpening ? this.#watch.unconnected(server) : undefined,
    })
    const details = isOpening ? OPENED : undefined
    return observedPromise(promise, caller, (error, resource) => {
      if (error) return end(postgresFailure(error), details)
      const name = serverOf(resource)
      this.#servers.set(pool, name)
      end(undefined, { ...details, name })
      // A pool may also hold numbers or strings.
      if (Object(resource) !== resource) return
      const connection = resource as object
      this.#holds.set(connection, caller.begin(name, 'hold', { pool, connection }))
    })
  }

  endHoldsIn(patch: Patch, prototype: object, method: string): void {
    wrapMethod(patch, prototype, method, (pool, args, giveBack) => {
      this.#holds.get(args[0] as object)?.()
      this.#holds.delete(args[0] as object)
      return giveBack.apply(pool, args)
    })
  }
}

/** Returns the name under which the queries of a client of `pg` or mysql2 are measured. */
function serverOf(connection: unknown): string {
  const { config, host, port } = Object(connection)
  if (host !== undefined) return serverName(host, port, 'postgres')
  if (config?.socketPath) return 'mysql'
  return serverName(config?.host, config?.port, UNKNOWN_SERVER)
}
