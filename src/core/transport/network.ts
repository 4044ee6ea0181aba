/**
 * The network implementation that uses real sockets. One object per process listens and dials for
 * every URL scheme.
 */

import type { Env, InContext } from '../base/index.ts'
import { createTransportContext, type TransportCounters } from './context.ts'
import { dialTcp, listenTcp } from './tcp/tcp.ts'
import type {
  Connection,
  DialOptions,
  Limits,
  Listener,
  ListenOptions,
  Network,
} from './transport.ts'
import { parseDialUrl } from './url.ts'
import { dialOnBun, requireWsLibrary } from './websocket/bun.ts'
import { IS_IMITATION } from './websocket/library.ts'
import { dialWebSocket } from './websocket/websocket-dialer.ts'
import {
  acceptUpgrades,
  listenWebSocket,
  type UpgradeOptions,
  type Upgrades,
} from './websocket/websocket-listener.ts'

export interface NetworkSnapshot extends Readonly<TransportCounters> {
  readonly listeners: readonly {
    readonly url: string
    readonly connections: number
    readonly connectionsTotal: number
  }[]
  /** The number of open connections that this process dialed. */
  readonly dialedOpen: number
  /** Bytes waiting in the outbound buffers of all dialed connections. */
  readonly dialedBufferedBytes: number
}

export interface SocketNetwork extends Network {
  /**
   * Accepts WebSockets on an HTTP server that the caller runs.
   * @internal
   */
  upgrades(options: UpgradeOptions, accept: (connection: Connection) => void): Upgrades
  snapshot(): NetworkSnapshot
}

export interface SocketNetworkOptions {
  readonly env: Env
  /** The default limits for every listener and outgoing connection. */
  readonly limits?: Partial<Limits>
  /** The async context of all that arrives on a dialled connection. By default, the dialler's. */
  readonly inContext?: InContext
}

export function createSocketNetwork(options: SocketNetworkOptions): SocketNetwork {
  const context = createTransportContext(options.env, options.limits)
  const log = options.env.log.scope('core.transport.factory')
  const { inContext = (dial) => dial() } = options
  const listeners = new Set<Listener>()
  const dialed = new Set<Connection>()

  function onClosed(connection: Connection): void {
    dialed.delete(connection)
  }

  return {
    async listen(
      listenOptions: ListenOptions,
      accept: (connection: Connection) => void,
    ): Promise<Listener> {
      requireWsLibrary()
      const { protocol } = listenOptions
      const open = protocol === 'ws' || protocol === 'wss' ? listenWebSocket : listenTcp
      const listener = await open(context, listenOptions, accept)
      const close = listener.close.bind(listener)
      listeners.add(listener)
      listener.close = () => {
        listeners.delete(listener)
        return close()
      }
      return listener
    },

    upgrades(upgradeOptions, accept) {
      requireWsLibrary()
      return acceptUpgrades(context, upgradeOptions, accept)
    },

    async dial(url: string, dialOptions: DialOptions = {}): Promise<Connection> {
      const target = parseDialUrl(url)
      // The rest of the URL may hold a token.
      if (log.debugOn)
        log.debug(`dialling transport=${target.scheme} host=${target.host} port=${target.port}`)
      const isWebSocket = target.scheme === 'ws' || target.scheme === 'wss'
      if (isWebSocket && IS_IMITATION) return inContext(() => dialOnBun(url, dialOptions))
      try {
        const connection = isWebSocket
          ? await inContext(() => dialWebSocket(context, target.url, dialOptions, onClosed))
          : await inContext(() => dialTcp(context, target, dialOptions, onClosed))
        context.counters.dialed++
        if (connection.isOpen) dialed.add(connection)
        return connection
      } catch (error) {
        context.counters.dialFailures++
        throw error
      }
    },

    snapshot() {
      let dialedBufferedBytes = 0
      for (const connection of dialed) dialedBufferedBytes += connection.bufferedBytes
      return {
        ...context.counters,
        listeners: [...listeners].map(({ url, connections, connectionsTotal }) => ({
          url,
          connections,
          connectionsTotal,
        })),
        dialedOpen: dialed.size,
        dialedBufferedBytes,
      }
    },
  }
}
