import type { TraceContext } from './tracer.ts'

/**
 * Returns whether a tracer provider is registered with the OpenTelemetry API in this process,
 * without loading the API. Version 1.x of the API keeps its registrations under one key of the
 * global object, so that several copies of the API can share them.
 */
export function isOpenTelemetryRegistered(): boolean {
  return registered()?.trace !== undefined
}

/** Whether a context manager is registered. */
export function hasOpenTelemetryContext(): boolean {
  return registered()?.context !== undefined
}

function registered(): { readonly trace?: unknown; readonly context?: unknown } | undefined {
  return (globalThis as { [API_KEY]?: object })[API_KEY]
}

const API_KEY: unique symbol = Symbol.for('opentelemetry.js.api.1') as never

/** Returns the tracer provider of the application's SDK, if it has registered one. */
export function registeredTracerProvider(): unknown {
  const proxy = registered()?.trace as { getDelegate?(): unknown } | undefined
  return proxy?.getDelegate?.() ?? proxy
}

interface ActiveSpan {
  spanContext(): {
    traceId: string
    spanId: string
    traceFlags: number
    traceState?: { serialize(): string }
  }
}

interface ContextManager {
  active(): { getValue(key: symbol): ActiveSpan | undefined }
  with<T>(context: object, work: () => T): T
}

export function registeredContextManager(): ContextManager | undefined {
  return registered()?.context as ContextManager | undefined
}

/** All copies of the API keep the active span under this key. */
const SPAN_KEY = /* @__PURE__ */ Symbol.for('OpenTelemetry Context Key SPAN')

function activeSpan(): ActiveSpan | undefined {
  return registeredContextManager()?.active().getValue(SPAN_KEY)
}

/** Returns the trace id of the application's active span, if it has one. */
export function activeTraceId(): string | undefined {
  const traceId = activeSpan()?.spanContext().traceId
  return traceId === undefined || /^0+$/.test(traceId) ? undefined : traceId
}

/** Returns the place of the application's active span in its trace, if it has one. */
export function activeTraceContext(): TraceContext | undefined {
  const { spanId, traceFlags, traceId, traceState } = activeSpan()?.spanContext() ?? {}
  if (activeTraceId() === undefined) return undefined
  const traceparent = `00-${traceId}-${spanId}-0${Number(traceFlags) & 1}`
  return { traceparent, tracestate: traceState?.serialize(), hops: undefined }
}
