/** The types for a call that passes through the processes of a machine. */
import { randomBytes } from 'node:crypto'
import type { RequestSource } from '../../../../core/rpc/index.ts'
import {
  CALL_INTERRUPTED,
  encodeRpcError,
  RPC_CODES,
  type RpcRequest,
} from '../../../../core/wire/index.ts'
import type { CallStream } from './journal.ts'

/** The source of calls: a client or another process. */
export interface CallOrigin {
  /** Once the origin is closed, its waiting calls are dropped. */
  readonly isClosed: boolean
  /** Undefined if the origin does not number its calls. */
  readonly stream: CallStream | undefined
}

export interface MachineCall {
  readonly request: RpcRequest
  /** The request's text as it was received. */
  readonly text: string
  /**
   * The call's number in its origin's stream. 0 means that it has no number and will never be
   * repeated.
   */
  readonly seq: number
  readonly origin: CallOrigin
  readonly source: RequestSource
  /** How long the function is expected to keep a core busy, or 0 if that is too short to matter. */
  readonly costMs: number
  /** Called when the function has returned or first awaits. */
  readonly begun?: (() => void) | undefined
  respond(answer: string): void
}

/** The outcome of a call at another process. */
export type MachineCallOutcome = { readonly answer: string } | 'not_begun' | 'maybe_begun'

export class CallCounts {
  /** Calls from this process's clients that were handed to other processes. */
  handed = 0
  /** Calls that other processes handed to this one. */
  taken = 0
  /** Calls that were answered even though a process that held them exited. */
  rescued = 0
  /** Calls that failed because a process that held them exited. */
  interrupted = 0
}

/**
 * Creates a ticket, which lets its holder collect the replies of a stream. It starts with the id of
 * the process that owns the journal.
 */
export function newStreamTicket(processId: number): string {
  return `${processId}-${randomBytes(16).toString('hex')}`
}

export function interruptedAnswer(u: string): string {
  return encodeRpcError(u, {
    code: RPC_CODES.executionFailed,
    message: CALL_INTERRUPTED,
    details: 'the process that had the call ended, or its connection did; the call may have run',
  })
}
