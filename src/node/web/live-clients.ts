/** The clients that are connected through one web server. */
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import {
  type AccessPolicy,
  CLOSE_GOING_AWAY,
  SHUTDOWN_REASON,
  type SocketNetwork,
  type Upgrades,
} from '../../transport/index.ts'
import { connectionLimits } from '../sessions/listeners.ts'
import type { NodeHost } from '../wiring/node-host.ts'
import type { RunningFabric } from '../wiring/running-fabric.ts'

/** How long a closing server waits for the calls of a client. */
const CALLS_END_MS = 5_000
const LOOK_MS = 20

export class LiveClients {
  readonly #host: NodeHost
  readonly #upgrades: Upgrades

  constructor(
    running: RunningFabric,
    network: SocketNetwork,
    options: { readonly protocol: 'ws' | 'wss'; readonly access: AccessPolicy },
  ) {
    this.#host = running.host
    this.#upgrades = network.upgrades(
      { ...connectionLimits(running.host.settings), ...options },
      (connection) => running.accept(connection),
    )
  }

  get total(): number {
    return this.#upgrades.connections.total
  }

  has(connectionId: string): boolean {
    return this.#upgrades.connections.has(connectionId)
  }

  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    this.#upgrades.upgrade(request, socket, head)
  }

  /** Closes each connection when it has no running call. Resolves when all are gone. */
  async close(): Promise<void> {
    const { clock, timers } = this.#host.env
    const deadlineMs = clock.monotonic() + CALLS_END_MS
    const gone = this.#upgrades.connections.refuseMore()
    const look = (): void => this.#closeIdle(clock.monotonic() >= deadlineMs)
    const stopLooking = timers.every(LOOK_MS, look)
    look()
    await gone
    stopLooking()
  }

  #closeIdle(isOverdue: boolean): void {
    for (const { connection, inFlight } of this.#host.sessions) {
      if (!this.has(connection.id)) continue
      // By this reason a client knows that its unanswered calls have not run, and may send them elsewhere.
      if (inFlight.size === 0) connection.close(CLOSE_GOING_AWAY, SHUTDOWN_REASON)
      else if (isOverdue) connection.close(CLOSE_GOING_AWAY, 'the web server stops')
    }
  }
}
