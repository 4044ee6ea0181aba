/**
 * Handles the calls of one client in one process of a machine. wire/rpc/machine-frames.ts describes
 * the frames that the two exchange.
 */
import type { RequestSource } from '../../../../core/rpc/index.ts'
import {
  CLOSE_GOING_AWAY,
  type Connection,
  SHUTDOWN_REASON,
} from '../../../../core/transport/index.ts'
import {
  decodeRpcRequest,
  encodeRpcError,
  type Frame,
  MACHINE_LEAVING,
  machineWelcome,
  markedAsMachine,
  NODE_STOPPING,
  parseFrame,
  RPC_CODES,
  type RpcRequest,
  withTraceKey,
} from '../../../../core/wire/index.ts'
import type { CallScheduler } from './call-scheduler.ts'
import type { CallJournal, CallStream } from './journal.ts'
import {
  type CallOrigin,
  type MachineCall,
  type MachineCallOutcome,
  newStreamTicket,
} from './machine-call.ts'

/**
 * How a client connected: to one process's own port, to the port that the processes share, or
 * through the application's web server.
 */
export type ClientPort = 'own' | 'shared' | 'web'

/** The session of the client. */
export interface CallingSession extends RequestSource {
  readonly connection: Connection
  readonly isPeer: boolean
  answer(request: RpcRequest, text: string): void
}

/** The dependencies that all clients of one process share. */
export interface ClientCallsDeps {
  readonly processId: number
  readonly journal: CallJournal
  readonly scheduler: CallScheduler
  readonly requestsMax: number
  /** Whether a function only waits for an event. Nothing is lost if such a call is cut off. */
  isWaiting(fun: string): boolean
  /** Returns the node ids of the machine's processes. */
  urls(): readonly string[]
  /** Finds out what happened to a call that was at a process that has exited. */
  inquire(ticket: string, seq: number, settle: (outcome: MachineCallOutcome) => void): void
  closed(calls: ClientCalls): void
}

/** A request that the executor is running. */
interface RunningRequest {
  readonly request: RpcRequest
  /** The start time on the monotonic clock. */
  readonly startedMs: number
}

/**
 * A client that holds back its requests has to wait for its running calls to finish. It is
 * therefore not asked to hold back while one of its calls has been running this long.
 */
const LONG_CALL_MS = 250

export class ClientCalls implements CallOrigin {
  /** Undefined until the client has sent its hello frame. */
  stream: CallStream | undefined
  isClosed = false
  readonly #session: CallingSession
  readonly #port: ClientPort
  readonly #deps: ClientCallsDeps
  /**
   * `notified` means that the client was asked to hold back its requests, and `holding` that it has
   * confirmed. `refusing` means that the client cannot be asked, so its requests are refused.
   */
  #state: 'serving' | 'notified' | 'holding' | 'refusing' = 'serving'
  #isMarked = false
  /**
   * The number of unanswered calls that did not run immediately. They are queued here or were
   * handed to other processes.
   */
  #deferred = 0

  constructor(session: CallingSession, port: ClientPort, deps: ClientCallsDeps) {
    this.#session = session
    this.#port = port
    this.#deps = deps
  }

  /** Whether the client connected through a port that the processes share. */
  get isShared(): boolean {
    return this.#port !== 'own'
  }

  get hasDeferred(): boolean {
    return this.#deferred > 0
  }

  get isPeer(): boolean {
    return this.#session.isPeer
  }

  call(request: RpcRequest, { seq }: Frame, text: string): void {
    if (this.#state === 'refusing') {
      const details = `${NODE_STOPPING}; retry after 1 s`
      const error = { code: RPC_CODES.overloaded, message: 'overloaded', details }
      this.#session.answer(request, encodeRpcError(request.u, error))
      return
    }
    this.#deps.scheduler.submit(this.#callOf(request, text, numberIn(seq)))
  }

  /**
   * Handles a machine frame. Returns false if the frame is of another kind.
   * @throws If a repeated call is not a valid request.
   */
  serve(frame: Frame): boolean {
    if (frame.role === 'machine-hello') this.#welcome()
    else if (frame.role === 'machine-repeat') this.#repeat(frame)
    else if (frame.role !== 'machine-holding') return false
    else if (this.#state === 'notified') this.#state = 'holding'
    return true
  }

  /**
   * Takes one step towards closing the connection. The client then reconnects to another process.
   * @param isUrgent Proceeds even if the client then has to wait for a long call.
   */
  move(nowMs: number, isUrgent: boolean): void {
    const { connection } = this.#session
    const running = (this.#session.inFlight.values() as RunningRequest[]).filter(
      ({ request }) => !request.cmds.every(({ fun }) => this.#deps.isWaiting(fun)),
    )
    if (this.#state === 'serving') {
      if (!isUrgent && running.some(({ startedMs }) => nowMs - startedMs >= LONG_CALL_MS)) return
      this.#state = this.stream === undefined ? 'refusing' : 'notified'
      if (this.stream !== undefined) connection.send(MACHINE_LEAVING)
    }
    const isAwaited = this.#state === 'notified' && !isUrgent
    if (!isAwaited && running.length === 0 && this.#deferred === 0)
      connection.close(CLOSE_GOING_AWAY, SHUTDOWN_REASON)
  }

  close(): void {
    this.isClosed = true
    if (this.stream !== undefined) this.#deps.journal.closeStream(this.stream)
    this.#deps.closed(this)
  }

  #callOf(request: RpcRequest, text: string, seq: number): MachineCall {
    const { requestsMax, scheduler } = this.#deps
    // A call beyond the limit runs immediately, which keeps the process from reading more calls in
    // the meantime.
    const costMs = this.#deferred < requestsMax ? scheduler.costOf(request) : 0
    if (costMs > 0) this.#deferred++
    const respond = (answered: string): void => {
      if (costMs > 0) this.#deferred--
      this.#session.answer(request, this.#isMarked ? answered : markedAsMachine(answered))
      this.#isMarked = true
    }
    const call = { request, text, seq, origin: this, source: this.#session, costMs, respond }
    const { traceKey: trace_key } = call.source
    // The call may run later or in another process, when the session no longer has its key.
    if (trace_key === undefined || costMs === 0) return call
    return { ...call, request: { ...request, trace_key }, text: withTraceKey(text, trace_key) }
  }

  #welcome(): void {
    const { journal, processId, urls } = this.#deps
    if (this.stream !== undefined) return
    this.#isMarked = true
    this.stream = journal.openStream(newStreamTicket(processId))
    // Clients that connect through a web server are not told the nodes' addresses, which are not
    // public.
    const shown = this.#port === 'web' ? [] : urls()
    this.#session.connection.send(machineWelcome(this.stream.ticket, shown))
  }

  #repeat({ request: text, seq, ticket }: Frame): void {
    const { inquire, requestsMax, scheduler } = this.#deps
    if (typeof text !== 'string' || typeof ticket !== 'string' || numberIn(seq) === 0)
      throw new TypeError('a repeated call needs request, ticket and seq')
    const request = decodeRpcRequest(parseFrame(text), text)
    const settle = (outcome: MachineCallOutcome): void => {
      this.#deferred--
      if (outcome !== 'maybe_begun') scheduler.counts.rescued++
      // The call gets no sequence number here, because a call is repeated only once.
      scheduler.settle(this.#callOf(request, text, 0), outcome)
    }
    if (this.#deferred++ < 2 * requestsMax) inquire(ticket, numberIn(seq), settle)
    else settle('maybe_begun')
  }
}

function numberIn(seq: unknown): number {
  return Number.isSafeInteger(seq) && (seq as number) > 0 ? (seq as number) : 0
}
