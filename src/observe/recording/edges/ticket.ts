/**
 * The member of `tracestate` with which the caller of an HTTP request says who it is. Addresses
 * cannot join the two ends of a request, because balancers and proxies stand between them.
 *
 *     mpreg-edge=NODE.EDGE.SEQUENCE.SENT.PARENT.PROOF
 *
 * A ticket has no names. The callee learns them from the node that has issued it, together with the
 * secret that checks the proof. https://www.w3.org/TR/trace-context/#tracestate-header
 */
import { hash } from 'node:crypto'
import { hash64 } from '../../../core/base/index.ts'

/**
 * Who has written the `traceparent` beside a ticket. If MPREG has, it either names a span that a
 * collector gets, or is made up and carries only the trace id.
 */
export type ParentSource = 'application' | 'span' | 'made_up'

interface TicketFields {
  /** Stands for the node that has issued the ticket. */
  readonly node: string
  /** That node's number for the calling work and its dependency. */
  readonly edge: number
  /** It counts the requests of the edge, from 1. */
  readonly sequence: number
  /** When the request was written, by the caller's monotonic clock. */
  readonly sentMs: number
  readonly parent: ParentSource
}

export interface Ticket extends TicketFields, SignedTicket {}

export interface SignedTicket {
  /** The text that the proof covers. */
  readonly signed: string
  /** It has 16 hexadecimal digits, and is also the id of the request's step at its caller. */
  readonly proof: string
}

const KEY = 'mpreg-edge='
const MEMBER =
  /(?:^|,)[ \t]*mpreg-edge=(([\da-z]{1,14})\.([\da-z]{1,14})\.([\da-z]{1,14})\.([\da-z]{1,14})\.([asm]))\.([\da-f]{16})[ \t]*(?=,|$)/
const PARENTS: Readonly<Record<string, ParentSource>> = {
  a: 'application',
  s: 'span',
  m: 'made_up',
}
const TICKS_PER_MS = 10
const RADIX = 36
const DIGIT_0 = 48
const LETTER_A = 97

/** Returns the start of all tickets of an edge. Its large number is slow to print. */
export function ticketStart(node: string, edge: number): string {
  return `${node}.${edge.toString(RADIX)}.`
}

export function issueTicket(
  start: string,
  { parent, sentMs, sequence }: Omit<TicketFields, 'edge' | 'node'>,
  secret: string,
): SignedTicket {
  const sent = Math.round(sentMs * TICKS_PER_MS).toString(RADIX)
  const signed = `${start}${sequence.toString(RADIX)}.${sent}.${parent[0]}`
  return { signed, proof: proofOf(signed, secret) }
}

export function isIssuedWith({ proof, signed }: Ticket, secret: string): boolean {
  return proof === proofOf(signed, secret)
}

/** The specification puts a new member first. */
export function withTicket(
  tracestate: string | undefined,
  { proof, signed }: SignedTicket,
): string {
  const member = `${KEY}${signed}.${proof}`
  return tracestate ? `${member},${tracestate}` : member
}

/** Undoes {@link withTicket}. */
export function withoutTicket(tracestate: string): string | undefined {
  const found = MEMBER.exec(tracestate)
  if (found === null) return tracestate
  const rest = tracestate.slice(found.index + found[0].length)
  return (found.index === 0 ? rest.slice(1) : tracestate.slice(0, found.index) + rest) || undefined
}

export function ticketIn(tracestate: unknown): Ticket | undefined {
  const found = typeof tracestate === 'string' ? MEMBER.exec(tracestate) : null
  if (found === null) return undefined
  const signed = found[1] as string
  return {
    node: found[2] as string,
    edge: numberOf(found[3] as string),
    sequence: numberOf(found[4] as string),
    sentMs: numberOf(found[5] as string) / TICKS_PER_MS,
    parent: PARENTS[found[6] as string] as ParentSource,
    signed,
    proof: found[7] as string,
  }
}

/** `Number.parseInt` takes several times as long with this radix. */
function numberOf(digits: string): number {
  let value = 0
  for (let at = 0; at < digits.length; at++) {
    const code = digits.charCodeAt(at)
    value = value * RADIX + (code - (code < LETTER_A ? DIGIT_0 : LETTER_A - 10))
  }
  return value
}

/** Returns what stands for a node in its tickets. */
export function ticketNameOf(nodeId: string): string {
  const [high, low] = hash64(nodeId)
  return (high * 2 ** 16 + (low >>> 16)).toString(RADIX)
}

/** The digest is cut short, so it cannot be extended, and one hash does the work of an HMAC. */
function proofOf(signed: string, secret: string): string {
  return hash('sha256', secret + signed, 'hex').slice(0, 16)
}
