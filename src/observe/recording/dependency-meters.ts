/**
 * Records the requests that the application makes to other services, such as APIs and databases.
 */
import {
  Attempts,
  type Cancel,
  currentScope,
  type Env,
  POOL_STEP,
  type WorkScope,
} from '../../core/base/index.ts'
import {
  EXAMPLE_MS_MIN,
  NAME_CHARACTERS_MAX,
  noteAnswer,
  noteFailure,
  noteShapeOfBody,
  type WaitReport,
  type WorkMeter,
  type WorkSeries,
  type WorkTable,
} from '../../core/telemetry/index.ts'
import { FIRST_BYTE, type WorkLabels } from '../../core/wire/index.ts'
import { ApplicationLocks } from './application-locks.ts'
import { CallingLines, CallOrigin } from './calling-lines.ts'
import { reportDependencies } from './dependency-waits.ts'
import type { HttpTracer } from './edges/http-spans.ts'
import { InsideHosts } from './edges/inside-hosts.ts'
import { OwnEdges } from './edges/own-edges.ts'
import { type DriverConnection, OpenRequests, type Operation } from './open-requests.ts'
import {
  CANCELLED,
  type EndRequest,
  failureCode,
  type RequestWait,
  type ResponseTimes,
  watchOutgoingRequests,
} from './outgoing-requests.ts'
import { RequestStep } from './request-step.ts'
import { StatementMeters } from './statement-meters.ts'

const CALLERS_MAX = 2_000
const HOSTS_MAX = 1_000
/** The time to the first byte is recorded only if the body has taken this much longer. */
const BODY_MS_MIN = 10
/** If a request is noticed this late, the code that has made it is no longer on the stack. */
const ON_STACK_MS_MAX = 50
const POOL_SUMMARY = 'wait for a connection'

/** Ends an operation without a row, because it was no request or is recorded elsewhere. */
export const UNRECORDED = 'unrecorded'

/** Only its first call counts. The kind of the answer is ignored after a failure. */
export type EndOperation = (failure?: string, details?: EndDetails, answer?: string) => void

interface EndDetails {
  /** The time of earlier steps that count as a part of this operation. */
  readonly setupMs?: number
  /** The server, if it was not known for certain at the start. */
  readonly name?: string
  /** How long ago the operation ended, if that was noticed only later. */
  readonly agoMs?: number
  readonly response?: ResponseTimes | undefined
  /** What the operation has waited for, if that is not the usual thing. */
  readonly reason?: string | undefined
}

interface BeginDetails {
  /** What the request asks for. It must contain no value of the application. */
  readonly summary?: string | undefined
  /** What makes two requests equal, such as the method and URL. It is compared, and never shown. */
  readonly request?: unknown
  /** Whether it goes to a database, whose measurements can be split by their summary. */
  readonly isQuery?: boolean
  /** The text of a query without its literals. */
  readonly statement?: string | undefined
  /** It gets the step of the request, if a trace may describe that. */
  readonly onStep?: ((step: RequestStep) => void) | undefined
  readonly waitsFor?: RequestWait | undefined
  /** If this is false, the operation adds nothing to the nested time of its caller. */
  readonly isStep?: boolean
  readonly pool?: object
  readonly connection?: DriverConnection
  /** How long ago the operation began, if that was noticed only later. */
  readonly agoMs?: number
}

interface DependencyOptions {
  /** The setting of this name. */
  readonly traceStatements?: boolean | undefined
  /** The setting of this name. */
  readonly inspectLocks?: boolean | undefined
  /** The setting of this name. */
  readonly insideHosts?: readonly string[] | undefined
  readonly tracer?: HttpTracer | undefined
}

function stepName(name: string, operation: Operation): string {
  return operation === 'request' ? name : name + POOL_STEP
}

function count(meter: WorkMeter, ms: number, outcome: string | undefined): void {
  if (outcome === CANCELLED) meter.lost('abandoned')
  if (outcome === undefined || outcome === CANCELLED) meter.done(ms)
  else meter.failed(outcome, ms)
}

function noteSuccess(
  meter: WorkMeter,
  scope: WorkScope | undefined,
  answer: string | undefined,
  response: ResponseTimes | undefined,
): void {
  if (answer !== undefined) noteAnswer(meter, scope, answer)
  if (response?.json?.isKept) noteShapeOfBody(meter, scope, response.json)
}

/** Returns the function that ends the attempt, and says whether it has repeated an earlier one. */
function beginAttempt(
  scope: WorkScope | undefined,
  name: string,
  begun: BeginDetails | undefined,
  sinceMs: number,
): ((isFailed: boolean, nowMs: number) => boolean) | undefined {
  if (scope?.nested === undefined) return undefined
  scope.nested.attempts ??= new Attempts()
  const { attempts } = scope.nested
  const attempt = { target: `${name} ${begun?.summary}`, request: begun?.request, sinceMs }
  const isRepeat = attempts.repeats(attempt)
  const handle = attempts.begin(attempt)
  return (isFailed, nowMs) => {
    attempts.end(handle, isFailed, nowMs)
    return isRepeat
  }
}

export class DependencyMeters {
  readonly env: Env
  readonly keepsStatements: boolean
  readonly edges: OwnEdges
  readonly inside: InsideHosts
  readonly tracer: HttpTracer | undefined
  readonly #lines: CallingLines
  readonly #locks: ApplicationLocks | undefined
  readonly #statements: StatementMeters
  readonly #release: string | undefined
  readonly #examples: WorkTable['examples']
  /** A series is fastest if it is asked for the same row each time, so each operation has one. */
  readonly #series: Readonly<Record<Operation, WorkSeries>>
  readonly #firstBytes: WorkSeries
  readonly #labels = new Map<string | undefined, WorkLabels>()
  readonly #directHosts = new Set<string>()
  readonly #open = new OpenRequests()
  readonly #wrappedCounts = new WeakMap<WorkScope, number>()
  #stopWatching: Cancel | undefined

  constructor(env: Env, work: WorkTable, release: string | undefined, options?: DependencyOptions) {
    this.env = env
    this.keepsStatements = options?.traceStatements === true
    this.edges = new OwnEdges(env)
    this.inside = new InsideHosts(options?.insideHosts)
    this.tracer = options?.tracer
    this.#lines = new CallingLines(env)
    if (options?.inspectLocks === true) this.#locks = new ApplicationLocks(env)
    this.#statements = new StatementMeters(work)
    this.#release = release
    this.#examples = work.examples
    this.#series = {
      request: work.series('dependency'),
      acquire: work.series('dependency', { operation: 'acquire' }),
      hold: work.series('dependency', { operation: 'hold' }),
    }
    this.#firstBytes = work.series('dependency', { operation: FIRST_BYTE })
    work.addLevels(() => this.#open.levels(env.clock.monotonic()))
  }

  /** Also records the requests that the process makes without {@link measure}. */
  watchProcess(): void {
    this.#stopWatching ??= watchOutgoingRequests(this)
  }

  close(): void {
    this.#stopWatching?.()
  }

  reportWaits(report: WaitReport, databaseServers: readonly string[]): Promise<void> | undefined {
    const open = this.#open.all()
    const logins = this.#locks?.waitingIn(open, databaseServers)
    reportDependencies(report, open, databaseServers, [...(logins?.keys() ?? [])])
    return logins?.size ? this.#locks?.report(report, logins) : undefined
  }

  async measure<T>(name: string, work: () => T): Promise<Awaited<T>> {
    const scope = currentScope()
    const end = this.callerIn(scope).begin(name)
    const unwrap = this.markWrapped(scope)
    try {
      const result = await work()
      end()
      return result
    } catch (error) {
      end(failureCode(error))
      throw error
    } finally {
      unwrap()
    }
  }

  /** While the application or a span describes a request of some work, its sockets do not count. */
  markWrapped(scope: WorkScope | undefined): Cancel {
    const counts = this.#wrappedCounts
    const add = (amount: number) => scope && counts.set(scope, (counts.get(scope) ?? 0) + amount)
    add(1)
    return () => void add(-1)
  }

  isWrapped(scope: WorkScope): boolean {
    return (this.#wrappedCounts.get(scope) ?? 0) > 0
  }

  begin(
    name: string,
    scope: WorkScope | undefined,
    waitsFor?: RequestWait,
    summary?: string,
    onStep?: BeginDetails['onStep'],
    request?: string,
  ): EndRequest {
    const end = this.callerIn(scope).begin(name, 'request', { waitsFor, summary, onStep, request })
    return (failure, response) => end(failure, { response }, response?.answer)
  }

  failedLater(name: string, caller: string | undefined, failure: string): void {
    this.#series.request.meter(name, this.#labelsOf(caller)).failedLater(failure)
  }

  /** @param shared The origin of the request that a driver is continuing. */
  callerIn(scope: WorkScope | undefined, shared?: CallOrigin): Caller {
    const label = scope?.site?.label
    const origin = label === undefined ? undefined : (shared ?? new CallOrigin(this.#lines, label))
    return new Caller(this, scope, this.#labelsOf(label), origin)
  }

  /** Whether the node has seen requests to this server itself, so that spans would repeat them. */
  measuresDirectly(name: string): boolean {
    const hosts = this.#directHosts
    if (hosts.has(name) || hosts.has(name.replace(/:(?:80|443)$/, ''))) return true
    return !/:\d+$/.test(name) && hosts.values().some((host) => host.startsWith(`${name}:`))
  }

  noteDirectHost(name: string): void {
    if (this.#directHosts.size >= HOSTS_MAX) this.#directHosts.clear()
    this.#directHosts.add(name)
  }

  open(
    { labels, origin, scope }: Caller,
    name: string,
    operation: Operation,
    begun: BeginDetails | undefined,
  ): EndOperation {
    const sinceMs = this.env.clock.monotonic() - (begun?.agoMs ?? 0)
    const open = this.#open.add({
      name,
      labels,
      sinceMs,
      operation,
      scope,
      waitsFor: begun?.waitsFor,
      pool: begun?.pool,
      connection: begun?.connection,
    })
    const step = this.#beginStep(scope, name, operation, begun, origin)
    const endAttempt =
      operation === 'request' && step ? beginAttempt(scope, name, begun, sinceMs) : undefined
    let hasEnded = false
    return (outcome, details, answer) => {
      if (hasEnded) return
      hasEnded = true
      this.#open.remove(open)
      const finalName = details?.name?.slice(0, NAME_CHARACTERS_MAX) ?? name
      const agoMs = details?.agoMs ?? 0
      const lateName = details?.name && stepName(finalName, operation)
      const error = outcome === UNRECORDED ? undefined : outcome
      step?.end({ name: lateName, error, answer, agoMs })
      origin?.ended(step, error !== undefined)
      const endedMs = details?.response?.endedMs ?? this.env.clock.monotonic() - agoMs
      const isRepeat = endAttempt?.(error !== undefined, endedMs)
      if (outcome === UNRECORDED) return
      const ms = Math.max(0, endedMs - sinceMs) + (details?.setupMs ?? 0)
      this.#noteFirstByte(finalName, labels, sinceMs, details?.response)
      const reason = details?.reason
      const meter = this.#series[operation].meter(
        finalName,
        reason ? { ...labels, reason } : labels,
      )
      if (isRepeat) meter.repeated()
      count(meter, ms, outcome)
      const twin = this.#countStatement(finalName, begun, ms, outcome, answer)
      this.#linkToWork(meter, twin, scope, ms, outcome === CANCELLED ? undefined : outcome)
      if (outcome === undefined) noteSuccess(meter, scope, answer, details?.response)
    }
  }

  #beginStep(
    scope: WorkScope | undefined,
    name: string,
    operation: Operation,
    begun: BeginDetails | undefined,
    origin: CallOrigin | undefined,
  ): RequestStep | undefined {
    if (operation === 'hold' || begun?.isStep === false || scope?.site === undefined)
      return undefined
    const summary = operation === 'acquire' ? POOL_SUMMARY : begun?.summary
    const agoMs = begun?.agoMs ?? 0
    const step = new RequestStep(scope, stepName(name, operation), summary, agoMs)
    if (origin === undefined) return step
    if (begun?.statement !== undefined) step.setStatement(begun.statement)
    begun?.onStep?.(step)
    origin.began(step, summary ?? name, agoMs < ON_STACK_MS_MAX)
    return step
  }

  /** Returns the row of the request's statement, if it has one. */
  #countStatement(
    server: string,
    begun: BeginDetails | undefined,
    ms: number,
    outcome: string | undefined,
    answer: string | undefined,
  ): WorkMeter | undefined {
    if (begun?.isQuery !== true) return undefined
    const meter = this.#statements.meter(server, begun.summary)
    count(meter, ms, outcome)
    if (outcome === undefined && answer !== undefined) meter.answered(answer)
    return meter
  }

  #linkToWork(
    meter: WorkMeter,
    twin: WorkMeter | undefined,
    scope: WorkScope | undefined,
    ms: number,
    failure?: string,
  ): void {
    if (scope === undefined || (failure === undefined && ms < EXAMPLE_MS_MIN)) return
    if (failure !== undefined && scope.site !== undefined) noteFailure(scope, meter)
    // A route creates its id only when it is read.
    const id = (scope.outer ?? scope).requestId
    if (id !== undefined) this.#examples.addPart(meter, id, ms, failure, twin)
  }

  #noteFirstByte(name: string, labels: WorkLabels, sinceMs: number, times?: ResponseTimes): void {
    if (times !== undefined && times.endedMs - times.firstByteMs >= BODY_MS_MIN)
      this.#firstBytes.meter(name, labels).done(times.firstByteMs - sinceMs)
  }

  #labelsOf(caller: string | undefined): WorkLabels {
    let labels = this.#labels.get(caller)
    if (labels === undefined) {
      if (this.#labels.size >= CALLERS_MAX) this.#labels.clear()
      labels = { caller, release: this.#release }
      this.#labels.set(caller, labels)
    }
    return labels
  }
}

/** The code that uses a dependency. It keeps its label even if its scope ends first. */
export class Caller {
  readonly node: DependencyMeters
  readonly scope: WorkScope | undefined
  readonly labels: WorkLabels
  /** It is set if a trace may show the calling line. */
  readonly origin: CallOrigin | undefined

  constructor(
    node: DependencyMeters,
    scope: WorkScope | undefined,
    labels: WorkLabels,
    origin: CallOrigin | undefined,
  ) {
    this.origin = origin
    this.node = node
    this.scope = scope
    this.labels = labels
  }

  begin(given: string, operation: Operation = 'request', details?: BeginDetails): EndOperation {
    const name = given.slice(0, NAME_CHARACTERS_MAX)
    if (operation === 'request') this.node.noteDirectHost(name)
    return this.node.open(this, name, operation, details)
  }

  /** Begins a request that the node knows only from a span. */
  beginReported(name: string, details: BeginDetails): EndOperation {
    return this.node.open(this, name.slice(0, NAME_CHARACTERS_MAX), 'request', details)
  }
}
