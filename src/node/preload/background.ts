/**
 * Keeps the sockets of a watching node from holding its process. `unref` is not enough: libuv also
 * waits for a connection attempt, and for a write whose reader has stopped reading.
 */
import type { Server, Socket } from 'node:net'
import type { Background } from '../../core/base/index.ts'
import type { ApplicationServers } from './application-servers.ts'
import { writeLine } from './say.ts'

/** A socket is closed if it has made no progress in this many checks. */
const STALLED_CHECKS = 6
const CHECK_MS = 500

interface Progress {
  unsentBytes: number
  stalledChecks: number
}

export function createBackground(servers: ApplicationServers): Background {
  const sockets = new Map<Socket, Progress>()
  let timer: NodeJS.Timeout | undefined

  function check(): void {
    for (const [socket, progress] of sockets) {
      // Only the handle shows progress within one large write.
      const unsentBytes: number = Object(socket)._handle?.writeQueueSize ?? 0
      const isStalled =
        socket.connecting || (unsentBytes > 0 && unsentBytes === progress.unsentBytes)
      progress.unsentBytes = unsentBytes
      progress.stalledChecks = isStalled ? progress.stalledChecks + 1 : 0
      if (progress.stalledChecks >= STALLED_CHECKS) socket.destroy()
    }
  }

  function addSocket(socket: Socket): void {
    if (socket.destroyed) return
    sockets.set(socket.unref(), { unsentBytes: 0, stalledChecks: 0 })
    timer ??= setInterval(check, CHECK_MS).unref()
    socket.once('close', () => {
      sockets.delete(socket)
      if (sockets.size > 0) return
      clearInterval(timer)
      timer = undefined
    })
  }

  return {
    addSocket,
    print: writeLine,
    addServer(server: Server): void {
      servers.ignore(server)
      server.unref().on('connection', addSocket)
    },
  }
}
