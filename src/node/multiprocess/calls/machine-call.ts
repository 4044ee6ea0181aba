/** A call on its way through the processes of a machine. */
import { randomBytes } from 'node:crypto'
import type { RequestSource } from '../../../rpc/index.ts'
import {
  CALL_INTERRUPTED,
  encodeRpcError,
  RPC_CODES,
  type RpcRequest,
} from '../../../wire/index.ts'
import type { CallStream } from './journal.ts'

/** Where calls come from: a client, or another process. */
export interface CallOrigin {
  /** Its calls that wait are dropped. */
  readonly isClosed: boolean
  /** Undefined: its calls are not numbered. */
  readonly stream: CallStream | undefined
}

export interface MachineCall {
  readonly request: RpcRequest
  /** The request as it came. */
  readonly text: string
  /** Its number in the stream of its origin; 0: it has none, and nobody will repeat it. */
  readonly seq: number
  readonly origin: CallOrigin
  readonly source: RequestSource
  /** How long its function is expected to keep a core busy; 0: too short to matter. */
  readonly costMs: number
  /** Called when its function has returned or waits. */
  readonly begun?: (() => void) | undefined
  respond(answer: string): void
}

/** What became of a call at another process. */
export type Outcome = { readonly answer: string } | 'not_begun' | 'maybe_begun'

export class CallCounts {
  /** Calls of clients of this process that went to others. */
  handed = 0
  /** Calls of other processes that came here. */
  taken = 0
  /** Calls that were answered although a process that had them ended. */
  rescued = 0
  /** Calls that failed with such a process. */
  interrupted = 0
}

/**
 * Whoever has it can collect the answers of a stream. It begins with the id of the process that has
 * the journal.
 */
export function newTicket(processId: number): string {
  return `${processId}-${randomBytes(16).toString('hex')}`
}

export function interruptedAnswer(u: string): string {
  return encodeRpcError(u, {
    code: RPC_CODES.executionFailed,
    message: CALL_INTERRUPTED,
    details: 'the process that had the call ended, or its connection did; the call may have run',
  })
}
