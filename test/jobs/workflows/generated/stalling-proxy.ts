/**
 * A TCP proxy that makes statements reach PostgreSQL after their repetition. It keeps the bytes of
 * a statement and resets the node's side of the connection, so that the node repeats it at once.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** Each stalled connection stays open at the server, which has only so many. */
const STALLS_MAX = 20

export class StallingProxy {
  readonly #target: URL
  readonly #server = createServer((near) => this.#accept(near))
  readonly #sockets = new Set<Socket>()
  #statements: RegExp | undefined
  #delayMs: () => number | undefined = () => undefined
  #stalls = 0

  static async start(target: string): Promise<StallingProxy> {
    const proxy = new StallingProxy(target)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  private constructor(target: string) {
    this.#target = new URL(target)
  }

  get url(): string {
    const url = new URL(this.#target)
    url.port = String((this.#server.address() as AddressInfo).port)
    return url.href
  }

  /** @param delayMs Returns the delay for a statement that matches, or undefined to pass it on. */
  stall(statements: RegExp, delayMs: () => number | undefined): void {
    this.#statements = statements
    this.#delayMs = delayMs
  }

  close(): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #accept(near: Socket): void {
    const far = connect(Number(this.#target.port), this.#target.hostname)
    const prepared = new Map<string, string>()
    let isStalled = false
    for (const socket of [near, far]) {
      this.#sockets.add(socket.setNoDelay())
      socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket))
    }
    far.on('data', (bytes) => isStalled || near.write(bytes)).on('close', () => near.end())
    near.on('close', () => isStalled || far.end())
    near.on('data', (bytes: Buffer) => {
      const matches = this.#statements?.test(withStatement(bytes, prepared))
      const delayMs = matches && this.#stalls < STALLS_MAX ? this.#delayMs() : undefined
      if (delayMs === undefined) return void far.write(bytes)
      this.#stalls++
      isStalled = true
      near.resetAndDestroy()
      setTimeout(() => far.end(bytes), delayMs).unref()
    })
  }
}

/** Returns the bytes as text, with the SQL of the prepared statement that they execute. */
function withStatement(bytes: Buffer, prepared: Map<string, string>): string {
  const text = bytes.toString('latin1')
  // After its type and length, Parse has a name and the SQL, and Bind has a portal and that name.
  const [first = '', second = ''] = text.slice(5).split('\0', 2)
  if (text.startsWith('P')) prepared.set(first, second)
  return text.startsWith('B') ? text + (prepared.get(second) ?? '') : text
}
