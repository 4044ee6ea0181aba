/** The CORS headers with which the gateway answers pages of other allowed origins. */
import type { GatewayOptions } from './attach-api.ts'

/**
 * Tracing libraries add their headers to every request, and a browser blocks it if one is missing.
 */
const ALLOWED_HEADERS = [
  'Authorization, Content-Type, X-API-Key, Last-Event-ID',
  'traceparent, tracestate, baggage, sentry-trace, newrelic, uber-trace-id, X-Amzn-Trace-Id',
  'b3, X-B3-TraceId, X-B3-SpanId, X-B3-ParentSpanId, X-B3-Sampled, X-B3-Flags',
  'x-datadog-trace-id, x-datadog-parent-id, x-datadog-origin, x-datadog-sampling-priority, x-datadog-tags',
  'Request-Id, Request-Context, X-Request-Id, X-Correlation-Id',
]
const PREFLIGHT_KEPT_SECONDS = 600

export interface CorsHeaders {
  readonly preflight: Readonly<Record<string, string>>
  /** The value of `Access-Control-Expose-Headers`. */
  readonly exposed: string
}

export function corsHeaders({
  allowedHeaders = [],
  exposedHeaders = [],
}: Pick<GatewayOptions, 'allowedHeaders' | 'exposedHeaders'>): CorsHeaders {
  return {
    preflight: {
      'Access-Control-Allow-Headers': [...ALLOWED_HEADERS, ...allowedHeaders].join(', '),
      'Access-Control-Max-Age': `${PREFLIGHT_KEPT_SECONDS}`,
    },
    exposed: ['Retry-After', ...exposedHeaders].join(', '),
  }
}
