/**
 * Moves W3C baggage (https://www.w3.org/TR/baggage/) between the application's OpenTelemetry
 * context and the text that travels with a trace. The application's propagator does the encoding,
 * so an application that has switched baggage off neither sends nor receives any.
 */
import type { BaggageCarrier } from './recorder.ts'

type BaggageApi = Pick<typeof import('@opentelemetry/api'), 'context' | 'propagation'>

export function createBaggageCarrier({ context, propagation }: BaggageApi): BaggageCarrier {
  return {
    active() {
      const active = context.active()
      if (propagation.getBaggage(active) === undefined) return undefined
      const headers: { baggage?: string } = {}
      propagation.inject(active, headers)
      return headers.baggage
    },
    within: (baggage, work) =>
      context.with(propagation.extract(context.active(), { baggage }), work),
  }
}
