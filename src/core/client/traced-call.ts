/**
 * Traced calls, for which every node on the path sends a report, and the spans of a client that has
 * a tracer.
 */
import {
  type Clock,
  currentScope,
  depthOfSend,
  describeThrown,
  isNotExported,
  isThenable,
  NOT_EXPORTED,
  type Random,
  TRACE_DEPTH_MAX,
  type TraceContext,
  type Tracer,
  type TraceSpan,
  traceIdIn,
  traceIdOf,
  type WorkScope,
  withDepth,
  withTraceId,
} from '../base/index.ts'
import { type RawJson, type RpcError, type TraceHop, traceContextOf } from '../wire/browser.ts'
import type { MessageHeaders } from './headers.ts'

/** The outcome of a call, and what each node did for it. */
export interface TracedCall {
  /** The result as unparsed JSON text, or undefined if the call failed. */
  readonly result: RawJson | undefined
  readonly error: RpcError | undefined
  /** The id under which trace collectors store the same call. */
  readonly traceId: string
  /**
   * The client's own report. It contains the node's report, which in turn contains the reports of
   * further nodes. Nodes that do not support tracing report nothing.
   */
  readonly trace: TraceHop
}

/** The decoded response to a traced call. */
export interface TracedOutcome {
  readonly result?: RawJson
  readonly error?: RpcError
  readonly hops: readonly TraceHop[]
}

/** Creates the context of a new trace that asks every node for its report. */
export function freshContext(random: Random): TraceContext & { readonly traceId: string } {
  const hex = (bytes: number) =>
    Array.from(random.bytes(bytes), (byte) => byte.toString(16).padStart(2, '0')).join('')
  const traceId = hex(16)
  return { traceId, traceparent: `00-${traceId}-${hex(8)}-01`, tracestate: undefined, hops: '[]' }
}

export async function tracedCall(
  clock: Clock,
  { fun, traceId, traceKey, url }: Readonly<Record<'fun' | 'traceId' | 'traceKey' | 'url', string>>,
  ask: () => Promise<TracedOutcome>,
): Promise<TracedCall> {
  const at = clock.wall()
  const startedMs = clock.monotonic()
  const { error, hops, result } = await ask()
  const trace: TraceHop = {
    node: 'client',
    event: 'call',
    subject: fun,
    at,
    took_ms: Math.round((clock.monotonic() - startedMs) * 1000) / 1000,
    error: error === undefined ? null : error.message,
    attributes: { 'mpreg.target_node': url },
    hops,
  }
  return { result, error: withTraceId(error, traceKey), traceId, trace }
}

/**
 * Starts a client span. Returns undefined if the client has no tracer or this call is not traced.
 */
export function clientSpan(
  tracer: Tracer | undefined,
  event: 'call' | 'request',
  subject?: string,
): TraceSpan | undefined {
  if (tracer === undefined || !tracer.begins()) return undefined
  const method = subject === undefined ? {} : { subject }
  const attributes = {
    'rpc.system.name': 'mpreg',
    ...(subject !== undefined && { 'rpc.method': subject }),
  }
  return tracer.start(undefined, { event, ...method, kind: 'client', attributes })
}

export function publishSpan(tracer: Tracer | undefined, topic: string): TraceSpan | undefined {
  if (tracer === undefined || !tracer.begins()) return undefined
  const attributes = messaging(topic, 'send', 'publish')
  return tracer.start(undefined, { event: 'publish', kind: 'producer', attributes })
}

/** @param ended If it is given, the span begins a new trace with a link to that one. */
export function sendSpan(
  tracer: Tracer | undefined,
  queue: string,
  ended?: TraceContext,
): TraceSpan | undefined {
  if (tracer === undefined || !tracer.begins()) return undefined
  const attributes = messaging(queue, 'send')
  const place = ended && { links: [ended], isDetached: true, isSequel: true }
  return tracer.start(undefined, {
    event: 'send',
    subject: queue,
    kind: 'producer',
    attributes,
    ...place,
  })
}

type Delivered = readonly { readonly headers: Readonly<Record<string, unknown>> }[]

/** Runs a handler in its {@link processSpan}. */
export function processTraced(
  tracer: Tracer,
  queue: string,
  messages: Delivered,
  handle: () => unknown,
): unknown {
  return runWithin(processSpan(tracer, queue, messages), handle)
}

/**
 * Starts a span that continues the trace of its message's sender. The span of a batch or of a
 * run's later generation starts a trace of its own, with links to those of the senders.
 */
export function processSpan(
  tracer: Tracer,
  queue: string,
  messages: Delivered,
  isSequel = false,
): TraceSpan | undefined {
  const senders = messages
    .filter(({ headers }) => !isNotExported(headers.tracestate))
    .map(({ headers }) => traceContextOf(headers))
    .filter((one) => !!one)
  if ((senders.length === 0 || isSequel) && !tracer.begins()) return undefined
  const isBatch = messages.length > 1
  const isLinked = isBatch || isSequel
  return tracer.start(isLinked ? undefined : senders[0], {
    event: 'process',
    subject: queue,
    kind: 'consumer',
    attributes: {
      ...messaging(queue, 'process'),
      ...(isBatch && { 'messaging.batch.message_count': messages.length }),
    },
    links: isLinked ? senders : [],
    isDetached: true,
    ...(isSequel && { isSequel }),
  })
}

/** Returns a subscriber that continues the traces of its messages' publishers. */
export function tracedReceiver<
  M extends { readonly topic: string; readonly headers: Readonly<Record<string, unknown>> },
>(tracer: Tracer, receive: (message: M) => unknown): (message: M) => unknown {
  return (message) => {
    const { headers } = message
    const publisher = isNotExported(headers.tracestate) ? undefined : traceContextOf(headers)
    const attributes = messaging(message.topic, 'process')
    const span =
      publisher && tracer.start(publisher, { event: 'process', kind: 'consumer', attributes })
    return runWithin(span, () => receive(message))
  }
}

function runWithin(span: TraceSpan | undefined, work: () => unknown): unknown {
  if (span === undefined) return work()
  let result: unknown
  try {
    result = span.within(work)
  } catch (error) {
    failWith(span, error)
    throw error
  } finally {
    if (!isThenable(result)) span.end()
  }
  return isThenable(result) ? endedWith(span, Promise.resolve(result)) : result
}

function failWith(span: TraceSpan, error: unknown): void {
  if (error instanceof Error) span.set({ 'error.type': error.name })
  span.fail(describeThrown(error).message)
}

/** The attributes follow the OpenTelemetry semantic conventions for messaging spans. */
function messaging(destination: string, type: 'send' | 'process', name: string = type) {
  return {
    'messaging.system': 'mpreg',
    'messaging.destination.name': destination,
    'messaging.operation.name': name,
    'messaging.operation.type': type,
  }
}

/**
 * Returns the message headers that carry the trace context, so that subscribers also learn which
 * trace a message belongs to.
 */
export function traceHeaders({ baggage, traceparent, tracestate }: TraceContext): MessageHeaders {
  return {
    traceparent,
    ...(tracestate !== undefined && { tracestate }),
    ...(baggage !== undefined && { baggage }),
  }
}

/**
 * Adds the trace id of the present work to the headers of a message whose sender has no span.
 * Without it, a message has its own id, and its kept trace is linked to its sender's.
 * @param depth The place of the message in its chain.
 */
export function withKeptTrace(
  given: MessageHeaders | undefined,
  depth = depthOfSend(currentScope()),
): MessageHeaders | undefined {
  const scope = currentScope()
  const traceKey = scope?.traceKey
  if (scope === undefined || traceKey === undefined) return given
  const own = withoutInheritedTrace(given, depth)
  if (depth > TRACE_DEPTH_MAX || own?.traceparent !== undefined) return own
  // The application's tracer needs the span that it has named, so only the depth changes.
  if (own !== given && !isNotExported(given?.tracestate))
    return { ...given, tracestate: withDepth(given?.tracestate, depth) }
  const kept = keptHeaders(scope, traceKey, depth)
  return own === undefined ? kept : { ...kept, ...own }
}

/** The headers that were made last. The messages of one piece of work share them. */
let lastKept: { readonly traceparent: string; readonly tracestate: string } | undefined
let lastKey: string | undefined
let lastDepth = 0
let lastFlags = ''

function keptHeaders(scope: WorkScope, traceKey: string, depth: number): MessageHeaders {
  // The flag says "sampled" by default, because a receiver's tracer would otherwise record nothing.
  const flags = scope.isUnsampled ? '00' : '01'
  if (lastKept && traceKey === lastKey && depth === lastDepth && flags === lastFlags)
    return lastKept
  const traceId = traceIdOf(traceKey)
  lastKept = {
    traceparent: `00-${traceId}-${traceId.slice(16)}-${flags}`,
    tracestate: depth === 1 ? NOT_EXPORTED : withDepth(NOT_EXPORTED, depth),
  }
  lastKey = traceKey
  lastDepth = depth
  lastFlags = flags
  return lastKept
}

/** Returns the headers as a trace context if {@link withKeptTrace} has just made them. */
export function keptContextIn(headers: object | undefined): TraceContext | undefined {
  if (lastKept === undefined || headers !== lastKept) return undefined
  return { traceparent: lastKept.traceparent, tracestate: lastKept.tracestate, hops: undefined }
}

/** A handler may pass on the headers of its message, which would keep that message's depth. */
export function withoutInheritedTrace(
  headers: MessageHeaders | undefined,
  depth: number,
): MessageHeaders | undefined {
  const given = depth > 1 ? traceIdIn(headers?.traceparent) : undefined
  if (given === undefined || given !== currentScope()?.traceKey) return headers
  const { traceparent: _, tracestate: __, ...others } = headers as MessageHeaders
  return others
}

/** Ends the span when the promise settles, and returns a promise with the same outcome. */
export function endedWith<T>(span: TraceSpan | undefined, promise: Promise<T>): Promise<T> {
  if (span === undefined) return promise
  return promise.then(
    (value) => {
      span.end()
      return value
    },
    (error: unknown) => {
      failWith(span, error)
      span.end()
      throw error
    },
  )
}
