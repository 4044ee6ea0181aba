/** Reads and writes the messages of calls between nodes. */
import { describeThrown, type TraceSpan } from '../../base/index.ts'
import {
  type BundledTrace,
  type BundleScan,
  type CallBundle,
  type CallScan,
  encodeBundle,
  encodeCall,
  encodeFabricMessage,
  encodeJson,
  type FabricHeaders,
  type FabricMessage,
  type FabricRpcCancel,
  type FabricRpcRequest,
  type FabricRpcResponse,
  type FabricScan,
  metadataOfHops,
  metadataOfTraces,
  NODE_QUESTIONS,
  OutboundFrame,
  type PayloadScan,
  RawJson,
  type ResponseBundle,
  type RpcErrorObject,
  responsesText,
  rpcPayloads,
  scanCallPayload,
  scanFabricPayload,
  scannedMember,
  scannedText,
  spliceFabricFrame,
  spliceFabricHeaders,
  splicePayload,
  traceContextIn,
  traceHopsIn,
  withTraceContext,
} from '../../wire/index.ts'
import { type HeaderPlace, originHeaders } from './headers.ts'

const TOPIC_RESPONSE = 'mpreg.rpc.response'
export const NO_CLUSTERS: readonly string[] = []
export const NO_TRACES: readonly BundledTrace[] = []
export const NO_METADATA = new RawJson('{}')

export type ForwardedOutcome = Pick<FabricRpcResponse, 'success' | 'result' | 'error'>

/** The members of a request that are needed to answer it. */
export type Answerable = Pick<FabricRpcRequest, 'command' | 'reply_to' | 'request_id'>

/** The members of a request that a node needs in order to relay it. */
export type RequestGlance = Answerable &
  Pick<
    FabricRpcRequest,
    'kind' | 'target_cluster' | 'target_node' | 'federation_path' | 'federation_remaining_hops'
  >
export type ResponseGlance = Pick<
  FabricRpcResponse,
  'kind' | 'request_id' | 'reply_to' | 'routing_path'
>
type CancelGlance = Pick<FabricRpcCancel, 'kind' | 'request_id' | 'target_node'>
/**
 * The scanned payload of a call. It is complete if the payload has the usual layout, and otherwise
 * holds only the members needed to relay it.
 */
export type Glance = RequestGlance | ResponseGlance | CancelGlance

/** The scan of a message's text, or undefined if the message did not arrive as text. */
export type FrameScan = CallScan | FabricScan | undefined

/**
 * The bytes reserved for everything in a response except its result, with an allowance for long
 * paths.
 */
export const ENVELOPE_BYTES = 4096
/** The maximum size of the arguments, or of the answer, of a call that is sent in a bundle. */
export const BUNDLED_CHARACTERS_MAX = 8 * 1024
const NULL = new RawJson('null')

/** Reads the routing members of a call. Returns undefined if the message is not part of a call. */
export function glanceAt(message: FabricMessage, scan: FrameScan): Glance | undefined {
  if (scan !== undefined) return 'call' in scan ? scan.call : glanceAtMembers(scan)
  const call = scanCallPayload(message.payload)
  if (call !== undefined) return call
  const members = scanFabricPayload(message.payload)
  return members && glanceAtMembers(members)
}

function glanceAtMembers(scan: PayloadScan): Glance | undefined {
  const text = (name: string) => scannedText(scan, name)
  const list = (name: string): readonly string[] => {
    try {
      const value: unknown = JSON.parse(scannedMember(scan, name) ?? '[]')
      return Array.isArray(value) ? value.filter((element) => typeof element === 'string') : []
    } catch {
      return []
    }
  }
  const kind = text('kind')
  const ids = { request_id: text('request_id') ?? '', reply_to: text('reply_to') ?? '' }
  const target_node = text('target_node')
  if (kind === 'rpc-response') return { kind, ...ids, routing_path: list('routing_path') }
  if (kind === 'rpc-cancel') return { kind, ...ids, target_node }
  if (kind !== 'rpc-request') return undefined
  const hops = Number.parseInt(scannedMember(scan, 'federation_remaining_hops') ?? '', 10)
  return {
    kind,
    ...ids,
    command: text('command') ?? '',
    target_cluster: text('target_cluster'),
    target_node,
    federation_path: list('federation_path'),
    federation_remaining_hops: Number.isNaN(hops) ? null : hops,
  }
}

/**
 * Fully decodes a request that has so far only been scanned for routing. Returns undefined if it is
 * invalid.
 * @param now The current time in Unix seconds.
 */
export function wholeRequest(
  glance: RequestGlance,
  message: FabricMessage,
  now: number,
): FabricRpcRequest | undefined {
  if ('args' in glance) return glance as FabricRpcRequest
  const payload = decoded(message, now)
  return payload?.kind === 'rpc-request' ? payload : undefined
}

/**
 * Fully decodes an answer that has so far only been scanned for routing, and checks that its result
 * or error is JSON. Returns undefined if it is invalid.
 * @param now The current time in Unix seconds.
 */
export function wholeResponse(
  glance: ResponseGlance,
  message: FabricMessage,
  now: number,
): FabricRpcResponse | undefined {
  if ('result' in glance) {
    const response = glance as FabricRpcResponse
    return isReadable(response) ? response : undefined
  }
  const payload = decoded(message, now)
  return payload?.kind === 'rpc-response' ? payload : undefined
}

function decoded(message: FabricMessage, now: number) {
  const result = rpcPayloads.decode(message.payload, now)
  return 'rejected' in result ? undefined : result.payload
}

/**
 * Returns whether the result and the error of an answer are valid JSON. They have not been
 * validated before this point.
 */
export function isReadable({
  error,
  result,
}: Pick<FabricRpcResponse, 'result' | 'error'>): boolean {
  return isJson(result) && (error === null || isJson(error))
}

function isJson({ text }: RawJson): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/**
 * Returns the payload of a request with its federation path and remaining hops updated. Everything
 * else is unchanged.
 */
export function crossing(
  glance: RequestGlance,
  message: FabricMessage,
  scan: FrameScan,
  federation_path: readonly string[],
  federation_remaining_hops: number,
): RawJson {
  if ('args' in glance)
    return encodeCall({
      ...(glance as FabricRpcRequest),
      federation_path,
      federation_remaining_hops,
    })
  const members =
    (scan as FabricScan | undefined) ?? (scanFabricPayload(message.payload) as PayloadScan)
  return splicePayload(
    members,
    new Map([
      ['federation_path', JSON.stringify(federation_path)],
      ['federation_remaining_hops', String(federation_remaining_hops)],
    ]),
  )
}

/**
 * Ends a span, and returns the headers with its trace context for the message that follows it: the
 * request to the next hop, or the answer.
 */
export function endedHeaders(headers: FabricHeaders, span: TraceSpan): FabricHeaders {
  span.end()
  return { ...headers, metadata: withTraceContext(headers.metadata, span.context) }
}

/** The nodes and clusters that a message came by, under the names of its headers, for the log. */
export function pathText({ federation_path, routing_path }: FabricHeaders): string {
  return `routing_path=${routing_path.join('>')} federation_path=${federation_path.join('>')}`
}

/**
 * Whether a routine step of a call is logged. Nodes keep asking each other for their problems,
 * measurements and logs, and those calls would bury the ones that the operator is looking for.
 */
export function isWorthLogging(command: string): boolean {
  return !NODE_QUESTIONS.has(command)
}

export function failure(error: RawJson): ForwardedOutcome {
  return { success: false, result: NULL, error }
}

/**
 * Builds the frame that relays a message with new headers. If the message arrived as text, its
 * payload is copied instead of being encoded again.
 */
export function passedOn(
  message: FabricMessage,
  headers: FabricHeaders,
  scan: FrameScan,
): OutboundFrame {
  const value = { role: 'fabric-message', payload: { ...message, headers } } as const
  return new OutboundFrame(value, ({ payload }) => {
    if (scan === undefined) return encodeFabricMessage(payload)
    if (payload.payload === scan.message.payload) return spliceFabricHeaders(scan, headers)
    return 'call' in scan
      ? encodeFabricMessage(payload)
      : spliceFabricFrame(scan, headers, payload.payload)
  })
}

/**
 * Builds the message for a request that is sent in its own frame.
 * @param headers The headers to send. Only the trace context is kept from their metadata.
 * @param deadlineMs How much longer the sender will wait.
 * @param now The current time in Unix seconds.
 * @param more Additional JSON members for the metadata, each with a leading comma.
 */
export function messageOf(
  request: FabricRpcRequest,
  headers: FabricHeaders,
  deadlineMs: number,
  now: number,
  more = '',
): FabricMessage {
  const metadata = new RawJson(`{"deadline_ms":${deadlineMs}${more}}`)
  const context = traceContextIn(headers.metadata)
  return {
    message_id: request.request_id,
    topic: `mpreg.rpc.execute.${request.command}`,
    message_type: 'rpc',
    delivery: 'at_least_once',
    payload: encodeCall(request),
    headers: {
      ...headers,
      correlation_id: request.request_id,
      metadata: context === undefined ? metadata : withTraceContext(metadata, context),
    },
    timestamp: now,
  }
}

/**
 * Builds the message for an answer.
 * @param now The current time in Unix seconds.
 */
export function answerMessage(
  payload: RawJson,
  requestId: string,
  headers: FabricHeaders,
  now: number,
): FabricMessage {
  return {
    message_id: requestId,
    topic: TOPIC_RESPONSE,
    message_type: 'rpc',
    delivery: 'at_least_once',
    payload,
    headers,
    timestamp: now,
  }
}

/**
 * @param scan The scan of the bundle's text. If it is given, only the headers are encoded again.
 */
export function bundleFrame(bundle: CallBundle, scan: BundleScan | undefined): OutboundFrame {
  return new OutboundFrame({ role: 'fabric-bundle', payload: bundle } as const, ({ payload }) =>
    scan === undefined ? encodeBundle(payload) : spliceFabricHeaders(scan, payload.headers),
  )
}

/** An answer that is sent together with others to the same requester. */
export interface BundledAnswer {
  readonly request: Answerable
  readonly outcome: ForwardedOutcome
  /** The headers of the request, as they are after it was executed. */
  readonly headers: FabricHeaders
}

/**
 * Builds a bundle of answers for one requester.
 * @param headers The headers with which the requests arrived.
 */
export function responseBundle(
  place: HeaderPlace,
  headers: FabricHeaders,
  replyTo: string,
  items: readonly BundledAnswer[],
): ResponseBundle {
  const answers = items.map(({ outcome, request }) => ({
    request_id: request.request_id,
    success: outcome.success,
    result: outcome.result,
    error: outcome.error,
  }))
  const traces: BundledTrace[] = []
  items.forEach(({ headers: { metadata }, request: { command } }, call) => {
    const hops = traceHopsIn(metadata)
    if (hops !== undefined) traces.push({ call, command, metadata: metadataOfHops(hops) })
  })
  return {
    kind: 'rpc-responses',
    count: answers.length,
    headers: originHeaders(place, headers.correlation_id, {
      target_cluster: headers.source_cluster,
      ...(traces.length > 0 && { metadata: metadataOfTraces(traces) }),
    }),
    responder: place.nodeId,
    reply_to: replyTo,
    routing_path: [...headers.routing_path, place.nodeId],
    calls: responsesText(answers),
  }
}

export function errorValue(value: Readonly<Record<string, unknown>>): RawJson {
  return new RawJson(encodeJson(value))
}

/**
 * Builds the protocol's error value for a function that failed, plus the extra details that this
 * implementation provides.
 */
export function failureOf(
  command: string,
  error: unknown,
  object: RpcErrorObject | undefined,
): Readonly<Record<string, unknown>> {
  const { message: text, name: type } = describeThrown(error)
  const more =
    object === undefined
      ? {}
      : {
          code: object.code,
          message: object.message,
          details: object.details ?? null,
          ...(object.cause !== undefined && { cause: object.cause }),
          ...(object.isPlain && { isPlain: true }),
        }
  return { error: text, command, error_type: type, ...more }
}

/**
 * The metadata that a request's sender addresses to the node that runs it: the deadline and the
 * window for partial results.
 */
export interface Expectations {
  readonly deadline_ms?: unknown
  readonly parts_ahead?: unknown
}

/**
 * Parses the sender's expectations. Returns undefined if the metadata is not JSON, which has not
 * been checked before this point.
 */
export function expectationsIn({ metadata }: FabricHeaders): Expectations | undefined {
  try {
    return JSON.parse(metadata.text) as Expectations
  } catch {
    return undefined
  }
}

/** Returns how many more milliseconds the sender will wait. */
export function remainingIn({ deadline_ms: deadline }: Expectations): number {
  return typeof deadline === 'number' && deadline >= 0 ? deadline : Number.POSITIVE_INFINITY
}
