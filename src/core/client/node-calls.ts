/**
 * Validates the options of a client's calls and builds their frames. The client itself sends the
 * frames and waits for the answers.
 */
import {
  asCall,
  backOff,
  currentScope,
  type Env,
  inCurrentScope,
  type TraceContext,
  traceIdIn,
} from '../base/index.ts'
import {
  type CommandInit,
  copyValue,
  encodeRpcRequest,
  followedFrame,
  isUpkeepCall,
  type WaitFor,
  type WaitTarget,
  withCaller,
  withSentAt,
  withTraceKey,
} from '../wire/browser.ts'
import {
  callerOf,
  DEFAULT_TIMEOUT,
  encodeCall,
  type InternalTarget,
  NO_TARGET,
} from './call-frame.ts'
import { checkCommands, checkFunctionName, checkOptions } from './check-options.ts'
import { ConnectionLostError, OverloadedError } from './errors.ts'
import type { Followed, PartReceiver } from './followed-requests.ts'
import type { CallOptions, ClientOptions, RequestOptions } from './options.ts'
import type { ResponseKind } from './pending-request.ts'
import { clientSpan, endedWith, freshContext, type TracedCall, tracedCall } from './traced-call.ts'

/** The connection of the client to its node. */
export interface CallLink {
  /**
   * Sends a frame as soon as there is a connection, and waits for the answer. `kind` determines how
   * the answer is converted into the result.
   */
  ask<T>(
    u: string,
    text: string,
    kind: ResponseKind,
    timeoutMs: number,
    signal?: AbortSignal,
    fun?: string,
    traceKey?: string,
  ): Promise<T>
  isDisconnected(): boolean
}

export class NodeCalls {
  readonly #env: Env
  readonly #link: CallLink
  readonly #followed: Followed
  readonly #options: ClientOptions
  /** The default timeout, for calls that do not set their own. */
  readonly #timeoutMs: number

  constructor(
    env: Env,
    link: CallLink,
    followed: Followed,
    options: ClientOptions,
    timeoutMs: number,
  ) {
    this.#env = env
    this.#link = link
    this.#followed = followed
    this.#options = options
    this.#timeoutMs = timeoutMs
  }

  callTraced(options: CallOptions, fun: string, args: readonly unknown[]): Promise<TracedCall> {
    const context = freshContext(this.#env.random)
    const { url } = this.#options
    const { traceId } = context
    const traceKey = currentScope()?.traceKey ?? traceId
    return tracedCall(this.#env.clock, { fun, traceId, traceKey, url }, () =>
      this.#send('traced', options, fun, args, context),
    )
  }

  call<T>(
    kind: ResponseKind,
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
  ): Promise<T> {
    const { tracer } = this.#options
    if (tracer === undefined || isUpkeepCall(fun))
      return this.#send(kind, options, fun, args, undefined)
    const span = clientSpan(tracer, 'call', fun)
    return endedWith(span, this.#send(kind, options, fun, args, span?.context))
  }

  #send<T>(
    kind: ResponseKind,
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
    trace: TraceContext | undefined,
  ): Promise<T> {
    const u = this.#env.random.ulid()
    let text: string
    try {
      checkFunctionName(fun)
      if (options !== NO_TARGET) {
        checkOptions('call', options)
        if (options.waitFor !== undefined || options.id !== undefined)
          return this.#follow(kind, options, fun, args, trace)
      }
      text = encodeCall(u, fun, args, options, trace)
    } catch (error) {
      return Promise.reject(error)
    }
    const { signal, timeoutMs = this.#timeoutMs } = options
    const caller = callerOf(options, fun)
    if (caller === undefined)
      return this.#link.ask(u, text, kind, timeoutMs, signal, fun, traceIdIn(trace?.traceparent))
    const isQueued = fun.startsWith('queue_')
    const { frame, traceKey } = nested(text, caller, trace, isQueued ? undefined : this.#env)
    const ask = () => this.#link.ask<T>(u, frame, kind, timeoutMs, signal, fun, traceKey)
    // A send or a job is a step of its own, with the id of its message.
    return isQueued ? ask() : asCall(this.#outgoing(options, fun, args), u, ask)
  }

  #outgoing({ kwargs, signal }: CallOptions, fun: string, args: readonly unknown[]) {
    return { fun, args: kwargs ? [args, kwargs] : args, signal, callee: this.#options.url }
  }

  callFollowed(
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
    receiver: PartReceiver,
  ): Promise<unknown> {
    const span = clientSpan(this.#options.tracer, 'call', fun)
    return endedWith(span, this.#follow('value', options, fun, args, span?.context, receiver))
  }

  async #follow<T>(
    kind: ResponseKind,
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
    trace: TraceContext | undefined,
    receiver?: PartReceiver,
  ): Promise<T> {
    const u = this.#env.random.ulid()
    const { id, signal, timeoutMs = this.#timeoutMs } = options
    const waitFor = copyValue(options.waitFor)
    const plain = encodeCall(u, fun, args, options, trace)
    const caller = callerOf(options, fun)
    const { partsAhead } = receiver ?? {}
    const isOwnLimit = hasOwnLimit(options)
    const scope = currentScope()
    const outer = scope?.traceKey
    const request = { u, kind, signal, receiver, traceKey: outer ?? traceIdIn(trace?.traceparent) }
    if (waitFor === undefined) {
      const text = followedFrame(plain, { id, timeoutMs, isOwnLimit, partsAhead, waits: [] })
      const { frame, traceKey } = nested(text, caller, trace, this.#env)
      return asCall(this.#outgoing(options, fun, args), u, (end) =>
        this.#followed.run<T>({
          ...request,
          text: frame,
          traceKey,
          timeoutMs,
          plainText: plain,
          // After the first part, the reader of a stream decides how long it takes.
          onPart: (part) => end?.answered(part, scope?.now() ?? 0),
        }),
      )
    }
    return this.#retryAfterShutdown(timeoutMs, signal, (leftMs, waitedSeconds) => {
      const waits = [{ waitFor: withExtendedBacklog(waitFor, waitedSeconds) }]
      const frame = followedFrame(plain, { id, timeoutMs: leftMs, isOwnLimit, partsAhead, waits })
      const text = withTraceKey(frame, outer)
      return this.#followed.run<T>({ ...request, text, timeoutMs: leftMs, plainText: undefined })
    })
  }

  /**
   * Sends a call that has `waitFor`, and sends it again if its node shuts down before anything has
   * run. A cluster client retries on another node instead.
   */
  async #retryAfterShutdown<T>(
    timeoutMs: number,
    signal: AbortSignal | undefined,
    send: (leftMs: number, waitedSeconds: number) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#env
    const startedMs = clock.monotonic()
    for (let failures = 0; ;) {
      const waitedMs = clock.monotonic() - startedMs
      try {
        return await send(Math.max(1, timeoutMs - waitedMs), waitedMs / 1000)
      } catch (error) {
        const hasStopped =
          (error instanceof OverloadedError && error.isStopping) ||
          (error instanceof ConnectionLostError && !error.mayHaveRun)
        const isOver = clock.monotonic() - startedMs >= timeoutMs
        if (!hasStopped || isOver || this.#options.reconnect === false) throw error
        await backOff(this.#env, ++failures, signal)
        // Wait for the connection before building the request. The request says how far back to
        // look in topic backlogs, and that would be out of date if it had to wait afterwards.
        while (this.#link.isDisconnected() && clock.monotonic() - startedMs < timeoutMs)
          await backOff(this.#env, 1, signal)
      }
    }
  }

  request<T>(
    kind: ResponseKind,
    cmds: readonly CommandInit[],
    options: RequestOptions,
  ): Promise<T> {
    try {
      checkCommands(cmds)
      checkOptions('request', options)
    } catch (error) {
      return Promise.reject(error)
    }
    const span = clientSpan(this.#options.tracer, 'request')
    return endedWith(span, this.#sendRequest(kind, cmds, options, span?.context))
  }

  #sendRequest<T>(
    kind: ResponseKind,
    cmds: readonly CommandInit[],
    options: RequestOptions,
    trace: TraceContext | undefined,
  ): Promise<T> {
    const { id, signal, timeoutMs = this.#timeoutMs, ...init } = options
    const u = this.#env.random.ulid()
    // A request with a single command does not need this flag, because the failure shows in its
    // result.
    const raiseRemoteFailures = cmds.length > 1 && this.#options.raiseRemoteFailures !== false
    let text: string
    try {
      text = encodeRpcRequest(
        u,
        cmds,
        raiseRemoteFailures ? { ...init, raiseRemoteFailures } : init,
        trace,
      )
    } catch (error) {
      return Promise.reject(error)
    }
    const waits = cmds.flatMap(({ name: command, waitFor }) =>
      waitFor === undefined ? [] : { command, waitFor },
    )
    const scope = currentScope()
    const request = { u, kind, timeoutMs, signal }
    const following = { id, timeoutMs, isOwnLimit: hasOwnLimit(options), waits }
    if (waits.length > 0) {
      const frame = withTraceKey(followedFrame(text, following), scope?.traceKey)
      const traceKey = scope?.traceKey ?? traceIdIn(trace?.traceparent)
      return this.#followed.run({ ...request, text: frame, traceKey, plainText: undefined })
    }
    const [{ args = [], fun = '', kwargs, name = '' } = {}, second] = cmds
    const { frame, traceKey } = nested(
      id === undefined ? text : followedFrame(text, following),
      scope?.site?.label,
      trace,
      second ? undefined : this.#env,
    )
    const ask = () =>
      id === undefined
        ? this.#link.ask<T>(u, frame, kind, timeoutMs, signal, fun, traceKey)
        : this.#followed.run<T>({ ...request, text: frame, traceKey, plainText: text })
    // The time of several commands is not that of one edge.
    if (second || !scope) return inCurrentScope(fun, u, ask)
    return asCall(this.#outgoing({ kwargs, signal }, fun, args), u, async (end) => {
      const answer = await ask()
      const results = kind === 'full' ? Object(answer).results : answer
      end?.answered(results?.[name], scope.now())
      return answer
    })
  }
}

/**
 * Names the work inside which a request is made, and returns the trace that the node will use.
 * @param env If it is given, the frame also says when it was sent.
 */
function nested(
  text: string,
  caller: string | undefined,
  trace: TraceContext | undefined,
  env?: Env,
) {
  const outer = caller === undefined ? undefined : currentScope()?.traceKey
  const timed = caller && env ? withSentAt(text, env.clock.wall()) : text
  return {
    frame: withCaller(withTraceKey(timed, outer), caller),
    traceKey: outer ?? traceIdIn(trace?.traceparent),
  }
}

/** Returns whether the caller chose the timeout of this request. */
function hasOwnLimit(options: Pick<CallOptions, 'timeoutMs'>): boolean {
  return options.timeoutMs !== undefined && (options as InternalTarget)[DEFAULT_TIMEOUT] !== true
}

/**
 * Extends the backlog of each topic wait by the time already spent, so that events that arrived
 * between attempts count too.
 */
function withExtendedBacklog(waitFor: WaitFor, waitedSeconds: number): WaitFor {
  if (waitedSeconds === 0) return waitFor
  const later = (target: WaitTarget): WaitTarget =>
    'topic' in target
      ? { ...target, backlogSeconds: (target.backlogSeconds ?? 0) + waitedSeconds }
      : target
  return Object.fromEntries(Object.entries(waitFor).map(([name, one]) => [name, later(one)]))
}
