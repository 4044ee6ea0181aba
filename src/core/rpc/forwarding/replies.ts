/** Builds the answers to the requests of other nodes, and routes them back. */

import { type Env, type LogScope, loggingFor } from '../../base/index.ts'
import {
  encodeCall,
  exceededLimit,
  type FabricHeaders,
  type FabricMessage,
  type FabricRpcResponse,
  fabricFrame,
  metadataOfHops,
  type OutboundFrame,
  RawJson,
  traceHopsIn,
} from '../../wire/index.ts'
import {
  type Answerable,
  answerMessage,
  ENVELOPE_BYTES,
  errorValue,
  type ForwardedOutcome,
  failure,
  glanceAt,
  pathText,
  type ResponseGlance,
} from './fabric-calls.ts'
import { type ForwarderCounts, type ForwarderParts, hopTo } from './forwarder-parts.ts'
import { originHeaders } from './headers.ts'
import { oversizedAnswer } from './oversized-calls.ts'
import { reportIn, roomId } from './remote-partial-results.ts'
import { traceKeyOfForwarded } from './trace-key-metadata.ts'

/** A link whose send buffer is full may refuse a longer answer, and still carry its failure. */
const LARGE_ANSWER_CHARACTERS = 40_000

export class Replies {
  readonly #env: Env
  readonly #log: LogScope
  readonly #parts: ForwarderParts
  readonly #counts: ForwarderCounts

  constructor(env: Env, parts: ForwarderParts, counts: ForwarderCounts) {
    this.#env = env
    this.#log = env.log.scope('fabric.router')
    this.#parts = parts
    this.#counts = counts
  }

  /** Answers a request with an error instead of running it. */
  refuse(
    headers: FabricHeaders,
    request: Answerable,
    error: Readonly<Record<string, unknown>>,
  ): void {
    this.#counts.requests_refused++
    if (this.#log.debugOn)
      loggingFor({ traceKey: traceKeyOfForwarded(headers.metadata, request.request_id) }, () =>
        this.#log.debug(
          `request ${request.request_id} refused ${pathText(headers)} ${JSON.stringify(error)}`,
        ),
      )
    this.reply(headers, request, failure(errorValue(error)))
  }

  /** @param headers The headers with which the request arrived. */
  reply(headers: FabricHeaders, request: Answerable, outcome: ForwardedOutcome): void {
    const { command, reply_to: replyTo } = request
    if (replyTo === '') return
    const hops = traceHopsIn(headers.metadata)
    const predecessor = headers.routing_path.at(-1)
    const bytesMax =
      predecessor === undefined
        ? Number.POSITIVE_INFINITY
        : this.#parts.links.frameBytesMax(predecessor)
    const { text } = outcome.error ?? outcome.result
    const besides = ENVELOPE_BYTES + 3 * (hops?.length ?? 0)
    const fits =
      text.length * 3 + besides < bytesMax || Buffer.byteLength(text) + besides < bytesMax
    // Report an oversized answer immediately. Otherwise the caller would wait until its deadline.
    let given =
      fits || predecessor === undefined
        ? outcome
        : failure(oversizedAnswer(this.#parts, command, Buffer.byteLength(text), predecessor))
    let answer = this.#answerTo(headers, request, given, hops)
    const { links } = this.#parts
    const isLarge = fits && text.length > LARGE_ANSWER_CHARACTERS
    if (isLarge && predecessor !== undefined && links.isConnected(predecessor)) {
      if (links.send(predecessor, fabricFrame(answer))) return
      if (links.isConnected(predecessor)) {
        const error = `the link to ${predecessor} has no room for an answer of about ${text.length} bytes; make fewer such calls at a time`
        given = failure(errorValue({ error, command, error_type: 'SendBufferFullError' }))
        answer = this.#answerTo(headers, request, given, hops)
      }
    }
    this.#sendMessage(answer, replyTo, predecessor)
  }

  /**
   * Builds the answer to a request that is refused before this node processes it. Returns undefined
   * if the message is not a request, or expects no answer.
   */
  refusalOf(message: FabricMessage, reason: string): OutboundFrame | undefined {
    const request = glanceAt(message, undefined)
    if (request?.kind !== 'rpc-request' || request.reply_to === '') return undefined
    this.#counts.requests_refused++
    const { clusterId, nodeId } = this.#parts.place
    const error = errorValue({
      error: 'fabric_forward_failed',
      command: request.command,
      target_cluster: clusterId,
      reason,
      refused_by: nodeId,
    })
    return fabricFrame(this.#answerTo(message.headers, request, failure(error)))
  }

  /**
   * Tells the node that runs a function how many of its partial results the caller has consumed.
   * The third argument is the response that brought those results.
   * @param taken The number consumed so far, or null if no more are wanted.
   * @param headers The headers of that response.
   */
  acknowledgeParts(
    requestId: string,
    taken: number | null,
    { responder, routing_path }: FabricRpcResponse,
    headers: FabricHeaders,
  ): void {
    const id = roomId(requestId)
    const path = routing_path.toReversed()
    const { place } = this.#parts
    const payload = encodeCall({
      kind: 'rpc-response',
      request_id: id,
      success: true,
      result: new RawJson(String(taken)),
      error: null,
      responder: place.nodeId,
      reply_to: responder,
      reply_cluster: headers.source_cluster,
      routing_path: path,
    })
    const own = originHeaders(place, id, { target_cluster: headers.source_cluster })
    this.#sendMessage(
      answerMessage(payload, id, own, this.#env.clock.wall()),
      responder,
      path.at(-2),
    )
  }

  /**
   * Relays an answer towards its caller. If it is too large for the next link, its call fails.
   * @param headers The headers with which the answer leaves this node.
   */
  relay(frame: OutboundFrame, id: string, headers: FabricHeaders, answer: ResponseGlance): void {
    const { links, place } = this.#parts
    const { reply_to, request_id: answerId, routing_path } = answer
    const predecessor = routing_path[routing_path.indexOf(place.nodeId) - 1]
    if (predecessor === undefined) return this.#sendBack(frame, id, headers.routing_path, reply_to)
    if (links.isConnected(predecessor) && links.send(predecessor, frame)) return
    if (exceededLimit(links.sizeLimit?.(predecessor), frame.text) === undefined)
      return this.#sendBack(frame, id, headers.routing_path, reply_to)
    const payload = encodeCall({
      kind: 'rpc-response',
      // A call whose partial results are lost has failed as a whole.
      request_id: reportIn(answerId)?.requestId ?? answerId,
      ...failure(
        oversizedAnswer(this.#parts, undefined, Buffer.byteLength(frame.text), predecessor),
      ),
      responder: place.nodeId,
      reply_to,
      reply_cluster: headers.target_cluster,
      routing_path,
    })
    const message = answerMessage(payload, answerId, headers, this.#env.clock.wall())
    this.#sendMessage(message, reply_to, predecessor)
  }

  /**
   * Sends an answer to the neighbour that the request came from or, failing that, to the requester
   * by any other route.
   * @param id The id of the message, for the log.
   * @param visited The nodes that the answer has already passed through.
   */
  #sendBack(
    frame: OutboundFrame,
    id: string,
    visited: readonly string[],
    replyTo: string,
    predecessor?: string,
  ): void {
    const { links, routes } = this.#parts
    const isPredecessorLinked = predecessor !== undefined && links.isConnected(predecessor)
    if (isPredecessorLinked && links.send(predecessor, frame)) return
    const hop = hopTo(this.#parts, replyTo, visited)
    if (hop !== undefined && links.send(hop, frame)) return
    void routes.connect(replyTo, 'rpc_response_reply_to').then((isConnected) => {
      if (isConnected && links.send(replyTo, frame)) return
      this.#counts.replies_undeliverable++
      if (this.#log.debugOn) this.#log.debug(`answer to ${replyTo} for ${id} has no way`)
    })
  }

  #sendMessage(message: FabricMessage, replyTo: string, predecessor: string | undefined): void {
    const { headers, message_id: id } = message
    this.#sendBack(fabricFrame(message), id, headers.routing_path, replyTo, predecessor)
  }

  /** @param hops The trace reports of the nodes on the path, if the request is traced. */
  #answerTo(
    headers: FabricHeaders,
    request: Answerable,
    outcome: ForwardedOutcome,
    hops?: string,
  ): FabricMessage {
    const { reply_to, request_id } = request
    const { place } = this.#parts
    const payload = encodeCall({
      kind: 'rpc-response',
      request_id,
      ...outcome,
      responder: place.nodeId,
      reply_to,
      reply_cluster: headers.source_cluster,
      routing_path: [...headers.routing_path, place.nodeId],
    })
    const own = originHeaders(place, request_id, {
      target_cluster: headers.source_cluster,
      metadata: hops === undefined ? undefined : metadataOfHops(hops),
    })
    return answerMessage(payload, request_id, own, this.#env.clock.wall())
  }
}
