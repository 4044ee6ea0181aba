/** The gateway's sockets: UDP, and TCP connections that can each carry several queries. */
import { createServer, type Socket } from 'node:net'
import type { Access, Viewer } from '../../cluster/authorization/index.ts'
import { describeThrown, type Env, KeyedRateLimiter } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import type { Answers } from './answers.ts'
import { listenOnBoth } from './listen.ts'
import { type DnsQuestion, type ResponseCode, readQuestion, writeAnswer } from './message.ts'

export interface GatewayDeps {
  readonly env: Env
  readonly settings: Settings
  readonly answers: Answers
  /** Counts queries against discovery's rate limits. */
  readonly access: Access
  readonly viewer: Viewer
}

export type Gateway = Awaited<ReturnType<typeof openGateway>>

const IDLE_MS = 10_000
/** How often to check for addresses that were added to or removed from this host. */
const REFRESH_MS = 10_000
const CONNECTIONS_MAX = 1_000
const ADDRESSES_MAX = 10_000

/**
 * Opens the gateway's UDP and TCP ports.
 * @throws {DnsListenError} If a port cannot be opened.
 */
export async function openGateway(deps: GatewayDeps) {
  const { env, settings } = deps
  const { dnsListenHost, dnsTcpPort, dnsUdpPort } = settings
  const host = dnsListenHost ?? settings.host
  const responder = new Responder(deps)
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket.on('close', () => sockets.delete(socket)))
    serveConnection(socket, (message) =>
      responder.reply(message, socket.remoteAddress ?? '', 'tcp'),
    )
  })
  server.maxConnections = CONNECTIONS_MAX
  const datagrams = await listenOnBoth(
    server,
    { host, reply: (message, address) => responder.reply(message, address, 'udp') },
    { udp: dnsUdpPort ?? 0, tcp: dnsTcpPort ?? 0 },
  )
  const stopRefreshing = env.timers.every(REFRESH_MS, () => datagrams.refresh())
  return {
    udpPort: datagrams.port,
    tcpPort: (server.address() as { readonly port: number }).port,
    counts: responder.counts,
    async close(): Promise<void> {
      stopRefreshing()
      const closed = [datagrams.close(), new Promise((resolve) => server.close(resolve))]
      for (const socket of sockets) socket.destroy()
      await Promise.all(closed)
    },
  }
}

/** Answers and counts the queries from both transports. */
class Responder {
  readonly counts = {
    udp: 0,
    tcp: 0,
    /** The number of messages that could not be parsed. */
    malformed: 0,
    totalMs: 0,
    maxMs: 0,
    byCode: { NOERROR: 0, SERVFAIL: 0, NXDOMAIN: 0, NOTIMP: 0, REFUSED: 0, BADVERS: 0 },
    /** Time of the last query in Unix seconds, or null if there has been none. */
    lastQueryAt: null as number | null,
    lastError: null as string | null,
  }
  readonly #deps: GatewayDeps
  /** The rate limit per client address, or undefined if there is no limit. */
  readonly #limit: KeyedRateLimiter | undefined

  constructor(deps: GatewayDeps) {
    this.#deps = deps
    const { dnsClientQuestionsPerSecondMax: most } = deps.settings
    if (most === 0) return
    const limits = { ratePerSecond: most, burst: most, keysMax: ADDRESSES_MAX }
    this.#limit = new KeyedRateLimiter(deps.env.clock, limits)
  }

  /** Returns the response to a message, or undefined if none should be sent. */
  reply(message: Buffer, address: string, over: 'tcp' | 'udp'): Buffer | undefined {
    const { clock, log } = this.#deps.env
    const { counts } = this
    const startedMs = clock.monotonic()
    let question: DnsQuestion | undefined
    try {
      question = readQuestion(message)
      if (question === undefined) return undefined
      counts[over]++
      counts.lastQueryAt = clock.wall()
      const refusal = this.#refusal(question, address)
      if (refusal !== undefined) return this.#failed(question, refusal, over)
      const answer = this.#deps.answers.of(question)
      counts.byCode[answer.code]++
      return writeAnswer(question, answer, over === 'udp', answer.next())
    } catch (error) {
      const reason = describeThrown(error).message
      counts.lastError = reason
      const scope = log.scope('dns')
      if (scope.debugOn) scope.debug(`no answer name=${question?.name ?? '-'} reason=${reason}`)
      if (question !== undefined) return this.#failed(question, 'SERVFAIL', over)
      counts.malformed++
      return undefined
    } finally {
      const ms = clock.monotonic() - startedMs
      counts.totalMs += ms
      counts.maxMs = Math.max(counts.maxMs, ms)
    }
  }

  #failed(question: DnsQuestion, code: ResponseCode, over: 'tcp' | 'udp'): Buffer {
    this.counts.byCode[code]++
    return writeAnswer(question, { code, answers: [], authority: [] }, over === 'udp')
  }

  /** Returns the error code with which to refuse a query, or undefined if it can be answered. */
  #refusal(question: DnsQuestion, address: string): ResponseCode | undefined {
    if (!question.isQuery) return 'NOTIMP'
    // Only EDNS version 0 is supported (RFC 6891, 6.1.3).
    if (question.ednsVersion > 0) return 'BADVERS'
    if (!question.isInternet || this.#limit?.tryTake(address) === false) return 'REFUSED'
    const { access, viewer } = this.#deps
    try {
      access.admit('catalog_query', viewer, '', { identity: null, remote: address })
      return undefined
    } catch {
      return 'REFUSED'
    }
  }
}

/**
 * Answers the queries on a TCP connection in order. Reading pauses while the client is not
 * consuming its responses.
 */
function serveConnection(socket: Socket, reply: (message: Buffer) => Buffer | undefined): void {
  let rest = Buffer.alloc(0)

  function answerAll(): void {
    while (rest.length >= 2) {
      const length = rest.readUInt16BE(0)
      if (length === 0) return void socket.end()
      if (rest.length < length + 2) return
      const answer = reply(rest.subarray(2, length + 2))
      rest = rest.subarray(length + 2)
      if (answer === undefined) return void socket.destroy()
      const size = Buffer.allocUnsafe(2)
      size.writeUInt16BE(answer.length)
      if (socket.write(Buffer.concat([size, answer]))) continue
      socket.pause()
      socket.once('drain', () => {
        socket.resume()
        answerAll()
      })
      return
    }
  }

  socket.setTimeout(IDLE_MS, () => socket.destroy())
  socket.on('error', () => {})
  socket.on('data', (data: Buffer<ArrayBuffer>) => {
    rest = rest.length === 0 ? data : Buffer.concat([rest, data])
    if (!socket.isPaused()) answerAll()
  })
}
