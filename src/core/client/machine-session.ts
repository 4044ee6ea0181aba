/**
 * The client's behaviour once it knows that its node is one of several processes on a machine
 * (`--processes`). The client numbers its calls so that another process can finish them, and holds
 * new calls back while its process shuts down. The frames are described in
 * wire/rpc/machine-frames.ts.
 */
import { CLOSE_POLICY_VIOLATION, CLOSE_TOO_BIG, type CloseInfo } from '../transport/browser.ts'
import { MACHINE_HELLO, MACHINE_HOLDING, machineRepeat, numberedCall } from '../wire/browser.ts'
import { ConnectionLostError } from './errors.ts'
import { type CallStream, mayHaveRun, type Pending, type ResponseKind } from './pending-request.ts'

/**
 * A call whose connection broke, in a form that any process on the same machine accepts. The call
 * still runs at most once.
 */
export interface Repetition {
  readonly u: string
  readonly kind: ResponseKind
  readonly frame: string
  readonly urls: readonly string[]
  readonly traceKey: string | undefined
}

/**
 * Maps the error of an interrupted call to its repetition, for the cluster client, which connects
 * to another process itself.
 */
export const repetitions = new WeakMap<object, Repetition>()

/** The operations that a session needs from its client. */
interface MachineLink {
  send(text: string): void
  /** Returns false if the request has timed out or was aborted. */
  isPending(pending: Pending): boolean
  /** Rejects a call that may have run. */
  fail(pending: Pending, cause: Error): void
}

/**
 * The delay before reconnecting to a machine. Its supervisor needs a moment to notice a dead
 * process, and until then keeps passing connections to that process.
 */
export const MACHINE_REDIAL_MS = 50
/**
 * After this many failed connection attempts, the calls that are waiting to be repeated are
 * rejected.
 */
const REPEAT_DIALS_MAX = 2

export class MachineSession {
  readonly #link: MachineLink
  #stream: CallStream = newStream()
  #isHolding = false
  /** The calls that will be repeated on the next connection. */
  readonly #interrupted: Pending[] = []
  /** The number of failed connection attempts since the last successful one. */
  #failedDials = 0

  constructor(link: MachineLink) {
    this.#link = link
  }

  /**
   * Whether requests are held for the next connection, because the process is about to close this
   * one.
   */
  get isHolding(): boolean {
    return this.#isHolding
  }

  /**
   * Starts a new call sequence and sends the hello frame. Called once for each connection, before
   * any further calls on it.
   */
  greet(): void {
    this.#stream = newStream()
    this.#isHolding = false
    this.#failedDials = 0
    this.#link.send(MACHINE_HELLO)
  }

  /** Returns the frame to send for a request, with a sequence number if it is a call. */
  numbered(pending: Pending): string {
    const stream = this.#stream
    const { text } = pending
    const frame = numberedCall(text, stream.lastSeq + 1)
    if (frame === undefined) return text
    pending.receipt = { stream, seq: ++stream.lastSeq, text, isRepeated: false }
    return frame
  }

  /** Handles a frame of the machine protocol. Returns false for any other frame. */
  receive(frame: {
    readonly role?: unknown
    readonly ticket?: unknown
    readonly urls?: unknown
  }): boolean {
    const { role, ticket, urls } = frame
    if (role === 'machine-welcome' && typeof ticket === 'string' && Array.isArray(urls)) {
      this.#stream.ticket = ticket
      this.#stream.urls = urls
    } else if (role === 'machine-leaving') {
      this.#isHolding = true
      this.#link.send(MACHINE_HOLDING)
    } else return false
    return true
  }

  /**
   * Returns whether another process can take over after the connection closed in this way. If this
   * process refused the client, the others would refuse it too.
   */
  outlives({ code }: CloseInfo): boolean {
    const isWelcomed = this.#stream.ticket !== undefined
    return isWelcomed && code !== CLOSE_POLICY_VIOLATION && code !== CLOSE_TOO_BIG
  }

  /**
   * Keeps a call from a lost connection for the next process. Returns false if the call cannot be
   * sent again.
   */
  keep(pending: Pending, closed: CloseInfo): boolean {
    if (pending.receipt === undefined) return false
    if (!mayHaveRun(pending, closed)) {
      pending.text = pending.receipt.text
      pending.sent = false
      pending.receipt = undefined
      return true
    }
    if (repetitionOf(pending) === undefined) return false
    this.#interrupted.push(pending)
    return true
  }

  /** Resends the interrupted calls. Called after {@link greet} on each reconnect. */
  repeatInterrupted(): void {
    for (const pending of this.#takeInterrupted()) {
      const { frame } = repetitionOf(pending) as Repetition
      if (pending.receipt !== undefined) pending.receipt.isRepeated = true
      try {
        this.#link.send(frame)
      } catch (error) {
        this.#link.fail(pending, error as Error)
      }
    }
  }

  dialFailed(cause: Error): void {
    if (++this.#failedDials < REPEAT_DIALS_MAX) return
    for (const pending of this.#takeInterrupted()) this.#link.fail(pending, cause)
  }

  #takeInterrupted(): readonly Pending[] {
    return this.#interrupted.splice(0).filter((pending) => this.#link.isPending(pending))
  }
}

/**
 * If another process on the machine can finish the call, returns a new error that is registered in
 * `repetitions`. Otherwise returns the given error.
 */
export function withRepetition(error: Error, pending: Pending): Error {
  const repetition = repetitionOf(pending)
  if (repetition === undefined) return error
  const own = new ConnectionLostError(error.message, { cause: error.cause })
  repetitions.set(own, repetition)
  return own
}

/**
 * Returns the repetition of a call, or undefined if no process could tell whether the call has
 * already run.
 */
function repetitionOf({ kind, receipt, traceKey, u }: Pending): Repetition | undefined {
  if (receipt?.stream.ticket === undefined || receipt.isRepeated) return undefined
  const { seq, stream, text } = receipt
  return {
    traceKey,
    u,
    kind,
    frame: machineRepeat(u, receipt.stream.ticket, seq, text),
    urls: stream.urls,
  }
}

function newStream(): CallStream {
  return { ticket: undefined, urls: [], lastSeq: 0 }
}
