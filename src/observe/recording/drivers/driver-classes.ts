/**
 * Recognises the classes of the drivers that are measured with wrappers. They are known by their
 * methods, because a package may be installed under another name, or be part of a bundle.
 */
import { InvalidOptionError } from '../../../core/wire/index.ts'

const METHODS = {
  pgClient: ['query', '_pulseQueryQueue'],
  pgPool: ['connect', '_release', '_pulseQueue'],
  ioredis: ['sendCommand', 'silentEmit'],
  ioredisPipeline: ['sendCommand', 'fillResult'],
  mysqlConnection: ['query', 'execute', 'addCommand'],
  mysqlPool: ['getConnection', 'releaseConnection', '_removeConnection'],
  tarn: ['acquire', 'release', 'numPendingCreates', '_tryAcquireOrCreate'],
  sequelizePool: ['acquire', 'release', 'destroy', '_dispense', '_addResourceToInUseObjects'],
} as const

export type DriverClass = keyof typeof METHODS

/** The prototypes that were passed to {@link measureDriver}. A process has only a few of them. */
export const namedPrototypes = new Map<object, DriverClass>()
/** It holds one listener while any node measures drivers. */
export const namedListeners = new Set<(prototype: object, kind: DriverClass) => void>()

/**
 * Lets the nodes of this process measure a copy of `pg`, ioredis or mysql2 that is part of a
 * bundle. They find all other copies by themselves. Call it once for each driver, before or after
 * the nodes start.
 * @param client A pool, client or connection. All others of the same class are measured too.
 * @throws {InvalidOptionError} If the client belongs to none of these drivers.
 * @example
 * measureDriver(pool)
 */
export function measureDriver(client: object): void {
  // The promise API of mysql2 wraps the pool or the connection of its callback API.
  const { connection, pool } = Object(client)
  const found = [client, pool, connection].flatMap(classesOf)
  if (found.length === 0)
    throw new InvalidOptionError(
      'measureDriver needs a pool, client or connection of pg, ioredis or mysql2, or the class Redis of ioredis. Postgres.js and node-redis are measured without it. Other clients are measured at their sockets, or with node.measure.',
    )
  for (const [prototype, kind] of found) {
    namedPrototypes.set(prototype, kind)
    for (const listener of namedListeners) listener(prototype, kind)
  }
}

/** Returns the prototypes of drivers that an instance or a class inherits from. */
export function classesOf(value: unknown): [object, DriverClass][] {
  const found: [object, DriverClass][] = []
  let prototype = typeof value === 'function' ? value.prototype : value
  for (; Object(prototype) === prototype; prototype = Object.getPrototypeOf(prototype))
    for (const [kind, methods] of Object.entries(METHODS))
      if (methods.every((method) => Object.hasOwn(prototype, method)))
        found.push([prototype, kind as DriverClass])
  return found
}
