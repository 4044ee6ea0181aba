/**
 * The client through which an application uses the node that it embeds. It has the senders and
 * consumers of any other client, so they behave as they do over a connection. Their calls about
 * messages, jobs and runs go straight to the node's job service. All other calls are frames, which
 * the node runs directly, without a socket or credentials.
 */

import { createClientCoordination } from '../../coordination/client/coordination.ts'
import {
  activeTraceId,
  type Coordination,
  currentScope,
  type DeadlineHandle,
  DeadlineQueue,
  type Env,
  LinkedList,
  type ListHandle,
  withTraceId,
} from '../../core/base/index.ts'
import { outcomeOf, type ResponseFrame } from '../../core/client/answer.ts'
import { callerOf, encodeCall } from '../../core/client/call-frame.ts'
import {
  ClientClosedError,
  NotConnectedError,
  RequestTimeoutError,
  rpcErrorOf,
  TooManyPendingError,
} from '../../core/client/errors.ts'
import type { CallOptions } from '../../core/client/options.ts'
import type { ValueWarnings } from '../../core/client/value-warnings.ts'
import {
  encodeJson,
  isConsumerPoll,
  parseJson,
  type RpcErrorObject,
} from '../../core/wire/browser.ts'
import { QueueClient } from '../../jobs/api/queue-client.ts'
import type { ProgramOptions } from '../../jobs/api/sending-client.ts'
import type { Consumer } from '../../jobs/client/consumer-api.ts'
import { WorkerLease } from '../../jobs/workflows/worker-lease.ts'

/** An answer is a frame, or else the result or failure of a call to the job service. */
export type OwnAnswer = string | { readonly value: unknown } | { readonly failure: RpcErrorObject }

/** Starts a request, and returns a function that abandons it. */
type Start = (
  respond: (answer: OwnAnswer) => void,
  caller: string | undefined,
  traceKey?: string,
) => () => void

/** Arguments that the client has built itself need fewer checks. */
type Copy = 'copy' | 'copyBuilt'

/** The node, as its own client sees it. Both methods copy the arguments, and start nothing yet. */
export interface OwnNode {
  request(frame: string, fun: string): Start
  /** Returns undefined if the job service does not take this call. */
  direct(
    fun: string,
    args: readonly unknown[],
    kwargs: CallOptions['kwargs'],
    copy: Copy,
  ): Start | undefined
}

interface OpenCall {
  readonly fun: string
  readonly start: Start
  /** The function or handler that makes the call. */
  readonly caller: string | undefined
  /** The trace of the work that makes the call, if the call passes the executor. */
  readonly traceKey: string | undefined
  /** The id of the request. It is empty if the call bypasses the executor. */
  readonly u: string
  readonly resolve: (answer: OwnAnswer) => void
  readonly reject: (error: unknown) => void
  /** Abandons the request. It is undefined until the request has started. */
  abandon: (() => void) | undefined
  deadline: DeadlineHandle<OpenCall> | undefined
  /** Its place among the open calls, until it has ended. */
  entry: ListHandle | undefined
}

const RECEIVE = 'queue_receive'
const CANCEL_RECEIVE = 'queue_cancel_receive'
const OPEN_CALLS_MAX = 10_000
/**
 * The node answers many calls without I/O, so a busy consumer would never yield to the event loop.
 * After this much time, or after `TURN_CALLS` calls under a virtual clock, further calls wait for
 * the next turn.
 */
const TURN_MS = 4
const TURN_CALLS = 1_000

export class InProcessClient extends QueueClient {
  /** Only browsers lack them. */
  declare readonly valueWarnings: ValueWarnings
  readonly #env: Env
  readonly #node: OwnNode
  readonly #open = new LinkedList<OpenCall>()
  readonly #deadlines: DeadlineQueue<OpenCall>
  readonly #consumers = new Set<Consumer>()
  /** Consumers do not ask for messages until the node has started. */
  #hasStarted = false
  #keepsTriggers = false
  readonly #startListeners: (() => void)[] = []
  /**
   * Tracks the calls made since the event loop last ran its timers. It is undefined if there were
   * none.
   */
  #turn: { readonly startedMs: number; calls: number; readonly deferred: OpenCall[] } | undefined
  #coordination: Coordination | undefined
  #state: 'open' | 'stopping' | 'closed' = 'open'

  constructor(env: Env, options: ProgramOptions, node: OwnNode) {
    super(env, options)
    this.#env = env
    this.#node = node
    this.#deadlines = new DeadlineQueue<OpenCall>({
      clock: env.clock,
      timers: env.timers,
      onExpire: (call) => {
        const error = new RequestTimeoutError(`no answer to ${call.fun} in time`)
        this.#fail(call, this.#withTraceId(error, call))
      },
    })
  }

  get coordination(): Coordination {
    this.#coordination ??= createClientCoordination(this.#env, (options, fun) =>
      this.callWith(options, fun),
    )
    return this.#coordination
  }

  /** The consumers that have not stopped yet. */
  get consumers(): readonly Consumer[] {
    return [...this.#consumers]
  }

  /** Lets the consumers begin receiving. Called when the node has started. */
  start(): void {
    this.#hasStarted = true
    for (const call of this.#open.values()) if (isConsumerPoll(call.fun)) this.#submit(call)
    for (const listener of this.#startListeners.splice(0)) listener()
  }

  override onceStarted(listener: () => void): void {
    if (this.#hasStarted) listener()
    else this.#startListeners.push(listener)
  }

  /**
   * Stops all consumers, including any created later. Resolves when their running handlers have
   * finished and the messages are settled.
   * @param options.keepsTriggers Set if the application goes on sending events for its workflows.
   */
  async stopConsumers({ keepsTriggers = false } = {}): Promise<void> {
    this.#keepsTriggers = keepsTriggers
    if (this.#state === 'open') this.#state = 'stopping'
    await Promise.all(this.consumers.map((consumer) => this.#stop(consumer)))
  }

  #stop(consumer: Consumer): Promise<void> | undefined {
    return this.#keepsTriggers && consumer instanceof WorkerLease ? undefined : consumer.stop()
  }

  /**
   * Fails the receive requests that stopped consumers left open, so that the node does not have to
   * wait for them.
   */
  drain(): void {
    this.flushSends()
    if (this.#state === 'open') this.#state = 'stopping'
    for (const call of this.#open.values()) if (call.fun === RECEIVE) this.#fail(call, stopped())
    // The node refuses new requests from here on, so those that wait for their turn run now.
    for (const call of this.#turn?.deferred.splice(0) ?? [])
      if (call.entry !== undefined) this.#execute(call)
  }

  /** Rejects all open calls and all future ones. */
  close(): void {
    this.#state = 'closed'
    for (const call of this.#open.values()) this.#fail(call, stopped())
    this.#deadlines.close()
    this.rejectionLease.close()
  }

  callWith(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    return this.#call(options, fun, args, 'copy')
  }

  override callFunction(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    const call: typeof this.callWith = (given, name, ...values) => this.#call(given, name, values)
    return (this.checks?.richCalls?.calling(call) ?? call)(options, fun, ...args)
  }

  protected override callQueue(
    options: CallOptions,
    fun: string,
    ...args: unknown[]
  ): Promise<unknown> {
    // A new consumer asks for work before it can be stopped.
    if (this.#state !== 'open' && isConsumerPoll(fun)) return Promise.reject(stopped())
    return this.#call(options, fun, args, 'copyBuilt')
  }

  /** @param copy It is left out for a call that the executor must place. */
  async #call(
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
    copy?: Copy,
  ): Promise<unknown> {
    const { signal, timeoutMs } = options
    if (this.#state === 'closed') throw stopped()
    if (fun === CANCEL_RECEIVE && !this.#hasStarted)
      throw new NotConnectedError('the node has not started, so it has no waiting consumers')
    signal?.throwIfAborted()
    this.flushSends()
    if (this.#open.size >= OPEN_CALLS_MAX)
      throw new TooManyPendingError(
        `${OPEN_CALLS_MAX} requests are already pending; await some of them first`,
      )
    const { clock, random } = this.#env
    const direct = copy && this.#node.direct(fun, args, options.kwargs, copy)
    const u = direct ? '' : random.ulid()
    const start = direct ?? this.#node.request(encodeCall(u, fun, args, options), fun)
    const caller = callerOf(options, fun)
    const traceKey = direct ? undefined : (caller && currentScope()?.traceKey) || activeTraceId()
    const { promise, reject, resolve } = Promise.withResolvers<OwnAnswer>()
    const call: OpenCall = {
      fun,
      start,
      caller,
      traceKey,
      u,
      resolve,
      reject,
      abandon: undefined,
      deadline: undefined,
      entry: undefined,
    }
    const abort = (): void => this.#fail(call, signal?.reason)
    signal?.addEventListener('abort', abort)
    call.entry = this.#open.add(call)
    if (timeoutMs !== undefined)
      call.deadline = this.#deadlines.add(call, clock.monotonic() + timeoutMs)
    this.#submit(call)
    try {
      const answer = await promise
      if (typeof answer === 'string') return this.#valueIn(answer, call)
      if ('value' in answer) return answer.value
      throw rpcErrorOf(parseJson(encodeJson(answer.failure)) as RpcErrorObject)
    } finally {
      signal?.removeEventListener('abort', abort)
    }
  }

  #valueIn(answer: string, call: OpenCall): unknown {
    try {
      return outcomeOf('value', parseJson(answer) as ResponseFrame, answer, true)
    } catch (error) {
      throw this.#withTraceId(error, call)
    }
  }

  #withTraceId(error: unknown, { traceKey, u }: OpenCall): unknown {
    return u === '' ? error : withTraceId(error, traceKey ?? u)
  }

  protected override adopt(consumer: Consumer, ended: Promise<void>): Consumer {
    this.#consumers.add(consumer)
    void ended.then(() => this.#consumers.delete(consumer))
    if (this.#state !== 'open') void this.#stop(consumer)
    return consumer
  }

  #submit(call: OpenCall): void {
    // Consumers wait until the node has started.
    if (call.entry === undefined || (!this.#hasStarted && isConsumerPoll(call.fun))) return
    const { clock, timers } = this.#env
    const nowMs = clock.monotonic()
    if (this.#turn === undefined) {
      this.#turn = { startedMs: nowMs, calls: 0, deferred: [] }
      timers.after(0, () => this.#nextTurn())
    }
    const turn = this.#turn
    if (++turn.calls > TURN_CALLS || nowMs - turn.startedMs > TURN_MS) turn.deferred.push(call)
    else this.#execute(call)
  }

  #nextTurn(): void {
    const deferred = this.#turn?.deferred ?? []
    this.#turn = undefined
    for (const call of deferred) this.#submit(call)
  }

  #execute(call: OpenCall): void {
    try {
      call.abandon = call.start(
        (answer) => {
          this.#unregister(call)
          call.resolve(answer)
        },
        call.caller,
        call.traceKey,
      )
    } catch (error) {
      this.#fail(call, error)
    }
  }

  #fail(call: OpenCall, error: unknown): void {
    if (call.entry === undefined) return
    this.#unregister(call)
    call.abandon?.()
    call.reject(error)
  }

  #unregister(call: OpenCall): void {
    if (call.entry === undefined) return
    this.#open.remove(call.entry)
    call.entry = undefined
    if (call.deadline !== undefined) this.#deadlines.remove(call.deadline)
  }
}

function stopped(): ClientClosedError {
  return new ClientClosedError('the node has stopped')
}
