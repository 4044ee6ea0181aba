/**
 * Reads the spans that describe the code of some work, such as a resolver or a controller. One that
 * is slow or fails becomes a part of that work's kept trace. It is no request, so it is in no row
 * of the measurements, and its time remains the own time of the work.
 */
import { currentScope, NestedWork, type WorkScope } from '../../../core/base/index.ts'
import { EXAMPLE_MS_MIN } from '../../../core/telemetry/index.ts'
import { callingLine } from '../../../core/wire/index.ts'
import { refusedErrorText } from '../routes/refused-error.ts'
import { ServedRequest } from '../routes/served-request.ts'
import { type SdkSpan, SPAN_KINDS, type SpanReader, tracerOf } from './sdk-spans.ts'
import { spanError } from './span-error.ts'
import { spanSummary, tracerLabel } from './span-summary.ts'

interface Begun {
  readonly scope: WorkScope
  readonly sinceMs: number
}

/** Sentry has its own copy of the instrumentation. */
const GRAPHQL_TRACER = /graphql$/
/** These spans repeat the node's own, a measured request, or the whole of a route. */
const REPEATING_TRACER =
  /^mpreg$|instrumentation-(?:pg|ioredis|redis(?:-4)?|mysql2|net|dns|knex|sequelize|typeorm|generic-pool|express|router|connect|koa)$/

export class InnerSpans implements SpanReader {
  readonly #open = new WeakMap<SdkSpan, Begun>()

  onStart(span: SdkSpan): void {
    if (span.kind !== SPAN_KINDS.internal) return
    const tracer = tracerOf(span)
    const scope = REPEATING_TRACER.test(tracer) ? undefined : currentScope()
    if (scope === undefined) return
    // The trace of a run lists what its steps have done.
    const outermost = scope.outer ?? scope
    if (scope instanceof ServedRequest && GRAPHQL_TRACER.test(tracer)) scope.graphql()?.began(span)
    this.#open.set(span, { scope: outermost, sinceMs: outermost.now() })
  }

  onEnd(span: SdkSpan): void {
    const begun = this.#open.get(span)
    if (begun?.scope.site === undefined) return
    const { scope, sinceMs } = begun
    const ms = scope.now() - sinceMs
    const error = spanError(span)
    if (error === undefined && ms < EXAMPLE_MS_MIN) return
    const tracer = tracerOf(span)
    const summary = spanSummary(span)
    if (scope instanceof ServedRequest && GRAPHQL_TRACER.test(tracer)) {
      const path = span.attributes['graphql.field.path']
      if (error !== undefined) scope.graphql()?.failed({ error, field: summary, path })
      // The route itself stands for the operation.
      if ('graphql.operation.type' in span.attributes) return
    }
    const line = error && callingLine(error.stack?.split('\n').slice(1) ?? [])
    // A trace hides an error that contains that of a nested row, so a bare class must not be used.
    const failure = error === undefined ? '' : `ended with ${refusedErrorText(error)}`
    scope.nested ??= new NestedWork()
    scope.nested.addPart({
      ...{ id: '', name: `span of ${tracerLabel(tracer)}`, is_part: true },
      ...{ offset_ms: sinceMs - scope.startedMs, ms, error: failure },
      ...(summary !== undefined && { summary }),
      ...(line !== undefined && { line }),
    })
  }
}
