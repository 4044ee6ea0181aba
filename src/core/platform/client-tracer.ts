/**
 * Traces a client's calls with the application's OpenTelemetry SDK. This file is loaded only if the
 * application has registered an SDK.
 */
import * as api from '@opentelemetry/api'
import type { Env, Tracer } from '../base/index.ts'
import {
  createBaggageCarrier,
  createOpenTelemetryRecorder,
  createTracer,
  errorFormsOf,
} from '../telemetry/index.ts'

export function createClientTracer({ clock, log }: Env): Tracer {
  const recorder = createOpenTelemetryRecorder({ api, tracer: api.trace.getTracer('mpreg') })
  const carrier = createBaggageCarrier(api)
  return createTracer({
    clock,
    errors: errorFormsOf(log),
    node: () => 'client',
    recorder: () => recorder,
    carrier: () => carrier,
  })
}
