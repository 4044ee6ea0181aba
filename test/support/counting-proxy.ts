/**
 * A proxy in front of a local PostgreSQL server that counts statements and connections, and can
 * delay the server's answers.
 *
 * A statement is one ReadyForQuery message of the server, because that is what a client waits for.
 * Several commands in one simple query therefore count once, and so does the login of a connection.
 * See "Frontend/Backend Protocol" in the manual of PostgreSQL.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** The entry in {@link CountingProxy.texts} for the login of a connection. */
export const LOGIN = '(login)'

/** The codes of SSLRequest and GSSENCRequest, which a client may send before its login. */
const ENCRYPTION_REQUESTS = [80_877_103, 80_877_104]

export interface CountingProxyOptions {
  /** The time that is added to each round trip. Node.js timers round it to whole milliseconds. */
  readonly roundTripMs?: number
}

export class CountingProxy implements AsyncDisposable {
  /** The SQL of each statement since the start or {@link reset}, in the order of the answers. */
  readonly texts: string[] = []
  /** The connections that were accepted since the start or {@link reset}. */
  connections = 0
  /** The most connections that were open at one time since the start or {@link reset}. */
  peakConnections = 0
  readonly #target: URL
  readonly #roundTripMs: number
  readonly #server = createServer({ noDelay: true }, (client) => this.#accept(client))
  readonly #clients = new Set<Socket>()

  /** @param databaseUrl A URL with a port. */
  static async start(
    databaseUrl: string,
    { roundTripMs = 0 }: CountingProxyOptions = {},
  ): Promise<CountingProxy> {
    const proxy = new CountingProxy(new URL(databaseUrl), roundTripMs)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  private constructor(target: URL, roundTripMs: number) {
    this.#target = target
    this.#roundTripMs = roundTripMs
  }

  /** The URL of the database, with the port of the proxy. */
  get url(): string {
    const url = new URL(this.#target)
    url.port = String((this.#server.address() as AddressInfo).port)
    return url.href
  }

  /** A statement is counted before its client gets the answer. */
  get statements(): number {
    return this.texts.length
  }

  get openConnections(): number {
    return this.#clients.size
  }

  reset(): void {
    this.texts.length = 0
    this.connections = 0
    this.peakConnections = this.#clients.size
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.destroy()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #accept(client: Socket): void {
    const { hostname: host, port } = this.#target
    const server = connect({ host, port: Number(port), noDelay: true })
    this.connections++
    this.peakConnections = Math.max(this.peakConnections, this.#clients.add(client).size)
    const requests = new MessageReader({ isStarting: true })
    const answers = new MessageReader({ isStarting: false })
    const pending = new PendingStatements()

    client.on('data', (bytes: Buffer) => {
      server.cork()
      for (const message of requests.read(bytes)) {
        if (requests.isStarting && ENCRYPTION_REQUESTS.includes(message.readInt32BE(4))) {
          // The proxy could not read an encrypted connection, so it declines.
          this.#delay(() => client.write('N'))
          continue
        }
        if (requests.isStarting) requests.isStarting = false
        else pending.note(message)
        server.write(message)
      }
      server.uncork()
    })
    server.on('data', (bytes: Buffer) => {
      for (const message of answers.read(bytes))
        if (typeOf(message) === 'Z') this.texts.push(pending.take())
      this.#delay(() => client.write(bytes))
    })
    client.on('close', () => {
      this.#clients.delete(client)
      server.destroySoon()
    })
    server.on('close', () => this.#delay(() => client.destroySoon()))
    for (const socket of [client, server]) socket.on('error', () => {})
  }

  #delay(act: () => void): void {
    if (this.#roundTripMs === 0) act()
    else setTimeout(act, this.#roundTripMs)
  }
}

/**
 * Splits one direction of a connection into messages. A message has one byte for its type, and then
 * a length that includes itself.
 */
class MessageReader {
  /** Up to and including its startup message, a client leaves out the type. */
  isStarting: boolean
  #unread: Buffer = Buffer.alloc(0)

  constructor({ isStarting }: { readonly isStarting: boolean }) {
    this.isStarting = isStarting
  }

  /** Yields the messages that these bytes complete. */
  *read(bytes: Buffer): Generator<Buffer> {
    this.#unread = Buffer.concat([this.#unread, bytes])
    for (;;) {
      const lengthAt = this.isStarting ? 0 : 1
      if (this.#unread.length < lengthAt + 4) return
      const end = lengthAt + this.#unread.readUInt32BE(lengthAt)
      if (this.#unread.length < end) return
      const message = this.#unread.subarray(0, end)
      this.#unread = this.#unread.subarray(end)
      yield message
    }
  }
}

/** The SQL of the statements that one connection has sent, until the server has answered them. */
class PendingStatements {
  readonly #texts = [LOGIN]
  readonly #prepared = new Map<string, string>()
  /** The commands of the extended protocol since its last Sync message. */
  readonly #bound: string[] = []

  note(message: Buffer): void {
    const type = typeOf(message)
    if (type === 'S') this.#texts.push(this.#bound.splice(0).join('; '))
    if (!'QPB'.includes(type)) return
    // Query has its SQL, Parse has a name and its SQL, and Bind has a portal and that name.
    const [first = '', second = ''] = message.toString('utf8', 5).split('\0', 2)
    if (type === 'Q') this.#texts.push(first)
    else if (type === 'P') this.#prepared.set(first, second)
    else this.#bound.push(this.#prepared.get(second) ?? second)
  }

  take(): string {
    return this.#texts.shift() ?? ''
  }
}

function typeOf(message: Buffer): string {
  return message.toString('latin1', 0, 1)
}
