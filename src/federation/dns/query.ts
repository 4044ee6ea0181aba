/** Sends the query of the DNS client over UDP or TCP, and decodes the answer. */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { connect, isIPv6 } from 'node:net'
import {
  type Answer,
  type DecodedPacket,
  decode,
  encode,
  type OptAnswer,
  type Packet,
  type RecordType,
  streamEncode,
} from 'dns-packet'
import { ownSocket } from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { DnsClientError } from './errors.ts'

export interface DnsClientOptions {
  readonly host: string
  readonly port: number
  readonly useTcp?: boolean | undefined
  /** The query timeout. Defaults to 2,000 ms. */
  readonly timeoutMs?: number | undefined
}

export interface DnsResult {
  readonly qname: string
  readonly qtype: string
  /** The response code, such as `NOERROR` or `NXDOMAIN`. */
  readonly rcode: string
  readonly answers: readonly {
    readonly name: string
    readonly rtype: string
    readonly ttl: number
    readonly rdata: string
  }[]
}

const TYPES = ['A', 'AAAA', 'SRV', 'TXT', 'SOA', 'NS', 'CNAME', 'MX', 'PTR', 'ANY'] as const
const TIMEOUT_MS = 2_000
const RECURSION_DESIRED = 0x0100
/** The EDNS option that advertises the UDP payload size that this client accepts (RFC 6891). */
const EDNS_OPTION: OptAnswer = {
  type: 'OPT',
  name: '.',
  udpPayloadSize: 1_232,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
}

export async function sendQuery(
  name: string,
  type: string,
  { host, port, timeoutMs = TIMEOUT_MS, useTcp = false }: DnsClientOptions,
): Promise<DnsResult> {
  const wanted = TYPES.find((known) => known === type.toUpperCase())
  if (wanted === undefined)
    throw new InvalidOptionError(
      `Unsupported qtype: ${type.toUpperCase()}; there are ${TYPES.join(', ')}`,
    )
  // The id must be unpredictable, because anyone who can guess it can forge the response.
  const id = randomInt(0x10000)
  const question: Packet = {
    type: 'query',
    id,
    flags: RECURSION_DESIRED,
    questions: [{ name, type: wanted as RecordType }],
    additionals: [EDNS_OPTION],
  }
  async function ask(isDatagram: boolean): Promise<DecodedPacket> {
    const server = `${host}:${port} (${isDatagram ? 'UDP' : 'TCP'})`
    const send = isDatagram ? overUdp : overTcp
    const bytes = isDatagram ? encode(question) : streamEncode(question)
    const message = await send(bytes, host, port, timeoutMs).catch((cause: Error) => {
      throw new DnsClientError(`${server} does not answer: ${cause.message}`, { cause })
    })
    const decoded = decode(message)
    if (decoded.id !== id) throw new DnsClientError(`${server} answered another question`)
    return decoded
  }
  const first = await ask(!useTcp)
  // A truncated response must not be used, so the query is repeated over TCP (RFC 2181, 9).
  const { answers = [], ...rest } = first.flag_tc && !useTcp ? await ask(false) : first
  return {
    qname: name,
    qtype: wanted,
    rcode: (rest as { readonly rcode?: string }).rcode ?? 'NOERROR',
    answers: answers.map((answer) => ({
      name: answer.name,
      rtype: answer.type,
      ttl: 'ttl' in answer ? (answer.ttl ?? 0) : 0,
      rdata: dataText(answer),
    })),
  }
}

function overUdp(question: Buffer, host: string, port: number, timeoutMs: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4')
    const timer = setTimeout(
      () => done(new Error(`no answer arrived within ${timeoutMs} ms`)),
      timeoutMs,
    )
    function done(outcome: Buffer | Error): void {
      clearTimeout(timer)
      socket.close()
      if (outcome instanceof Error) reject(outcome)
      else resolve(outcome)
    }
    socket.once('message', done).once('error', done)
    // Connect the socket, so that a port with no server fails immediately.
    socket.connect(port, host, (error?: Error) => {
      if (error === undefined) socket.send(question)
      else done(error)
    })
  })
}

function overTcp(question: Buffer, host: string, port: number, timeoutMs: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0)
    const socket = ownSocket(() => connect({ host, port, timeout: timeoutMs }))
    socket.once('connect', () => socket.write(question))
    socket.on('data', (data: Buffer) => {
      received = Buffer.concat([received, data])
      if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) return
      socket.destroy()
      resolve(received.subarray(2, 2 + received.readUInt16BE(0)))
    })
    socket.once('timeout', () =>
      socket.destroy(new Error(`no answer arrived within ${timeoutMs} ms`)),
    )
    socket.once('error', reject)
    socket.once('close', () => reject(new Error('the connection ended without an answer')))
  })
}

/** Formats a record's data in zone file syntax. */
function dataText(answer: Answer): string {
  switch (answer.type) {
    case 'SRV':
      return `${answer.data.priority ?? 0} ${answer.data.weight ?? 0} ${answer.data.port} ${rooted(answer.data.target)}`
    case 'TXT':
      return [answer.data]
        .flat()
        .map((part) => JSON.stringify(String(part)))
        .join(' ')
    case 'SOA': {
      const { expire, minimum, mname, refresh, retry, rname, serial } = answer.data
      const numbers = [serial, refresh, retry, expire, minimum].map((one) => one ?? 0)
      return `${rooted(mname)} ${rooted(rname)} ${numbers.join(' ')}`
    }
    default:
      return 'data' in answer && typeof answer.data === 'string'
        ? answer.data
        : JSON.stringify('data' in answer ? answer.data : null)
  }
}

function rooted(name: string): string {
  return name.endsWith('.') ? name : `${name}.`
}
