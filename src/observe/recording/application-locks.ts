/**
 * Says who holds the locks for which the application's queries wait, in PostgreSQL servers that are
 * not the node's own. It logs in as the waiting client of `pg` has done, and only while one waits.
 */
import { Socket } from 'node:net'
import type { Env } from '../../core/base/index.ts'
import type { DriverLogin, LockQueues } from '../../core/storage/index.ts'
import type { WaitReport } from '../../core/telemetry/index.ts'
import { errorLine } from '../../core/wire/index.ts'
import { reportSessions } from './database-waits.ts'
import type { OpenRequest } from './open-requests.ts'

interface PgClient extends DriverLogin {
  readonly connection?: { readonly stream?: Stream }
}

/**
 * Node.js keeps the socket below TLS in `_parent`, and the name that it has looked up in `_host`.
 */
type Stream = Socket & { readonly _parent?: Stream | null; readonly _host?: string | null }

interface Look {
  /** Until then, further reports use this look, so that the server gets few connections. */
  untilMs: number
  readonly result: Promise<{ readonly queues: LockQueues; readonly at: number } | undefined>
}

const WAITED_MS_MIN = 1_000
const REUSED_MS = 3_000
/** Repeated failures of a login could lock the application's account. */
const PAUSE_AFTER_FAILURE_MS = 60_000
const SERVERS_MAX = 4
/** This is the SQLSTATE of a login that a limit of connections has refused. */
const TOO_MANY_CONNECTIONS = '53300'

export class ApplicationLocks {
  readonly #env: Env
  readonly #looks = new Map<string, Look>()

  constructor(env: Env) {
    this.#env = env
  }

  /** Returns the oldest long query of each server that can be inspected, by the server's name. */
  waitingIn(open: readonly OpenRequest[], ownServers: readonly string[]): Map<string, DriverLogin> {
    const nowMs = this.#env.clock.monotonic()
    const logins = new Map<string, DriverLogin>()
    for (const { connection, name, operation, sinceMs } of open) {
      if (operation !== 'request' || nowMs - sinceMs < WAITED_MS_MIN) continue
      if (logins.size >= SERVERS_MAX || logins.has(name) || ownServers.includes(name)) continue
      if (connection?.processID && isDirect(connection)) logins.set(name, connection as PgClient)
    }
    return logins
  }

  async report(report: WaitReport, logins: ReadonlyMap<string, DriverLogin>): Promise<void> {
    for (const [server, { untilMs }] of this.#looks)
      if (untilMs <= report.nowMs) this.#looks.delete(server)
    const reportServer = async ([server, login]: [string, DriverLogin]): Promise<void> => {
      const seen = await (this.#looks.get(server) ?? this.#look(server, login)).result
      if (seen !== undefined) reportSessions(report, seen.queues, seen.at, server)
    }
    await Promise.all([...logins].map(reportServer))
  }

  #look(server: string, login: DriverLogin): Look {
    const { clock, log } = this.#env
    const result = import('../../core/storage/postgres/lock-look.ts')
      .then(({ lookAtLocks }) => lookAtLocks(this.#env, login))
      .then(
        (queues) => {
          look.untilMs = clock.monotonic() + REUSED_MS
          return { queues, at: clock.wall() }
        },
        (error: unknown) => {
          look.untilMs = clock.monotonic() + PAUSE_AFTER_FAILURE_MS
          const advice =
            Object(error).code === TOO_MANY_CONNECTIONS
              ? 'Allow its user one more connection, or turn inspect_locks off'
              : 'To stop these attempts, turn inspect_locks off'
          log
            .scope('fabric.monitoring')
            .warn(`the locks of ${server} cannot be read: ${errorLine(error)}. ${advice}`)
          return undefined
        },
      )
    const look: Look = { untilMs: Number.POSITIVE_INFINITY, result }
    this.#looks.set(server, look)
    return look
  }
}

/**
 * The login of a client behind a tunnel or a connector must not be sent to its nominal address.
 * `pg` does not remember whether it was given a `stream`, so the socket itself must show that it is
 * a plain one, that `pg` has dialled with it, and that any TLS is that of `pg`.
 */
function isDirect({ connection, host, port, ssl }: PgClient & object): boolean {
  const socket = ssl ? connection?.stream?._parent : connection?.stream
  if (!socket || !host || Object.getPrototypeOf(socket) !== Socket.prototype) return false
  if (Object.hasOwn(socket, 'connect')) return false
  if (host.startsWith('/')) return socket.remoteAddress === undefined
  return (socket._host ?? socket.remoteAddress) === host && socket.remotePort === Number(port)
}
