/** A TCP proxy between local ports that can stall, delay, cut and limit connections. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export interface TcpProxyOptions {
  /** The delay in each direction. Data still arrives complete and in order. */
  readonly delayMs?: number
  /** Further connections are reset while this many are open. */
  readonly connectionsMax?: number
}

interface Pair {
  readonly near: Socket
  readonly far: Socket
  isForgotten: boolean
  /** What is held back while only this connection is stalled. */
  held?: (() => void)[] | undefined
}

interface Trap {
  readonly text: string
  spring(release: () => void): void
}

export class TcpProxy implements AsyncDisposable {
  /** The highest number of connections that were open at one time. */
  peak = 0
  readonly #targets: readonly URL[]
  readonly #options: TcpProxyOptions
  readonly #server = createServer({ allowHalfOpen: true }, (near) => this.#accept(near))
  readonly #pairs = new Set<Pair>()
  /** What the proxy has held back, in its order. It is undefined unless the proxy is stalled. */
  #held: (() => void)[] | undefined
  readonly #traps = new Set<Trap>()
  #isCut = false
  #accepted = 0

  /** @param target A URL with a port. Several URLs get new connections in turn. */
  static async start(
    target: string | readonly string[],
    options: TcpProxyOptions = {},
  ): Promise<TcpProxy> {
    const proxy = new TcpProxy([target].flat(), options)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  private constructor(targets: readonly string[], options: TcpProxyOptions) {
    this.#targets = targets.map((target) => new URL(target))
    this.#options = options
  }

  /** The URL of the first target, with the port of the proxy. */
  get url(): string {
    const url = new URL(this.#targets[0] as URL)
    url.port = String((this.#server.address() as AddressInfo).port)
    return url.href.replace(/\/$/, '')
  }

  /** Passes nothing on until {@link restore}, and loses nothing, like a server that is paused. */
  stall(): void {
    this.#held ??= []
  }

  /**
   * Stalls the next connection on which a client sends this text, beginning with those bytes. The
   * other connections go on, so a request can arrive after its own repetition.
   * @returns The function that ends this stall. The bytes arrive even if their sender has gone.
   */
  stallNext(text = ''): Promise<() => void> {
    return new Promise((spring) => this.#traps.add({ text, spring }))
  }

  /** Resets all connections, and also each new one until {@link restore}. */
  cut(): void {
    this.#isCut = true
    for (const { far, near } of this.#pairs) {
      near.resetAndDestroy()
      far.destroy()
    }
  }

  /**
   * Drops the data of the open connections from now on, like a firewall that has lost its state.
   * Both ends believe that they are still connected. New connections work.
   */
  forget(): void {
    for (const pair of this.#pairs) pair.isForgotten = true
  }

  /** Ends a stall or a cut. */
  restore(): void {
    const held = this.#held ?? []
    this.#held = undefined
    this.#isCut = false
    for (const pass of held) pass()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cut()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #accept(near: Socket): void {
    const { connectionsMax = Number.POSITIVE_INFINITY } = this.#options
    near.on('error', () => {})
    if (this.#isCut || this.#pairs.size >= connectionsMax) {
      near.resetAndDestroy()
      return
    }
    const { hostname: host, port } = this.#targets[this.#accepted++ % this.#targets.length] as URL
    const far = connect({ host, port: Number(port), allowHalfOpen: true }).on('error', () => {})
    const pair = { near, far, isForgotten: false }
    this.peak = Math.max(this.peak, this.#pairs.add(pair).size)
    near.on('data', (bytes: Buffer) => this.#springTrap(pair, bytes))
    this.#forward(pair, near, far)
    this.#forward(pair, far, near)
  }

  #springTrap(pair: Pair, bytes: Buffer): void {
    if (pair.held !== undefined) return
    const trap = this.#traps.values().find(({ text }) => bytes.includes(text))
    if (trap === undefined) return
    this.#traps.delete(trap)
    const held: (() => void)[] = []
    pair.held = held
    trap.spring(() => {
      pair.held = undefined
      for (const act of held.splice(0)) this.#pass(pair, act)
    })
  }

  #forward(pair: Pair, from: Socket, to: Socket): void {
    from.setNoDelay()
    from.on('data', (bytes) => this.#pass(pair, () => to.write(bytes)))
    from.on('end', () => this.#pass(pair, () => to.end()))
    from.on('close', () => {
      this.#pass(pair, () => to.destroySoon())
      if (to.destroyed) this.#pairs.delete(pair)
    })
  }

  #pass(pair: Pair, act: () => void): void {
    if (pair.isForgotten) return
    if (pair.held !== undefined) return void pair.held.push(act)
    const { delayMs = 0 } = this.#options
    const pass = delayMs === 0 ? act : () => void setTimeout(act, delayMs)
    if (this.#held === undefined) pass()
    else this.#held.push(pass)
  }
}
