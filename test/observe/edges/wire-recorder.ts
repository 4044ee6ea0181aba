/**
 * Records the bytes of the requests that reach it. It also plays every proxy, but answers all
 * requests and tunnels itself, so nothing leaves it.
 */
import { once } from 'node:events'
import { createSecureServer } from 'node:http2'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'

interface Identity {
  readonly cert: string
  readonly key: string
}

export class WireRecorder implements Disposable {
  /** The text of each request, in the order of arrival. */
  readonly requests: string[] = []
  readonly #sockets = new Set<Socket>()
  readonly #plain = createServer((socket) => this.#read(socket))
  readonly #secure: Server
  readonly #http2: Server

  constructor(identity: Identity) {
    this.#secure = createTlsServer(identity, (socket) => this.#read(socket))
    this.#http2 = createSecureServer(identity, ({ rawHeaders, url }, response) => {
      const lines = rawHeaders.map((text, at) => (at % 2 === 0 ? `\r\n${text}: ` : text))
      this.requests.push(`GET ${url} HTTP/2${lines.join('')}\r\n\r\n`)
      response.end()
    })
  }

  /** Resolves with the ports of HTTP, of HTTPS and of HTTP/2. */
  async listen(): Promise<number[]> {
    const servers = [this.#plain, this.#secure, this.#http2]
    for (const server of servers) server.on('connection', (socket) => this.#sockets.add(socket))
    await Promise.all(servers.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')))
    return servers.map((server) => (server.address() as AddressInfo).port)
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy()
    for (const server of [this.#plain, this.#secure, this.#http2]) server.close()
  }

  #read(socket: Socket): void {
    let text = ''
    const received = (chunk: Buffer): void => {
      text += chunk.toString('latin1')
      if (!isComplete(text)) return
      const [method, target = ''] = text.split(' ', 2)
      this.requests.push(text)
      text = ''
      if (method !== 'CONNECT') return void socket.write(answerTo(target))
      socket.write('HTTP/1.1 200 OK\r\n\r\n')
      if (!target.endsWith(':443')) return
      socket.off('data', received)
      this.#secure.emit('connection', socket)
    }
    socket.on('data', received).on('error', () => {})
  }
}

function isComplete(text: string): boolean {
  const end = text.indexOf('\r\n\r\n')
  if (end < 0) return false
  const head = text.slice(0, end)
  if (/transfer-encoding: chunked/i.test(head)) return text.endsWith('\r\n0\r\n\r\n')
  return text.length >= end + 4 + Number(/content-length: (\d+)/i.exec(head)?.[1] ?? 0)
}

function answerTo(target: string): string {
  const location = /\?to=(.*)/.exec(target)?.[1]
  const status = location ? `307 Moved\r\nlocation: ${decodeURIComponent(location)}` : '200 OK'
  return `HTTP/1.1 ${status}\r\ncontent-length: 0\r\n\r\n`
}
