/** A running call, as its function, its authorisation hook and the middleware see it. */
import type { TraceSpan } from '../base/index.ts'
import type { Reporter } from './execution/partial-results.ts'

/** Who a request runs for. */
export interface Caller {
  /** Connection the request came in on; empty for calls made in-process. */
  readonly connectionId: string
  readonly remote: string
  /** Cluster of the caller, which decides what it sees of the catalog. */
  readonly viewerCluster: string
  readonly viewerTenant: string | null
  /**
   * Name of the credential that the client showed: the same at every node of its cluster. Null
   * where nodes ask for none, and for the program of a node. Reading it throws, and the call ends
   * with 403, for a client of another cluster or one that no node proves.
   */
  readonly credential: string | null
  /** The same with the cluster before it, if that is another: `emea/pages`. */
  readonly identity: string | null
  /**
   * Whether the caller may change what discovery shows: it presented the admin's token, or is the
   * node itself.
   */
  readonly isAdmin: boolean
}

export interface Call {
  /** Correlation id of the request. */
  readonly requestId: string
  /** Label of the command inside the request. */
  readonly command: string
  readonly fun: string
  readonly version: string
  readonly caller: Caller
  /** Monotonic milliseconds at which the whole request is answered with a timeout. */
  readonly deadlineMs: number
  /** Milliseconds left until the deadline. */
  remainingMs(): number
  /**
   * Aborts when the deadline passes, the caller disconnects, or another command of the request
   * fails. Created when first read.
   */
  readonly signal: AbortSignal
  /**
   * Sends a partial result to a caller that follows the call; others get the result only. Resolves
   * when there is room for the next part, and rejects when nobody wants more.
   */
  report(part: unknown): Promise<void>
  /**
   * Reports to a caller that follows the call how far the work is.
   * @param percent 0 to 100
   */
  progress(percent: number, step?: string): void
}

const TAKEN = Promise.resolve()

/** The reports of a call that nobody follows. */
export const unfollowed: Pick<Call, 'report' | 'progress'> = { report: () => TAKEN, progress() {} }

/** One aborter for all commands of a request, made only when the signal is read. */
export class Cancellation {
  #controller: AbortController | undefined
  #reason: Error | undefined
  #listeners: ((reason: Error) => void)[] | undefined

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#reason !== undefined) this.#controller.abort(this.#reason)
    }
    return this.#controller.signal
  }

  get reason(): Error | undefined {
    return this.#reason
  }

  /** Only calls whose signal is read pay for its listener. */
  add(listener: (reason: Error) => void): void {
    // Most requests have one listener, and `push` would make room for seventeen.
    if (this.#listeners === undefined) this.#listeners = [listener]
    else this.#listeners.push(listener)
  }

  remove(listener: (reason: Error) => void): void {
    const at = this.#listeners?.indexOf(listener) ?? -1
    if (at < 0) return
    if (this.#listeners?.length === 1) this.#listeners = undefined
    else this.#listeners?.splice(at, 1)
  }

  abort(reason: Error): void {
    if (this.#reason !== undefined) return
    this.#reason = reason
    this.#controller?.abort(reason)
    for (const listener of [...(this.#listeners ?? [])]) listener(reason)
  }
}

/** The properties of the called function that a call shows. */
export interface CalledFunction {
  readonly name: string
  readonly versionText: string
}

/** The abort of a call, for the node's own functions: it needs no `AbortSignal`. */
export type Abortable = Pick<RunningCall, 'abortReason' | 'offAbort' | 'onAbort'>

export class RunningCall implements Call {
  readonly requestId: string
  readonly command: string
  readonly caller: Caller
  readonly deadlineMs: number
  /** Span of the command, if its request is traced. */
  span: TraceSpan | undefined
  /** Undefined: the caller waits for the result only. */
  reporter: Reporter | undefined
  readonly #fn: CalledFunction
  readonly #cancellation: Cancellation
  readonly #now: () => number

  constructor(
    requestId: string,
    command: string,
    caller: Caller,
    deadlineMs: number,
    fn: CalledFunction,
    cancellation: Cancellation,
    now: () => number,
  ) {
    this.requestId = requestId
    this.command = command
    this.caller = caller
    this.deadlineMs = deadlineMs
    this.#fn = fn
    this.#cancellation = cancellation
    this.#now = now
  }

  get fun(): string {
    return this.#fn.name
  }

  get version(): string {
    return this.#fn.versionText
  }

  get signal(): AbortSignal {
    return this.#cancellation.signal
  }

  remainingMs(): number {
    return Math.max(0, this.deadlineMs - this.#now())
  }

  report(part: unknown): Promise<void> {
    return this.reporter === undefined ? TAKEN : this.reporter.part(part)
  }

  progress(percent: number, step?: string): void {
    if (!(percent >= 0 && percent <= 100))
      throw new RangeError(`progress is a number from 0 to 100, got ${percent}`)
    this.reporter?.progress({ percent, step: step ?? null })
  }

  /** Why the call was aborted, if it was. */
  get abortReason(): Error | undefined {
    return this.#cancellation.reason
  }

  /** Like a listener on {@link signal}, but creates no signal. */
  onAbort(listener: (reason: Error) => void): void {
    this.#cancellation.add(listener)
  }

  offAbort(listener: (reason: Error) => void): void {
    this.#cancellation.remove(listener)
  }
}
