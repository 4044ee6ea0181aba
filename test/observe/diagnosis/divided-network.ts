/**
 * A proxy network between processes on this machine that can be partitioned in two. Every node is
 * reached through it, even by nodes on the same side, so it has to determine which process opened
 * each connection. Traffic across the partition is silently dropped: connections stay open, but no
 * replies arrive.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

export interface DividedNetwork {
  /**
   * Opens a proxy port that forwards to `port`, and returns it.
   * @param side The side of the node that listens on `port`.
   */
  wayTo(port: number, side: string): Promise<number>
  cut(): void
  /** Heals the partition. Connections that crossed it are closed, and new connections succeed. */
  mend(): void
  close(): Promise<void>
}

interface Crossing {
  readonly ends: readonly [Socket, Socket]
}

/** @param sideOf Returns the side of the partition to which a process belongs. */
export function createDividedNetwork(sideOf: (pid: number) => string | undefined): DividedNetwork {
  const servers: Server[] = []
  const open = new Set<Socket>()
  const crossings = new Set<Crossing>()
  let isCut = false

  function keep(socket: Socket, other: Socket): void {
    open.add(socket)
    socket.on('error', () => {})
    socket.on('close', () => {
      open.delete(socket)
      if (!isCut) other.destroy()
    })
  }

  function hold({ ends }: Crossing): void {
    const [one, other] = ends
    one.unpipe(other)
    other.unpipe(one)
    for (const end of ends) end.pause()
  }

  return {
    async wayTo(port, side) {
      const server = createServer((incoming) => {
        const outgoing = connect(port, '127.0.0.1')
        keep(incoming, outgoing)
        keep(outgoing, incoming)
        const from = sideBehind(incoming.remotePort ?? 0, sideOf)
        if (from !== undefined && from !== side) {
          const crossing: Crossing = { ends: [incoming, outgoing] }
          crossings.add(crossing)
          incoming.once('close', () => crossings.delete(crossing))
          if (isCut) return
        }
        incoming.pipe(outgoing).pipe(incoming)
      })
      servers.push(server)
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      return (server.address() as AddressInfo).port
    },
    cut() {
      isCut = true
      for (const crossing of crossings) hold(crossing)
    },
    mend() {
      isCut = false
      for (const { ends } of crossings) for (const end of ends) end.destroy()
    },
    async close() {
      for (const socket of open) socket.destroy()
      await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
    },
  }
}

/**
 * Returns the side of the process that has the given local TCP port open, or undefined if that
 * process is on neither side.
 */
function sideBehind(port: number, sideOf: (pid: number) => string | undefined): string | undefined {
  const local = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
  // The list may also contain an earlier connection from the same port, which no longer belongs to
  // a process.
  const sockets = readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((one) => one.trim().split(/\s+/))
    .filter(([, address = '']) => address.endsWith(local))
    .map((line) => `socket:[${line[9]}]`)
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const side = sideOf(Number(pid))
    if (side !== undefined && sockets.some((socket) => hasOpen(pid, socket))) return side
  }
  return undefined
}

function hasOpen(pid: string, target: string): boolean {
  const folder = `/proc/${pid}/fd`
  return readdirSync(folder).some((fd) => {
    try {
      return readlinkSync(`${folder}/${fd}`) === target
    } catch {
      // The file descriptor was closed in the meantime.
      return false
    }
  })
}
