/**
 * A network between processes of this machine that can be cut in two. Every node is reached through
 * it, also by nodes of its own side; so it finds out which process has dialled. What crosses the
 * cut is swallowed: connections stay open, and nobody answers.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

export interface DividedNetwork {
  /**
   * A port that leads to another one.
   * @param side on which the node behind it is
   */
  wayTo(port: number, side: string): Promise<number>
  cut(): void
  /** What was held up ends; new connections get through. */
  mend(): void
  close(): Promise<void>
}

interface Crossing {
  readonly ends: readonly [Socket, Socket]
}

/** @param sideOf the side of a process */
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

/** The side of the process that has a TCP port of this machine open; undefined: it is on none. */
function sideBehind(port: number, sideOf: (pid: number) => string | undefined): string | undefined {
  const local = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
  // An earlier connection from the same port may be listed as well, without a process.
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
      // It was closed meanwhile.
      return false
    }
  })
}
