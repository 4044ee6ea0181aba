/** The state of a request that is waiting for its answer. */
import { type DeadlineHandle, type MapHandle, withTraceId } from '../base/index.ts'
import type { CloseInfo } from '../transport/browser.ts'
import { isOrderlyStop } from './not-begun.ts'

/**
 * Determines how a response is handled. `upkeep` is the acknowledgement of the client's own
 * housekeeping on one connection. Such a request is meaningless on the next connection, and must
 * not fail just because the application has too many requests in flight. `batch` is the
 * acknowledgement of several publications.
 */
export type ResponseKind =
  'value' | 'raw' | 'traced' | 'results' | 'full' | 'ack' | 'batch' | 'upkeep' | CacheKind

/**
 * How a cache response is returned: as the bare value, as a list of values, as the parsed frame, or
 * as its parts in raw JSON.
 */
export type CacheKind = 'cached' | 'cachedMany' | 'cache' | 'cacheRaw'

export interface Pending {
  readonly u: string
  readonly kind: ResponseKind
  /** The function, if the request is a call. */
  readonly fun?: string | undefined
  /** The trace of a call that is part of other work. Any other call is known by its id. */
  readonly traceKey?: string | undefined
  /** The frame to send. Once it has been sent, it is kept only if it may be sent again. */
  text: string
  /** The length of the frame. */
  readonly characters: number
  readonly resolve: (value: never) => void
  readonly reject: (error: unknown) => void
  readonly timeoutMs: number
  /** The request's handle in the map of pending requests. */
  place: MapHandle | undefined
  handle: DeadlineHandle<Pending> | undefined
  sent: boolean
  /** The latest refusal of a stopping node. The request rejects with it if its time runs out. */
  refusal: Error | undefined
  unhook: (() => void) | undefined
  /** Set only for calls to a node that is one of several processes on a machine. */
  receipt: Receipt | undefined
}

/** The sequence of numbered calls on one connection to one of a machine's processes. */
export interface CallStream {
  /**
   * The secret that lets the client repeat these calls. It is undefined until the process has sent
   * it.
   */
  ticket: string | undefined
  /** The node ids of the machine's processes. */
  urls: readonly string[]
  lastSeq: number
}

/** The data kept for a numbered call until its answer arrives. */
interface Receipt {
  readonly stream: CallStream
  readonly seq: number
  /** The frame of the call, without its sequence number. */
  readonly text: string
  /** Whether the call has been sent to a second process. If so, it is not sent again. */
  isRepeated: boolean
}

const CALLS: ReadonlySet<ResponseKind> = new Set<ResponseKind>([
  'value',
  'raw',
  'traced',
  'results',
  'full',
])

/** Rejects a request with an error of its own. That of a call gets the id of its trace. */
export function failRequest(pending: Pending, error: unknown): void {
  const { kind, traceKey, u } = pending
  pending.reject(CALLS.has(kind) ? withTraceId(error, traceKey ?? u) : error)
}

/** Returns whether an unanswered request may have been executed. */
export function mayHaveRun(pending: Pending, closed: CloseInfo | undefined): boolean {
  return !isOrderlyStop(closed) || !isFirstAttemptOfCall(pending)
}

/** Only for such a request does the word of one node prove that nothing has run. */
export function isFirstAttemptOfCall({ kind, receipt }: Pending): boolean {
  return CALLS.has(kind) && receipt?.isRepeated !== true
}
