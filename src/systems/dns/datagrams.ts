/**
 * The UDP side of the gateway: a socket for each address that it answers from.
 *
 * An answer must come from the address that was asked (RFC 2181, 4.1), and a socket that listens on
 * all addresses leaves the choice to the kernel. So a wildcard host stands for the addresses of
 * this machine, and `refresh` follows those that come and go.
 */
import { createSocket, type Socket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'

/** A free port is looked for anew if another program has it at one of the addresses. */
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
   * @param port 0: any that is free at all addresses.
   * @throws Error if it is taken (by way of the promise)
   */
  static async open(port: number, options: DatagramOptions): Promise<Datagrams> {
    for (let attempt = 1; ; attempt++) {
      const sockets = new Map<string, Socket>()
      let bound = port
      try {
        for (const address of addressesOf(options)) {
          const socket = await bind(address, bound).catch((error: NodeJS.ErrnoException) => {
            // While a machine starts, it lists IPv6 addresses that it can not use yet. They are
            // tried with the next refresh.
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

  /** Answers at addresses that are new, and leaves those that have gone. */
  async refresh(): Promise<void> {
    if (!isWildcard(this.#options.host)) return
    const present = new Set(addressesOf(this.#options))
    const gone = [...this.#sockets].filter(([address]) => !present.has(address))
    for (const [address] of gone) this.#sockets.delete(address)
    await closed(gone.map(([, socket]) => socket))
    for (const address of present) {
      if (this.#sockets.has(address)) continue
      // Taken by another program, or gone again: it is tried with the next refresh.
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
      // A client that is gone is none of the gateway's business.
      if (answer !== undefined) socket.send(answer, port, address, () => {})
    })
  }
}

export interface DatagramOptions {
  readonly host: string
  /** @returns the answer; undefined: none */
  readonly reply: (message: Buffer, address: string) => Buffer | undefined
  /** Of this machine, where `host` is a wildcard. */
  readonly addresses?: () => readonly string[]
}

function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** Of a wildcard, those that it stands for: `::` includes IPv4. */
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
  // Answers to clients that are gone come back as errors.
  return socket.removeAllListeners('error').on('error', () => {})
}

async function closed(sockets: Iterable<Socket>): Promise<void> {
  await Promise.all([...sockets].map((socket) => new Promise<void>((end) => socket.close(end))))
}
