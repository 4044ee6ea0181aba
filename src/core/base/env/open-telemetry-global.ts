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

interface ContextManager {
  active(): { getValue(key: symbol): { spanContext(): { traceId: string } } | undefined }
}

/** All copies of the API keep the active span under this key. */
const SPAN_KEY = /* @__PURE__ */ Symbol.for('OpenTelemetry Context Key SPAN')

/** Returns the trace id of the application's active span, if it has one. */
export function activeTraceId(): string | undefined {
  const manager = registered()?.context as ContextManager | undefined
  const traceId = manager?.active().getValue(SPAN_KEY)?.spanContext().traceId
  return traceId === undefined || /^0+$/.test(traceId) ? undefined : traceId
}
