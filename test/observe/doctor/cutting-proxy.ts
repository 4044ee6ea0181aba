/**
 * A TCP proxy between nodes that can close all open connections on demand. New connections still
 * succeed.
 */
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

export interface CuttingProxy {
  /** Opens a proxy port that forwards to another local port, and returns it. */
  wayTo(port: number): Promise<number>
  /**
   * Resets all connections without warning, like a middlebox that has lost its connection state.
   */
  cut(): void
  close(): Promise<void>
}

export function createCuttingProxy(): CuttingProxy {
  const servers: Server[] = []
  const sockets = new Set<Socket>()

  function keep(socket: Socket, other: Socket): void {
    sockets.add(socket)
    socket.on('error', () => {})
    socket.on('close', () => {
      sockets.delete(socket)
      other.destroy()
    })
  }

  function cut(): void {
    for (const socket of sockets) socket.resetAndDestroy()
  }

  return {
    async wayTo(port) {
      const server = createServer((incoming) => {
        const outgoing = connect(port, '127.0.0.1')
        keep(incoming, outgoing)
        keep(outgoing, incoming)
        incoming.pipe(outgoing).pipe(incoming)
      })
      servers.push(server)
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      return (server.address() as AddressInfo).port
    },
    cut,
    async close() {
      cut()
      await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
    },
  }
}
