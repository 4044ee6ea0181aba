/**
 * Decides which `traceparent` and `tracestate` an outgoing request has. It is asked when the
 * request is written, so the application and its own tracer have had their turn.
 */
import { type TraceContext, traceIdOf, type WorkScope } from '../../../core/base/index.ts'
import type { RequestStep } from '../request-step.ts'
import type { OwnEdges } from './own-edges.ts'
import { type ParentSource, ticketIn, withoutTicket, withTicket } from './ticket.ts'

export interface TraceHeaders {
  readonly traceparent?: string | undefined
  readonly tracestate?: string | undefined
}

/** What is known about a request when it begins. */
export interface RequestOrigin {
  /** The name of its dependency. */
  readonly host: string
  readonly scope: WorkScope | undefined
  readonly caller: string | undefined
  readonly traceKey: string | undefined
  /** The span that a collector will know as the parent of the callee's, if there is one. */
  readonly context: TraceContext | undefined
  readonly step: RequestStep | undefined
}

/** The limits of `tracestate` in sections 3.3.1.2 and 3.3.1.5 of the specification. */
const MEMBERS_MAX = 32
const CHARACTERS_MAX = 512
const TICKET_CHARACTERS_MAX = 80

/**
 * Returns the headers that a request would have if no service had added any. A service that passes
 * its incoming headers on would otherwise hand those of its caller to the next host.
 */
export function applicationHeaders(
  given: TraceHeaders,
  scope: WorkScope | undefined,
): TraceHeaders {
  const { traceparent, tracestate } = given
  if (traceparent === undefined && tracestate === undefined) return given
  const ticket = ticketIn(tracestate)
  const isAdded =
    traceparent === scope?.addedTraceparent ||
    (ticket !== undefined && traceparent?.slice(36, 52) === ticket.proof)
  return {
    traceparent: isAdded ? undefined : traceparent,
    tracestate: tracestate && withoutTicket(tracestate),
  }
}

/**
 * Returns the headers of a request to a host inside the system.
 * @param own The headers of the application, which stay.
 */
export function insideHeaders(
  edges: OwnEdges,
  { caller, context, host, scope, step, traceKey }: RequestOrigin,
  own: TraceHeaders = {},
): TraceHeaders {
  const state = own.tracestate ?? (own.traceparent === undefined ? context?.tracestate : undefined)
  const others = state && withoutTicket(state)
  if (others !== undefined && !hasRoom(others)) return own
  const parent = sourceOf(own, context)
  const ticket = edges.issue(host, caller, parent)
  step?.setId(ticket.proof)
  // The flag says "sampled" by default, because a callee's tracer would otherwise record nothing.
  const traceparent =
    own.traceparent ??
    context?.traceparent ??
    `00-${traceIdOf(traceKey ?? ticket.proof)}-${ticket.proof}-${scope?.isUnsampled ? '00' : '01'}`
  return { traceparent, tracestate: withTicket(others, ticket) }
}

function sourceOf(own: TraceHeaders, context: TraceContext | undefined): ParentSource {
  if (own.traceparent !== undefined) return 'application'
  return context === undefined ? 'made_up' : 'span'
}

function hasRoom(tracestate: string): boolean {
  const isShort = tracestate.length + TICKET_CHARACTERS_MAX <= CHARACTERS_MAX
  return isShort && tracestate.split(',').length < MEMBERS_MAX
}
