/** Parses DNS queries, and assembles responses from records that are already encoded. */
import { decode } from 'dns-packet'

export interface DnsQuestion {
  readonly id: number
  /** The name as it appears in the query, without the trailing dot. */
  readonly name: string
  readonly type: string
  /** Whether the client requested recursion, which this server never performs. */
  readonly isRecursive: boolean
  /** The raw bytes of the first question, which the response repeats. */
  readonly bytes: Buffer
  /**
   * The UDP payload size that the client accepts according to its EDNS option, or undefined if it
   * sent none.
   */
  readonly udpBytesMax: number | undefined
  /** The EDNS version, or 0 if the query has no EDNS option. */
  readonly ednsVersion: number
  /** Whether the opcode is a standard query, which is the only one supported. */
  readonly isQuery: boolean
  /** Whether the query class is IN or ANY. */
  readonly isInternet: boolean
  /** The opcode bits, which the response repeats (RFC 1035, 4.1.1). */
  readonly operation: number
}

export interface Answered {
  readonly code: ResponseCode
  readonly answers: readonly Buffer[]
  /** The authority records. Unlike the answers, each contains its own name. */
  readonly authority: readonly Buffer[]
  /**
   * Whether the response sets the "recursion available" flag. Defaults to true, as on Python nodes.
   */
  readonly offersRecursion?: boolean
}

export const RESPONSE_CODES = {
  NOERROR: 0,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
} as const
export type ResponseCode = keyof typeof RESPONSE_CODES

const HEADER_BYTES = 12
const RESPONSE = 0x8000
const OPERATION = 0x7800
const AUTHORITATIVE = 0x0400
const TRUNCATED = 0x0200
const RECURSION_DESIRED = 0x0100
const RECURSION_AVAILABLE = 0x0080
/** A compression pointer to the question's name, used as the name of each answer record. */
const NAME_POINTER = Buffer.from([0xc0, HEADER_BYTES])
const PLAIN_UDP_BYTES = 512
/** The maximum UDP response size. Larger datagrams are fragmented in transit and get lost. */
const UDP_BYTES_MAX = 1_232
const OPTION_BYTES = 11
/** The smallest possible question: an empty name, a type and a class. */
const QUESTION_BYTES_MIN = 5
/** The smallest possible record: an empty name, a type, a class, a TTL and a data length. */
const RECORD_BYTES_MIN = 11

/**
 * Parses a message's first question. Returns undefined if there is none, or if the message is a
 * response.
 * @throws {Error} If the bytes are not a valid DNS message.
 */
export function readQuestion(message: Buffer): DnsQuestion | undefined {
  checkCounts(message)
  const { additionals = [], flags = 0, id = 0, questions = [], type } = decode(message)
  const [question] = questions
  if (question === undefined || type === 'response') return undefined
  const option = additionals.find((one) => one.type === 'OPT')
  return {
    id,
    name: question.name === '.' ? '' : question.name,
    type: question.type,
    isRecursive: (flags & RECURSION_DESIRED) !== 0,
    bytes: message.subarray(HEADER_BYTES, endOfQuestion(message)),
    udpBytesMax:
      option?.type === 'OPT'
        ? Math.min(UDP_BYTES_MAX, Math.max(PLAIN_UDP_BYTES, option.udpPayloadSize))
        : undefined,
    ednsVersion: option?.type === 'OPT' ? option.ednsVersion : 0,
    isQuery: (flags & OPERATION) === 0,
    isInternet: question.class === undefined || ['IN', 'ANY'].includes(question.class),
    operation: flags & OPERATION,
  }
}

/**
 * Checks the header's record counts before decoding. The decoder allocates as many entries as the
 * header claims, so a few bytes could otherwise cost half a megabyte.
 * @throws {RangeError} If the header claims more records than the message can hold.
 */
function checkCounts(message: Buffer): void {
  if (message.length < HEADER_BYTES)
    throw new RangeError(`a message has at least ${HEADER_BYTES} bytes, not ${message.length}`)
  const records = message.readUInt16BE(6) + message.readUInt16BE(8) + message.readUInt16BE(10)
  const least =
    HEADER_BYTES + message.readUInt16BE(4) * QUESTION_BYTES_MIN + records * RECORD_BYTES_MIN
  if (least > message.length)
    throw new RangeError(
      `the header promises ${least} bytes or more, and the message has ${message.length}`,
    )
}

/**
 * Returns the offset just past the first question.
 * @throws {RangeError} If the name uses a compression pointer, since there is no earlier name to
 *   point to.
 */
function endOfQuestion(message: Buffer): number {
  let at = HEADER_BYTES
  for (let length = message[at] ?? 0; length !== 0; length = message[at] ?? 0) {
    if (length > 63) throw new RangeError('the name of the question is compressed')
    at += length + 1
  }
  return at + 5
}

/**
 * Encodes the response to a question.
 * @param isDatagram Whether the response must fit into one UDP datagram.
 * @param first The index of the answer to send first. The others follow in rotation.
 */
export function writeAnswer(
  question: DnsQuestion,
  { answers, authority, code, offersRecursion = true }: Answered,
  isDatagram: boolean,
  first = 0,
): Buffer {
  const { bytes, id, isRecursive, operation, udpBytesMax } = question
  const optionBytes = udpBytesMax === undefined ? 0 : OPTION_BYTES
  const room =
    (isDatagram ? (udpBytesMax ?? PLAIN_UDP_BYTES) : 0xffff) -
    HEADER_BYTES -
    bytes.length -
    optionBytes
  const parts: Buffer[] = []
  let used = 0
  let answersSent = 0
  for (; answersSent < answers.length; answersSent++) {
    const record = answers[(first + answersSent) % answers.length] as Buffer
    // The two-byte pointer replaces the record's one-byte empty name.
    if (used + record.length + 1 > room) break
    used += record.length + 1
    parts.push(NAME_POINTER, record.subarray(1))
  }
  const isCut = answersSent < answers.length
  const authorityBytes = authority.reduce((sum, { length }) => sum + length, 0)
  const hasAuthority = !isCut && used + authorityBytes <= room
  if (hasAuthority) parts.push(...authority)
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt16BE(id, 0)
  header.writeUInt16BE(
    RESPONSE |
      operation |
      (code === 'NOERROR' || code === 'NXDOMAIN' ? AUTHORITATIVE : 0) |
      (offersRecursion ? RECURSION_AVAILABLE : 0) |
      (isRecursive ? RECURSION_DESIRED : 0) |
      (isCut ? TRUNCATED : 0) |
      (RESPONSE_CODES[code] & 0xf),
    2,
  )
  header.writeUInt16BE(1, 4)
  header.writeUInt16BE(answersSent, 6)
  header.writeUInt16BE(hasAuthority ? authority.length : 0, 8)
  header.writeUInt16BE(optionBytes === 0 ? 0 : 1, 10)
  if (optionBytes === 0) return Buffer.concat([header, bytes, ...parts])
  return Buffer.concat([header, bytes, ...parts, code === 'BADVERS' ? BADVERS_OPTION : OPTION])
}

/**
 * The EDNS option that advertises this server's UDP payload size: root name, type 41, size, no
 * flags and no options.
 */
const OPTION = Buffer.from([0, 0, 41, UDP_BYTES_MAX >> 8, UDP_BYTES_MAX & 0xff, 0, 0, 0, 0, 0, 0])
/** The upper bits of the BADVERS code go into the EDNS option (RFC 6891, 6.1.3). */
const BADVERS_OPTION = Buffer.from(OPTION)
BADVERS_OPTION[5] = RESPONSE_CODES.BADVERS >> 4
