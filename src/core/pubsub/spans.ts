/**
 * The trace spans of publications: one where a message is published, one on each node that delivers
 * it, and one on each node that relays it.
 */
import {
  isNotExported,
  type SpanInit,
  type TraceContext,
  type Tracer,
  type TraceSpan,
} from '../base/index.ts'
import type { Message } from '../wire/index.ts'

const SYSTEM = { 'messaging.system': 'mpreg' } as const

/**
 * Starts the span for a message published on this node. Returns undefined if the message is not
 * traced.
 */
export function publicationSpan(tracer: Tracer, message: Message): TraceSpan | undefined {
  const trace = isNotExported(message.trace?.tracestate) ? undefined : message.trace
  if (trace === undefined && !tracer.begins()) return undefined
  return tracer.start(trace, {
    event: 'publish',
    kind: 'producer',
    attributes: { ...attributesOf(message, 'publish'), 'messaging.operation.type': 'send' },
  })
}

/** Starts the span for a message that came from another node and is relayed to others. */
export function relaySpan(
  tracer: Tracer,
  context: TraceContext,
  message: Message,
  from: string,
): TraceSpan | undefined {
  return tracer.start(context, {
    event: 'forward',
    kind: 'internal',
    attributes: { ...attributesOf(message, 'forward'), 'mpreg.previous_hop': from },
  })
}

/**
 * Delivers a traced message to the subscribers on this node.
 * @param start Creates the span, as a child of the span that brought the message here.
 */
export function deliverTraced(
  start: (init: SpanInit) => TraceSpan | undefined,
  deliver: () => number,
  message: Message,
): number {
  const span = start({
    event: 'deliver',
    kind: 'consumer',
    attributes: { ...attributesOf(message, 'deliver'), 'messaging.operation.type': 'process' },
  })
  const deliveries = span === undefined ? deliver() : span.within(deliver)
  // If there was no subscriber, leave the span open on purpose. A span that never ends is never
  // recorded.
  if (span === undefined || deliveries === 0) return deliveries
  span.set({ 'mpreg.deliveries': deliveries })
  span.end()
  return deliveries
}

function attributesOf({ messageId, publisher, topic }: Message, operation: string) {
  return {
    ...SYSTEM,
    'messaging.operation.name': operation,
    'messaging.destination.name': topic,
    'messaging.message.id': messageId,
    'messaging.client.id': publisher,
  }
}
