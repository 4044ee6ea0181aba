/**
 * Runs requests and answers them. A single command runs immediately. Several commands run in
 * levels, ordered by their references to each other, and the results of the last level are the
 * answer.
 *
 * A request whose functions are all synchronous needs no promise and no timer. All other requests
 * share one timer for their deadlines. The answer is passed to `respond` exactly once, whatever
 * happens.
 */

import {
  type Cancel,
  DeadlineQueue,
  LinkedList,
  type Tracer,
  type TraceSpan,
} from '../../base/index.ts'
import {
  bareRequest,
  CALLER_DISCONNECTED,
  type Command,
  encodeRpcError,
  isUpkeepCall,
  messageWithCause,
  RETRY_AFTER_TEXT,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
  type RpcRequest,
} from '../../wire/index.ts'
import type { RunningCall } from '../call.ts'
import { type CallRights, createCommandTargets } from '../forwarding/command-targets.ts'
import type { Registry } from '../functions/registry.ts'
import { nestedSpan, requestSpan, respondTraced } from '../spans.ts'
import { DirectRequests } from './direct-requests.ts'
import { FollowedRun } from './followed-run.ts'
import type { Following } from './following.ts'
import { GraphRun } from './graph-run.ts'
import type { Reporter } from './partial-results.ts'
import { createRequestTimes } from './request-times.ts'
import { isTracked, type OpenCall, type RequestRun, type RunHost } from './run.ts'
import {
  type RequestSource,
  type Respond,
  type RunDeps,
  type RunOptions,
  traceKeyOfRequest,
} from './run-deps.ts'
import { type CommandOutcome, CommandRun, SingleRun } from './single-run.ts'

/** The longest time that a caller can allow a stream or a wait: 24 days, which one timer spans. */
const OWN_LIMIT_MS_MAX = 24 * 86_400_000

export interface ExecutorDeps extends RunDeps {
  readonly registry: Registry
  readonly tracer?: Tracer | undefined
  /** The rights of callers, or undefined if no caller is restricted. */
  readonly rights?: CallRights | undefined
}

export interface ExecutorOptions extends RunOptions {
  /** The maximum number of requests that one connection may have running at once. */
  readonly requestsInFlightMax: number
  /** The maximum number of commands in one request. */
  readonly commandsMax: number
}

export interface ExecutorSnapshot {
  readonly requests_total: number
  readonly requests_failed: number
  readonly requests_in_flight: number
  readonly requests_overloaded: number
  readonly requests_timed_out: number
  readonly commands_total: number
}

/** What a stopping node may know and do about a request. */
export type RunningRequest = Pick<
  RequestRun,
  'answered' | 'mayBeEndless' | 'request' | 'source' | 'startedMs' | 'stop' | 'traceKey'
>

export class Executor {
  /** The calls that pass no executor, but count as requests of this node. */
  readonly direct: DirectRequests
  readonly #deps: ExecutorDeps
  readonly #options: ExecutorOptions
  /** The state that all running requests share. */
  readonly #host: RunHost
  #isStopping = false
  readonly #refusals = new Set<(source: RequestSource, fun: string) => boolean>()

  constructor(deps: ExecutorDeps, options: ExecutorOptions) {
    const { clock, log, timers } = deps.env
    this.#deps = deps
    this.#options = options
    this.#host = {
      deps,
      options,
      log: log.scope('server'),
      targets: createCommandTargets(deps.registry, deps.remote, deps.rights),
      times: createRequestTimes(clock),
      deadlines: new DeadlineQueue<RequestRun>({ clock, timers, onExpire: (run) => run.expire() }),
      running: new LinkedList<RequestRun>(),
      counters: { requests: 0, commands: 0 },
    }
    this.direct = new DirectRequests(this.#host)
  }

  /** @param parent The span of the function of this node that makes the request, if it has one. */
  execute(request: RpcRequest, source: RequestSource, respond: Respond, parent?: TraceSpan): void {
    if (!this.#accepts(request, source, respond)) return
    const { observer } = this.#deps
    const { deadlineMs } = this.#options
    const isSingle = request.cmds.length === 1 && !isTracked(request)
    const span = parent === undefined ? this.#spanOf(request, source) : nestedSpan(parent, request)
    const answer = span === undefined ? respond : respondTraced(span, respond)
    const run = isSingle
      ? new SingleRun(this.#host, request, source, answer, deadlineMs, observer)
      : new GraphRun(this.#host, request, source, answer, deadlineMs, observer)
    run.span = span
    this.#start(run)
  }

  /**
   * Like `execute`, for a request that waits for events or sends reports before it ends.
   * @returns A function that aborts the request. No answer is sent after that.
   */
  follow(
    request: RpcRequest,
    source: RequestSource,
    respond: (text: string) => void,
    following: Following,
  ): (reason: string) => void {
    if (!this.#accepts(request, source, respond)) {
      following.onEnd()
      return () => {}
    }
    const span = this.#spanOf(request, source)
    const answer = span === undefined ? respond : respondTraced(span, respond)
    const allowedMs = following.isOwnLimit === true ? OWN_LIMIT_MS_MAX : this.#options.deadlineMs
    const limitMs = Math.min(allowedMs, following.timeoutMs)
    const { observer } = this.#deps
    const run = new FollowedRun(following, this.#host, request, source, answer, limitMs, observer)
    run.span = span
    this.#start(run)
    return (reason) => {
      if (!run.answered) run.drop(reason)
    }
  }

  /**
   * Runs one command for another node. The command runs on this node or fails, and is never
   * forwarded.
   * @param remainingMs The time left until the command's deadline.
   * @param span The span of the work, if it is traced. The caller must end it.
   * @param reporter Receives partial results and progress. It is undefined if the other node waits
   *   only for the outcome.
   * @returns A function that aborts the command. `outcome` is not called after that.
   */
  executeCommand(
    cmd: Command,
    requestId: string,
    remainingMs: number,
    source: RequestSource,
    outcome: CommandOutcome,
    span?: TraceSpan,
    reporter?: Reporter,
  ): (reason: string) => void {
    this.#host.counters.requests++
    const refused = this.#refusal(source, [cmd])
    if (refused !== undefined) {
      const error = new RpcError(refused)
      const { meters } = this.#deps
      meters?.lost(cmd.fun, meters.originOf(source), 'refused', error)
      outcome.failed(error, refused)
      return () => {}
    }
    const request = bareRequest(requestId, cmd)
    // The node that the caller is connected to decides how long a stream may last.
    const isStream = reporter?.takesParts === true && Number.isFinite(remainingMs)
    const limitMs = Math.min(remainingMs, isStream ? OWN_LIMIT_MS_MAX : this.#options.deadlineMs)
    const run = new CommandRun(this.#host, request, source, limitMs, outcome, span)
    if (reporter !== undefined) run.reporters = { reporterOf: () => reporter }
    run.start()
    return (reason) => {
      if (!run.answered) run.drop(reason)
    }
  }

  /** Aborts the requests of a closed connection, and discards their answers. */
  abandon(source: RequestSource): void {
    for (const run of source.inFlight.values()) (run as RequestRun).drop(CALLER_DISCONNECTED)
  }

  snapshot(): ExecutorSnapshot {
    const { counters, running } = this.#host
    const { failed, overloaded, timedOut } = this.#deps.errors.totals()
    return {
      requests_total: counters.requests,
      requests_failed: failed,
      requests_in_flight: running.size + this.direct.size,
      requests_overloaded: overloaded,
      requests_timed_out: timedOut,
      commands_total: counters.commands,
    }
  }

  /**
   * Returns the requests that have not been answered yet, including commands run for other nodes.
   * @param inFlight Those of one source. By default, all are returned.
   */
  requests(inFlight: LinkedList<object> = this.#host.running): readonly RpcRequest[] {
    return this.runs(inFlight).map(({ request }) => request)
  }

  /** Like {@link requests}, with the state of each. */
  runs(inFlight: LinkedList<object> = this.#host.running): readonly RunningRequest[] {
    return inFlight.values() as readonly RequestRun[]
  }

  /**
   * Returns the calls that are running or waiting on this node, in the order in which their
   * requests started.
   * @param max The maximum number of requests to inspect.
   */
  openCalls(max: number): readonly OpenCall[] {
    return this.#host.running.values(max).flatMap((run) => (run.isStreaming ? [] : run.openCalls()))
  }

  /** Returns the unfinished calls of the oldest requests, wherever they run. */
  measuredCalls(max: number): RunningCall[] {
    return this.#host.running.values(max).flatMap((run) => run.measuredCalls())
  }

  /**
   * Makes the executor answer all new requests with "overloaded". Called when the node starts to
   * shut down.
   */
  refuseMore(): void {
    this.#isStopping = true
  }

  /** Like {@link refuseMore}, but only for some calls, and until it is cancelled. */
  refuse(isRefused: (source: RequestSource, fun: string) => boolean): Cancel {
    this.#refusals.add(isRefused)
    return () => void this.#refusals.delete(isRefused)
  }

  get isStopping(): boolean {
    return this.#isStopping
  }

  /** Fails every running request and releases everything. */
  close(): void {
    for (const run of this.#host.running.values()) run.stop()
    this.direct.stop()
    this.#host.deadlines.close()
  }

  #spanOf(request: RpcRequest, { traceKey }: RequestSource): TraceSpan | undefined {
    const { tracer } = this.#deps
    if (tracer === undefined || (request.trace === undefined && !tracer.begins())) return undefined
    const fun = request.cmds[0]?.fun ?? ''
    if (request.trace === undefined && isUpkeepCall(fun)) return undefined
    return requestSpan(tracer, request, traceKey)
  }

  /** Admits a request. If it is refused, this answers it with the reason and returns false. */
  #accepts(request: RpcRequest, source: RequestSource, respond: (text: string) => void): boolean {
    this.#host.counters.requests++
    const refused = this.#refusal(source, request.cmds)
    if (refused === undefined) return true
    const { env, meters, observer } = this.#deps
    respond(encodeRpcError(request.u, refused))
    const fun = request.cmds[0]?.fun
    if (fun !== undefined)
      meters?.lost(fun, meters.originOf(source), 'refused', messageWithCause(refused))
    const { caller } = source
    meters?.examples.list({
      request,
      traceKey: traceKeyOfRequest(request, source),
      call: { fun: fun ?? '' },
      caller,
      ms: 0,
      error: refused,
      isEntry: true,
    })
    observer?.ended(request, 0, env.clock.monotonic(), refused)
    return false
  }

  /** Returns the error with which a new request is refused, or undefined if it is accepted. */
  #refusal(source: RequestSource, cmds: readonly Command[]): RpcErrorObject | undefined {
    const { inFlight } = source
    if (this.#isStopping || (this.#refusals.size > 0 && this.#isRefused(source, cmds)))
      return overloaded('the node is stopping', 1)
    const { requestsInFlightMax: max } = this.#options
    if (inFlight.size < max) return undefined
    this.#deps.errors.overloaded()
    source.onFull?.(cmds[0]?.fun ?? '')
    const why = `${inFlight.size} requests in flight on this connection, limit ${max}`
    const { meters } = this.#deps
    meters?.admissions.refused('requests', meters.originOf(source).program, 'limit', why)
    return overloaded(why, RETRY_AFTER_SECONDS)
  }

  #isRefused(source: RequestSource, cmds: readonly Command[]): boolean {
    return [...this.#refusals].some((isRefused) => cmds.some(({ fun }) => isRefused(source, fun)))
  }

  #start(run: RequestRun): void {
    const { length } = run.request.cmds
    const { commandsMax } = this.#options
    if (length > commandsMax) {
      const problem = `cmds: ${length} commands, at most ${commandsMax} in one request; split it`
      return run.fail(new RangeError(problem))
    }
    const { rights } = this.#deps
    const { intermediate_result_callback_topic: topic } = run.request
    if (rights !== undefined && topic !== null) {
      try {
        rights.demandPublish(run.source.caller, topic)
      } catch (error) {
        return run.fail(error)
      }
    }
    run.start()
  }
}

/**
 * How many seconds a caller should wait after hitting the in-flight limit. This is about the time
 * that a few typical calls take.
 */
const RETRY_AFTER_SECONDS = 0.1

function overloaded(why: string, retryAfterSeconds: number): RpcErrorObject {
  return {
    code: RPC_CODES.overloaded,
    message: 'overloaded',
    details: `OverloadedError: ${why}; ${RETRY_AFTER_TEXT.write(retryAfterSeconds)}`,
  }
}
