/**
 * Messages of the DNS: what is read of a question, and how its answer is put together from records
 * that are encoded already.
 */
import { decode } from 'dns-packet'

export interface Question {
  readonly id: number
  /** As it was asked, without the last dot. */
  readonly name: string
  readonly type: string
  /** Asked to ask others, which this server never does. */
  readonly isRecursive: boolean
  /** The bytes of the first question, which the answer repeats. */
  readonly bytes: Buffer
  /** What the client takes over UDP, by its EDNS option; undefined: it has none. */
  readonly udpBytesMax: number | undefined
  /** Of the EDNS option; 0 without one. */
  readonly ednsVersion: number
  /** Anything but a query is not understood. */
  readonly isQuery: boolean
  /** Whether it is of the class of the internet, or of any. */
  readonly isInternet: boolean
  /** The bits of the operation, which the answer repeats (RFC 1035, 4.1.1). */
  readonly operation: number
}

export interface Answered {
  readonly code: ResponseCode
  readonly answers: readonly Buffer[]
  /** With a name of its own. */
  readonly authority: readonly Buffer[]
  /** False: nobody else is asked, and the answer says so. Default: as Python nodes answer. */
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
/** Where the name of the question is, for records that are about it. */
const NAME_POINTER = Buffer.from([0xc0, HEADER_BYTES])
const PLAIN_UDP_BYTES = 512
/** Larger datagrams are cut on the way, and those are lost. */
const UDP_BYTES_MAX = 1_232
const OPTION_BYTES = 11
/** An empty name, type and class. */
const QUESTION_BYTES_MIN = 5
/** The same, life and length. */
const RECORD_BYTES_MIN = 11

/**
 * The first question; undefined: there is none, or it is an answer.
 * @throws Error for what is no message of the DNS
 */
export function readQuestion(message: Buffer): Question | undefined {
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
 * The reader of messages makes room for as many entries as the header promises: a few bytes could
 * cost half a megabyte.
 * @throws RangeError for more than the message has room for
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

/** @throws RangeError for a name that points elsewhere: there is nothing before it */
function endOfQuestion(message: Buffer): number {
  let at = HEADER_BYTES
  for (let length = message[at] ?? 0; length !== 0; length = message[at] ?? 0) {
    if (length > 63) throw new RangeError('the name of the question is compressed')
    at += length + 1
  }
  return at + 5
}

/**
 * @param isDatagram it has to fit into one.
 * @param first of the answers, which are sent in turn
 */
export function writeAnswer(
  question: Question,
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
    // The pointer takes the place of one byte.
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

/** What this server takes over UDP: root name, type 41, size, no flags, no options. */
const OPTION = Buffer.from([0, 0, 41, UDP_BYTES_MAX >> 8, UDP_BYTES_MAX & 0xff, 0, 0, 0, 0, 0, 0])
/** The upper bits of its code stand in the option (RFC 6891, 6.1.3). */
const BADVERS_OPTION = Buffer.from(OPTION)
BADVERS_OPTION[5] = RESPONSE_CODES.BADVERS >> 4
