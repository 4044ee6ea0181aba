/**
 * Records the client spans of the application's OpenTelemetry SDK, for the clients that the node
 * does not measure itself.
 */
import { type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import { type DriverWatch, serverName } from '../drivers/driver-watch.ts'
import { failureCode } from '../outgoing-requests.ts'
import { ERROR_STATUS, type SdkSpan, SPAN_KINDS, type SpanReader, tracerOf } from './sdk-spans.ts'
import { spanSummary } from './span-summary.ts'

const OPEN_MAX = 10_000
/** These spans describe the node's own work, a measured driver, or the setup of a connection. */
const MEASURED_TRACER = /^mpreg$|instrumentation-(?:pg|ioredis|redis(?:-4)?|mysql2|net|dns)$/

export class ClientSpans implements SpanReader {
  readonly #watch: DriverWatch
  /** The recorded spans by their ids. */
  readonly #open = new Map<string | undefined, (span: SdkSpan) => void>()

  constructor(watch: DriverWatch) {
    this.#watch = watch
  }

  onStart(span: SdkSpan): void {
    const isRequest = span.kind === SPAN_KINDS.client || span.kind === SPAN_KINDS.producer
    if (!isRequest || MEASURED_TRACER.test(tracerOf(span))) return
    const caller = this.#watch.caller()
    // Some instrumentations set the address just after the start.
    queueMicrotask(() => {
      const { attributes } = span
      const host = attributes['server.address'] ?? attributes['net.peer.name']
      const port = attributes['server.port'] ?? attributes['net.peer.port']
      const name = serverName(host, port, /^[\w.-]+$/.test(String(host ?? '')) ? String(host) : '')
      const isMeasured = () =>
        'http.request.method' in attributes ||
        'http.method' in attributes ||
        caller.node.measuresDirectly(name)
      const isPart = this.#open.has(span.parentSpanContext?.spanId ?? span.parentSpanId)
      if (name === '' || span.ended || isPart || isMeasured() || this.#open.size >= OPEN_MAX) return
      const end: EndOperation = caller.beginReported(name, {
        summary: spanSummary(span),
        isQuery: 'db.system.name' in attributes || 'db.system' in attributes,
      })
      const unwrap = caller.node.markWrapped(caller.scope)
      this.#open.set(span.spanContext().spanId, (ended) => {
        unwrap()
        end(isMeasured() ? UNRECORDED : failureOf(ended))
      })
    })
  }

  onEnd(span: SdkSpan): void {
    const { spanId } = span.spanContext()
    this.#open.get(spanId)?.(span)
    this.#open.delete(spanId)
  }
}

function failureOf({ attributes, status }: SdkSpan): string | undefined {
  if (status.code !== ERROR_STATUS) return undefined
  const code = attributes['db.response.status_code'] ?? attributes['rpc.grpc.status_code']
  return failureCode({ name: attributes['error.type'], code: code?.toString() })
}
