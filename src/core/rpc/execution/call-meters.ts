/**
 * Records calls in the table of measurements: where they run, or where they are refused. If the
 * node that runs a call has no table, the node that forwarded the call records it.
 */

import {
  callerLabel,
  closeScope,
  type Env,
  recordCalls,
  runInScope,
  WorkSite,
} from '../../base/index.ts'
import {
  AdmissionMeters,
  EXAMPLE_MS_MIN,
  SenderDelay,
  type WorkOrigin,
  type WorkSeries,
  type WorkTable,
} from '../../telemetry/index.ts'
import {
  attributesFrom,
  attributesOfScope,
  errorLine,
  innermostCause,
  isUserFacing,
  type LossReason,
  messageWithCause,
  RPC_CODES,
  RpcError,
  type WorkLabels,
} from '../../wire/index.ts'
import type { Caller, RunningCall } from '../call.ts'
import { knownIdentity } from '../forwarding/remote-caller.ts'
import { NotAuthorized } from '../functions/authorize.ts'
import type { RegisteredFunction } from '../functions/registry.ts'
import { CallExamples } from './call-examples.ts'
import { CallerEnds } from './caller-ends.ts'
import { FailedElsewhere } from './failed-elsewhere.ts'

export interface CallMetersOptions {
  readonly env: Pick<Env, 'clock'>
  /** The release of the application that registered the functions. */
  readonly release: string | undefined
  /** Whether the work that functions start is linked to them. */
  readonly callGraph: boolean
  /** Functions that wait for an event, such as long polls. */
  readonly waitingFunctions: ReadonlySet<string>
  /** Returns the origin of the calls that the node's own application makes. */
  ownOrigin(): WorkOrigin
  /** Returns false for the node's internal functions, such as long polls. */
  isMeasured(fun: string): boolean
}

/** When other work has sent a request. */
export interface Sending {
  /** Unix seconds, by the clock of the sender. */
  readonly at: number
  /** The requests with the same object here share that clock and their way. */
  readonly sender: object
}

interface MeasuredFunction {
  readonly series: WorkSeries
  readonly site: WorkSite | undefined
}

/** Functions of one version share a series. An application rarely has more than a few versions. */
const VERSIONS_MAX = 1_000

export class CallMeters {
  readonly examples: CallExamples
  readonly admissions: AdmissionMeters
  readonly callerEnds: CallerEnds
  readonly #table: WorkTable
  readonly #options: CallMetersOptions
  readonly #requests: WorkSeries
  readonly #forwards: WorkSeries
  readonly #credentials = new CredentialLabels()
  readonly #versions = new Map<string, WorkSeries>()
  /** Null for a function that is not measured. */
  readonly #functions = new WeakMap<RegisteredFunction, MeasuredFunction | null>()
  readonly #senders = new WeakMap<object, SenderDelay>()
  #hasTable: (nodeId: string) => boolean = () => true

  constructor(table: WorkTable, options: CallMetersOptions) {
    this.#table = table
    this.#options = options
    this.examples = new CallExamples(
      table.examples,
      options.env.clock,
      options.waitingFunctions,
      options.release,
    )
    this.admissions = new AdmissionMeters(table, options.release)
    this.callerEnds = new CallerEnds(table, {
      release: options.release,
      isMeasured: options.isMeasured,
      now: options.env.clock.monotonic,
      failureText: (error) => this.#withCode(failureText(error), error),
    })
    recordCalls(options.env, this.callerEnds)
    this.#requests = table.series('call', { operation: 'request', release: undefined })
    this.#forwards = table.series('call', { operation: 'forward', release: undefined })
  }

  /** Sets how to tell whether another node records the calls that it runs. */
  relyOn(hasTable: (nodeId: string) => boolean): void {
    this.#hasTable = hasTable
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

  /** Returns how long a request that starts now has waited for the event loop. */
  waitOf({ at, sender }: Sending): number {
    const delayMs = 1000 * (this.#options.env.clock.wall() - at)
    return this.#senders
      .getOrInsertComputed(sender, () => new SenderDelay())
      .waitOf(delayMs, this.#table.busyLoop.ms())
  }

  /** Runs a function of this node. {@link ended} must follow, whatever the outcome. */
  run(fn: RegisteredFunction, call: RunningCall, invoke: () => unknown): unknown {
    const known = this.#functions.get(fn)
    const measured = known === undefined ? this.#add(fn) : known
    if (measured === null || call.origin === undefined) return invoke()
    call.meter = measured.series.meter(
      fn.name,
      this.#credentials.of(call.origin, call.caller, call.startedMs),
    )
    return measured.site === undefined ? invoke() : runInScope(call, measured.site, invoke)
  }

  /**
   * Records the end of a call, which ran here or was forwarded. Later reports of it are ignored.
   * @param error The call's failure, or undefined if it had none.
   * @param bytes The size of the result, where it is encoded apart from those of other calls.
   */
  ended(call: RunningCall, nowMs: number, error: unknown, bytes = 0): void {
    const { firstPartMs = nowMs, forwardedTo, fun, nested, origin, startedMs } = call
    if (origin === undefined || (call.meter === undefined && forwardedTo === undefined)) return
    if (forwardedTo !== undefined && !this.#hasTable(forwardedTo) && this.#options.isMeasured(fun))
      call.meter ??= this.#forwards.meter(fun, origin)
    const { meter } = call
    closeScope(call, error === undefined)
    const totalMs = firstPartMs - startedMs
    const nestedMs = nested?.unionMs(totalMs)
    const failure = error === undefined ? '' : this.#withCode(failureText(error), error)
    if (error === undefined) meter?.done(totalMs, nestedMs, bytes)
    else if (error instanceof NotAuthorized) this.lost(fun, origin, 'refused', error)
    else meter?.failed(failure, totalMs, nestedMs)
    if (call.waitMs !== undefined && forwardedTo === undefined) meter?.waited(call.waitMs)
    this.#keep(call, totalMs, nowMs, error, failure, bytes)
    call.meter = undefined
    call.forwardedTo = undefined
  }

  /** Decides whether a call that has ended becomes a case, a span or both. */
  #keep(
    call: RunningCall,
    ms: number,
    nowMs: number,
    error: unknown,
    failure: string,
    bytes: number,
  ): void {
    const { cases, examples } = this.#table
    const { forwardedTo, fun, meter, nested, origin, requestId: id } = call
    const isRefused = error instanceof NotAuthorized
    const hasRun = meter !== undefined && forwardedTo === undefined && !isRefused
    const isCase = hasRun && cases.draws('call', meter.name, ms, error !== undefined, nowMs)
    if (isCase) {
      const size = attributesFrom('size', bytes > 0 ? [['', bytes]] : [])
      const attributes = [...attributesOfScope(call, error), ...size]
      cases.keep({ id, ms, error: failure, labels: meter.labels, attributes })
    }
    const isPart = nested !== undefined || origin?.caller !== undefined
    const isNotable = isCase || error !== undefined || ms >= EXAMPLE_MS_MIN
    // A call without a meter has run on another node, which shows it to those who watch.
    if (!isNotable && !examples.needsOrdinary('call', meter?.name, isPart, nowMs)) return
    if (meter === undefined && !this.#options.isMeasured(fun)) return
    const isAnswered = meter === undefined && (!error || error instanceof FailedElsewhere)
    this.examples.add(call, { ms, nowMs, failure, error, isRefused, isCase, isAnswered })
  }

  /**
   * Notes that a function threw while its caller was still waiting. Unlike a timeout or a mistake
   * of the caller, this shows that the function itself is failing. {@link ended} counts the call.
   */
  threw(fn: RegisteredFunction, origin: WorkOrigin, caller: Caller, error: unknown): void {
    if (isOfCaller(error)) return
    const { clock } = this.#options.env
    this.#functions
      .get(fn)
      ?.series.meter(fn.name, this.#credentials.of(origin, caller, clock.monotonic()))
      .note({
        error: this.#withCode(
          errorLine(error instanceof RpcError ? error : innermostCause(error)),
          error,
        ),
        because: calledFunction(error) ?? this.callerEnds.awaited.get(Object(error)),
        at: clock.wall(),
        atMs: clock.monotonic(),
      })
  }

  /** Records a call that never ran, or whose caller did not get the answer. */
  lost(fun: string, origin: WorkOrigin, reason: LossReason, error: unknown, times = 1): void {
    if (error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden)
      this.admissions.threw('requests', origin.program, error)
    if (!this.#options.isMeasured(fun)) return
    this.#requests
      .meter(fun, origin)
      .lost(reason, times, typeof error === 'string' ? error : failureText(error))
  }

  /** The table gets only a text, in which it would not find the code for a strict form. */
  #withCode(text: string, error: unknown): string {
    const { errors } = this.#table
    return errors.isStrict ? errors.text(text, error) : text
  }

  #add(fn: RegisteredFunction): MeasuredFunction | null {
    const { callGraph, env, isMeasured } = this.#options
    const site = callGraph
      ? new WorkSite(callerLabel({ kind: 'call', name: fn.name }), env)
      : undefined
    const measured = isMeasured(fn.name) ? { series: this.#seriesOf(fn.versionText), site } : null
    this.#functions.set(fn, measured)
    return measured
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
  return error instanceof RpcError
    ? messageWithCause(error.toObject())
    : errorLine(innermostCause(error))
}

/**
 * As in HTTP, codes 400 to 499 mean that the caller is at fault. An overload error is not a failure
 * either, because it only asks the caller to retry later.
 */
function isOfCaller(error: unknown): boolean {
  if (isUserFacing(error)) return true
  const { code, rpcCode = code } = (error ?? {}) as { code?: unknown; rpcCode?: unknown }
  return (
    typeof rpcCode === 'number' &&
    ((rpcCode >= 400 && rpcCode < 500) || rpcCode === RPC_CODES.overloaded)
  )
}

/** Returns the name of the called function whose failure this error propagates, if any. */
function calledFunction(error: unknown): string | undefined {
  if (!(error instanceof RpcError)) return undefined
  const { command } = (error.details ?? {}) as { readonly command?: unknown }
  const { fun = command } = (error.explanation ?? {}) as { readonly fun?: unknown }
  return typeof fun === 'string' ? fun : undefined
}

/** Each credential needs a row of its own, so further ones share a row without a `key`. */
const CREDENTIALS_MAX = 8
/** Credentials are forgotten after this time, so that retired ones make room. */
const KEPT_MS = 3_600_000

/**
 * Tells apart the callers that run one application under different credentials, such as the
 * customers of an SDK. Otherwise one customer's bad input would look like a failing function.
 */
class CredentialLabels {
  #byOrigin = new WeakMap<WorkOrigin, Map<string, WorkLabels>>()
  #untilMs = 0

  /** Returns the origin, with the credential as `key` once the origin has shown several. */
  of(origin: WorkOrigin, caller: Caller, nowMs: number): WorkLabels {
    const key = knownIdentity(caller)
    if (key === null) return origin
    if (nowMs >= this.#untilMs) {
      this.#byOrigin = new WeakMap()
      this.#untilMs = nowMs + KEPT_MS
    }
    const known = this.#byOrigin.get(origin)
    if (known === undefined) this.#byOrigin.set(origin, new Map([[key, { ...origin, key }]]))
    else if (!known.has(key) && known.size < CREDENTIALS_MAX) known.set(key, { ...origin, key })
    return (known !== undefined && known.size > 1 && known.get(key)) || origin
  }
}
