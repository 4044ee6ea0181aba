/**
 * What a client does once it knows that its node is one of several processes of a machine: it
 * numbers its calls, so that another process can finish them, and holds them back while its process
 * leaves. wire/rpc/machine-frames.ts describes the frames.
 */
import { CLOSE_POLICY_VIOLATION, CLOSE_TOO_BIG, type CloseInfo } from '../transport/browser.ts'
import { MACHINE_HELLO, MACHINE_HOLDING, machineRepeat, numberedCall } from '../wire/browser.ts'
import { ConnectionLostError } from './errors.ts'
import { type CallStream, type Kind, mayHaveRun, type Pending } from './pending-request.ts'

/** A call whose connection broke, as any process of its machine takes it. It runs at most once. */
export interface Repetition {
  readonly u: string
  readonly kind: Kind
  readonly frame: string
  readonly urls: readonly string[]
}

/** By the error of a call, for a client that connects elsewhere by itself. */
export const repetitions = new WeakMap<object, Repetition>()

/** What a session needs of its client. */
interface MachineLink {
  send(text: string): void
  /** False: the request has timed out, or was aborted. */
  isPending(pending: Pending): boolean
  /** Rejects a call that may have run. */
  fail(pending: Pending, cause: Error): void
}

/**
 * Before the next dial to a machine. Its supervisor needs a moment to notice a dead process, and
 * passes connections to it until then.
 */
export const MACHINE_REDIAL_MS = 50
/** Failed dials after which calls that wait to be repeated fail. */
const REPEAT_DIALS_MAX = 2

export class MachineSession {
  readonly #link: MachineLink
  #stream: CallStream = newStream()
  #isHolding = false
  /** Calls that wait for the next connection to be repeated. */
  readonly #interrupted: Pending[] = []
  /** Attempts to connect that have failed since the last connection. */
  #failedDials = 0

  constructor(link: MachineLink) {
    this.#link = link
  }

  /** The process is about to close the connection, and requests wait for the next one. */
  get isHolding(): boolean {
    return this.#isHolding
  }

  /** Called for each connection, before its further calls. */
  greet(): void {
    this.#stream = newStream()
    this.#isHolding = false
    this.#failedDials = 0
    this.#link.send(MACHINE_HELLO)
  }

  /** The frame to send for a request. */
  numbered(pending: Pending): string {
    const stream = this.#stream
    const { text } = pending
    const frame = numberedCall(text, stream.lastSeq + 1)
    if (frame === undefined) return text
    pending.receipt = { stream, seq: ++stream.lastSeq, text, isRepeated: false }
    return frame
  }

  /** False: the frame is none of a machine. */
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
   * Whether another process can go on after this end of the connection. It would refuse a client
   * that this one has refused.
   */
  outlives({ code }: CloseInfo): boolean {
    const isWelcomed = this.#stream.ticket !== undefined
    return isWelcomed && code !== CLOSE_POLICY_VIOLATION && code !== CLOSE_TOO_BIG
  }

  /** Keeps a call of a lost connection for the next process. False: it can not be sent again. */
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

  /** Called for each further connection, after {@link greet}. */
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

/** An error of its own for a call that another process of its machine can finish. */
export function withRepetition(error: Error, pending: Pending): Error {
  const repetition = repetitionOf(pending)
  if (repetition === undefined) return error
  const own = new ConnectionLostError(error.message, { cause: error.cause })
  repetitions.set(own, repetition)
  return own
}

/** Undefined: no process could tell whether the call has run. */
function repetitionOf({ kind, receipt, u }: Pending): Repetition | undefined {
  if (receipt?.stream.ticket === undefined || receipt.isRepeated) return undefined
  const { seq, stream, text } = receipt
  return { u, kind, frame: machineRepeat(u, receipt.stream.ticket, seq, text), urls: stream.urls }
}

function newStream(): CallStream {
  return { ticket: undefined, urls: [], lastSeq: 0 }
}
