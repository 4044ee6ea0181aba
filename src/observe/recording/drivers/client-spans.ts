/**
 * Records the client spans of the application's OpenTelemetry SDK, for the clients that the node
 * does not measure itself. An SDK has no public way to add a processor once it has been created,
 * so this joins its list of processors. An SDK that has no such list is left alone.
 */
import { registeredTracerProvider } from '../../../core/base/index.ts'
import { type EndOperation, UNRECORDED } from '../dependency-meters.ts'
import { failureCode } from '../outgoing-requests.ts'
import { type DriverWatch, serverName } from './driver-watch.ts'

interface Span {
  readonly kind: number
  readonly ended: boolean
  readonly attributes: Readonly<Record<string, unknown>>
  readonly status: { readonly code: number }
  readonly instrumentationScope?: { readonly name: string }
  /** This is the name of the scope in version 1 of the SDK. */
  readonly instrumentationLibrary?: { readonly name: string }
  readonly parentSpanContext?: { readonly spanId: string }
  readonly parentSpanId?: string
  spanContext(): { readonly spanId: string }
}

interface Processors {
  _spanProcessors: readonly object[]
}

const CLIENT_KIND = 2
const ERROR_STATUS = 2
const LOOK_INTERVAL_MS = 5_000
const OPEN_MAX = 10_000
/** These spans describe the node's own work, a measured driver, or the setup of a connection. */
const MEASURED_SCOPE = /^mpreg$|instrumentation-(?:pg|ioredis|redis(?:-4)?|mysql2|net|dns)$/

export function watchClientSpans(watch: DriverWatch): void {
  const processor = new ClientSpans(watch)
  const join = (): void => {
    const provider = Object(registeredTracerProvider())
    const list: Processors | undefined =
      provider._activeSpanProcessor ?? provider.activeSpanProcessor
    if (!Array.isArray(list?._spanProcessors)) return
    clearInterval(timer)
    // The array itself may belong to the application.
    list._spanProcessors = [...list._spanProcessors, processor]
    watch.onClose(() => {
      list._spanProcessors = list._spanProcessors.filter((other) => other !== processor)
    })
  }
  const timer = setInterval(join, LOOK_INTERVAL_MS).unref()
  watch.onClose(() => clearInterval(timer))
  join()
}

class ClientSpans {
  readonly #watch: DriverWatch
  /** The recorded spans by their ids. */
  readonly #open = new Map<string | undefined, (span: Span) => void>()

  constructor(watch: DriverWatch) {
    this.#watch = watch
  }

  onStart(span: Span): void {
    const scope = span.instrumentationScope ?? span.instrumentationLibrary
    if (span.kind !== CLIENT_KIND || MEASURED_SCOPE.test(scope?.name ?? '')) return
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
      const end: EndOperation = caller.beginReported(name)
      const unwrap = caller.node.markWrapped(caller.scope)
      this.#open.set(span.spanContext().spanId, (ended) => {
        unwrap()
        end(isMeasured() ? UNRECORDED : failureOf(ended))
      })
    })
  }

  onEnd(span: Span): void {
    const { spanId } = span.spanContext()
    this.#open.get(spanId)?.(span)
    this.#open.delete(spanId)
  }

  async forceFlush(): Promise<void> {}

  async shutdown(): Promise<void> {}
}

function failureOf({ attributes, status }: Span): string | undefined {
  if (status.code !== ERROR_STATUS) return undefined
  const code = attributes['db.response.status_code'] ?? attributes['rpc.grpc.status_code']
  return failureCode({ name: attributes['error.type'], code: code?.toString() })
}
