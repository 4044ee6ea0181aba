/** The clients that are connected through one web server. */
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import {
  type AccessPolicy,
  CLOSE_GOING_AWAY,
  SHUTDOWN_REASON,
  type SocketNetwork,
  type Upgrades,
} from '../../../core/transport/index.ts'
import { POLL_FUNCTIONS } from '../../../core/wire/index.ts'
import type { NodeHost, RunningFabric } from '../../host/index.ts'
import { connectionLimits, WORK_SECONDS_MIN } from '../../host/index.ts'

/** How long a closing server waits for a client's streams, which may be endless. */
const STREAMS_END_MS = 5_000
const POLL_INTERVAL_MS = 20

export class LiveClients {
  readonly #host: NodeHost
  readonly #upgrades: Upgrades
  #isClosed = false

  constructor(
    running: RunningFabric,
    network: SocketNetwork,
    options: { readonly protocol: 'ws' | 'wss'; readonly access: AccessPolicy },
  ) {
    this.#host = running.host
    this.#upgrades = network.upgrades(
      { ...connectionLimits(running.host.settings), ...options },
      (connection) => {
        running.accept(connection, 'web')
        // The server may have closed while this connection's token was being verified.
        if (this.#isClosed) connection.close(CLOSE_GOING_AWAY, SHUTDOWN_REASON)
      },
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

  /**
   * Refuses new calls, and closes each connection as soon as it has no running call. Resolves when
   * all are closed, or after {@link reopen}.
   */
  close(): Promise<void> {
    const { env, finishingCalls, settings } = this.#host
    const { clock, timers } = env
    const beganMs = clock.monotonic()
    const callsEndMs = Math.max(settings.drainSeconds, WORK_SECONDS_MIN) * 1000
    this.#isClosed = true
    // A client whose calls overlap would otherwise never be idle.
    const acceptAgain = finishingCalls.refuse(
      ({ caller }) => this.#isClosed && this.has(caller.connectionId),
    )
    return new Promise((resolve) => {
      const look = (): void => {
        if (!this.#isClosed || this.#upgrades.connections.size === 0) {
          acceptAgain()
          resolve()
          return
        }
        this.#closeIdle(clock.monotonic() - beganMs, callsEndMs)
        timers.after(POLL_INTERVAL_MS, look)
      }
      // The first check is deferred, because a call that closes the server counts as running only
      // after its first turn.
      timers.after(0, look)
    })
  }

  reopen(): void {
    this.#isClosed = false
  }

  #closeIdle(waitedMs: number, callsEndMs: number): void {
    for (const { connection, inFlight, machineCalls } of this.#host.sessions) {
      if (!this.has(connection.id)) continue
      const calls = this.#host.executor.requests(inFlight).flatMap(({ cmds }) => cmds)
      const isIdle =
        calls.every(({ fun }) => POLL_FUNCTIONS.includes(fun)) && machineCalls?.hasDeferred !== true
      const hasCall =
        machineCalls?.hasDeferred === true ||
        this.#host.finishingCalls.running(inFlight).some(({ mayBeEndless }) => !mayBeEndless)
      const isOverdue = waitedMs >= (hasCall ? callsEndMs : STREAMS_END_MS)
      // This close reason tells a client that its unanswered calls have not run, so it may send
      // them elsewhere.
      if (isIdle) connection.close(CLOSE_GOING_AWAY, SHUTDOWN_REASON)
      else if (isOverdue) connection.close(CLOSE_GOING_AWAY, 'the web server stops')
    }
  }
}
