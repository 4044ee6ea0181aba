/**
 * Tracing: the spans of a node's work, their recorders, and reports for callers that request them.
 * Start at tracer.ts.
 */
export { createBaggageCarrier } from './baggage.ts'
export {
  createOpenTelemetryRecorder,
  type OpenTelemetryApi,
  type OpenTelemetryOptions,
} from './open-telemetry.ts'
export { createOtlpRecorder, type EndedSpan, otlpRequestAround } from './otlp-recorder.ts'
export type { BaggageCarrier, RecordedSpan, SpanRecorder } from './recorder.ts'
export { createSampling } from './sampling.ts'
export { createTracer, type TracerDeps } from './tracer.ts'
