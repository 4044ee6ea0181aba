/**
 * The base class for running a request, from its first command to its single answer. Its subclasses
 * are in single-run.ts, graph-run.ts and followed-run.ts.
 */

import {
  contained,
  type DeadlineHandle,
  type DeadlineQueue,
  errorFrom,
  isThenable,
  type LinkedList,
  type ListHandle,
  type LogScope,
  loggedError,
  loggingFor,
  NODE_STOPPED_TEXT,
  readableThrown,
  type TraceSpan,
} from '../../base/index.ts'
import type { WorkOrigin } from '../../telemetry/index.ts'
import {
  type Command,
  encodeRpcError,
  errorLine,
  type LossReason,
  messageWithCause,
  NestedCallError,
  ownFailure,
  RPC_CODES,
  type RpcError,
  type RpcErrorObject,
  type RpcRequest,
} from '../../wire/index.ts'
import { type CalledFunction, Cancellation, RunningCall } from '../call.ts'
import type { CommandTargets, RemoteFunction } from '../forwarding/command-targets.ts'
import { knownUser } from '../forwarding/remote-caller.ts'
import { bindArguments } from '../functions/parameters.ts'
import type { RegisteredFunction } from '../functions/registry.ts'
import { watched } from '../spans.ts'
import { isNotable, type NotableCall } from './call-examples.ts'
import type { CallMeters } from './call-meters.ts'
import { FailedElsewhere } from './failed-elsewhere.ts'
import { failureObject, invitesRepeat, timeoutError, withCause } from './failure-object.ts'
import { runHooked } from './middleware.ts'
import type { Reporter } from './partial-results.ts'
import type { RequestTimes } from './request-times.ts'
import {
  type RequestObserver,
  type RequestSource,
  type Respond,
  type RunDeps,
  type RunOptions,
  traceKeyOfRequest,
} from './run-deps.ts'

/** The state that all requests of one executor share. */
export interface RunHost {
  readonly deps: RunDeps
  readonly options: RunOptions
  readonly log: LogScope
  readonly targets: CommandTargets
  readonly times: RequestTimes
  readonly deadlines: DeadlineQueue<RequestRun>
  readonly running: LinkedList<RequestRun>
  readonly counters: { requests: number; commands: number }
}

/** A call of a local function that is running or waiting. */
export interface OpenCall {
  readonly fn: RegisteredFunction
  /** When the call started, in monotonic milliseconds. */
  readonly startedMs: number
  /** The work that is waiting for it, as `KIND:NAME`. */
  readonly caller?: string | undefined
}

/** Provides the reporter that receives each command's partial results and progress. */
export interface Reporters {
  reporterOf(cmd: Command): Reporter | undefined
}

/** Returns the function if it is local, or undefined if it runs on another node. */
export function localFunction(
  fn: RegisteredFunction | RemoteFunction | undefined,
): RegisteredFunction | undefined {
  return fn === undefined || 'remote' in fn ? undefined : fn
}

export abstract class RequestRun {
  readonly request: RpcRequest
  readonly source: RequestSource
  readonly startedMs: number
  readonly traceKey: string
  readonly cancellation = new Cancellation()
  /**
   * The span of the request, if it is traced. It must be set before `start`, and ends with the
   * answer.
   */
  span: TraceSpan | undefined
  /**
   * The reporters of the commands, or undefined if the caller wants no reports. It must be set
   * before `start`.
   */
  reporters: Reporters | undefined
  /** The timeout of the whole run. */
  readonly limitMs: number
  protected readonly host: RunHost
  #respond: Respond | undefined
  #deadline: DeadlineHandle<RequestRun> | undefined
  #hasRetriedLookup = false
  #running: ListHandle | undefined
  #inFlight: ListHandle | undefined
  readonly #observer: RequestObserver | undefined
  /** It is read at the start, because that of a connection changes from frame to frame. */
  readonly #origin: WorkOrigin | undefined
  /** How long the request had waited before it started, if that is known. */
  readonly #waitMs: number | undefined
  #error: unknown
  /** Set if the request ended while its functions were still running. */
  #cutShort: 'expired' | 'dropped' | undefined
  /** The call of the command that began last. */
  #call: RunningCall | undefined
  /** The unfinished calls of a request that may have several commands. */
  #openCalls: Set<RunningCall> | undefined
  /** When the request was answered or dropped, if it is measured, in monotonic milliseconds. */
  protected endedMs: number | undefined
  /** The size of the encoded result, which a request with one command sets before it answers. */
  protected resultBytes = 0
  /** The first of several commands that failed. */
  #failedIn: NotableCall | undefined
  /** Where the commands ran that were forwarded, by their names. */
  #hops: Map<string, NotableCall['forwarded']> | undefined
  /** Commands that have started, here or on another node. */
  #commandsStarted = 0
  /**
   * The local function that started most recently. It is undefined if no local function has
   * started.
   */
  protected begun: RegisteredFunction | undefined

  constructor(
    host: RunHost,
    request: RpcRequest,
    source: RequestSource,
    respond: Respond,
    limitMs: number,
    observer: RequestObserver | undefined,
  ) {
    this.host = host
    this.request = request
    this.source = source
    this.startedMs = host.times.begin(source.caller.connectionId !== '')
    this.limitMs = limitMs
    this.traceKey = traceKeyOfRequest(request, source)
    this.#respond = respond
    this.#observer = observer
    this.#origin = host.deps.meters?.originOf(source)
    if (source.sending !== undefined) this.#waitMs = host.deps.meters?.waitOf(source.sending)
  }

  get answered(): boolean {
    return this.#respond === undefined
  }

  /** Starts the commands that can run now. */
  abstract start(): void

  /**
   * Fails the run, unless the cause is a missing function that a linked node may have just
   * announced. In that case the run starts once more, after this node has caught up with its linked
   * nodes. That is safe because nothing has run yet.
   */
  protected failToStart(error: unknown): void {
    const { deps, targets } = this.host
    const missing = targets.missing(error)
    const looked =
      missing === undefined || this.#hasRetriedLookup ? undefined : deps.remote?.lookAgain?.()
    if (looked === undefined) {
      if (missing !== undefined)
        loggingFor(this, () => deps.remote?.notFound?.(missing.explanation, missing.selector))
      return this.fail(error)
    }
    this.#hasRetriedLookup = true
    void looked.then(() => {
      if (!this.answered) this.start()
    })
  }

  /**
   * Registers a request that continues beyond this turn of the event loop. From now on it has a
   * deadline and counts against its connection's limit.
   */
  protected wait(): void {
    if (this.#deadline !== undefined) return
    this.#inFlight = this.source.inFlight.add(this)
    this.#running = this.host.running.add(this)
    this.#deadline = this.host.deadlines.add(this, this.startedMs + this.limitMs)
  }

  /** Finds the function of each command. A run does this again if it looks for a missing one. */
  protected findAll(cmds: Iterable<Command>): [Command, RegisteredFunction | RemoteFunction][] {
    const { caller } = this.source
    this.#failedIn = undefined
    return Array.from(cmds, (cmd) => [
      cmd,
      this.forCommand(cmd, () => this.host.targets.find(cmd, caller)),
    ])
  }

  /** Does work for a command outside its call. If that throws, the command counts as the cause. */
  protected forCommand<T>({ fun, name }: Command, work: () => T): T {
    try {
      return work()
    } catch (error) {
      this.#failedIn ??= { fun, forwarded: this.#hops?.get(name) }
      throw error
    }
  }

  /** Runs a command, and returns the function's result or a promise of it. */
  protected perform(
    cmd: Command,
    fn: RegisteredFunction | RemoteFunction,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
  ): unknown {
    const call = this.beginCall(cmd, fn)
    if (this.endsWithItsCall || this.host.deps.meters === undefined)
      return this.#performTraced(cmd, fn, args, kwargs, call)
    return this.#measuredAlone(call, () => this.#performTraced(cmd, fn, args, kwargs, call))
  }

  /** Whether the request has one command, which can then share the request's clock readings. */
  protected get endsWithItsCall(): boolean {
    return false
  }

  /** Measures one of several commands. */
  #measuredAlone(call: RunningCall, work: () => unknown): unknown {
    const { env, meters } = this.host.deps
    const ended = (error: unknown): void => {
      this.#openCalls?.delete(call)
      if (call.forwardedTo !== undefined) {
        this.#hops ??= new Map()
        this.#hops.set(call.command, { node_id: call.forwardedTo, id: call.forwardedAs })
      }
      meters?.ended(call, env.clock.monotonic(), error)
      if (error !== undefined) this.#failedIn ??= call
    }
    call.startedMs = env.clock.monotonic()
    this.#openCalls ??= new Set()
    this.#openCalls.add(call)
    let outcome: unknown
    try {
      outcome = work()
    } catch (error) {
      ended(errorFrom(readableThrown(error)))
      throw error
    }
    if (!isThenable(outcome)) {
      ended(undefined)
      return outcome
    }
    const promise = Promise.resolve(outcome)
    promise.then(
      () => ended(undefined),
      (error: unknown) => ended(errorFrom(readableThrown(error))),
    )
    return promise
  }

  #performTraced(
    cmd: Command,
    fn: RegisteredFunction | RemoteFunction,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): unknown {
    if (this.span === undefined) return this.#invoke(cmd, fn, args, kwargs, call)
    const span = this.commandSpan(cmd, this.span)
    const work = (): unknown => this.#invoke(cmd, fn, args, kwargs, call)
    call.span = span ?? this.span
    return span === undefined ? this.span.within(work) : watched(span, work)
  }

  /** Counts a command, and creates the `Call` object that its function receives. */
  protected beginCall(cmd: Command, fn: CalledFunction): RunningCall {
    const { host, request, source } = this
    host.counters.commands++
    this.#commandsStarted++
    const call = new RunningCall(
      request.u,
      cmd.name,
      source.caller,
      this.startedMs + this.limitMs,
      fn,
      this.cancellation,
      host.deps.env.clock.monotonic,
    )
    call.origin = this.#origin
    call.callerEnd = source.callerEnd
    if (this.#commandsStarted === 1) call.waitMs = this.#waitMs
    call.traceKey = this.traceKey
    call.startedMs = this.startedMs
    this.#call = call
    if (this.reporters !== undefined) call.reportTo(this.reporters.reporterOf(cmd))
    return call
  }

  /**
   * Starts the span of a command in a traced request. Returns undefined if the request has only
   * this command, which then shares the request's span.
   */
  protected commandSpan(_cmd: Command, _request: TraceSpan): TraceSpan | undefined {
    return undefined
  }

  #invoke(
    cmd: Command,
    fn: RegisteredFunction | RemoteFunction,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): unknown {
    if ('remote' in fn) return fn.call(cmd, args, kwargs, call)
    const { meters } = this.host.deps
    this.begun = fn
    const invoke = () => this.#invokeHere(fn, args, kwargs, call)
    const measured = meters === undefined ? invoke : () => meters.run(fn, call, invoke)
    // The calls of one connection share its context. A caller in this process brings its own.
    return call.caller.connectionId === '' ? measured() : contained(measured)
  }

  #invokeHere(
    fn: RegisteredFunction,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): unknown {
    const { env, middleware } = this.host.deps
    const bound = bindArguments(fn.signature, args, kwargs, fn.raw)
    if (fn.authorize !== undefined || middleware.length > 0)
      return runHooked(middleware, fn, call, bound, env.clock.monotonic)
    try {
      return fn.invoke(bound, call)
    } catch (error) {
      this.threw(fn, error)
      throw error
    }
  }

  /**
   * Handles the rejection of a function's promise.
   * @param fn The function, or undefined if it ran on another node.
   */
  protected rejected(fn: RegisteredFunction | undefined, error: unknown): void {
    if (!this.answered && fn !== undefined) this.threw(fn, error)
    this.fail(error)
  }

  protected threw(fn: RegisteredFunction, error: unknown): void {
    fn.ended++
    if (this.#origin !== undefined)
      this.host.deps.meters?.threw(fn, this.#origin, this.source.caller, readableThrown(error))
  }

  /** Fails the run because the node is shutting down. */
  stop(): void {
    this.fail(new Error(NODE_STOPPED_TEXT))
  }

  fail(thrown: unknown): void {
    if (this.answered) return
    const { detailsWithStack } = this.host.options
    const error = ownFailure(thrown)
    const object = failureObject(error, detailsWithStack)
    // A cause may describe the server, so it never travels towards a user.
    const hasCause = this.#commandsStarted > 0 && knownUser(this.source.caller) === undefined
    if (!this.#deniesHavingRun(object))
      return this.failAs(
        readableThrown(error),
        hasCause
          ? withCause(object, readableThrown(error), this.host.deps.env.clock.wall() * 1000)
          : object,
      )
    const nested = new NestedCallError({ message: messageWithCause(object) })
    this.failAs(nested, failureObject(nested, detailsWithStack))
  }

  /**
   * Whether an error would wrongly tell the caller that nothing has run. A function may have copied
   * it from another call, or a node may have refused one command after others had started.
   */
  #deniesHavingRun(object: RpcErrorObject): boolean {
    if (this.#commandsStarted > 1 && object.code === RPC_CODES.overloaded) return true
    return this.begun !== undefined && invitesRepeat(object)
  }

  protected failAs(error: unknown, object: RpcErrorObject): void {
    const { deps, log } = this.host
    deps.errors.failed()
    this.#error = error ?? errorFrom(error)
    if (log.debugOn)
      loggingFor(this, () =>
        log.debug(
          `request failed u=${this.request.u} code=${object.code} ${errorLine(loggedError(log, error))}`,
        ),
      )
    this.span?.fail(errorLine(error))
    this.answerFailure(error, object)
    this.cancellation.abort(errorFrom(error))
  }

  protected answerFailure(_error: unknown, object: RpcErrorObject): void {
    this.answer(encodeRpcError(this.request.u, object))
  }

  expire(): void {
    this.host.deps.errors.timedOut()
    this.reportExpired()
    this.#cutShort = 'expired'
    this.fail(this.timeoutError())
  }

  protected timeoutError(): RpcError {
    return timeoutError(this.limitMs, isTracked(this.request) ? 'enhanced RPC' : 'RPC')
  }

  /**
   * Records a failure on another node. The protocol returns it to the caller as a result, but
   * metrics count it as an error.
   */
  protected failedElsewhere(failure: RpcErrorObject): void {
    this.#error = new FailedElsewhere(failure)
  }

  protected reportExpired(): void {
    // A function that has just succeeded after a longer time is not at fault, but the deadline is.
    if ((this.begun?.latestMs ?? 0) > this.limitMs) return
    for (const { fun } of this.unfinished()) this.host.deps.errors.overran(fun, this.limitMs)
  }

  /** Returns the commands that are still running on this node. Other nodes track their own. */
  protected unfinished(): readonly Command[] {
    return this.begun === undefined ? [] : this.request.cmds
  }

  /** Returns the calls of local functions that have not ended. */
  openCalls(): readonly OpenCall[] {
    const { begun: fn, startedMs } = this
    return fn === undefined ? [] : [{ fn, startedMs, caller: this.#call?.origin?.caller }]
  }

  /** Returns the measured calls that have not ended, including those that were forwarded. */
  measuredCalls(): RunningCall[] {
    const calls = [...(this.#openCalls ?? (this.#call ? [this.#call] : []))]
    return calls.filter(({ forwardedTo, meter }) => (meter ?? forwardedTo) !== undefined)
  }

  /** Whether the request has sent a part of a stream. From then on, it may stay open for long. */
  get isStreaming(): boolean {
    return this.#call?.firstPartMs !== undefined
  }

  /** Whether the request may stay open for any time, so that a stopping node does not wait long. */
  get mayBeEndless(): boolean {
    return this.isStreaming
  }

  /** Ends the run without an answer, because the caller is no longer waiting. */
  drop(reason: string): void {
    this.#respond = undefined
    this.#release()
    const error = new Error(reason)
    // It is normal for a caller to leave a long poll.
    if (this.host.deps.meters?.examples.isLongPoll(this.request) !== true) this.span?.fail(reason)
    this.span?.end()
    this.#cutShort = 'dropped'
    this.#reportEnd(error)
    this.cancellation.abort(error)
  }

  protected answer(text: string, resultText?: string): void {
    const respond = this.#respond
    this.#respond = undefined
    this.#release()
    if (this.host.log.debugOn) this.#respondLogged(respond, text)
    else respond?.(text, resultText)
    this.#reportEnd(this.#error)
  }

  /** It is a method of its own, so that an ordinary answer allocates no closure. */
  #respondLogged(respond: Respond | undefined, text: string): void {
    loggingFor(this, () => respond?.(text))
  }

  #reportEnd(error: unknown): void {
    const { env, meters } = this.host.deps
    if (this.#observer === undefined && meters === undefined) return
    const nowMs = this.#observer === undefined ? env.clock.monotonic() : this.host.times.end()
    this.endedMs = nowMs
    if (error !== undefined && meters !== undefined) this.#recordFailure(meters, nowMs, error)
    else if (this.#call !== undefined) meters?.ended(this.#call, nowMs, undefined, this.resultBytes)
    if (error === undefined && this.begun !== undefined && this.endsWithItsCall)
      this.begun.latestMs = this.ranMs(nowMs)
    const ms = this.ranMs(nowMs)
    const failure = this.#cutShort === 'dropped' && this.#isOpenEnded() ? undefined : error
    const call = isNotable(ms, failure) ? this.#callBehind(failure) : undefined
    if (call !== undefined) this.#list(call, ms, failure)
    this.#observer?.ended(this.request, ms, nowMs, failure, call?.fun)
  }

  /** A stream or a long poll ordinarily ends because its caller leaves, as when a tab is closed. */
  #isOpenEnded(): boolean {
    return this.isStreaming || this.host.deps.meters?.examples.isLongPoll(this.request) === true
  }

  /** Returns the call that made the request fail. A slow graph is known by its first function. */
  #callBehind(error: unknown): NotableCall {
    const { cmds } = this.request
    const first = {
      fun: cmds[0]?.fun ?? '',
      example: cmds.length === 1 ? this.#call?.example : undefined,
    }
    if (error === undefined || this.endsWithItsCall) return first
    const [unfinished] = this.#cutShort ? (this.#openCalls ?? []) : []
    return unfinished ?? this.#failedIn ?? first
  }

  /** A failure is listed where it happened, and a caller that left at the node that it left. */
  #list(call: NotableCall, ms: number, error: unknown): void {
    const { isEntry, request, traceKey } = this
    if (error instanceof FailedElsewhere || (this.#cutShort === 'dropped' && !isEntry)) return
    const { caller } = this.source
    this.host.deps.meters?.examples.list({ request, traceKey, call, caller, ms, error, isEntry })
  }

  /** How long the functions took until the answer, or until the first part of a stream. */
  protected ranMs(nowMs: number): number {
    return Math.max(0, (this.#call?.firstPartMs ?? nowMs) - this.startedMs - this.waitedMs)
  }

  /** Records the calls that were still open when the request failed or was dropped. */
  #recordFailure(meters: CallMeters, nowMs: number, error: unknown): void {
    const last = this.#call
    const origin = this.#origin as WorkOrigin
    if (last === undefined) {
      const fun = this.#failedIn?.fun ?? this.request.cmds[0]?.fun
      if (fun !== undefined)
        meters.lost(fun, origin, this.#cutShort ? 'abandoned' : 'refused', error)
      return
    }
    const isOwnFailure = this.#cutShort === 'expired' || (!this.#cutShort && this.endsWithItsCall)
    for (const call of this.#openCalls ?? [last]) {
      meters.ended(call, nowMs, isOwnFailure ? error : this.timeoutAt(nowMs))
      const loss = this.#lossOf(call, error)
      if (loss !== undefined) meters.lost(call.fun, origin, loss, error)
    }
  }

  /** Losses are recorded at the entry node, which alone knows what its caller received. */
  #lossOf(call: RunningCall, error: unknown): LossReason | undefined {
    if (!this.isEntry || error instanceof FailedElsewhere) return undefined
    // A caller may stop reading a stream at any time. That is neither a failure nor a loss.
    if (this.#cutShort) return call.firstPartMs === undefined ? 'abandoned' : undefined
    return this.endsWithItsCall && this.begun === undefined ? 'refused' : undefined
  }

  /** Whether the request entered the fabric at this node. */
  protected get isEntry(): boolean {
    return true
  }

  /** Returns an error if a request that is dropped at this time has in fact timed out. */
  protected timeoutAt(_nowMs: number): Error | undefined {
    return undefined
  }

  /**
   * The time spent waiting for events. It is subtracted from the reported duration, because it says
   * nothing about the speed of the functions.
   */
  protected get waitedMs(): number {
    return 0
  }

  #release(): void {
    if (this.#deadline === undefined) return
    this.host.deadlines.remove(this.#deadline)
    this.host.running.remove(this.#running as ListHandle)
    this.source.inFlight.remove(this.#inFlight as ListHandle)
  }
}

/** Returns whether a request asks for intermediate results, an execution summary or debug mode. */
export function isTracked(request: RpcRequest): boolean {
  return (
    request.return_intermediate_results || request.include_execution_summary || request.debug_mode
  )
}
