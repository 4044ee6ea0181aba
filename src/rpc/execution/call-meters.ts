/** Records calls in the table of measurements: where they run, or where they are refused. */
import type { WorkMeter, WorkOrigin, WorkSeries, WorkTable } from '../../telemetry/index.ts'
import {
  errorLine,
  type LossReason,
  messageWithCause,
  RpcError,
  type WorkLabels,
} from '../../wire/index.ts'
import type { Caller, RunningCall } from '../call.ts'
import { knownIdentity } from '../forwarding/remote-caller.ts'
import type { RegisteredFunction } from '../functions/registry.ts'
import { NotAuthorized } from './middleware.ts'

export interface CallMetersOptions {
  /** The release of the application that registered the functions. */
  readonly release: string | undefined
  /** Returns the origin of the calls that the node's own application makes. */
  ownOrigin(): WorkOrigin
  /** Returns false for the node's internal functions, such as long polls. */
  isMeasured(fun: string): boolean
}

/** Functions of one version share a series. An application rarely has more than a few versions. */
const VERSIONS_MAX = 1_000

export class CallMeters {
  readonly #table: WorkTable
  readonly #options: CallMetersOptions
  readonly #requests: WorkSeries
  readonly #versions = new Map<string, WorkSeries>()
  #lastFunction: RegisteredFunction | undefined
  #lastOrigin: WorkLabels | undefined
  #last: WorkMeter | undefined

  constructor(table: WorkTable, options: CallMetersOptions) {
    this.#table = table
    this.#options = options
    this.#requests = table.series('call', { operation: 'request', release: undefined })
  }

  /** Returns the origin of a request, also if it came without a connection of this node. */
  originOf({
    caller,
    origin,
  }: {
    readonly caller: Caller
    readonly origin?: WorkOrigin | undefined
  }): WorkOrigin {
    if (origin !== undefined) return origin
    if (caller.connectionId === '') return this.#options.ownOrigin()
    const program = caller.program ?? knownIdentity(caller) ?? caller.remote.replace(/:\d+$/, '')
    return this.#table.origins.of({ program })
  }

  /** Returns the meter for calls of a function from one origin, unless it is not measured. */
  of(fn: RegisteredFunction, origin: WorkLabels): WorkMeter | undefined {
    if (fn !== this.#lastFunction || origin !== this.#lastOrigin) {
      this.#lastFunction = fn
      this.#lastOrigin = origin
      this.#last = this.#options.isMeasured(fn.name)
        ? this.#seriesOf(fn.versionText).meter(fn.name, origin)
        : undefined
    }
    return this.#last
  }

  /**
   * Records the end of a call that ran here. Later reports of the same call are ignored.
   * @param error The call's failure, or undefined if it had none.
   */
  ended(call: RunningCall, nowMs: number, error: unknown): void {
    const { firstPartMs = nowMs, meter, origin, startedMs } = call
    if (meter === undefined || origin === undefined) return
    call.meter = undefined
    const totalMs = firstPartMs - startedMs
    if (error === undefined) meter.done(totalMs)
    else if (error instanceof NotAuthorized) this.lost(call.fun, origin, 'refused', error)
    else meter.failed(failureText(error), totalMs)
  }

  /** Records a call that never ran, or whose caller did not get the answer. */
  lost(fun: string, origin: WorkOrigin, reason: LossReason, error: unknown): void {
    if (!this.#options.isMeasured(fun)) return
    this.#requests.meter(fun, origin).lost(reason, 1, failureText(error))
  }

  #seriesOf(version: string): WorkSeries {
    let series = this.#versions.get(version)
    if (series === undefined) {
      if (this.#versions.size >= VERSIONS_MAX) this.#versions.clear()
      series = this.#table.series('call', { version, release: this.#options.release })
      this.#versions.set(version, series)
    }
    return series
  }
}

/** The message of an `RpcError` is generic, and its cause is in the details. */
function failureText(error: unknown): string {
  return error instanceof RpcError ? messageWithCause(error.toObject()) : errorLine(error)
}
