/** Records the requests to the application's HTTP servers as work of the kind `route`. */
import {
  applyPatch,
  type Cancel,
  callerLabel,
  copiedText,
  type Env,
  WorkSite,
} from '../../../core/base/index.ts'
import {
  EXAMPLE_MS_MIN,
  keptAttributes,
  keptTraceKey,
  type LevelReading,
  NAME_CHARACTERS_MAX,
  OPEN_MS_MIN,
  openLevels,
  type WaitReport,
  type WorkMeter,
  type WorkSeries,
  type WorkTable,
} from '../../../core/telemetry/index.ts'
import {
  attributesOfScope,
  countAttributes,
  type KeptSpan,
  REFUSED_REQUEST,
  stackOf,
  storedError,
  UNKNOWN_OUTCOME,
  type WorkLabels,
} from '../../../core/wire/index.ts'
import { endServerSpan, type HttpTracer } from '../edges/http-spans.ts'
import { type Arrival, KnownCallers } from '../edges/known-callers.ts'
import type { Ticket } from '../edges/ticket.ts'
import { watchReadStacks } from './caught-errors.ts'
import { unansweredRequests, watchIncomingRequests } from './incoming-requests.ts'
import { refusedErrorFrames, refusedErrorStack, refusedErrorText } from './refused-error.ts'
import { OTHER_PATHS } from './route-names.ts'
import type { RouteRecorder, ServedRequest } from './served-request.ts'
import { thrownText } from './thrown-text.ts'
import { UncheckedRoutes } from './unchecked-routes.ts'

interface RouteOptions {
  readonly callGraph: boolean
  readonly release: string | undefined
  readonly tracer?: HttpTracer | undefined
}

interface Ending {
  readonly ms: number
  readonly failure: string
  readonly isAbandoned: boolean
}

const SITES_MAX = 5_000

export class RouteMeters implements RouteRecorder {
  readonly env: Env
  readonly callGraph: boolean
  readonly unchecked: UncheckedRoutes
  readonly tracer: HttpTracer | undefined
  readonly callers: KnownCallers
  /** Returns how long the event loop can have kept a request waiting. A simulation replaces it. */
  busyMs: () => number = () => this.#work.busyLoop.ms()
  readonly #work: WorkTable
  readonly #series: WorkSeries
  /**
   * They have rows of their own, so that their status is never taken for the error of a failure.
   */
  readonly #refusals: WorkSeries
  readonly #labels: WorkLabels
  readonly #sites = new Map<string, WorkSite>()
  #stops: readonly Cancel[] = []

  constructor(env: Env, work: WorkTable, { callGraph, release, tracer }: RouteOptions) {
    this.tracer = tracer
    this.env = env
    this.callGraph = callGraph
    this.unchecked = new UncheckedRoutes(env)
    this.#work = work
    this.#series = work.series('route')
    this.#refusals = work.series('route', { reason: REFUSED_REQUEST })
    this.#labels = { release }
    this.callers = new KnownCallers(env.clock, this.#labels)
  }

  watchProcess(): void {
    if (this.#stops.length > 0) return
    this.#stops = [
      watchIncomingRequests(this),
      ...(this.env.background
        ? [applyPatch('error-stacks', this.env.log.scope('server'), watchReadStacks)]
        : []),
      this.#work.addLevels(() => this.#openLevels()),
      this.#work.waits.add({ report: (report) => this.#reportOpen(report) }),
    ]
  }

  close(): void {
    for (const stop of this.#stops) stop()
    this.#stops = []
  }

  siteOf(name: string): WorkSite {
    let site = this.#sites.get(name)
    if (site === undefined) {
      if (this.#sites.size >= SITES_MAX) this.#sites.clear()
      site = new WorkSite(
        callerLabel({ kind: 'route', name, service: this.#work.service }),
        this.env,
      )
      this.#sites.set(name, site)
    }
    return site
  }

  admit(ticket: Ticket): Arrival | undefined {
    return this.callers.admit(ticket, this.busyMs())
  }

  answered(served: ServedRequest, status: number | undefined): void {
    const name = served.nameAfter(status)
    if (served.span !== undefined)
      endServerSpan(served.span, name, status, failureText(status, served))
    if (name === undefined) return
    // A refusal is quick, and would make the route look faster than it is.
    if (status !== undefined && status >= 400 && status < 500)
      return this.#refused(served, name, `HTTP ${status}`)
    const { nested, outcome, startedMs } = served
    if (outcome?.is === 'refused') return this.#refused(served, name, outcome.text)
    const nowMs = served.now()
    const ms = nowMs - startedMs
    const nestedMs = nested?.unionMs(ms)
    const meter = this.#series.meter(name, this.#labelsOf(served))
    const waitMs = served.arrival?.waitMs
    if (waitMs !== undefined && meter.labels.via !== undefined) meter.waited(waitMs)
    const failure = failureText(status, served)
    if (status === undefined) meter.lost('abandoned')
    if (failure === '') meter.done(ms, nestedMs)
    else meter.failed(failure, ms, nestedMs)
    if (outcome?.is === 'unknown') {
      meter.answered(UNKNOWN_OUTCOME)
      // A path without a pattern soon gets a name, under which the advice is of more use.
      if (name !== OTHER_PATHS) this.unchecked.note(name, outcome.protocol, served.hasOperation)
    }
    this.#keep(served, meter, { ms, failure, isAbandoned: status === undefined })
  }

  /** Keeps the case and the trace of a request, if they are wanted. */
  #keep(served: ServedRequest, meter: WorkMeter, { failure, isAbandoned, ms }: Ending): void {
    const { error = served.logged, nested, outcome } = served
    const { name } = meter
    const nowMs = served.startedMs + ms
    const { cases, examples } = this.#work
    const ofProtocol = outcome?.is === 'failed' ? outcome.error : undefined
    const thrown = failure === '' ? undefined : (ofProtocol ?? error)
    const isCase = cases.draws('route', meter.name, ms, failure !== '', nowMs)
    if (isCase) {
      const attributes = attributesOfScope(served, thrown)
      cases.keep({ id: served.requestId, ms, error: failure, labels: meter.labels, attributes })
    }
    const isNotable = isCase || isAbandoned || failure !== '' || ms >= EXAMPLE_MS_MIN
    const isPart = nested !== undefined || served.arrival?.isPart === true
    if (!isNotable && !examples.needsOrdinary('route', name, isPart, nowMs)) return
    const stack = thrown === undefined ? undefined : stackOf(storedError(thrown))
    const ended = this.#spanOf(served, { name, ms, error: failure, stack, is_refused: false })
    const span = isAbandoned ? { ...ended, is_abandoned: true } : ended
    if (examples.add(span, isCase)) meter.example(span)
  }

  brokeOff(served: ServedRequest): void {
    const name = served.nameAfter(undefined) as string
    this.#series.meter(name, this.#labelsOf(served)).failedLater(thrownText(served.error))
  }

  #labelsOf({ arrival }: ServedRequest): WorkLabels {
    return (arrival && this.callers.labelsOf(arrival)) ?? this.#labels
  }

  #refused(served: ServedRequest, name: string, refusal: string): void {
    const meter = this.#refusals.meter(name, this.#labelsOf(served))
    meter.lost('refused', 1, refusal)
    const thrown = served.error ?? served.logged
    const text = refusedErrorText(thrown)
    const { cases, examples } = this.#work
    const nowMs = served.now()
    const ms = nowMs - served.startedMs
    if (text === undefined) {
      if (examples.needsOrdinary('route', name, true, nowMs))
        examples.addRequest(this.#spanOf(served, { name, ms, error: refusal, is_refused: true }))
      return
    }
    const error = `${refusal}${thrown === served.error ? ':' : ', after it logged'} ${text}`
    meter.threw(error)
    const stack = refusedErrorStack(thrown)
    const span = this.#spanOf(served, { name, ms, error, stack, is_refused: true })
    examples.addRequest(span)
    if (!cases.drawsRefused(meter.name, nowMs)) return
    const counts = countAttributes(served.nested?.steps.map((step) => step.name) ?? [])
    const attributes = [...counts, ...refusedErrorFrames(thrown)]
    cases.keep({ id: span.id, ms, error, labels: meter.labels, attributes })
  }

  #spanOf(
    served: ServedRequest,
    {
      error,
      is_refused,
      ms,
      name,
      stack,
    }: Pick<KeptSpan, 'error' | 'is_refused' | 'ms' | 'name' | 'stack'>,
  ): KeptSpan {
    return {
      id: served.requestId,
      name,
      at: this.env.clock.wall() - ms / 1000,
      ms,
      error,
      // A stream goes on adding steps.
      steps: [...(served.nested?.listed() ?? [])],
      ...(served.arrival && { step_id: copiedText(served.arrival.ticket.proof) }),
      trace: keptTraceKey(served.traceKey),
      subject: { kind: 'route', name },
      release: this.#labels.release,
      is_refused,
      stack,
      // The attributes of a refused request are often the input that was refused.
      attributes: is_refused ? undefined : keptAttributes(served),
    }
  }

  #reportOpen(report: WaitReport): void {
    for (const scope of unansweredRequests(this))
      report.codeOf({ scope, label: undefined, sinceMs: scope.startedMs })
  }

  #openLevels(): LevelReading[] {
    const nowMs = this.env.clock.monotonic()
    const open = unansweredRequests(this)
      .filter(({ startedMs }) => nowMs - startedMs > OPEN_MS_MIN)
      .map((one) => ({
        name: one.nameWhileOpen(),
        labels: this.#labelsOf(one),
        sinceMs: one.startedMs,
      }))
    return openLevels('route', open, nowMs)
  }
}

/** Returns an empty string if the request has not failed. */
function failureText(
  status: number | undefined,
  { error, logged, outcome }: ServedRequest,
): string {
  if (outcome?.is === 'failed') return copiedText(outcome.text, NAME_CHARACTERS_MAX)
  if (status === undefined || status < 500) return ''
  // The application may have handled a logged error, and then failed for another reason.
  const ofLog = logged === undefined ? '' : `, after it logged ${thrownText(logged)}`
  const cause = error === undefined ? ofLog : `: ${thrownText(error)}`
  return copiedText(`HTTP ${status}${cause}`, NAME_CHARACTERS_MAX)
}
