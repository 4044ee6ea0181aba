/**
 * Handles calls between nodes. It sends a command to the node that runs it, runs commands for other
 * nodes, and relays those meant for third nodes.
 *
 * A call is executed at most once. It is retried on another node only if it cannot have been
 * executed: either it was never sent, or the answer says that the node has no such function. If its
 * link breaks or its node is declared dead, the caller's error says that the outcome is unknown. An
 * answer returns along the path of the request, which is recorded in its payload. An intermediate
 * hop changes only the headers.
 *
 * outgoing-calls.ts handles the calls that start here, incoming-requests.ts the calls that run
 * here, replies.ts the answers, and bundles.ts the calls that are sent together.
 */

import { type Env, type LogScope, loggingFor, type Tracer } from '../../base/index.ts'
import {
  type BundleScan,
  type CallBundle,
  type Command,
  commandOf,
  encodeCall,
  exceededLimit,
  type FabricHeaders,
  type FabricMessage,
  type FabricRpcCancel,
  type FabricRpcRequest,
  type FunctionEntry,
  metadataOfHops,
  type OutboundFrame,
  type PassedNode,
  type RawJson,
  traceContextIn,
  traceHopsIn,
} from '../../wire/index.ts'
import type { RunningCall } from '../call.ts'
import { selectorOf } from '../functions/selector.ts'
import { forwardSpan } from '../spans.ts'
import { Bundles } from './bundles.ts'
import { CallerNames, namesUser } from './caller-names.ts'
import type { RemoteFunction, RemoteOutcome } from './command-targets.ts'
import {
  type Answerable,
  crossing,
  type Expectations,
  endedHeaders,
  errorValue,
  expectationsIn,
  type FrameScan,
  failure,
  failureOf,
  glanceAt,
  isWorthLogging,
  passedOn,
  pathText,
  type RequestGlance,
  type ResponseGlance,
  remainingIn,
  wholeRequest,
  wholeResponse,
} from './fabric-calls.ts'
import { ForwarderCounts, type ForwarderParts, hopTo } from './forwarder-parts.ts'
import { type HeaderRefusal, mayLeaveCluster, nextHeaders } from './headers.ts'
import { IncomingRequests } from './incoming-requests.ts'
import { OutgoingCalls, type OutgoingCallsSnapshot } from './outgoing-calls.ts'
import { oversizedRequest } from './oversized-calls.ts'
import type { Plan } from './plan.ts'
import { reportIn } from './remote-partial-results.ts'
import { Replies } from './replies.ts'
import { traceKeyOfForwarded } from './trace-key-metadata.ts'

export interface ForwarderSnapshot extends OutgoingCallsSnapshot, Readonly<ForwarderCounts> {}

export class Forwarder {
  readonly #env: Env
  readonly #log: LogScope
  readonly #parts: ForwarderParts
  readonly #callers: CallerNames
  readonly #counts = new ForwarderCounts()
  readonly #outgoing: OutgoingCalls
  readonly #incoming: IncomingRequests
  readonly #replies: Replies
  readonly #bundles: Bundles

  constructor(env: Env, parts: ForwarderParts) {
    this.#env = env
    this.#log = env.log.scope('fabric.router')
    this.#parts = parts
    this.#callers = new CallerNames(parts.place.clusterId, parts.admission.callerTrust)
    this.#outgoing = new OutgoingCalls(env, parts, this.#callers)
    this.#replies = new Replies(env, parts, this.#counts)
    this.#incoming = new IncomingRequests(env, parts, this.#callers, this.#replies, this.#counts)
    this.#bundles = new Bundles(parts, {
      env,
      forwarder: this,
      callers: this.#callers,
      counts: this.#counts,
      incoming: this.#incoming,
      outgoing: this.#outgoing,
      replies: this.#replies,
    })
  }

  /**
   * Returns a handle for a function on another node.
   * @param isOnly Whether the call must run on this endpoint, without failover to another node.
   * @param passedOver The nodes that placement has ruled out, for the trace of the call.
   */
  functionAt(
    target: FunctionEntry,
    isOnly = false,
    passedOver?: readonly PassedNode[],
  ): RemoteFunction {
    return new RemoteEndpoint(this.#outgoing, target, isOnly, passedOver)
  }

  /** Sends the calls of this turn that wait for their bundle. */
  flushCalls(): void {
    this.#outgoing.flush()
  }

  /**
   * Receives a fabric message of type `rpc`.
   * @param scan The scan of the message's text, or undefined if the message arrived as an object.
   */
  receive(from: string, message: FabricMessage, scan?: FrameScan): void {
    const glance = glanceAt(message, scan)
    switch (glance?.kind) {
      case 'rpc-request':
        return this.receiveRequest(from, message, glance, scan)
      case 'rpc-response':
        return this.receiveResponse(message, glance, scan)
      case 'rpc-cancel':
        return this.#receiveCancel(message, glance, scan)
      default:
        this.#counts.malformed++
    }
  }

  /**
   * Receives a bundle of calls within this cluster.
   * @param scan The scan of the bundle's text, or undefined if the bundle arrived as an object.
   */
  receiveBundle(from: string, bundle: CallBundle, scan?: BundleScan): void {
    this.#bundles.receive(from, bundle, scan)
  }

  /**
   * Builds the answer to a request that is refused without being processed. Returns undefined if
   * the message is not a request, or expects no answer.
   */
  refusedCall(message: FabricMessage, reason: string): OutboundFrame | undefined {
    return this.#replies.refusalOf(message, reason)
  }

  /** Called when the last link to a node has closed. Whatever was in flight over it is lost. */
  linkLost(nodeId: string): void {
    this.#incoming.linkLost(nodeId)
    this.#outgoing.linkLost(nodeId)
  }

  /** Called when a node is declared dead. The calls that it was running are lost. */
  nodeLost(nodeId: string): void {
    this.#outgoing.nodeLost(nodeId)
  }

  snapshot(): ForwarderSnapshot {
    return { ...this.#outgoing.snapshot(), ...this.#counts }
  }

  close(): void {
    this.#outgoing.close()
  }

  /** Runs a request on this node, relays it, or refuses it. */
  receiveRequest(
    from: string,
    received: FabricMessage,
    glance: RequestGlance,
    scan: FrameScan,
  ): void {
    const { admission, place, routes } = this.#parts
    const headers = this.#callers.believed(from, received.headers)
    const message = headers === received.headers ? received : { ...received, headers }
    if (headers.routing_path.includes(place.nodeId)) {
      this.#counts.loops++
      return
    }
    if (this.#incoming.isDuplicate(glance.request_id || message.message_id)) return
    const { command, target_node: targetNode } = glance
    const refusal = admission.requestRefusal(headers.source_cluster, command)
    if (refusal !== undefined) {
      // Do not answer "not found", or the caller would try every other node that has the function.
      return this.#replies.refuse(headers, glance, {
        error: 'fabric_forward_failed',
        command,
        target_cluster: place.clusterId,
        reason: refusal,
        refused_by: place.nodeId,
      })
    }
    const isForThisNode =
      !this.#isForeign(glance.target_cluster) &&
      (targetNode === null || targetNode === place.nodeId)
    if (!isForThisNode) {
      if (!routes.isRoutingEnabled)
        return this.#replies.refuse(headers, glance, { error: 'fabric_routing_disabled', command })
      if (this.#relayUnparsed(message, glance, scan)) return
    }
    const request = wholeRequest(glance, message, this.#env.clock.wall())
    const expected = expectationsIn(headers)
    if (request === undefined || expected === undefined) this.#counts.malformed++
    else if (!isForThisNode || !this.#run(from, message, request, expected))
      this.route(message, request)
  }

  /** Settles a call that this node made, or relays the answer towards its caller. */
  receiveResponse(message: FabricMessage, glance: ResponseGlance, scan: FrameScan): void {
    const { observer, place } = this.#parts
    const { reply_to: replyTo, request_id: requestId, routing_path: path } = glance
    const call = this.#outgoing.pending(requestId)
    if (call !== undefined) {
      const whole = wholeResponse(glance, message, this.#env.clock.wall())
      if (whole === undefined) this.#counts.malformed++
      const hops = traceHopsIn(message.headers.metadata)
      return this.#outgoing.answered(call, whole, path, hops)
    }
    if (replyTo === place.nodeId || replyTo === '') {
      if (!this.#receivePartialResults(message, glance)) this.#counts.late_answers++
      return
    }
    const headers = nextHeaders(place, message.headers)
    if (typeof headers === 'string') return this.#countRefusal(headers)
    const hops = observer.tracer && traceHopsIn(headers.metadata)
    const passed =
      hops === undefined
        ? headers
        : {
            ...headers,
            metadata: metadataOfHops((observer.tracer as Tracer).note(hops, 'return')),
          }
    this.#counts.relayed++
    this.#replies.relay(passedOn(message, passed, scan), message.message_id, headers, glance)
  }

  /** Finds a node that has the request's function, and forwards the request to it. */
  route(message: FabricMessage, request: FabricRpcRequest): void {
    const { command, target_node: targetNode, target_cluster: targetCluster } = request
    const { headers } = message
    const { place, placements } = this.#parts
    let entry: FunctionEntry | undefined
    try {
      const visited = new Set([place.nodeId, ...headers.routing_path])
      entry = placements.next(selectorOf(commandOf(request)), visited)
    } catch (error) {
      return this.#replies.refuse(headers, request, failureOf(command, error, undefined))
    }
    const isBound = targetNode !== null && targetNode !== place.nodeId
    // A request that is addressed to a specific other node must not go to a different one.
    if (entry === undefined || (isBound && entry.node_id !== targetNode)) {
      const error = this.#isForeign(targetCluster)
        ? forwardFailed(command, targetCluster, 'no_fabric_path')
        : notFound(command)
      return this.#replies.refuse(headers, request, error)
    }
    const rewritten = { ...request, target_node: entry.node_id, target_cluster: entry.cluster_id }
    const encoded = { ...message, payload: encodeCall(rewritten) }
    if (entry.cluster_id !== place.clusterId)
      return this.#relayToCluster(entry.cluster_id, encoded, rewritten, undefined)
    const hop = hopTo(this.#parts, entry.node_id, headers.routing_path)
    if (hop === undefined) return this.#replies.refuse(headers, request, notFound(command))
    this.#relay(hop, encoded, rewritten, undefined)
  }

  #isForeign(cluster: string | null): boolean {
    return cluster !== null && cluster !== this.#parts.place.clusterId
  }

  /** Runs a request on this node. Returns false if another node must run it. */
  #run(
    from: string,
    { headers, timestamp }: FabricMessage,
    request: FabricRpcRequest,
    expected: Expectations,
  ): boolean {
    return this.#incoming.run(
      from,
      headers,
      request,
      { remainingMs: remainingIn(expected), sentAt: timestamp || undefined },
      (outcome, after) => this.#replies.reply(after, request, outcome),
      typeof expected.parts_ahead === 'number'
        ? this.#incoming.partialResults(headers, request, expected.parts_ahead)
        : undefined,
    )
  }

  /**
   * Relays a request that is addressed to another node, without parsing its arguments. Returns
   * false if a node that has the function must be looked up first.
   */
  #relayUnparsed(message: FabricMessage, glance: RequestGlance, scan: FrameScan): boolean {
    const { command, target_cluster: targetCluster, target_node: targetNode } = glance
    const { headers } = message
    if (targetNode === null || targetNode === this.#parts.place.nodeId) return false
    if (headers.routing_path.includes(targetNode)) {
      this.#counts.loops++
      const error = errorValue({ error: 'fabric_route_loop', command })
      this.#replies.reply(headers, glance, failure(error))
      return true
    }
    if (targetCluster !== null && this.#isForeign(targetCluster)) {
      this.#relayToCluster(targetCluster, message, glance, scan)
      return true
    }
    const hop = hopTo(this.#parts, targetNode, headers.routing_path)
    if (hop === undefined) return false
    this.#relay(hop, message, glance, scan)
    return true
  }

  /**
   * Relays a request to another cluster. In its payload, only the federation path and the remaining
   * hops are rewritten.
   */
  #relayToCluster(
    targetCluster: string,
    message: FabricMessage,
    glance: RequestGlance,
    scan: FrameScan,
  ): void {
    const { admission, links } = this.#parts
    const { command, target_node: targetNode } = glance
    const { headers } = message
    if (!admission.allowsCluster(targetCluster))
      return this.#replies.refuse(headers, glance, notFound(command))
    const plan = this.#planFor(targetCluster, headers, glance)
    const isNeighbour =
      targetNode !== null &&
      links.isConnected(targetNode) &&
      !headers.routing_path.includes(targetNode) &&
      mayLeaveCluster(this.#parts.place, headers)
    const hop = isNeighbour ? targetNode : plan.next_peer_url
    if (hop === null) {
      const error = forwardFailed(command, targetCluster, plan.reason)
      return this.#replies.refuse(headers, glance, error)
    }
    const payload = crossing(glance, message, scan, plan.federation_path, plan.remaining_hops)
    this.#relay(hop, { ...message, payload }, glance, scan)
  }

  #planFor(targetCluster: string, headers: FabricHeaders, glance: RequestGlance): Plan {
    const { hopsMax, nodeId } = this.#parts.place
    const { federation_path: path, federation_remaining_hops: remaining } = glance
    return this.#parts.routes.plan({
      targetCluster,
      visited: path.length > 0 ? path : headers.federation_path,
      remainingHops: Math.min(hopsMax, headers.hop_budget ?? hopsMax, remaining ?? hopsMax),
      visitedNodes: [...headers.routing_path, nodeId],
      fun: glance.command,
    })
  }

  /**
   * Relays a request to the next hop.
   * @param scan The scan of the message's text. If it is given, only the headers are encoded again,
   *   plus the payload if that has changed.
   */
  #relay(hop: string, message: FabricMessage, request: Answerable, scan: FrameScan): void {
    const { links, observer, place } = this.#parts
    const { command, request_id: requestId } = request
    // After "not found", the entry node tries another node that has the function.
    if (!this.#callers.carriesUsers(hop) && namesUser(message.headers.metadata))
      return this.#replies.refuse(message.headers, request, notFound(command))
    const context = observer.tracer && traceContextIn(message.headers.metadata)
    const span =
      context && forwardSpan(observer.tracer as Tracer, context, command, message.headers, hop)
    const inbound = span === undefined ? message.headers : endedHeaders(message.headers, span)
    const headers = nextHeaders(place, inbound)
    if (typeof headers === 'string') {
      this.#countRefusal(headers)
      const error = headers === 'loop' ? 'fabric_route_loop' : 'fabric_hop_budget_exhausted'
      return this.#replies.reply(inbound, request, failure(errorValue({ error, command })))
    }
    const frame = passedOn(message, headers, scan)
    const isSent = links.send(hop, frame)
    if (this.#log.debugOn && isWorthLogging(command))
      loggingFor({ traceKey: traceKeyOfForwarded(inbound.metadata, requestId) }, () =>
        this.#log.debug(
          `request ${requestId} ${command} ${isSent ? 'passed on' : 'not passed on'} next=${hop} ${pathText(inbound)}`,
        ),
      )
    if (isSent) this.#counts.relayed++
    else this.#replies.reply(inbound, request, failure(this.#unsent(command, frame, hop)))
  }

  /** Returns the error for a request that the link to the next hop has refused. */
  #unsent(command: string, { text }: OutboundFrame, hop: string): RawJson {
    if (exceededLimit(this.#parts.links.sizeLimit?.(hop), text) === undefined)
      return errorValue(notFound(command))
    const error = oversizedRequest(this.#parts, command, Buffer.byteLength(text), hop)
    return errorValue(failureOf(command, error, undefined))
  }

  #countRefusal(reason: HeaderRefusal): void {
    if (reason === 'loop') this.#counts.loops++
    else this.#counts.hop_budget_exhausted++
  }

  #receiveCancel(
    message: FabricMessage,
    {
      request_id: requestId,
      target_node: targetNode,
    }: Pick<FabricRpcCancel, 'request_id' | 'target_node'>,
    scan: FrameScan,
  ): void {
    const { links, place } = this.#parts
    const { routing_path: path } = message.headers
    if (targetNode === place.nodeId) return this.#incoming.cancel(requestId, path[0])
    const hop = targetNode === null ? undefined : hopTo(this.#parts, targetNode, path)
    const headers = nextHeaders(place, message.headers)
    if (hop !== undefined && typeof headers !== 'string' && links.has(hop, 'roles/1'))
      links.send(hop, passedOn(message, headers, scan))
  }

  /**
   * Handles partial results for a call that this node made, or their acknowledgement for a function
   * that runs here. Returns false if the message is neither, or arrives too late.
   */
  #receivePartialResults(message: FabricMessage, glance: ResponseGlance): boolean {
    const report = reportIn(glance.request_id)
    const response = report && wholeResponse(glance, message, this.#env.clock.wall())
    if (report === undefined || response === undefined) return false
    const { kind, requestId } = report
    if (kind === 'room') return this.#incoming.partsTaken(requestId, response)
    const reception = this.#outgoing.pending(requestId)?.reception
    reception?.receive(response.result, (taken) =>
      this.#replies.acknowledgeParts(requestId, taken, response, message.headers),
    )
    return reception !== undefined
  }
}

function notFound(command: string): Readonly<Record<string, unknown>> {
  return { error: 'fabric_route_not_found', command }
}

function forwardFailed(
  command: string,
  targetCluster: string | null,
  reason: string,
): Readonly<Record<string, unknown>> {
  return { error: 'fabric_forward_failed', command, target_cluster: targetCluster, reason }
}

/** A function on one specific other node. Placement returns it for a command to call. */
class RemoteEndpoint implements RemoteFunction {
  readonly remote = true
  readonly #calls: OutgoingCalls
  readonly #entry: FunctionEntry
  /** Whether calls must run on this endpoint, without failover to another node. */
  readonly #isOnly: boolean
  readonly #passedOver: readonly PassedNode[] | undefined

  constructor(
    calls: OutgoingCalls,
    entry: FunctionEntry,
    isOnly: boolean,
    passedOver: readonly PassedNode[] | undefined,
  ) {
    this.#passedOver = passedOver
    this.#calls = calls
    this.#entry = entry
    this.#isOnly = isOnly
  }

  get name(): string {
    return this.#entry.identity.name
  }

  get versionText(): string {
    return this.#entry.identity.version
  }

  get clusterId(): string {
    return this.#entry.cluster_id
  }

  call(
    cmd: Command,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): Promise<RawJson> {
    return new Promise((resolve, reject) =>
      this.start({ ...cmd, args, kwargs }, call, { resolve, reject }),
    )
  }

  start(cmd: Command, call: RunningCall, outcome: RemoteOutcome): void {
    call.passedOver = this.#passedOver
    this.#calls.start(this.#entry, this.#isOnly, cmd, call, outcome)
  }
}
