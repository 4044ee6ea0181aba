/** Measures `pg` and its pool with wrappers, because they publish nothing. */

import { isOwnConnection, isThenable, type Patch } from '../../../core/base/index.ts'
import { type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import { wrapMethod } from '../wrap-method.ts'
import { pgAnswer } from './answers.ts'
import { observedCallback, observedPromise, type Settle } from './callbacks.ts'
import { type DriverWatch, driverServer, namedOnce, OPENED } from './driver-watch.ts'
import { endWithError, postgresFailure } from './failures.ts'
import { QueryDetails } from './query-details.ts'

interface Client {
  readonly host?: string
  readonly port?: number
  readonly processID?: number | null
  readonly connection?: { readonly stream?: { readonly connecting?: boolean } }
}

interface Pool {
  readonly ending: boolean
  readonly _clients: readonly Client[]
}

interface QueryConfig {
  readonly text?: unknown
  readonly submit?: unknown
  readonly callback?: unknown
}

const nameOf = namedOnce(({ host, port }: Client) => driverServer(host, port, 'postgres'))

export function wrapPgClient(watch: DriverWatch, prototype: object, patch: Patch): void {
  const queries = new QueryDetails('postgres')
  wrapMethod<Client>(patch, prototype, 'connect', (client, args, connect) => {
    if (!isOwnConnection(client)) watch.noteServer(nameOf(client))
    return connect.apply(client, args)
  })
  wrapMethod<Client>(patch, prototype, 'query', (client, args, query) => {
    // The socket of a connector or a tunnel has another address than the client.
    watch.claimSocket(client.connection?.stream)
    const config = args[0] as QueryConfig | null | undefined
    // The application sets the pace of a cursor or a stream, so its time is not the server's.
    if (!config || config.submit !== undefined || isOwnConnection(client))
      return query.apply(client, args)
    const caller = watch.callerBehindPool()
    const sql = config.text ?? config
    const end = caller.begin(nameOf(client), 'request', {
      connection: client,
      isQuery: true,
      summary: queries.summary(sql),
      statement: queries.text(caller, sql),
      onStep: client.connection?.stream?.connecting ? watch.unconnected(nameOf(client)) : undefined,
    })
    const settle: Settle = (error, result) =>
      error
        ? endWithError(end, error, postgresFailure)
        : end(undefined, undefined, pgAnswer(result))
    const at = args.findLastIndex((arg) => typeof arg === 'function')
    if (at > 0) args[at] = observedCallback(args[at], caller, settle)
    else if (typeof config.callback === 'function')
      args[0] = withCallback(config, observedCallback(config.callback, caller, settle))
    try {
      const result = query.apply(client, args)
      return isThenable(result) ? observedPromise(result, caller, settle) : result
    } catch (error) {
      end(UNRECORDED)
      throw error
    }
  })
}

export function wrapPgPool(watch: DriverWatch, prototype: object, patch: Patch): void {
  const holds = new WeakMap<Client, EndOperation>()
  const poolName = namedOnce((pool: Pool) => {
    // In a bundle, the class of the clients is found only through their pool.
    watch.adopt(pool._clients[0])
    return nameOf(pool._clients[0] ?? {})
  })

  wrapMethod<Pool>(patch, prototype, 'connect', (pool, args, connect) => {
    if (pool.ending) return connect.apply(pool, args)
    const caller = watch.callerBehindPool()
    let end: EndOperation | undefined
    const clients = pool._clients.length
    let isOpening = false
    const settle: Settle = (error, client) => {
      end?.(error ? postgresFailure(error) : undefined, isOpening ? OPENED : undefined)
      if (error) return
      const connection = client as Client
      holds.set(connection, caller.begin(nameOf(connection), 'hold', { pool, connection }))
    }
    if (typeof args[0] === 'function')
      args[0] = observedCallback(watch.continuingBehindPool(caller, args[0]), caller, settle)
    const result = connect.apply(pool, args)
    isOpening = pool._clients.length > clients
    // Only a client knows the server, and the pool has one from now on.
    const waitsFor = isOpening ? () => OPENED.reason : undefined
    const onStep = isOpening ? watch.unconnected(poolName(pool)) : undefined
    end = caller.begin(poolName(pool), 'acquire', { pool, waitsFor, onStep })
    return isThenable(result) ? observedPromise(result, caller, settle) : result
  })

  // The pool passes a callback to its client, so only this promise leads to the application.
  wrapMethod<Pool>(patch, prototype, 'query', (pool, args, query) => {
    const caller = watch.caller()
    if (caller.origin === undefined) return query.apply(pool, args)
    const result = watch.continuing(caller, query).apply(pool, args)
    return isThenable(result) ? observedPromise(result, caller) : result
  })

  wrapMethod<Pool>(patch, prototype, '_release', (pool, args, release) => {
    holds.get(args[0] as Client)?.()
    holds.delete(args[0] as Client)
    return release.apply(pool, args)
  })
}

/** Returns a copy, because the application may use its object again. */
function withCallback(config: QueryConfig, callback: unknown): QueryConfig {
  return Object.create(Object.getPrototypeOf(config), {
    ...Object.getOwnPropertyDescriptors(config),
    callback: { value: callback, writable: true, enumerable: true, configurable: true },
  })
}
