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
   * @param sideIn Reads the client's side from its first bytes. Looking up its process instead
   *   takes too long if there are many connections.
   */
  wayTo(port: number, side: string, sideIn?: (head: string) => string | undefined): Promise<number>
  cut(): void
  /** From now on, delays the traffic between these two sides by `ms` in each direction. */
  delay(one: string, other: string, ms: number): void
  /** Heals the partition. Connections that crossed it are closed, and new connections succeed. */
  mend(): void
  close(): Promise<void>
}

interface Crossing {
  readonly ends: readonly [Socket, Socket]
  readonly sides: readonly [string, string]
}

/** @param sideOf Returns the side of the partition to which a process belongs. */
export function createDividedNetwork(sideOf: (pid: number) => string | undefined): DividedNetwork {
  const servers: Server[] = []
  const open = new Set<Socket>()
  const crossings = new Set<Crossing>()
  let isCut = false
  let slow: { readonly sides: readonly string[]; readonly ms: number } | undefined

  function keep(socket: Socket, other: Socket): void {
    open.add(socket)
    socket.on('error', () => {})
    socket.on('close', () => {
      open.delete(socket)
      if (isCut) return
      // The end must not overtake the delayed bytes.
      if (slow === undefined) other.destroy()
      else setTimeout(() => other.destroySoon(), slow.ms)
    })
  }

  function hold({ ends }: Crossing): void {
    const [one, other] = ends
    one.unpipe(other)
    other.unpipe(one)
    for (const end of ends) end.pause()
  }

  function slowDown(crossing: Crossing): boolean {
    if (!slow?.sides.every((side) => crossing.sides.includes(side))) return false
    const { ms } = slow
    hold(crossing)
    const [one, other] = crossing.ends
    one.on('data', (bytes) => setTimeout(() => other.write(bytes), ms)).resume()
    other.on('data', (bytes) => setTimeout(() => one.write(bytes), ms)).resume()
    return true
  }

  function join(ends: Crossing['ends'], from: string | undefined, to: string): void {
    const [incoming, outgoing] = ends
    if (from !== undefined && from !== to) {
      const crossing: Crossing = { ends, sides: [from, to] }
      crossings.add(crossing)
      incoming.once('close', () => crossings.delete(crossing))
      if (isCut || slowDown(crossing)) return
    }
    incoming.pipe(outgoing).pipe(incoming)
  }

  return {
    async wayTo(port, side, sideIn) {
      const server = createServer({ noDelay: true }, (incoming) => {
        const outgoing = connect({ port, host: '127.0.0.1', noDelay: true })
        keep(incoming, outgoing)
        keep(outgoing, incoming)
        const ends = [incoming, outgoing] as const
        if (sideIn === undefined)
          return join(ends, sideBehind(incoming.remotePort ?? 0, sideOf), side)
        incoming.once('data', (head) => {
          incoming.pause().unshift(head)
          join(ends, sideIn(String(head)), side)
        })
      })
      servers.push(server)
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      return (server.address() as AddressInfo).port
    },
    cut() {
      isCut = true
      for (const crossing of crossings) hold(crossing)
    },
    delay(one, other, ms) {
      slow = { sides: [one, other], ms }
      for (const crossing of crossings) slowDown(crossing)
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
