/**
 * A bundle carries, in one frame, the calls that one node makes to another within a turn of the
 * event loop.
 *
 * The data common to the calls (path, sender and receiver) appears once at the start, and an
 * intermediate node reads only that. Everything after it belongs to the calls. A frame with this
 * prefix is read in exactly this layout or rejected, so nothing inside the calls can be mistaken
 * for a member of the frame. Bundles are used only within a cluster, and only between nodes that
 * announce `bundles/1`.
 *
 *     {"role":"fabric-bundle","payload":{"kind":"rpc-requests","count":2,"headers":{…},
 *       "target_node":"ws://b","calls":[{…},{…}]}}
 */

import { isPlainText, listText, quoted, RawJson } from '../codec/json.ts'
import { LayoutReader } from '../codec/layout-reader.ts'
import { encodeFabricHeaders, type FabricHeaders, type Span } from '../fabric/fabric.ts'
import {
  type Answered,
  type Asked,
  answeredText,
  askedText,
  readAnswered,
  readAsked,
  readHeaders,
} from './fabric-call.ts'
import type { Command } from './rpc.ts'

/**
 * The maximum number of calls in a bundle. It is a few times what real nodes send, and far below
 * what would block a node.
 */
export const BUNDLE_CALLS_MAX = 256

/** A bundle of requests from one node to another. */
export interface RequestBundle {
  readonly kind: 'rpc-requests'
  readonly count: number
  readonly headers: FabricHeaders
  readonly target_node: string
  /** The id of the requesting node. */
  readonly reply_to: string
  /** JSON array of {@link BundledRequest}. */
  readonly calls: RawJson
}

/** A bundle of one node's responses to requests that arrived together. */
export interface ResponseBundle {
  readonly kind: 'rpc-responses'
  readonly count: number
  readonly headers: FabricHeaders
  readonly responder: string
  readonly reply_to: string
  /** The path of the requests, with the responder at its end. */
  readonly routing_path: readonly string[]
  /** JSON array of {@link BundledResponse}. */
  readonly calls: RawJson
}

export type CallBundle = RequestBundle | ResponseBundle

export type BundledRequest = Asked & {
  /** How much longer the sender will wait for the response, in milliseconds. */
  readonly deadline_ms: number
}
export type BundledResponse = Answered

export interface BundleScan {
  readonly text: string
  readonly bundle: CallBundle
  readonly headers: Span
  /** The index in `text` at which the array of calls begins. */
  readonly callsAt: number
}

const END = '}}'

/**
 * Reads the envelope of a bundle, but not its calls. Returns undefined unless the frame has exactly
 * the layout that {@link encodeBundle} writes.
 */
export function scanBundle(text: string): BundleScan | undefined {
  const reader = new LayoutReader(text)
  const isRequests = reader.passes(
    '{"role":"fabric-bundle","payload":{"kind":"rpc-requests","count":',
  )
  if (!isRequests) reader.pass('{"role":"fabric-bundle","payload":{"kind":"rpc-responses","count":')
  const count = reader.wholeOrNull() ?? 0
  reader.pass(',"headers":')
  const start = reader.at
  const headers = readHeaders(reader)
  const end = reader.at
  const common = isRequests ? readRequests(reader) : readResponses(reader)
  reader.pass(',"calls":')
  if (reader.failed || !text.endsWith(END)) return undefined
  const callsAt = reader.at
  const calls = new RawJson(text.slice(callsAt, -END.length))
  return { text, bundle: { ...common, count, headers, calls }, headers: { start, end }, callsAt }
}

function readRequests(
  reader: LayoutReader,
): Pick<RequestBundle, 'kind' | 'target_node' | 'reply_to'> {
  reader.pass(',"target_node":"')
  const target_node = reader.text()
  reader.pass(',"reply_to":"')
  return { kind: 'rpc-requests', target_node, reply_to: reader.text() }
}

function readResponses(
  reader: LayoutReader,
): Pick<ResponseBundle, 'kind' | 'responder' | 'reply_to' | 'routing_path'> {
  reader.pass(',"responder":"')
  const responder = reader.text()
  reader.pass(',"reply_to":"')
  const reply_to = reader.text()
  reader.pass(',"routing_path":')
  return { kind: 'rpc-responses', responder, reply_to, routing_path: reader.texts() }
}

/**
 * Reads all requests of a bundle. Returns undefined if any of them is invalid.
 * @param scan The scan of the text in which the bundle arrived, if there is one.
 */
export function bundledRequests(
  bundle: RequestBundle,
  scan: BundleScan | undefined,
): readonly BundledRequest[] | undefined {
  return readCalls(bundle, scan, readBundledRequest)
}

/**
 * Reads all responses of a bundle, without validating their results and errors. Returns undefined
 * if any response is malformed.
 * @param scan The scan of the text in which the bundle arrived, if there is one.
 */
export function bundledResponses(
  bundle: ResponseBundle,
  scan: BundleScan | undefined,
): readonly BundledResponse[] | undefined {
  return readCalls(bundle, scan, readBundledResponse)
}

/**
 * Reads the calls from the full frame text if it is available, because reading characters from a
 * substring is slower.
 */
function readCalls<T>(
  { calls, count }: CallBundle,
  scan: BundleScan | undefined,
  read: (reader: LayoutReader) => T,
): readonly T[] | undefined {
  const reader = new LayoutReader(scan?.text ?? calls.text)
  reader.at = scan?.callsAt ?? 0
  const end = reader.at + calls.text.length
  const out: T[] = []
  reader.pass('[')
  do out.push(read(reader))
  while (!reader.failed && reader.passes(','))
  reader.pass(']')
  return reader.failed || reader.at !== end || out.length !== count ? undefined : out
}

function readBundledRequest(reader: LayoutReader): BundledRequest {
  reader.pass('{"request_id":"')
  const asked = readAsked(reader)
  reader.pass(',"deadline_ms":')
  const deadline_ms = reader.wholeOrNull() ?? 0
  reader.pass('}')
  // The members are copied one by one, because V8 is slow at a spread that is followed by another
  // member.
  const { args, command, function_id, kwargs, request_id, resources, version_constraint } = asked
  return {
    request_id,
    command,
    args,
    kwargs,
    resources,
    function_id,
    version_constraint,
    deadline_ms,
  }
}

function readBundledResponse(reader: LayoutReader): BundledResponse {
  reader.pass('{"request_id":"')
  const answered = readAnswered(reader)
  reader.pass('}')
  return answered
}

/**
 * Returns whether a request can be sent in a bundle. Requests that have names outside printable
 * ASCII, or very long deadlines, are sent on their own.
 * @param deadlineMs How much longer the sender will wait.
 */
export function isBundled(
  {
    fun,
    function_id,
    locs,
    version_constraint,
  }: Pick<Command, 'fun' | 'function_id' | 'locs' | 'version_constraint'>,
  deadlineMs: number,
): boolean {
  return (
    deadlineMs < DEADLINE_MS_END &&
    isPlainText(fun) &&
    (function_id === null || isPlainText(function_id)) &&
    (version_constraint === null || isPlainText(version_constraint)) &&
    locs.every(isPlainText)
  )
}

const DEADLINE_MS_END = 1e9

export function requestsText(requests: readonly BundledRequest[]): RawJson {
  return new RawJson(
    `[${requests.map((request) => `{${askedText(request)},"deadline_ms":${request.deadline_ms}}`).join()}]`,
  )
}

export function responsesText(responses: readonly BundledResponse[]): RawJson {
  return new RawJson(`[${responses.map((response) => `{${answeredText(response)}}`).join()}]`)
}

export function encodeBundle(bundle: CallBundle): string {
  const head = `{"role":"fabric-bundle","payload":{"kind":"${bundle.kind}","count":${bundle.count},"headers":${encodeFabricHeaders(bundle.headers)}`
  const common =
    bundle.kind === 'rpc-requests'
      ? `,"target_node":${quoted(bundle.target_node)}`
      : `,"responder":${quoted(bundle.responder)}`
  const path =
    bundle.kind === 'rpc-requests' ? '' : `,"routing_path":${listText(bundle.routing_path)}`
  return `${head}${common},"reply_to":${quoted(bundle.reply_to)}${path},"calls":${bundle.calls.text}}}`
}
