/**
 * Handles the calls that this node makes to functions on other nodes. It sends and tracks them, and
 * retries them on another node if they cannot have been executed.
 *
 * A call is registered when it is sent. It is unregistered by whichever comes first: its answer,
 * its deadline, the loss of its link or node, or the end of its caller's request. Calls to the same
 * node within one turn of the event loop are sent together, if the route supports bundles.
 */

import {
  type CallEnding,
  type DeadlineHandle,
  DeadlineQueue,
  type Env,
  type LogScope,
  loggingFor,
  outsideScopes,
  type TraceSpan,
  TransientMap,
} from '../../base/index.ts'
import {
  type BundledTrace,
  type Command,
  type FabricMessage,
  type FabricRpcResponse,
  type FunctionEntry,
  fabricFrame,
  isBundled,
  MpregError,
  metadataOfTraces,
  type RawJson,
  RPC_CODES,
  RpcError,
  requestsText,
  rpcPayloads,
  sentMember,
  withTraceContext,
} from '../../wire/index.ts'
import type { RunningCall } from '../call.ts'
import { selectorOf } from '../functions/selector.ts'
import { callSpan, dialSpan } from '../spans.ts'
import type { CallerNames } from './caller-names.ts'
import type { RemoteOutcome } from './command-targets.ts'
import {
  BUNDLED_CHARACTERS_MAX,
  bundleFrame,
  ENVELOPE_BYTES,
  errorValue,
  isWorthLogging,
  messageOf,
  NO_CLUSTERS,
  NO_METADATA,
  NO_TRACES,
} from './fabric-calls.ts'
import type { ForwarderParts } from './forwarder-parts.ts'
import { originHeaders } from './headers.ts'
import { originMember } from './origin-metadata.ts'
import { OutgoingCall } from './outgoing-call.ts'
import { oversizedRequest, withFunction } from './oversized-calls.ts'
import { canForward } from './plan.ts'
import { forbidden, knownUser } from './remote-caller.ts'
import { PARTS_AHEAD, PartialResultReceiver } from './remote-partial-results.ts'
import { tenantMember } from './tenant-metadata.ts'
import { traceKeysMember } from './trace-key-metadata.ts'
import { TurnGroups } from './turn-groups.ts'

class OutgoingCounts {
  calls_sent = 0
  calls_bundled = 0
  calls_answered = 0
  calls_moved = 0
  /**
   * The number of calls whose link broke, or whose node was declared dead, before an answer
   * arrived.
   */
  calls_lost = 0
  calls_cancelled = 0
}

export interface OutgoingCallsSnapshot extends Readonly<OutgoingCounts> {
  readonly calls_pending: number
}

/** A call was sent to a node that then became unreachable. It may or may not have been executed. */
class NodeLostError extends MpregError {
  override readonly name = 'NodeLostError'
  readonly code = 'node_lost'
  /** The doctor links failing calls to the loss of these nodes. */
  readonly unreachedNodes: readonly string[]

  constructor(message: string, ...unreachedNodes: string[]) {
    super(message)
    this.unreachedNodes = [...new Set(unreachedNodes)]
  }
}

type PendingAnswer = Pick<FabricRpcResponse, 'success' | 'result' | 'error'>

/** The fields that all calls in one bundle share. */
type SharedCallFields = Pick<OutgoingCall, 'hop' | 'target' | 'callerMember'>

/**
 * How long a pending call may outlive its request's deadline. Normally the request's timeout ends
 * the call first.
 */
const PENDING_SLACK_MS = 1_000
const UNSENT = new Error('it could not be sent')
/** The maximum length of another node's error text that is recorded in a span. */
const FAILURE_CHARACTERS_MAX = 500
const NO_PEER = 'no_peer_for_next_hop'
const NOT_FORWARDED = new Set<unknown>(['fabric_forward_failed', 'fabric_routing_disabled'])
const NOT_RUN = { unsent: 'could not be reached', not_found: 'did not take the call' } as const
const TOPIC_CANCEL = 'mpreg.rpc.cancel'

export class OutgoingCalls {
  readonly #env: Env
  readonly #log: LogScope
  readonly #parts: ForwarderParts
  readonly #callers: CallerNames
  /** The calls that have been sent, keyed by request id. */
  readonly #pending = new TransientMap<OutgoingCall>()
  readonly #deadlines: DeadlineQueue<OutgoingCall>
  /** Groups the calls that go to the same node of this cluster through the same neighbour. */
  readonly #groups: TurnGroups<SharedCallFields, OutgoingCall>
  readonly #counts = new OutgoingCounts()

  constructor(env: Env, parts: ForwarderParts, callers: CallerNames) {
    this.#env = env
    this.#log = env.log.scope('fabric.router')
    this.#parts = parts
    this.#callers = callers
    this.#deadlines = new DeadlineQueue({
      clock: env.clock,
      timers: env.timers,
      onExpire: (call) =>
        this.#fail(call, new NodeLostError(`no answer from ${call.target}`, call.target)),
    })
    this.#groups = new TurnGroups({
      isSame: (a, b) =>
        a.target === b.target && a.hop === b.hop && a.callerMember === b.callerMember,
      send: (common, calls) => this.#transmitTogether(common, calls),
    })
  }

  /**
   * Calls a function on another node.
   * @param isOnly Whether the call must run on this target, without failover to another node.
   * @throws {EncodingError} If an argument cannot be encoded as JSON.
   */
  start(
    target: FunctionEntry,
    isOnly: boolean,
    command: Command,
    running: RunningCall,
    outcome: RemoteOutcome,
  ): void {
    this.#send(new OutgoingCall(command, running, outcome, isOnly, this.#abandon), target)
  }

  /** Sends the calls of this turn that wait for their bundle. */
  flush(): void {
    this.#groups.flush()
  }

  /** Returns the call that is waiting for the answer with this id. */
  pending(requestId: string): OutgoingCall | undefined {
    return this.#pending.get(requestId)
  }

  /**
   * Settles a call, or retries it elsewhere if the answer says that it was not executed.
   * @param response The answer, or undefined if it is invalid.
   * @param hops The trace reports of the nodes on the path, as a JSON array.
   */
  answered(
    call: OutgoingCall,
    response: PendingAnswer | undefined,
    path: readonly string[],
    hops?: string,
  ): void {
    call.running.path = path
    call.hopCount = path.length > 1 ? path.length - 1 : undefined
    if (call.span !== undefined) reportTo(call.span, response, path, hops)
    if (response === undefined) {
      const details = `${call.target} sent an answer that cannot be read`
      const message = 'Internal server error'
      return this.#fail(call, new RpcError({ code: RPC_CODES.internal, message, details }))
    }
    this.#counts.calls_answered++
    if (call.plan !== undefined && response.success)
      this.#parts.observer.onRouted?.(call.command.fun, call.cluster)
    if (response.success) this.#resolve(call, response.result, 'answered')
    else this.#refused(call, response.error)
  }

  /** Fails the calls that were sent over a link. Called when the last link to a node has closed. */
  linkLost(nodeId: string): void {
    this.#failLostCalls((call) => call.hop === nodeId, `the link to ${nodeId} broke`)
  }

  /** Fails the calls that a node was running. Called when the node is declared dead. */
  nodeLost(nodeId: string): void {
    this.#failLostCalls((call) => call.target === nodeId, `${nodeId} was found dead`)
  }

  snapshot(): OutgoingCallsSnapshot {
    return { ...this.#counts, calls_pending: this.#pending.size }
  }

  close(): void {
    this.#failLostCalls(() => true, 'this node stopped')
    this.#deadlines.close()
  }

  /**
   * Sends the command to the node of a catalog entry, over a direct link or through a neighbour.
   */
  #send(call: OutgoingCall, entry: FunctionEntry): void {
    const { links, place, routes } = this.#parts
    const { cluster_id: cluster, node_id: target } = entry
    call.target = target
    call.cluster = cluster
    if (call.running.callerEnd !== undefined) call.running.callerEnd.node = target
    call.span = call.running.span && callSpan(call.running.span, call.command, entry)
    const isLinked = links.isConnected(target)
    // With routing disabled, this node relays nothing, but it still calls its direct neighbours.
    if (!routes.isRoutingEnabled && !isLinked) {
      const error = 'fabric_routing_disabled'
      call.endSpan(error)
      this.#reportUnrouted(call)
      return call.outcome.resolve(errorValue({ error, command: call.command.fun }))
    }
    const plan =
      cluster === place.clusterId
        ? undefined
        : routes.plan({
            targetCluster: cluster,
            visitedNodes: [place.nodeId],
            fun: call.command.fun,
          })
    call.plan = plan
    if (isLinked) return this.#sendOver(call, target)
    if (plan !== undefined && canForward(plan)) return this.#sendOver(call, plan.next_peer_url)
    const detour = plan === undefined ? routes.detour(target) : undefined
    if (detour === undefined) this.#dialAndSend(call)
    else this.#sendOver(call, detour)
  }

  /**
   * Dials the target, and routes through a neighbour only if that fails. Over many calls, an extra
   * hop costs more than one dial.
   */
  #dialAndSend(call: OutgoingCall): void {
    const { place, routes } = this.#parts
    const { plan, target } = call
    const dial = call.span && dialSpan(call.span, target)
    // The link will serve other calls too, so its log lines must not get the ids of this one.
    outsideScopes(() => routes.connect(target, 'rpc_remote_execute')).then(
      (isConnected) => {
        dial?.set({ 'mpreg.linked': isConnected })
        dial?.end()
        let hop: string | undefined
        if (isConnected) hop = target
        else if (plan === undefined) hop = routes.nextHop(target, [place.nodeId])
        if (hop !== undefined) this.#sendOver(call, hop)
        else this.#retryElsewhere(call, 'unsent', forwardFailed(call, plan?.reason ?? NO_PEER))
      },
      (error: Error) => this.#giveUp(call, error),
    )
  }

  /**
   * Registers the call and sends it to a neighbour, either alone or bundled with other calls of
   * this turn.
   */
  #sendOver(call: OutgoingCall, hop: string): void {
    const { command, running } = call
    const { links } = this.#parts
    const characters = call.args.text.length + call.kwargs.text.length
    const nowMs = this.#env.clock.monotonic()
    const problem =
      tooLarge(this.#parts, call, characters, hop) ??
      running.abortReason ??
      (running.deadlineMs <= nowMs
        ? new NodeLostError('the call timed out before it was sent')
        : undefined)
    if (problem !== undefined) return this.#giveUp(call, problem)
    const isOfUser = knownUser(running.caller) !== undefined
    if (isOfUser && (call.plan !== undefined || !this.#callers.carriesUsers(hop)))
      return this.#retryElsewhere(call, 'unsent', cannotCarryUser(command.fun))
    call.requestId = this.#env.random.ulid()
    call.hop = hop
    running.refusal = undefined
    running.forwardedTo = call.target
    running.forwardedAs = call.requestId
    call.isIndirect = call.plan === undefined && hop !== call.target
    call.callerMember = this.#callers.memberFor(running.caller) + originMember(running.origin)
    if (this.#log.debugOn && isWorthLogging(command.fun))
      this.#debug(
        call,
        `call ${command.fun} id=${call.requestId} of=${running.requestId} target=${call.target} cluster=${call.cluster} next=${hop}`,
      )
    call.sentMs = nowMs
    this.#register(call)
    call.span?.set({ 'mpreg.next_hop': hop })
    if (running.reporter !== undefined)
      call.reception = new PartialResultReceiver(running.reporter, (error) =>
        this.#partsFailed(call, error),
      )
    const isAlone =
      isOfUser ||
      call.plan !== undefined ||
      call.reception !== undefined ||
      running.caller.viewerTenant !== null ||
      typeof command.routing_topic === 'string' ||
      characters >= BUNDLED_CHARACTERS_MAX ||
      !links.has(hop, 'bundles/1') ||
      !isBundled(command, running.deadlineMs - nowMs)
    if (!isAlone) return this.#groups.add(call, call, characters)
    // Earlier calls of this turn still wait for their bundle, and must not be overtaken.
    this.#groups.flush()
    this.#transmit(call)
  }

  #transmitTogether(
    { callerMember, hop, target }: SharedCallFields,
    calls: readonly OutgoingCall[],
  ): void {
    const { links, place } = this.#parts
    const waiting = calls.filter((call) => call.isPending)
    const [first] = waiting
    if (first === undefined) return
    if (waiting.length === 1) return this.#transmit(first)
    const nowMs = this.#env.clock.monotonic()
    const requests = waiting.map((call) => call.requestAt(nowMs))
    // The calls of a bundle have one origin.
    const isOfWork = first.running.origin?.caller !== undefined
    const sent = isOfWork ? sentMember(this.#env.clock.wall()) : ''
    const headers = originHeaders(place, this.#env.random.ulid(), {
      target_cluster: place.clusterId,
      federation_path: NO_CLUSTERS,
      metadata: metadataOfTraces(
        tracesOf(waiting),
        callerMember + traceKeysMember(waiting.filter(isMeasured).map(traceKeyOf)) + sent,
      ),
    })
    const bundle = {
      kind: 'rpc-requests',
      count: requests.length,
      headers,
      target_node: target,
      reply_to: place.nodeId,
      calls: requestsText(requests),
    } as const
    if (links.send(hop, bundleFrame(bundle, undefined))) {
      this.#counts.calls_sent += waiting.length
      this.#counts.calls_bundled += waiting.length
      return
    }
    // Calls that are too large for the link as a bundle may still fit individually.
    for (const call of waiting) this.#transmit(call)
  }

  #transmit(call: OutgoingCall): void {
    const { admission, links, place, routes } = this.#parts
    const { command, plan, requestId, span, target } = call
    const { caller, reporter } = call.running
    const { deadline_ms, ...request } = call.requestAt(this.#env.clock.monotonic())
    const federation_path = plan?.federation_path ?? NO_CLUSTERS
    const target_cluster = routes.isHub?.(target) === true ? command.target_cluster : call.cluster
    // Nodes that do not know this member answer with only the final result.
    const partsMember =
      reporter === undefined ? '' : `,"parts_ahead":${reporter.takesParts ? PARTS_AHEAD : 0}`
    const message = messageOf(
      {
        kind: 'rpc-request',
        ...request,
        target_cluster,
        target_node: target,
        reply_to: place.nodeId,
        federation_path,
        federation_remaining_hops: plan?.remaining_hops ?? null,
      },
      originHeaders(place, requestId, { target_cluster, federation_path }),
      deadline_ms,
      this.#env.clock.wall(),
      call.callerMember +
        tenantMember(admission.tenants, caller.viewerTenant, requestId, command.fun) +
        partsMember +
        // The frames for Python nodes stay as they are.
        (isMeasured(call) && links.has(call.hop, 'roles/1')
          ? traceKeysMember([traceKeyOf(call)])
          : ''),
    )
    // Intermediate nodes select their routing rules by the topic of a message.
    const { routing_topic: topic } = command
    const sent = typeof topic === 'string' ? { ...message, topic } : message
    if (links.send(call.hop, fabricFrame(span === undefined ? sent : tracedMessage(sent, span))))
      this.#counts.calls_sent++
    else this.#notExecuted(call, 'unsent', forwardFailed(call, NO_PEER))
  }

  #register(call: OutgoingCall): void {
    call.deadline = this.#deadlines.add(call, call.running.deadlineMs + PENDING_SLACK_MS)
    call.pending = this.#pending.add(call.requestId, call)
    call.running.onAbort(call.onAbort)
    call.replica = this.#parts.placements.sent(call.command.fun, call.target)
  }

  /** Stops tracking a call. Returns false if it was not waiting for an answer. */
  #unregister(call: OutgoingCall, ending: CallEnding): boolean {
    if (!this.#pending.remove(call.pending)) return false
    this.#deadlines.remove(call.deadline as DeadlineHandle<OutgoingCall>)
    call.running.offAbort(call.onAbort)
    if (call.replica !== undefined) {
      const nowMs = this.#env.clock.monotonic()
      call.replica.ended(ending, nowMs - call.sentMs, nowMs)
    }
    return true
  }

  #resolve(call: OutgoingCall, value: RawJson, ending: CallEnding): void {
    if (!this.#unregister(call, ending)) return
    this.#reportOutcome(call, undefined)
    call.endSpan()
    if (call.reception === undefined) call.outcome.resolve(value)
    else
      call.reception.finished().then(
        () => call.outcome.resolve(value),
        (error: Error) => call.outcome.reject(error),
      )
  }

  #fail(call: OutgoingCall, error: Error): void {
    if (!this.#unregister(call, 'failed')) return
    this.#reportOutcome(call, error)
    this.#giveUp(call, error)
  }

  /**
   * Ends a call that its caller has abandoned. No outcome is reported, because this says nothing
   * about the other node.
   */
  #cancelled(call: OutgoingCall, reason: Error): void {
    if (this.#unregister(call, 'abandoned')) this.#giveUp(call, reason)
  }

  #notExecuted(call: OutgoingCall, why: 'unsent' | 'not_found', value: RawJson): void {
    if (!this.#unregister(call, 'failed')) return
    this.#reportOutcome(call, why === 'unsent' ? UNSENT : undefined)
    this.#retryElsewhere(call, why, value)
  }

  #giveUp(call: OutgoingCall, error: Error): void {
    call.endSpan(error.message)
    call.outcome.reject(error)
  }

  /**
   * Handles an error answer from the target or an intermediate node. The caller gets the error as a
   * value, unless the call can be retried.
   */
  #refused(call: OutgoingCall, answered: RawJson | null): void {
    const value = answered ?? errorValue({ error: 'fabric_rpc_failed', request_id: call.requestId })
    const members = (value.parse() ?? {}) as Readonly<Record<string, unknown>>
    const { error, error_type: type, reason, refused_by: by } = members
    // An error with a type was thrown by a function that ran, so the call must not run again.
    if (type !== undefined) {
      const named = withFunction(this.#parts, call.command.fun, value, members)
      return this.#resolve(call, named, 'failed')
    }
    if (typeof by === 'string' && typeof reason === 'string') {
      const { command, target } = call
      this.#parts.observer.onRefused?.({ fun: command.fun, target, reason, by })
      call.running.refusal = { reason, node: by, cluster: this.#parts.place.clusterId }
    } else if (isMisrouted(error) || NOT_FORWARDED.has(error)) {
      this.#reportUnrouted(call)
      const node = call.running.path?.at(-1)
      if (node !== undefined && typeof reason === 'string') call.running.refusal = { reason, node }
    }
    if (call.isIndirect && isMisrouted(error)) this.#retryDirectly(call, value)
    else if (error === 'fabric_route_not_found') this.#notExecuted(call, 'not_found', value)
    else this.#resolve(call, value, 'failed')
  }

  /**
   * Resends a call over a direct link, after routing through neighbours failed.
   * @param otherwise The answer to use if no link can be opened.
   */
  #retryDirectly(call: OutgoingCall, otherwise: RawJson): void {
    this.#unregister(call, 'failed')
    call.endSpan('lost')
    this.#parts.routes.dial(call.target).then(
      (isConnected) => {
        if (isConnected) this.#sendOver(call, call.target)
        else call.outcome.resolve(otherwise)
      },
      (error: Error) => this.#giveUp(call, error),
    )
  }

  /**
   * Retries the call on another node, if there is one that has not been tried.
   * @param value The answer or the error to use if there is no such node.
   */
  #retryElsewhere(call: OutgoingCall, why: 'unsent' | 'not_found', value: RawJson | Error): void {
    call.endSpan(why)
    call.tried ??= new Set()
    call.tried.add(call.target)
    const next = call.isOnly
      ? undefined
      : this.#parts.placements.next(selectorOf(call.command), call.tried)
    if (this.#log.debugOn && isWorthLogging(call.command.fun))
      this.#debug(
        call,
        `call ${call.command.fun} on ${call.target} ${why}; ${next ? `next ${next.node_id}` : 'no other node'}`,
      )
    if (next === undefined) {
      if (value instanceof Error) return call.outcome.reject(value)
      if (why === 'unsent') this.#reportUnrouted(call)
      return call.outcome.resolve(value)
    }
    this.#counts.calls_moved++
    const passed = { node_id: call.target, why: NOT_RUN[why] }
    call.running.passedOver = [...(call.running.passedOver ?? []), passed]
    this.#send(call, next)
  }

  /**
   * Cancels the remote call when its parts cannot be delivered. Otherwise the function would wait
   * until its deadline for them to be consumed.
   */
  #partsFailed(call: OutgoingCall, error: Error): void {
    if (!call.isPending) return
    this.#sendCancel(call)
    this.#cancelled(call, error)
  }

  readonly #abandon = (call: OutgoingCall, reason: Error): void => {
    this.#counts.calls_cancelled++
    // Flush first, because the node must get the request before its cancellation.
    this.#groups.flush()
    this.#sendCancel(call)
    // If the whole request timed out, the other node was too slow, so the call counts as a failure.
    const isTimeOut = reason instanceof RpcError && reason.rpcCode === RPC_CODES.timedOut
    if (isTimeOut) this.#reportUnrouted(call, true)
    if (isTimeOut) this.#fail(call, reason)
    else this.#cancelled(call, reason)
  }

  #sendCancel({ hop, reception, requestId, target }: OutgoingCall): void {
    const { links, place } = this.#parts
    if (!links.has(hop, 'roles/1')) return reception?.abandon()
    const id = `${requestId}:cancel`
    const message: FabricMessage = {
      message_id: id,
      topic: TOPIC_CANCEL,
      message_type: 'rpc',
      delivery: 'fire_and_forget',
      payload: rpcPayloads.encode({
        kind: 'rpc-cancel',
        request_id: requestId,
        target_node: target,
        reason: 'the caller is no longer waiting',
      }),
      headers: originHeaders(place, id),
      timestamp: this.#env.clock.wall(),
    }
    links.send(hop, fabricFrame(message))
  }

  #failLostCalls(isLost: (call: OutgoingCall) => boolean, why: string): void {
    for (const call of this.#pending.values()) {
      if (!isLost(call)) continue
      this.#counts.calls_lost++
      const outcome = 'the call may or may not have been executed'
      const message = `${why} before ${call.target} answered; ${outcome}`
      this.#fail(call, new NodeLostError(message, call.target, call.hop))
    }
  }

  #debug({ running }: OutgoingCall, message: string): void {
    loggingFor(running, () => this.#log.debug(message))
  }

  #reportUnrouted({ cluster, command, target }: OutgoingCall, isUnanswered = false): void {
    this.#parts.observer.onUnrouted?.({ fun: command.fun, cluster, target, isUnanswered })
  }

  #reportOutcome(call: OutgoingCall, error: Error | undefined): void {
    this.#parts.observer.onOutcome?.({
      requestId: call.running.requestId,
      fun: call.command.fun,
      hop: call.hop,
      target: call.target,
      cluster: call.cluster,
      hopCount: call.hopCount,
      durationMs: (call.running.firstPartMs ?? this.#env.clock.monotonic()) - call.sentMs,
      error,
    })
  }
}

/**
 * Returns an error if the arguments are too large for the link, or undefined if they fit.
 * @param characters The length of the arguments. It is checked first, because counting bytes costs
 *   more and is rarely needed.
 */
function tooLarge(
  parts: ForwarderParts,
  { args, command, kwargs }: OutgoingCall,
  characters: number,
  hop: string,
): RangeError | undefined {
  const bytesMax = parts.links.frameBytesMax(hop)
  if (characters * 3 + ENVELOPE_BYTES <= bytesMax) return undefined
  const bytes = Buffer.byteLength(args.text) + Buffer.byteLength(kwargs.text) + ENVELOPE_BYTES
  return bytes <= bytesMax ? undefined : oversizedRequest(parts, command.fun, bytes, hop)
}

function isMeasured({ running }: OutgoingCall): boolean {
  return running.origin !== undefined
}

function traceKeyOf({ running }: OutgoingCall): string {
  return running.traceKey
}

function cannotCarryUser(fun: string): Error {
  return forbidden(
    `a user cannot call '${fun}' on a Python node or in another cluster: register it on a TypeScript node of this cluster`,
  )
}

function forwardFailed({ cluster, command }: OutgoingCall, reason: string): RawJson {
  return errorValue({
    error: 'fabric_forward_failed',
    command: command.fun,
    target_cluster: cluster,
    reason,
  })
}

/** Returns the trace contexts of the calls that are traced. */
function tracesOf(calls: readonly OutgoingCall[]): readonly BundledTrace[] {
  if (calls.every(({ span }) => span === undefined)) return NO_TRACES
  return calls.flatMap(({ command: { fun }, span }, call) =>
    span === undefined
      ? NO_TRACES
      : { call, command: fun, metadata: withTraceContext(NO_METADATA, span.context) },
  )
}

/** Records the answer's path, hop reports and any failure in a span. */
function reportTo(
  span: TraceSpan,
  response: PendingAnswer | undefined,
  path: readonly string[],
  hops: string | undefined,
): void {
  if (path.length > 0) span.set({ 'mpreg.path': path })
  if (hops !== undefined) span.reported(hops)
  if (response?.success === false)
    span.fail(response.error?.text.slice(0, FAILURE_CHARACTERS_MAX) ?? 'fabric_rpc_failed')
}

/** Returns whether a request failed in routing, because it looped or ran out of hops. */
function isMisrouted(error: unknown): boolean {
  return error === 'fabric_hop_budget_exhausted' || error === 'fabric_route_loop'
}

function tracedMessage(message: FabricMessage, span: TraceSpan): FabricMessage {
  const { headers } = message
  return {
    ...message,
    headers: { ...headers, metadata: withTraceContext(headers.metadata, span.context) },
  }
}
