/**
 * Measures mysql2 and its pool with wrappers. Its channels charge a pooled query to the wrong
 * caller, and while they have a subscriber, the driver swallows the errors of some queries.
 */

import type { Patch } from '../../../core/base/index.ts'
import { type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import type { RequestStep } from '../request-step.ts'
import type { Wrapper } from '../wrap-method.ts'
import { wrapMethod } from '../wrap-method.ts'
import { mysqlAnswer } from './answers.ts'
import { observedCallback, type Settle } from './callbacks.ts'
import { type DriverWatch, driverServer, namedOnce, OPENED } from './driver-watch.ts'
import { endWithError, mysqlFailure } from './failures.ts'
import { QueryDetails } from './query-details.ts'

interface Config {
  readonly host?: string
  readonly port?: number
  readonly socketPath?: string
}

interface Connection {
  readonly config: Config
  readonly stream?: { readonly connecting?: boolean }
}

interface Pool {
  readonly config: { readonly connectionConfig: Config }
  readonly _allConnections?: { readonly length: number }
}

/** A pool passes the query to its connection as an object that holds the callback. */
interface Command {
  onResult?: unknown
  readonly statement?: { readonly query?: unknown }
  readonly sql?: unknown
}

/**
 * Marks the callback of a waiting caller, with which the pool asks again after a lost connection.
 */
const OBSERVED = Symbol('observed')

const nameOf = namedOnce(({ host, port, socketPath }: Config) =>
  driverServer(socketPath ? undefined : host, port, 'mysql'),
)

export function wrapMysqlConnection(watch: DriverWatch, prototype: object, patch: Patch): void {
  const queries = new QueryDetails('mysql')
  const measure: Wrapper<Connection> = (connection, args, send) => {
    const command = args[0] as Command | undefined
    const isCommand = typeof command?.onResult === 'function'
    const at = args.findLastIndex((arg) => typeof arg === 'function')
    // Without a callback, the rows are streamed at the pace of the application.
    if (!isCommand && at < 1) return send.apply(connection, args)
    const caller = watch.callerBehindPool()
    const sql = command?.sql ?? command?.statement?.query ?? command
    const name = nameOf(connection.config)
    const end = caller.begin(name, 'request', {
      connection,
      isQuery: true,
      summary: queries.summary(sql),
      statement: queries.text(caller, sql),
      onStep: connection.stream?.connecting ? watch.unconnected(name) : undefined,
    })
    const settle: Settle = (error, result) =>
      error
        ? endWithError(end, error, mysqlFailure)
        : end(undefined, undefined, mysqlAnswer(result))
    if (isCommand) command.onResult = observedCallback(command.onResult, caller, settle)
    else args[at] = observedCallback(args[at], caller, settle)
    try {
      return send.apply(connection, args)
    } catch (error) {
      end(UNRECORDED)
      throw error
    }
  }
  wrapMethod(patch, prototype, 'query', measure)
  wrapMethod(patch, prototype, 'execute', measure)
  // The result of `prepare` adds its commands directly. Those of `execute` also have their text.
  wrapMethod<Connection>(patch, prototype, 'addCommand', (connection, args, add) => {
    watch.claimSocket(connection.stream)
    const command = args[0] as Command | undefined
    const isDirect = command?.statement !== undefined && command.sql === undefined
    return isDirect ? measure(connection, args, add) : add.apply(connection, args)
  })
}

export function wrapMysqlPool(watch: DriverWatch, prototype: object, patch: Patch): void {
  const holds = new WeakMap<Connection, EndOperation>()
  let hasAdopted = false

  for (const name of ['query', 'execute'])
    wrapMethod<Pool>(patch, prototype, name, (pool, args, method) =>
      watch.continuing(watch.caller(), method).apply(pool, args),
    )

  wrapMethod<Pool>(patch, prototype, 'getConnection', (pool, args, getConnection) => {
    if (typeof args[0] !== 'function' || OBSERVED in args[0]) return getConnection.apply(pool, args)
    const caller = watch.callerBehindPool()
    const name = nameOf(pool.config.connectionConfig)
    const connections = pool._allConnections?.length
    let isOpening = false
    const waitsFor = () => (isOpening ? OPENED.reason : undefined)
    let step: RequestStep | undefined
    const onStep = (begun: RequestStep): void => {
      step = begun
    }
    const end = caller.begin(name, 'acquire', { pool, waitsFor, onStep })
    const given = watch.continuingBehindPool(caller, args[0])
    const callback = observedCallback(given, caller, (error, connection) => {
      end(error ? mysqlFailure(error) : undefined, isOpening ? OPENED : undefined)
      if (error) return
      // In a bundle, the class of the connections is found only through their pool.
      if (!hasAdopted) watch.adopt(connection)
      hasAdopted = true
      const held = connection as Connection
      holds.set(held, caller.begin(name, 'hold', { pool, connection: held }))
    })
    try {
      const result = getConnection.call(pool, Object.assign(callback, { [OBSERVED]: true }))
      isOpening = pool._allConnections?.length !== connections
      if (isOpening) watch.connections.waitFor(name, step)
      return result
    } catch (error) {
      end(UNRECORDED)
      throw error
    }
  })

  wrapMethod<Pool>(patch, prototype, 'releaseConnection', (pool, args, release) => {
    holds.get(args[0] as Connection)?.()
    holds.delete(args[0] as Connection)
    return release.apply(pool, args)
  })
}
