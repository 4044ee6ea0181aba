/** A request that waits for its answer. */
import type { DeadlineHandle, MapHandle } from '../base/index.ts'
import {
  CLOSE_GOING_AWAY,
  type CloseInfo,
  SHUTDOWN_REASON,
  TOO_LATE_REASON,
} from '../transport/browser.ts'

/**
 * How a response is handled. `upkeep` is an acknowledgement of the client's own housekeeping on one
 * connection: it means nothing on the next one, and must not fail because the owner has too many
 * requests under way. `batch` is the acknowledgement of several publications.
 */
export type Kind =
  | 'value'
  | 'raw'
  | 'traced'
  | 'results'
  | 'full'
  | 'ack'
  | 'batch'
  | 'upkeep'
  | CacheKind

/** Answers of a cache: the bare value, many of them, the parsed frame, or its parts as text. */
export type CacheKind = 'cached' | 'cachedMany' | 'cache' | 'cacheRaw'

export interface Pending {
  readonly u: string
  readonly kind: Kind
  /** The function, if the request is a call. */
  readonly fun?: string | undefined
  /** The frame, until it is sent. */
  text: string
  /** Of the frame. */
  readonly characters: number
  readonly resolve: (value: never) => void
  readonly reject: (error: unknown) => void
  readonly timeoutMs: number
  /** Among the requests that wait. */
  place: MapHandle | undefined
  handle: DeadlineHandle<Pending> | undefined
  sent: boolean
  unhook: (() => void) | undefined
  /** Only for calls to a process of a machine. */
  receipt: Receipt | undefined
}

/** The numbered calls of one connection to a process of a machine. */
export interface CallStream {
  /** Undefined until the process has sent it. */
  ticket: string | undefined
  /** Node ids of the processes of the machine. */
  urls: readonly string[]
  lastSeq: number
}

/** What is kept of a numbered call until its answer. */
interface Receipt {
  readonly stream: CallStream
  readonly seq: number
  /** The call without its number. */
  readonly text: string
  /** It was sent to a second process, and is not sent again. */
  isRepeated: boolean
}

const CALLS: ReadonlySet<Kind> = new Set<Kind>(['value', 'raw', 'traced', 'results', 'full'])

/**
 * Whether a request without an answer may have been carried out. A stopping node answers every call
 * it has begun before it closes its connections.
 */
export function mayHaveRun({ kind, receipt }: Pending, closed: CloseInfo | undefined): boolean {
  if (receipt?.isRepeated === true) return true
  const isStopping =
    closed?.code === CLOSE_GOING_AWAY &&
    (closed.reason === SHUTDOWN_REASON || closed.reason === TOO_LATE_REASON)
  return !isStopping || !CALLS.has(kind)
}
