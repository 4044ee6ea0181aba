/**
 * Gives the phases of a driver's new connection to the requests that wait for it. Some drivers do
 * not show their sockets, so a driver only says that a request has no connection. The request is
 * taken to wait for the newest socket that is being opened to its server, or else for the next.
 */
import type { Socket } from 'node:net'
import type { ConnectionPhases } from '../../../core/base/index.ts'
import { timePhases } from '../connection-phases.ts'
import type { RequestStep } from '../request-step.ts'

/** Further sockets are not followed, and further requests get no phases. */
const OPENING_MAX = 10_000
const WAITING_MAX = 10_000

interface NewConnection {
  readonly server: string
  readonly phases: ConnectionPhases
  state: 'opening' | 'open' | 'closed'
}

export class DriverConnections {
  /** The oldest comes first. */
  readonly #opening = new Set<NewConnection>()
  readonly #ofSockets = new WeakMap<object, NewConnection>()
  readonly #waiting = new Map<RequestStep, { server: string; connection?: NewConnection }>()

  /** Call this before `connect` if possible, because a cache may answer the lookup at once. */
  follow(socket: Socket, server: string, needsLookup: boolean): void {
    if (this.#opening.size >= OPENING_MAX) return
    const connection: NewConnection = { server, phases: {}, state: 'opening' }
    this.#ofSockets.set(socket, connection)
    this.#time(socket, connection, needsLookup ? 'lookup_ms' : 'connect_ms')
    // Requests that have outlasted a failed attempt now wait for this one.
    for (const [step, wait] of this.#waiting) {
      if (wait.server !== server || (wait.connection?.state ?? 'closed') !== 'closed') continue
      wait.connection = connection
      step.setConnection(connection.phases)
    }
  }

  /** PostgreSQL and MySQL begin TLS on a connection that is already open. */
  upgrade(plain: object, secure: Socket): void {
    const connection = this.#ofSockets.get(plain)
    if (connection?.state === 'open') this.#time(secure, connection, 'tls_ms')
  }

  /** Notes that a request cannot be sent until its client has connected to this server. */
  waitFor(server: string, step: RequestStep | undefined): void {
    if (step === undefined || step.hasEnded) return
    if (this.#waiting.size >= WAITING_MAX && !this.#waiting.has(step)) return
    const connection = [...this.#opening].findLast((one) => one.server === server)
    const wait = { server, ...(connection && { connection }) }
    this.#waiting.set(step, wait)
    step.setConnection(connection?.phases)
    step.beforeEnd((isFailed) => {
      this.#waiting.delete(step)
      // Another connection has become free first.
      if (!isFailed && wait.connection?.state !== 'open') step.setConnection(undefined)
    })
  }

  #time(socket: Socket, connection: NewConnection, first: keyof ConnectionPhases): void {
    const ended = (isOpen: boolean): void => {
      connection.state = isOpen ? 'open' : 'closed'
      this.#opening.delete(connection)
    }
    connection.state = 'opening'
    this.#opening.add(connection)
    timePhases(socket, { first, phases: connection.phases, ended })
    // A server may still refuse a connection that has opened, and the driver then tries again.
    socket.once('close', () => ended(false))
  }
}
