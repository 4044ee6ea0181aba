/**
 * The context of a running call, as seen by its function, its authorisation hook and the
 * middleware.
 */
import type { CallerEnd, NestedWork, TraceSpan, User, WorkScope, WorkSite } from '../base/index.ts'
import type { Decision, WorkMeter, WorkOrigin } from '../telemetry/index.ts'
import type { KeptSpan, PassedNode, RpcErrorObject } from '../wire/index.ts'
import type { Reporter } from './execution/partial-results.ts'

/** The caller on whose behalf a request runs. */
export interface Caller {
  /** The id of the connection on which the request arrived. It is empty for in-process calls. */
  readonly connectionId: string
  readonly remote: string
  /** The caller's cluster, which determines what it may see of the catalog. */
  readonly viewerCluster: string
  readonly viewerTenant: string | null
  /**
   * The name of the credential that the client presented. It is the same on every node of the
   * client's cluster. It is null if nodes require no credentials, or if the caller is the
   * application that embeds a node.
   *
   * If the client belongs to another cluster, or no node can vouch for its identity, reading this
   * property throws and the call fails with 403.
   */
  readonly credential: string | null
  /**
   * Like `credential`, but also available for a client of another cluster, whose name is prefixed
   * with that cluster: `emea/pages`.
   */
  readonly identity: string | null
  /**
   * The application's user who made the call, or undefined for any other caller. It is the same on
   * every node of the cluster. If no node can vouch for the caller, reading this property throws
   * and the call fails with 403.
   */
  readonly user?: User | undefined
  /**
   * Whether the caller may change what discovery shows. This is true if it presented the admin
   * token, or if it is the node itself.
   */
  readonly isAdmin: boolean
  /**
   * The name that the calling application gave itself, if any. It is not verified, so use it for
   * logs but never to grant access.
   */
  readonly program?: string | undefined
}

export interface Call {
  /** The correlation id of the request. */
  readonly requestId: string
  /** The label of this command within the request. */
  readonly command: string
  readonly fun: string
  readonly version: string
  readonly caller: Caller
  /** The time at which the whole request times out, in monotonic milliseconds. */
  readonly deadlineMs: number
  /** Returns the milliseconds left until the deadline. */
  remainingMs(): number
  /**
   * Aborts when the deadline passes, the caller disconnects, or another command of the request
   * fails. The signal is created on first access.
   */
  readonly signal: AbortSignal
  /**
   * Sends a partial result to a caller that is streaming the call. Other callers get only the final
   * result. Resolves when the caller can take the next part, and rejects if the caller wants no
   * more.
   */
  report(part: unknown): Promise<void>
  /**
   * Reports the progress of the work to a caller that is streaming the call.
   * @param percent A number from 0 to 100.
   */
  progress(percent: number, step?: string): void
}

const TAKEN = Promise.resolve()

/** No-op report methods, for a call that no caller is streaming. */
export const unfollowed: Pick<Call, 'report' | 'progress'> = { report: () => TAKEN, progress() {} }

/**
 * The abort state that all commands of a request share. Its `AbortController` is created only if
 * the signal is accessed.
 */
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

  /**
   * Adds an abort listener without creating an `AbortSignal`, so that only calls that access
   * `signal` pay for one.
   */
  add(listener: (reason: Error) => void): void {
    // Most requests have one listener, and `push` on an empty array would allocate space for
    // seventeen.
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

/** The properties of the called function that a `Call` exposes. */
export interface CalledFunction {
  readonly name: string
  readonly versionText: string
}

/**
 * A call of a function whose contract has rich values. Code that turns the call's values into JSON
 * before the function has returned, such as the result cache, passes them through `encodeValue`.
 */
export interface EncodingCall extends Call {
  encodeValue?: (value: unknown) => unknown
  /** Prepares a yielded value for a caller that is not streaming. It may return a promise. */
  stripPart?: (part: unknown) => unknown
  /** It is set if a generator has returned nothing, so that only its parts make up its result. */
  hasOnlyParts?: boolean
}

/**
 * The abort methods of a call, which let the node's own functions react to an abort without
 * creating an `AbortSignal`.
 */
export type Abortable = Pick<RunningCall, 'abortReason' | 'offAbort' | 'onAbort'>

export class RunningCall implements Call, WorkScope {
  readonly requestId: string
  readonly command: string
  readonly caller: Caller
  readonly deadlineMs: number
  /** The span of the command, if its request is traced. */
  span: TraceSpan | undefined
  /**
   * Receives partial results and progress. It is undefined if the caller waits only for the final
   * result.
   */
  reporter: Reporter | undefined
  /** Where the call comes from. It is undefined if the node does not measure its work. */
  origin: WorkOrigin | undefined
  /** The row in which the call is recorded. It is set while a measured function runs here. */
  meter: WorkMeter | undefined
  /** The span that was kept when the call ended. Most fast calls have none. */
  example: KeptSpan | undefined
  /** When the function began, in monotonic milliseconds. */
  startedMs = 0
  /** How long the call had waited at this node before that, if it is known. */
  waitMs: number | undefined
  /** When the call sent its first partial result, in monotonic milliseconds. */
  firstPartMs: number | undefined
  /** The node to which the call was last sent, and the id that it has there. */
  forwardedTo: string | undefined
  forwardedAs = ''
  /** It is set if work of this node has made the call, and learns which node is asked. */
  callerEnd: CallerEnd | undefined
  /** The nodes through which that call went, from this one to the one that has answered. */
  path: readonly string[] | undefined
  /** The nodes that have the function, and why the call did not run on them. */
  passedOver: readonly PassedNode[] | undefined
  /** Why another node has refused the call, or has not passed it on. */
  refusal: Decision | undefined
  traceKey: string
  site: WorkSite | undefined
  nested: NestedWork | undefined
  attributes: WorkScope['attributes']
  isFollowed = false
  cell: WorkScope['cell'] = undefined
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
    this.traceKey = requestId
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

  now(): number {
    return this.#now()
  }

  remainingMs(): number {
    return Math.max(0, this.deadlineMs - this.#now())
  }

  report(part: unknown): Promise<void> {
    return this.reporter === undefined ? TAKEN : this.reporter.part(part)
  }

  /**
   * Sets the {@link reporter}, and notes when it gets the first part, from here or another node.
   */
  reportTo(reporter: Reporter | undefined): void {
    this.reporter = reporter && {
      takesParts: reporter.takesParts,
      progress: (progress) => reporter.progress(progress),
      part: (value) => {
        if (reporter.takesParts) this.firstPartMs ??= this.#now()
        return reporter.part(value)
      },
    }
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

  /** Adds an abort listener, like a listener on {@link signal}, but without creating the signal. */
  onAbort(listener: (reason: Error) => void): void {
    this.#cancellation.add(listener)
  }

  offAbort(listener: (reason: Error) => void): void {
    this.#cancellation.remove(listener)
  }
}

/** Returns where a call comes from, or undefined if the node does not measure its work. */
export function originOf(call: Call): WorkOrigin | undefined {
  return call instanceof RunningCall ? call.origin : undefined
}

/** How a call has ended that a system has run for its own process, without the executor. */
export type CallEnd =
  | { readonly is: 'answered'; readonly value: unknown }
  | { readonly is: 'abandoned' | 'expired' | 'failed'; readonly error: unknown }
  | { readonly is: 'failedElsewhere'; readonly error: unknown; readonly failure: RpcErrorObject }

/** Counts such calls among the requests of a node. */
export interface CallLedger {
  /**
   * @param open.stop Fails the call, because the node is shutting down.
   * @returns The function that records the end of the call.
   */
  begin(open: { readonly call: RunningCall; stop(): void }): (end: CallEnd) => void
}
