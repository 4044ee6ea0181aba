/**
 * What a client does once it knows that its node is one of several processes of a machine: it numbers its calls, so that another process can
 * finish them, and holds them back while its process leaves. wire/rpc/machine-frames.ts describes the frames.
 */
import { MACHINE_HELLO, MACHINE_HOLDING, machineRepeat, numberedCall } from '../wire/browser.ts'
import type { CallStream, Kind, Pending } from './pending-request.ts'

/** A call whose connection broke, as any process of its machine takes it. It runs at most once. */
export interface Repetition {
  readonly u: string
  readonly kind: Kind
  readonly frame: string
  readonly urls: readonly string[]
}

/** By the error of a call, for a client that connects elsewhere by itself. */
export const repetitions = new WeakMap<object, Repetition>()

export class MachineSession {
  /** The process is about to close the connection, and requests wait for the next one. */
  isHolding = false
  /** Calls that wait for the next connection to be repeated. */
  interrupted: Pending[] = []
  /** Attempts to connect that have failed since then. */
  failedDials = 0
  readonly #send: (text: string) => void
  #stream: CallStream = newStream()

  constructor(send: (text: string) => void) {
    this.#send = send
  }

  /** Whether the process of this connection has confirmed that it is one. */
  get isWelcomed(): boolean {
    return this.#stream.ticket !== undefined
  }

  /** Called for each connection, before its further calls. */
  greet(): void {
    this.#stream = newStream()
    this.isHolding = false
    this.failedDials = 0
    this.#send(MACHINE_HELLO)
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
      this.isHolding = true
      this.#send(MACHINE_HOLDING)
    } else return false
    return true
  }
}

/** Undefined: no process could tell whether the call has run. */
export function repetitionOf({ kind, receipt, u }: Pending): Repetition | undefined {
  if (receipt?.stream.ticket === undefined || receipt.isRepeated) return undefined
  const { seq, stream, text } = receipt
  return { u, kind, frame: machineRepeat(u, receipt.stream.ticket, seq, text), urls: stream.urls }
}

function newStream(): CallStream {
  return { ticket: undefined, urls: [], lastSeq: 0 }
}
