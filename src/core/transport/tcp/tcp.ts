/**
 * The TCP transport (`tcp` and `tcps`), which uses the framing from framing.ts over a plain or TLS
 * socket.
 *
 * The transport answers pings itself, and delivers regular and streamed messages to the same
 * handler. It sends no periodic pings, because Python nodes do not answer them automatically. Idle
 * connections rely on the kernel's TCP keep-alive instead.
 */

import { connect, createServer, type Server, type Socket } from 'node:net'
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { type Cancel, hostForUrl, ownSocket } from '../../base/index.ts'
import {
  CLOSE_ABNORMAL,
  CLOSE_NORMAL,
  CLOSE_TIMEOUT_MS,
  CLOSE_TOO_BIG,
  CONNECTIONS_MAX,
  FIRST_MESSAGE_TIMEOUT_MS,
  HANDSHAKE_TIMEOUT_MS,
  HEARTBEAT_TIMEOUT_MS,
  STREAM_CHUNK_BYTES,
  TCP_KEEPALIVE_IDLE_MS,
} from '../constants.ts'
import type { TransportContext } from '../context.ts'
import { DialAttempt } from '../dial-attempt.ts'
import {
  CertificateError,
  dialTimeout,
  firstLine,
  StreamAbortedError,
  TransportConnectionError,
  TransportTimeoutError,
} from '../errors.ts'
import type { KeepAliveSubject } from '../keep-alive.ts'
import { AcceptedConnections, startListener } from '../listening.ts'
import { DEFAULT_ACCESS } from '../security/access.ts'
import { clientCertificateName, dialError, loadClientTls, loadServerTls } from '../security/tls.ts'
import {
  type ConnectionInit,
  NO_HEADERS,
  NO_IDENTITY,
  SocketConnection,
} from '../socket-connection.ts'
import { bytesOf, wholeOf } from '../stream-source.ts'
import type {
  Connection,
  DialOptions,
  Limits,
  Listener,
  ListenOptions,
  StreamSource,
} from '../transport.ts'
import type { DialTarget } from '../url.ts'
import { type FrameEvents, FrameParser, lengthFraming, PING_FRAME, PONG_FRAME } from './framing.ts'
import {
  encodePiece,
  encodeStream,
  STREAM_ABORT,
  STREAM_END,
  STREAM_START,
} from './stream-chunks.ts'

/**
 * The number of stream bytes that may be buffered in the socket before reading from the source
 * pauses.
 */
const STREAM_AHEAD_BYTES = 1024 * 1024

class TcpConnection extends SocketConnection implements FrameEvents, KeepAliveSubject {
  /**
   * These values only set how often a connection is checked for a stall while reading is paused, in
   * ms. TCP connections send no keep-alive pings.
   */
  readonly pingIntervalMs = 4_000
  readonly pongTimeoutMs = 4_000
  readonly #parser: FrameParser
  /**
   * The callbacks of unanswered pings, oldest first. Pongs are matched by order, because they do
   * not say which ping they answer.
   */
  #pings: (() => void)[] = []
  /** The most recent outgoing stream. The next stream waits for it to finish. */
  #stream: Promise<void> | undefined
  #closeTimer: Cancel | undefined
  #error: Error | undefined
  #hasEnded = false
  #hasReceived = false
  #closeCode: number | undefined

  constructor(context: TransportContext, socket: Socket, init: ConnectionInit) {
    super(context, socket, lengthFraming, init)
    const { messageBytesMax, receivedBytesMax = messageBytesMax, streamBytesMax } = init.limits
    const { toleratedBytes = 0 } = init.limits
    // A stream is one message in chunks, so the limit on a sender's messages also applies to its
    // streams.
    const streamMax =
      init.limits.receivedBytesMax === undefined
        ? streamBytesMax
        : Math.min(receivedBytesMax, streamBytesMax)
    this.#parser = new FrameParser(
      { messageBytesMax: receivedBytesMax, toleratedBytes, streamBytesMax: streamMax },
      this,
    )
    socket.on('data', (piece: Buffer) => this.#received(piece))
    socket.on('end', () => this.#socketEnded())
    socket.on('error', (error) => {
      this.#error = error
    })
    socket.on('close', () => this.#socketClosed())
  }

  receiveUpTo(bytesMax: number): void {
    this.#parser.limits = { messageBytesMax: bytesMax, streamBytesMax: this.limits.streamBytesMax }
  }

  async sendStream(source: StreamSource): Promise<void> {
    if (!this.isOpen) throw new TransportConnectionError('TCP not connected')
    const turn = (this.#stream ?? Promise.resolve()).then(() => this.#sendStream(source))
    const settled = turn.catch(() => {})
    this.#stream = settled
    try {
      await turn
    } finally {
      if (this.#stream === settled) this.#stream = undefined
    }
  }

  ping(): Promise<number> {
    if (!this.isOpen) return Promise.reject(new TransportConnectionError('TCP not connected'))
    const { clock, timers } = this.context.env
    const started = clock.monotonic()
    return new Promise((resolve, reject) => {
      const timeoutMs = HEARTBEAT_TIMEOUT_MS[this.kind]
      // This callback stays in the queue after a timeout, so that a late pong is matched with this
      // ping and not with the next one.
      const answered = () => {
        cancel()
        resolve(clock.monotonic() - started)
      }
      const cancel = timers.after(timeoutMs, () =>
        reject(
          this.isOpen
            ? new TransportTimeoutError(`TCP ping timeout: no pong within ${timeoutMs} ms`)
            : new TransportConnectionError('TCP connection closed'),
        ),
      )
      this.#pings.push(answered)
      this.writer.sendFrame(PING_FRAME)
    })
  }

  /**
   * Closes the connection if no message arrives within `timeoutMs`. A partly received message gets
   * more time for as long as its bytes keep arriving.
   */
  expectMessage(timeoutMs: number): void {
    if (timeoutMs === Number.POSITIVE_INFINITY) return
    const { socket } = this
    const { timers } = this.context.env
    let seenBytes = socket.bytesRead
    const cancel = timers.every(timeoutMs, () => {
      if (this.#hasReceived) return cancel()
      const before = seenBytes
      seenBytes = socket.bytesRead
      if (seenBytes !== before) return
      // Check again after one more timer. If this process was frozen, the message may be waiting in
      // the kernel, and it is read before that timer fires.
      timers.after(0, () => {
        if (this.#hasReceived || socket.bytesRead !== before) return
        this.discard(
          CLOSE_NORMAL,
          new TransportTimeoutError(`No message from ${this.remote} within ${timeoutMs} ms`),
        )
      })
    })
    socket.once('close', cancel)
  }

  message(data: Buffer): void {
    this.#hasReceived = true
    this.deliver(data, 0, data.length)
  }

  pingReceived(): void {
    this.#hasReceived = true
    if (this.isOpen) this.writer.sendFrame(PONG_FRAME)
  }

  pongReceived(): void {
    this.#pings.shift()?.()
  }

  streamAborted(): void {
    this.deliverMalformed(new StreamAbortedError())
  }

  sweep(nowMs: number): void {
    this.sweepStall(nowMs)
  }

  protected startClose(code: number): void {
    this.#parser.stop()
    this.socket.end()
    this.#closeCode = code
    this.#closeTimer = this.context.env.timers.after(CLOSE_TIMEOUT_MS, () => this.socket.destroy())
  }

  protected pauseReading(): void {
    this.socket.pause()
    this.context.keepAlive.add(this)
  }

  protected resumeReading(): void {
    this.socket.resume()
    this.context.keepAlive.delete(this)
  }

  #received(piece: Buffer): void {
    try {
      this.#parser.push(piece)
    } catch (error) {
      this.context.counters.oversized++
      this.handleQueued()
      this.discard(CLOSE_TOO_BIG, error as Error)
    }
  }

  #socketEnded(): void {
    this.#hasEnded = true
    if (!this.#parser.atBoundary && this.isOpen)
      this.fail(CLOSE_ABNORMAL, new TransportConnectionError('TCP connection closed'))
    else if (this.isOpen) this.closing()
    this.writer.flush()
  }

  #socketClosed(): void {
    this.#closeTimer?.()
    this.context.keepAlive.delete(this)
    if (this.#error !== undefined) {
      const error = new TransportConnectionError(
        `TCP connection closed: ${firstLine(this.#error)}`,
        { cause: this.#error },
      )
      this.closed(CLOSE_ABNORMAL, firstLine(error), error)
    } else if (this.#hasEnded || this.#closeCode !== undefined) {
      this.closed(this.#closeCode ?? CLOSE_NORMAL, '')
    } else {
      this.closed(CLOSE_ABNORMAL, '', new TransportConnectionError('TCP connection closed'))
    }
  }

  async #sendStream(source: StreamSource): Promise<void> {
    this.#assertConnected()
    this.writer.hold()
    try {
      const whole = wholeOf(source)
      if (whole !== undefined) {
        for (const bytes of encodeStream(whole, STREAM_CHUNK_BYTES)) await this.#write(bytes)
      } else {
        await this.#sendPieces(source as AsyncIterable<string | Uint8Array>)
      }
      this.context.counters.messagesSent++
    } finally {
      this.writer.release()
    }
  }

  async #sendPieces(source: AsyncIterable<string | Uint8Array>): Promise<void> {
    await this.#write(STREAM_START)
    try {
      for await (const piece of source) {
        for (const bytes of encodePiece(bytesOf(piece), STREAM_CHUNK_BYTES))
          await this.#write(bytes)
      }
    } catch (error) {
      if (this.isOpen) await this.#write(STREAM_ABORT)
      throw error
    }
    await this.#write(STREAM_END)
  }

  async #write(bytes: Buffer): Promise<void> {
    this.#assertConnected()
    this.context.counters.bytesSent += bytes.length
    const { socket } = this
    socket.write(bytes)
    if (socket.writableLength <= STREAM_AHEAD_BYTES) return
    await new Promise<void>((resolve) => {
      const done = () => {
        socket.off('drain', done)
        socket.off('close', done)
        resolve()
      }
      socket.on('drain', done)
      socket.on('close', done)
    })
  }

  #assertConnected(): void {
    if (!this.isOpen) throw new TransportConnectionError('TCP connection closed')
  }
}

const SOCKET_OPTIONS = {
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: TCP_KEEPALIVE_IDLE_MS,
} as const

export async function listenTcp(
  context: TransportContext,
  options: ListenOptions,
  accept: (connection: Connection) => void,
): Promise<Listener> {
  const { counters, log } = context
  const protocol = options.protocol === 'tcps' ? 'tcps' : 'tcp'
  const isSecure = protocol === 'tcps'
  const limits: Limits = { ...context.limits, ...options.limits }
  const access = options.access ?? DEFAULT_ACCESS
  const connectionsMax = options.connectionsMax ?? CONNECTIONS_MAX
  const connections = new AcceptedConnections()
  if (access.credentialsRequired === true && !(isSecure && options.tls?.verify === true)) {
    throw new CertificateError(
      `A ${protocol} listener cannot ask for tokens or keys, TCP has no headers: use tcps with verify and caFile (client certificates)`,
    )
  }
  const server: Server = isSecure
    ? createTlsServer({
        ...SOCKET_OPTIONS,
        handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
        ...(await loadServerTls(protocol, options.tls)),
      })
    : createServer(SOCKET_OPTIONS)

  server.on(isSecure ? 'secureConnection' : 'connection', (socket: Socket) => {
    const remoteAddress = socket.remoteAddress ?? ''
    const identity =
      connections.isClosing || connections.size >= connectionsMax
        ? { status: 503, reason: 'too many connections' }
        : access.check({
            remoteAddress,
            headers: NO_HEADERS,
            path: '/',
            clientCertificate: isSecure ? clientCertificateName(socket as TLSSocket) : undefined,
          })
    if ('status' in identity) {
      counters.refused++
      if (log.debugOn) log.debug(`Refused ${remoteAddress}: ${identity.reason}`)
      socket.on('error', ignore)
      socket.destroy()
      return
    }
    const connection = new TcpConnection(context, socket, {
      kind: options.kind ?? 'client',
      protocol,
      dialed: false,
      remote: `${hostForUrl(remoteAddress)}:${socket.remotePort}`,
      headers: NO_HEADERS,
      identity,
      limits,
      onClosed: connections.onClosed,
    })
    connection.expectMessage(options.firstMessageTimeoutMs ?? FIRST_MESSAGE_TIMEOUT_MS)
    connections.add(connection)
    counters.accepted++
    accept(connection)
    connection.holdUntilAttached()
  })

  return startListener(context, server, { ...options, protocol }, connections)
}

function ignore(): void {}

export async function dialTcp(
  context: TransportContext,
  { host, port, scheme }: DialTarget,
  options: DialOptions,
  onClosed: (connection: Connection) => void,
): Promise<Connection> {
  const { signal } = options
  signal?.throwIfAborted()
  const isSecure = scheme === 'tcps'
  const shown = `${scheme}://${hostForUrl(host)}:${port}`
  const socketOptions = { ...SOCKET_OPTIONS, host, port }
  const tlsOptions = isSecure ? await loadClientTls(host, options.tls) : undefined
  signal?.throwIfAborted()

  return new Promise((resolve, reject) => {
    const socket: Socket = ownSocket(() =>
      tlsOptions === undefined
        ? connect(socketOptions)
        : connectTls({ ...socketOptions, ...tlsOptions }),
    )
    context.env.background?.addSocket(socket)
    const connected = isSecure ? 'secureConnect' : 'connect'
    const onError = (error: Error): void => attempt.fail(dialError('TCP', shown, error))
    const onClose = (): void =>
      attempt.fail(
        new TransportConnectionError(
          `TCP connection failed: ${shown}: closed during the handshake`,
        ),
      )
    function stopListening(): void {
      socket.off(connected, onConnected)
      socket.off('error', onError)
      socket.off('close', onClose)
    }
    function onConnected(): void {
      if (!attempt.settle()) return
      stopListening()
      const connection = new TcpConnection(context, socket, {
        kind: options.kind ?? 'client',
        protocol: isSecure ? 'tcps' : 'tcp',
        dialed: true,
        remote: `${hostForUrl(host)}:${port}`,
        headers: NO_HEADERS,
        identity: NO_IDENTITY,
        limits: { ...context.limits, ...options.limits },
        onClosed,
      })
      connection.holdUntilAttached()
      resolve(connection)
    }

    const attempt = new DialAttempt(context, options, {
      discard() {
        stopListening()
        socket.on('error', ignore)
        socket.destroy()
      },
      timeoutError: () =>
        dialTimeout(`TCP connection timeout: ${shown}`, socket.remoteAddress !== undefined),
      reject,
    })
    socket.on(connected, onConnected)
    socket.on('error', onError)
    socket.on('close', onClose)
  })
}
