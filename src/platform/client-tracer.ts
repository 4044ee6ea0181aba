/**
 * Traces the calls of a client by the OpenTelemetry SDK of its program. Only programs that have
 * registered one load this.
 */
import * as api from '@opentelemetry/api'
import type { Clock, Tracer } from '../base/index.ts'
import { createOpenTelemetryRecorder, createTracer } from '../telemetry/index.ts'

export function createClientTracer(clock: Clock): Tracer {
  const recorder = createOpenTelemetryRecorder({ api, tracer: api.trace.getTracer('mpreg') })
  return createTracer({ clock, node: () => 'client', recorder: () => recorder })
}
