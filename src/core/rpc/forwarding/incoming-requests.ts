/** Runs the requests of other nodes, each at most once. */

import {
  copiedText,
  type Env,
  LinkedList,
  type LogScope,
  loggingFor,
  type Tracer,
  TransientMap,
} from '../../base/index.ts'
import type { WorkOrigin } from '../../telemetry/index.ts'
import {
  type Command,
  commandOf,
  type FabricHeaders,
  type FabricRpcRequest,
  type FabricRpcResponse,
  RawJson,
  traceContextIn,
} from '../../wire/index.ts'
import { PartialResultSender } from '../execution/partial-results.ts'
import type { RequestSource } from '../execution/run-deps.ts'
import type { RegisteredFunction } from '../functions/registry.ts'
import { selectorOf } from '../functions/selector.ts'
import { executeSpan } from '../spans.ts'
import type { CallerNames } from './caller-names.ts'
import {
  type Answerable,
  ENVELOPE_BYTES,
  endedHeaders,
  errorValue,
  type ForwardedOutcome,
  failure,
  failureOf,
  isWorthLogging,
  pathText,
} from './fabric-calls.ts'
import type { ForwarderCounts, ForwarderParts } from './forwarder-parts.ts'
import { isForNodes } from './internal-calls.ts'
import { originTextIn } from './origin-metadata.ts'
import { RecentIds } from './recent-ids.ts'
import { partsId, partsText } from './remote-partial-results.ts'
import type { Replies } from './replies.ts'
import { provenTenant } from './tenant-metadata.ts'
import { traceKeyOfForwarded } from './trace-key-metadata.ts'

interface RunningRequest {
  /** The node where the request originated. */
  readonly origin: string | undefined
  readonly abort: (reason: string) => void
  /** The sender of partial results, or undefined if the caller waits only for the final result. */
  readonly flow: PartialResultSender | undefined
}

/** How many request ids are remembered, so that a duplicate is not executed again. */
const REMEMBERED_MAX = 50_000

export class IncomingRequests {
  readonly #env: Env
  readonly #log: LogScope
  readonly #parts: ForwarderParts
  readonly #callers: CallerNames
  readonly #replies: Replies
  readonly #counts: ForwarderCounts
  readonly #running = new TransientMap<RunningRequest>()
  readonly #executedIds = new RecentIds(REMEMBERED_MAX)
  /** The requests in flight for each neighbour. */
  readonly #inFlightOf = new Map<string, LinkedList<object>>()
  /** The calls of a bundle share their metadata, so it is read only once. */
  #lastMetadata: RawJson | undefined
  #lastOrigin: WorkOrigin | undefined

  constructor(
    env: Env,
    parts: ForwarderParts,
    callers: CallerNames,
    replies: Replies,
    counts: ForwarderCounts,
  ) {
    this.#env = env
    this.#log = env.log.scope('fabric.router')
    this.#parts = parts
    this.#callers = callers
    this.#replies = replies
    this.#counts = counts
  }

  /** Returns whether a request duplicates one that was executed here, and counts it if so. */
  isDuplicate(requestId: string): boolean {
    const isKnown = this.#executedIds.has(requestId)
    if (isKnown) this.#counts.requests_duplicate++
    return isKnown
  }

  /**
   * Runs a request. Returns false if another node must run it, because the function is not here or
   * this node is shutting down.
   * @param timing Has the time that is left for it, and when it was sent, in Unix seconds.
   * @param answer Receives the outcome, and the headers as they are after the execution.
   * @param flow The sender of partial results, or undefined if the caller waits only for the final
   *   result.
   * @param traceKey The calls of a bundle share their headers, but not their trace.
   */
  run(
    from: string,
    headers: FabricHeaders,
    request: FabricRpcRequest,
    { remainingMs, sentAt }: { readonly remainingMs: number; readonly sentAt: number | undefined },
    answer: (outcome: ForwardedOutcome, headers: FabricHeaders) => void,
    flow?: PartialResultSender,
    traceKey = traceKeyOfForwarded(headers.metadata, request.request_id),
  ): boolean {
    const { command, request_id: requestId } = request
    const { executor, observer, registry } = this.#parts
    let cmd: Command
    let fn: RegisteredFunction | undefined
    try {
      cmd = commandOf(request)
      fn = registry.find(selectorOf(cmd))
    } catch (error) {
      this.#replies.refuse(headers, request, failureOf(command, error, undefined))
      return true
    }
    if (fn === undefined || executor.isStopping) return false
    this.#executedIds.add(requestId)
    this.#counts.requests_executed++
    if (this.#log.debugOn && isWorthLogging(command))
      this.#debug(
        traceKey,
        `request ${requestId} ${command} runs here from=${from} ${pathText(headers)}`,
      )
    const context = observer.tracer && traceContextIn(headers.metadata)
    const span = context && executeSpan(observer.tracer as Tracer, context, request)
    let isFinished = false
    const finish = (outcome: ForwardedOutcome): void => {
      isFinished = true
      this.#running.delete(requestId)
      flow?.finish()
      if (span === undefined) return answer(outcome, headers)
      if (outcome.error !== null) span.fail(outcome.error.text)
      answer(outcome, endedHeaders(headers, span))
    }
    const stop = executor.executeCommand(
      cmd,
      requestId,
      remainingMs,
      this.#sourceOf(from, headers, request, isForNodes(fn), traceKey, sentAt),
      {
        succeeded: (resultText) =>
          finish({ success: true, result: new RawJson(resultText), error: null }),
        failed: (error, object) => finish(failure(errorValue(failureOf(command, error, object)))),
      },
      span,
      flow,
    )
    if (isFinished) return true
    const abort = (reason: string): void => {
      stop(reason)
      flow?.stop(new Error(reason))
      span?.fail(reason)
      span?.end()
    }
    // The map keeps a key for a while after its removal, and this one is a view into its frame.
    this.#running.set(copiedText(requestId), { origin: headers.routing_path[0], abort, flow })
    return true
  }

  /**
   * Creates the sender that returns partial results along the path of the request.
   * @param window How many parts may be sent ahead of those that the caller has consumed.
   */
  partialResults(
    headers: FabricHeaders,
    { command, reply_to, request_id }: Answerable,
    window: number,
  ): PartialResultSender {
    const predecessor = headers.routing_path.at(-1)
    const request = { command, reply_to, request_id: partsId(request_id) }
    let sent = 0
    return new PartialResultSender(this.#env.timers, {
      window,
      charactersMax:
        predecessor === undefined
          ? 0
          : Math.floor((this.#parts.links.frameBytesMax(predecessor) - ENVELOPE_BYTES) / 3),
      send: (parts, progress, isLast) => {
        const result = partsText(sent, parts, progress, isLast)
        this.#replies.reply(headers, request, { success: true, result, error: null })
        sent += parts.length
      },
    })
  }

  /**
   * Handles the caller's acknowledgement of how many partial results it has consumed. Returns false
   * if no such request from that node is running.
   */
  partsTaken(requestId: string, { responder, result }: FabricRpcResponse): boolean {
    const request = this.#running.get(requestId)
    if (request === undefined || request.origin !== responder) return false
    const taken = result.parse()
    if (typeof taken === 'number') request.flow?.taken(taken)
    else this.cancel(requestId, responder)
    return true
  }

  /**
   * @param origin The node where the cancellation originated. Only the requester may cancel a
   *   request.
   */
  cancel(requestId: string, origin: string | undefined): void {
    const request = this.#running.get(requestId)
    if (request === undefined || request.origin !== origin) return
    this.#running.delete(requestId)
    request.abort('the caller is no longer waiting')
  }

  linkLost(nodeId: string): void {
    this.#inFlightOf.delete(nodeId)
  }

  /**
   * Builds the source of a request from a neighbour. Requests count against the neighbour's limit,
   * whichever cluster they come from. Each request sees the catalog as its own cluster does.
   */
  #sourceOf(
    from: string,
    headers: FabricHeaders,
    { command, request_id }: Answerable,
    isBetweenNodes: boolean,
    traceKey: string,
    sentAt: number | undefined,
  ): RequestSource {
    let inFlight = this.#inFlightOf.get(from)
    if (inFlight === undefined) {
      inFlight = new LinkedList()
      this.#inFlightOf.set(from, inFlight)
    }
    const { tenants } = this.#parts.admission
    const tenant = provenTenant(tenants, headers.metadata, request_id, command)
    const origin = this.#originOf(from, headers)
    const caller = this.#callers.callerOf(from, headers, tenant, isBetweenNodes, origin?.program)
    // An origin names the node that has sent the call.
    const isOfWork = sentAt !== undefined && origin?.caller !== undefined
    const sending = isOfWork ? { at: sentAt, sender: origin } : undefined
    return { caller, inFlight, origin, traceKey, sending, onFull: this.#parts.observer.onFull }
  }

  #debug(traceKey: string, message: string): void {
    loggingFor({ traceKey }, () => this.#log.debug(message))
  }

  /** For a call from a Python node, only the address of the entry node is known. */
  #originOf(from: string, headers: FabricHeaders): WorkOrigin | undefined {
    const { metadata, routing_path, source_cluster: cluster } = headers
    const { origins } = this.#parts.observer
    if (origins === undefined) return undefined
    if (metadata === this.#lastMetadata) return this.#lastOrigin
    const text = originTextIn(metadata)
    if (text === undefined)
      return origins.of({ entry: (routing_path[0] ?? from).replace(/^\w+:\/\//, '') })
    const origin = origins.read(text)
    const isForeign = cluster !== null && cluster !== this.#parts.place.clusterId
    this.#lastMetadata = metadata
    this.#lastOrigin = isForeign ? origins.fromCluster(origin, cluster) : origin
    return this.#lastOrigin
  }
}
