/**
 * The spans of HTTP requests, for a node that exports to a collector by itself. They have no path
 * or query. https://opentelemetry.io/docs/specs/semconv/http/http-spans/
 */
import type { TraceContext, Tracer, TraceSpan } from '../../../core/base/index.ts'

/** Returns the node's tracer, unless it exports nothing or the application has an SDK for this. */
export type HttpTracer = () => Tracer | undefined

/** An application or a visitor can send any word as its method. */
const METHODS: ReadonlySet<string> = new Set(
  'GET HEAD POST PUT PATCH DELETE OPTIONS TRACE QUERY'.split(' '),
)

export function knownMethod(method: string): string {
  return METHODS.has(method) ? method : 'HTTP'
}

/** @param traceId It is asked for only if the request has no parent. */
export function serverSpan(
  tracer: Tracer,
  method: string,
  parent: TraceContext | undefined,
  traceId: () => string,
): TraceSpan | undefined {
  if (parent === undefined && !tracer.begins()) return undefined
  const event = knownMethod(method)
  return tracer.start(parent, {
    event,
    kind: 'server',
    attributes: { 'http.request.method': event },
    traceId: parent === undefined ? traceId() : undefined,
  })
}

/** @param route The name of the route, such as `GET /stock/:id`, if the request has matched one. */
export function endServerSpan(
  span: TraceSpan,
  route: string | undefined,
  status: number | undefined,
  failure: string,
): void {
  const pattern = route?.split(' ')[1]
  if (pattern?.startsWith('/')) span.set({ 'http.route': pattern })
  endSpan(span, status, failure)
}

export function clientSpan(parent: TraceSpan, method: string, host: string): TraceSpan {
  const [, address = host, port] = /^\[?(.*?)\]?(?::(\d+))?$/.exec(host) ?? []
  const attributes = {
    'http.request.method': method,
    'server.address': address,
    ...(port !== undefined && { 'server.port': Number(port) }),
  }
  return parent.child({ event: method, kind: 'client', attributes })
}

/** @param failure It is empty if the request has not failed. */
export function endSpan(span: TraceSpan, status: number | undefined, failure: string): void {
  if (status !== undefined) span.set({ 'http.response.status_code': status })
  if (failure !== '') span.fail(failure)
  span.end()
}
