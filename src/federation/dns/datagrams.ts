/**
 * The UDP side of the gateway, with one socket per local address.
 *
 * A response must come from the address that the query was sent to (RFC 2181, 4.1), but a socket
 * bound to all addresses lets the kernel choose the source. A wildcard host is therefore expanded
 * into this host's addresses, and `refresh` tracks addresses as they are added and removed.
 */
import { createSocket, type Socket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'

/**
 * How many free ports to try. Another port is tried if the chosen one is in use at any of the
 * addresses.
 */
const ATTEMPTS_MAX = 20

export class Datagrams {
  readonly port: number
  readonly #options: DatagramOptions
  readonly #sockets: Map<string, Socket>
  #isClosed = false

  private constructor(port: number, sockets: Map<string, Socket>, options: DatagramOptions) {
    this.port = port
    this.#options = options
    this.#sockets = sockets
    for (const socket of sockets.values()) this.#answer(socket)
  }

  /**
   * Binds the sockets. Rejects if the port is in use.
   * @param port The port, or 0 for any port that is free at all addresses.
   */
  static async open(port: number, options: DatagramOptions): Promise<Datagrams> {
    for (let attempt = 1; ; attempt++) {
      const sockets = new Map<string, Socket>()
      let bound = port
      try {
        for (const address of addressesOf(options)) {
          const socket = await bind(address, bound).catch((error: NodeJS.ErrnoException) => {
            // While a host is booting, it lists IPv6 addresses that cannot be bound yet. The next
            // refresh tries them again.
            if (isWildcard(options.host) && error.code === 'EADDRNOTAVAIL') return undefined
            throw error
          })
          if (socket === undefined) continue
          sockets.set(address, socket)
          bound = socket.address().port
        }
        return new Datagrams(bound, sockets, options)
      } catch (error) {
        await closed(sockets.values())
        if (port !== 0 || attempt === ATTEMPTS_MAX) throw error
      }
    }
  }

  /** Opens sockets for new addresses, and closes those of addresses that no longer exist. */
  async refresh(): Promise<void> {
    if (!isWildcard(this.#options.host)) return
    const present = new Set(addressesOf(this.#options))
    const gone = [...this.#sockets].filter(([address]) => !present.has(address))
    for (const [address] of gone) this.#sockets.delete(address)
    await closed(gone.map(([, socket]) => socket))
    for (const address of present) {
      if (this.#sockets.has(address)) continue
      // The port may be in use by another program, or the address may be gone again. The next
      // refresh retries it.
      const socket = await bind(address, this.port).catch(() => undefined)
      if (socket === undefined) continue
      if (this.#isClosed) return closed([socket])
      this.#sockets.set(address, socket)
      this.#answer(socket)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await closed(this.#sockets.values())
    this.#sockets.clear()
  }

  #answer(socket: Socket): void {
    socket.on('message', (message, { address, port }) => {
      const answer = this.#options.reply(message, address)
      // Send errors are ignored, because the gateway can do nothing about a client that has gone
      // away.
      if (answer !== undefined) socket.send(answer, port, address, () => {})
    })
  }
}

export interface DatagramOptions {
  readonly host: string
  /**
   * Handles one query.
   * @returns The response, or undefined to send none.
   */
  readonly reply: (message: Buffer, address: string) => Buffer | undefined
  /** Lists this host's addresses. It is used when `host` is a wildcard. */
  readonly addresses?: () => readonly string[]
}

function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** Returns the addresses to bind, expanding a wildcard host. `::` includes the IPv4 addresses. */
function addressesOf({ addresses, host }: DatagramOptions): readonly string[] {
  if (!isWildcard(host)) return [host]
  if (addresses !== undefined) return addresses()
  return Object.entries(networkInterfaces()).flatMap(([name, found = []]) =>
    found
      .filter(({ family }) => host === '::' || family === 'IPv4')
      .map(({ address }) => (address.startsWith('fe80:') ? `${address}%${name}` : address)),
  )
}

async function bind(address: string, port: number): Promise<Socket> {
  const socket = isIPv6(address)
    ? createSocket({ type: 'udp6', ipv6Only: true })
    : createSocket('udp4')
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject)
      socket.bind({ port, address, exclusive: true }, resolve)
    })
  } catch (error) {
    socket.close()
    throw error
  }
  // Ignore later socket errors, which are caused by responses to clients that have gone away.
  return socket.removeAllListeners('error').on('error', () => {})
}

async function closed(sockets: Iterable<Socket>): Promise<void> {
  await Promise.all([...sockets].map((socket) => new Promise<void>((end) => socket.close(end))))
}
