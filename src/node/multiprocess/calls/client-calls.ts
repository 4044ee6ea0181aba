/**
 * The calls of one client at a process of a machine. wire/rpc/machine-frames.ts describes what the
 * two send each other.
 */
import type { RequestSource } from '../../../rpc/index.ts'
import { CLOSE_GOING_AWAY, type Connection, SHUTDOWN_REASON } from '../../../transport/index.ts'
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
} from '../../../wire/index.ts'
import type { CallScheduler } from './call-scheduler.ts'
import type { CallJournal, CallStream } from './journal.ts'
import { type CallOrigin, type MachineCall, newTicket, type Outcome } from './machine-call.ts'

/**
 * Where a client has connected: at one process, at the port that they share, or through a web
 * server of the program.
 */
export type ClientPort = 'own' | 'shared' | 'web'

/** The session of the client. */
export interface CallingSession extends RequestSource {
  readonly connection: Connection
  readonly isPeer: boolean
  answer(u: string, text: string): void
}

/** What the clients of one process share. */
export interface ClientCallsDeps {
  readonly processId: number
  readonly journal: CallJournal
  readonly scheduler: CallScheduler
  readonly requestsMax: number
  /** Functions that wait for something to come. Nothing is lost when they are cut off. */
  isWaiting(fun: string): boolean
  /** Node ids of the processes of the machine. */
  urls(): readonly string[]
  /** Finds out what became of a call at a process that has ended. */
  inquire(ticket: string, seq: number, settle: (outcome: Outcome) => void): void
  closed(calls: ClientCalls): void
}

/** A request that the executor runs. */
interface Run {
  readonly request: RpcRequest
  /** Monotonic. */
  readonly startedMs: number
}

/**
 * A client that holds back its requests waits for those that run. So it is not asked to while one
 * has run for this long.
 */
const LONG_CALL_MS = 250

export class ClientCalls implements CallOrigin {
  /** Undefined: the client has not said hello. */
  stream: CallStream | undefined
  isClosed = false
  readonly #session: CallingSession
  readonly #port: ClientPort
  readonly #deps: ClientCallsDeps
  /**
   * `notified`: the client was asked to hold back its requests. `holding`: it does. `refusing`: it
   * can not be asked.
   */
  #state: 'serving' | 'notified' | 'holding' | 'refusing' = 'serving'
  #isMarked = false
  /** Unanswered calls that did not run at once: they wait here, or are at other processes. */
  #deferred = 0

  constructor(session: CallingSession, port: ClientPort, deps: ClientCallsDeps) {
    this.#session = session
    this.#port = port
    this.#deps = deps
  }

  /** Whether the client came by a port that the processes share. */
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
      this.#session.answer(request.u, encodeRpcError(request.u, error))
      return
    }
    this.#deps.scheduler.submit(this.#callOf(request, text, numberIn(seq)))
  }

  /**
   * False: the frame is none of these.
   * @throws for a repeated call that is no valid request
   */
  serve(frame: Frame): boolean {
    if (frame.role === 'machine-hello') this.#welcome()
    else if (frame.role === 'machine-repeat') this.#repeat(frame)
    else if (frame.role !== 'machine-holding') return false
    else if (this.#state === 'notified') this.#state = 'holding'
    return true
  }

  /**
   * One step towards the end of the connection. The client then connects to another process.
   * @param isUrgent also if the client has to wait for a long call
   */
  move(nowMs: number, isUrgent: boolean): void {
    const { connection } = this.#session
    const running = (this.#session.inFlight.values() as Run[]).filter(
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
    // A call beyond the limit runs at once, so the process reads no further ones meanwhile.
    const costMs = this.#deferred < requestsMax ? scheduler.costOf(request) : 0
    if (costMs > 0) this.#deferred++
    const respond = (answered: string): void => {
      if (costMs > 0) this.#deferred--
      this.#session.answer(request.u, this.#isMarked ? answered : markedAsMachine(answered))
      this.#isMarked = true
    }
    return { request, text, seq, origin: this, source: this.#session, costMs, respond }
  }

  #welcome(): void {
    const { journal, processId, urls } = this.#deps
    if (this.stream !== undefined) return
    this.#isMarked = true
    this.stream = journal.openStream(newTicket(processId))
    // The addresses of the nodes are not public.
    const shown = this.#port === 'web' ? [] : urls()
    this.#session.connection.send(machineWelcome(this.stream.ticket, shown))
  }

  #repeat({ request: text, seq, ticket }: Frame): void {
    const { inquire, requestsMax, scheduler } = this.#deps
    if (typeof text !== 'string' || typeof ticket !== 'string' || numberIn(seq) === 0)
      throw new TypeError('a repeated call needs request, ticket and seq')
    const request = decodeRpcRequest(parseFrame(text), text)
    const settle = (outcome: Outcome): void => {
      this.#deferred--
      if (outcome !== 'maybe_begun') scheduler.counts.rescued++
      // It has no number here: a call is repeated once.
      scheduler.settle(this.#callOf(request, text, 0), outcome)
    }
    if (this.#deferred++ < 2 * requestsMax) inquire(ticket, numberIn(seq), settle)
    else settle('maybe_begun')
  }
}

function numberIn(seq: unknown): number {
  return Number.isSafeInteger(seq) && (seq as number) > 0 ? (seq as number) : 0
}
