/**
 * The messages of calls between nodes: how they are read on their way, and how they are written.
 */
import { describeThrown, type TraceSpan } from '../../base/index.ts'
import { type HeaderPlace, originHeaders } from '../../fabric/index.ts'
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

const TOPIC_RESPONSE = 'mpreg.rpc.response'
export const NO_CLUSTERS: readonly string[] = []
export const NO_TRACES: readonly BundledTrace[] = []
export const NO_METADATA = new RawJson('{}')

export type Outcome = Pick<FabricRpcResponse, 'success' | 'result' | 'error'>

/** The members of a request that its answer needs. */
export type Answerable = Pick<FabricRpcRequest, 'command' | 'reply_to' | 'request_id'>

/** The members of a request that a hop needs. */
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
 * The payload of a call: all of it if it has the usual layout, else the members that a hop needs.
 */
export type Glance = RequestGlance | ResponseGlance | CancelGlance

/** The text a message came as, if it came as text. */
export type FrameScan = CallScan | FabricScan | undefined

/** Bytes of a response besides its result, with room for long paths. */
export const ENVELOPE_BYTES = 4096
/** Longest arguments, or longest answer, that may travel in a bundle, characters. */
export const BUNDLED_CHARACTERS_MAX = 8 * 1024
const NULL = new RawJson('null')

/** Undefined if the message is no call. */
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
 * Reads all of a request of which a hop has read a part; undefined when it is invalid.
 * @param now Unix seconds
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
 * Reads all of an answer of which a hop has read a part, and checks that its result or error is
 * JSON; undefined when it is invalid.
 * @param now Unix
 * seconds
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

/** Whether the result in an answer is JSON; nothing has checked it before. */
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

/** The payload of a request with a new record of the clusters it passed; everything else stays. */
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
 * Headers of the message that follows a piece of work: the request to the next hop, or the answer.
 * Ends the span of the work.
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
 * Whether a routine step of a call is logged. Nodes keep asking each other for their problems, and
 * those calls would bury the ones that the operator is looking for.
 */
export function isWorthLogging(command: string): boolean {
  return command !== 'node_problems'
}

export function failure(error: RawJson): Outcome {
  return { success: false, result: NULL, error }
}

/**
 * The message with other headers. If it came as text, its payload is copied and not printed anew.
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
 * The message of a request that is sent in a frame of its own.
 * @param headers their metadata must keep the trace context
 * @param deadlineMs the sender still waits
 * @param now Unix seconds
 * @param more members of the metadata, each with a comma before it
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
 * The message of an answer.
 * @param now Unix seconds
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

/** @param scan of the text of the bundle: with it, only the headers are printed anew */
export function bundleFrame(bundle: CallBundle, scan: BundleScan | undefined): OutboundFrame {
  return new OutboundFrame({ role: 'fabric-bundle', payload: bundle } as const, ({ payload }) =>
    scan === undefined ? encodeBundle(payload) : spliceFabricHeaders(scan, payload.headers),
  )
}

/** An answer that is sent together with others to the same requester. */
export interface BundledAnswer {
  readonly request: Answerable
  readonly outcome: Outcome
  /** The headers of its request, as they are after the work. */
  readonly headers: FabricHeaders
}

/**
 * Answers that go back together.
 * @param headers the requests came with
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
 * The protocol's error value for a function that failed, with the further details that this
 * implementation knows.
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
      : { code: object.code, message: object.message, details: object.details ?? null }
  return { error: text, command, error_type: type, ...more }
}

/** What the sender of a request expects of the node that runs it. */
export interface Expectations {
  readonly deadline_ms?: unknown
  readonly parts_ahead?: unknown
}

/** Undefined when the metadata are not JSON. Nothing has read them before. */
export function expectationsIn({ metadata }: FabricHeaders): Expectations | undefined {
  try {
    return JSON.parse(metadata.text) as Expectations
  } catch {
    return undefined
  }
}

/** Milliseconds that the sender still waits. */
export function remainingIn({ deadline_ms: deadline }: Expectations): number {
  return typeof deadline === 'number' && deadline >= 0 ? deadline : Number.POSITIVE_INFINITY
}
