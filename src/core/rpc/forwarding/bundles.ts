/**
 * Handles bundles of calls between the nodes of a cluster. An intermediate node relays a bundle
 * whole. A bundle is unpacked at its destination, or where the next link does not support bundles.
 * The answers to requests that arrived together are collected and returned together.
 */

import type { Env, Tracer } from '../../base/index.ts'
import {
  BUNDLE_CALLS_MAX,
  type BundledRequest,
  type BundledResponse,
  type BundledTrace,
  type BundleScan,
  bundledRequests,
  bundledResponses,
  bundledTracesIn,
  type CallBundle,
  encodeCall,
  type FabricHeaders,
  type FabricMessage,
  type FabricRpcRequest,
  metadataOfHops,
  metadataOfTraces,
  type RawJson,
  type RequestBundle,
  type ResponseBundle,
  splitSentAt,
  traceContextIn,
  traceHopsIn,
  withTraceContext,
} from '../../wire/index.ts'
import { forwardSpan } from '../spans.ts'
import { type CallerNames, callerMemberIn, withCallerMember } from './caller-names.ts'
import {
  answerMessage,
  BUNDLED_CHARACTERS_MAX,
  type BundledAnswer,
  bundleFrame,
  type ForwardedOutcome,
  isReadable,
  messageOf,
  NO_CLUSTERS,
  NO_METADATA,
  NO_TRACES,
  type RequestGlance,
  type ResponseGlance,
  responseBundle,
} from './fabric-calls.ts'
import { type ForwarderCounts, type ForwarderParts, hopTo } from './forwarder-parts.ts'
import { nextHeaders } from './headers.ts'
import type { IncomingRequests } from './incoming-requests.ts'
import { originMemberIn, originTextIn, withOrigin } from './origin-metadata.ts'
import type { OutgoingCalls } from './outgoing-calls.ts'
import type { Replies } from './replies.ts'
import { traceKeysIn, traceKeysMember } from './trace-key-metadata.ts'
import { TurnGroups } from './turn-groups.ts'

/** Handles individual calls. The calls of a bundle are passed to it when the bundle is unpacked. */
interface CallReceiver {
  receiveRequest(from: string, message: FabricMessage, glance: RequestGlance, scan: undefined): void
  receiveResponse(message: FabricMessage, glance: ResponseGlance, scan: undefined): void
  route(message: FabricMessage, request: FabricRpcRequest): void
}

interface BundlesInit {
  readonly env: Env
  readonly forwarder: CallReceiver
  readonly callers: CallerNames
  readonly counts: ForwarderCounts
  readonly incoming: IncomingRequests
  readonly outgoing: OutgoingCalls
  readonly replies: Replies
}

/** The fields that all answers in one bundle share. */
interface SharedAnswerFields {
  readonly hop: string
  /** The headers of the bundle that brought the requests. */
  readonly headers: FabricHeaders
  readonly replyTo: string
}

export class Bundles {
  readonly #parts: ForwarderParts
  readonly #deps: BundlesInit
  /** Collects the answers to requests that arrived together. */
  readonly #answers: TurnGroups<SharedAnswerFields, BundledAnswer>

  constructor(parts: ForwarderParts, init: BundlesInit) {
    this.#parts = parts
    this.#deps = init
    this.#answers = new TurnGroups({
      isSame: (a, b) => a.headers === b.headers && a.replyTo === b.replyTo,
      send: (common, answers) => this.#sendAnswers(common, answers),
    })
  }

  /**
   * @param scan The scan of the message's text, or undefined if the message arrived as an object.
   */
  receive(from: string, received: CallBundle, scan?: BundleScan): void {
    const { callers, counts } = this.#deps
    const { clusterId, nodeId } = this.#parts.place
    const headers = callers.believed(from, received.headers)
    const bundle = headers === received.headers ? received : { ...received, headers }
    // Calls between clusters are authorised individually, so they are never bundled.
    const isOwn = headers.source_cluster === clusterId && headers.target_cluster === clusterId
    if (!isOwn || bundle.count > BUNDLE_CALLS_MAX) counts.malformed++
    else if (bundle.kind === 'rpc-responses') this.#receiveResponses(bundle, scan)
    else if (headers.routing_path.includes(nodeId)) counts.loops += bundle.count
    else this.#receiveRequests(from, bundle, scan)
  }

  #receiveRequests(from: string, bundle: RequestBundle, scan: BundleScan | undefined): void {
    const { counts, env, forwarder, incoming } = this.#deps
    const { headers, reply_to: replyTo, target_node: target } = bundle
    const isForThisNode = target === this.#parts.place.nodeId
    if (!isForThisNode && this.#relayRequests(bundle, scan)) return
    const requests = bundledRequests(bundle, scan)
    if (requests === undefined) {
      counts.malformed++
      return
    }
    const hop = headers.routing_path.at(-1) as string
    const answersTogether = this.#parts.links.has(hop, 'bundles/1')
    const common = { hop, headers, replyTo }
    const traces = bundledTracesIn(headers.metadata, bundle.count)
    const callerMember = callerMemberIn(headers.metadata)
    const members = callerMember + originMemberIn(headers.metadata)
    const traceKeys = traceKeysIn(headers.metadata, bundle.count)
    const [sentAt] = splitSentAt(headers.metadata.text)
    const untraced = { ...headers, metadata: metadataOfTraces(NO_TRACES, members) }
    for (let call = 0; call < requests.length; call++) {
      const one = requests[call] as BundledRequest
      const request = this.#unbundled(one, target, replyTo)
      const metadata = metadataOf(call, traces)
      const own =
        metadata === NO_METADATA
          ? untraced
          : {
              ...headers,
              metadata: withOrigin(
                withCallerMember(metadata, callerMember),
                originTextIn(headers.metadata),
              ),
            }
      if (isForThisNode) {
        if (incoming.isDuplicate(one.request_id)) continue
        const answer = (outcome: ForwardedOutcome, after: FabricHeaders): void =>
          this.#answer(answersTogether ? common : undefined, { request, outcome, headers: after })
        const timing = { remainingMs: one.deadline_ms, sentAt }
        if (incoming.run(from, own, request, timing, answer, undefined, traceKeys[call])) continue
      }
      const more = members + traceKeysMember(traceKeys.slice(call, call + 1))
      const message = messageOf(request, own, one.deadline_ms, env.clock.wall(), more)
      if (isForThisNode) forwarder.route(message, request)
      else forwarder.receiveRequest(from, message, request, undefined)
    }
  }

  #relayRequests(bundle: RequestBundle, scan: BundleScan | undefined): boolean {
    const { headers, target_node: target } = bundle
    if (!this.#parts.routes.isRoutingEnabled) return false
    const hop = hopTo(this.#parts, target, headers.routing_path)
    return (
      hop !== undefined &&
      this.#relay(hop, bundle, scan, (trace) => this.#forwarded(trace, headers, hop))
    )
  }

  /**
   * The members are listed one by one, because V8 is slow at a spread that follows another member.
   */
  #unbundled(request: BundledRequest, target_node: string, reply_to: string): FabricRpcRequest {
    return {
      kind: 'rpc-request',
      request_id: request.request_id,
      command: request.command,
      args: request.args,
      kwargs: request.kwargs,
      resources: request.resources,
      function_id: request.function_id,
      version_constraint: request.version_constraint,
      target_cluster: this.#parts.place.clusterId,
      target_node,
      reply_to,
      federation_path: NO_CLUSTERS,
      federation_remaining_hops: null,
    }
  }

  /**
   * @param common The shared fields of the response bundle, or undefined if the next hop towards
   *   the requester does not support bundles.
   */
  #answer(common: SharedAnswerFields | undefined, answer: BundledAnswer): void {
    const { headers, outcome, request } = answer
    const characters = (outcome.error ?? outcome.result).text.length
    if (common !== undefined && characters < BUNDLED_CHARACTERS_MAX)
      return this.#answers.add(common, answer, characters)
    // Earlier answers of this turn still wait for their bundle, and must not be overtaken.
    this.#answers.flush()
    this.#deps.replies.reply(headers, request, outcome)
  }

  #sendAnswers(
    { headers, hop, replyTo }: SharedAnswerFields,
    answers: readonly BundledAnswer[],
  ): void {
    const { links, place } = this.#parts
    const isSent =
      answers.length > 1 &&
      links.send(hop, bundleFrame(responseBundle(place, headers, replyTo, answers), undefined))
    if (isSent) return
    for (const answer of answers)
      this.#deps.replies.reply(answer.headers, answer.request, answer.outcome)
  }

  #receiveResponses(bundle: ResponseBundle, scan: BundleScan | undefined): void {
    const { counts, env, forwarder, outgoing } = this.#deps
    const { clusterId, nodeId } = this.#parts.place
    const { headers, reply_to: replyTo, responder, routing_path: path } = bundle
    if (replyTo !== nodeId) {
      const at = path.indexOf(nodeId)
      const hop = path[at - 1]
      if (hop !== undefined && this.#relay(hop, bundle, scan, (trace) => this.#returned(trace)))
        return
    }
    const responses = bundledResponses(bundle, scan)
    if (responses === undefined) {
      counts.malformed++
      return
    }
    const traces = bundledTracesIn(headers.metadata, bundle.count)
    for (let call = 0; call < responses.length; call++) {
      const one = responses[call] as BundledResponse
      const { request_id: requestId } = one
      const metadata = metadataOf(call, traces)
      const pending = outgoing.pending(requestId)
      if (pending !== undefined) {
        outgoing.answered(pending, isReadable(one) ? one : undefined, path, traceHopsIn(metadata))
        continue
      }
      const whole = {
        kind: 'rpc-response',
        ...one,
        responder,
        reply_to: replyTo,
        reply_cluster: clusterId,
        routing_path: path,
      } as const
      const own = { ...headers, metadata }
      const message = answerMessage(encodeCall(whole), requestId, own, env.clock.wall())
      forwarder.receiveResponse(message, whole, undefined)
    }
  }

  /**
   * Relays a bundle whole. Returns false if it cannot, for example because the next link does not
   * support bundles. Each call is then sent, and may fail, individually.
   * @param contextAfter Returns the metadata that a traced call has after this hop.
   */
  #relay(
    hop: string,
    bundle: CallBundle,
    scan: BundleScan | undefined,
    contextAfter: (trace: BundledTrace) => RawJson,
  ): boolean {
    const { links, observer, place } = this.#parts
    if (!links.isConnected(hop) || !links.has(hop, 'bundles/1')) return false
    let headers = nextHeaders(place, bundle.headers)
    if (typeof headers === 'string') return false
    const { metadata } = headers
    const traces =
      observer.tracer === undefined ? NO_TRACES : bundledTracesIn(metadata, bundle.count)
    if (traces.length > 0) {
      const passed = traces.map((trace) => ({ ...trace, metadata: contextAfter(trace) }))
      const keys = traceKeysMember(traceKeysIn(metadata, bundle.count))
      const members = callerMemberIn(metadata) + originMemberIn(metadata) + keys
      headers = { ...headers, metadata: metadataOfTraces(passed, members) }
    }
    if (!links.send(hop, bundleFrame({ ...bundle, headers }, scan))) return false
    this.#deps.counts.relayed += bundle.count
    return true
  }

  /** Returns the trace context that a traced request has after this hop. */
  #forwarded({ command, metadata }: BundledTrace, headers: FabricHeaders, hop: string): RawJson {
    const context = traceContextIn(metadata)
    const tracer = this.#parts.observer.tracer as Tracer
    const span = context && forwardSpan(tracer, context, command, headers, hop)
    if (span === undefined) return metadata
    span.end()
    return withTraceContext(metadata, span.context)
  }

  /** Returns the hop reports that a traced answer has after this hop. */
  #returned({ metadata }: BundledTrace): RawJson {
    const hops = traceHopsIn(metadata)
    const tracer = this.#parts.observer.tracer as Tracer
    return hops === undefined ? metadata : metadataOfHops(tracer.note(hops, 'return'))
  }
}

function metadataOf(call: number, traces: readonly BundledTrace[]): RawJson {
  return (
    (traces.length === 0 ? undefined : traces.find((trace) => trace.call === call)?.metadata) ??
    NO_METADATA
  )
}
