import { expect, it } from 'vitest'
import type { UnifiedReading } from '../../../core/telemetry/index.ts'
import { alertFigures } from './alert-figures.ts'

const outcomes = (all: number, failed: number) => ({
  outcomes_last_5_minutes: all,
  failures_last_5_minutes: failed,
})

function figures(reading: object, ran = { calls: 0, ms: 0 }) {
  const sources = {
    reading: reading as UnifiedReading,
    callTimes: { total: () => ran },
    excused: 0,
  }
  return alertFigures({ cluster_id: 'oak' }, sources)
}

it('does not let busy systems dilute the error rate of the one that fails', () => {
  const reading = {
    rpc: outcomes(200, 10),
    pubsub: outcomes(9_000, 0),
    federation: outcomes(200, 0),
  }
  expect(figures(reading).error_rate_percent).toBe(5)
})

it('judges the calls that the node ran, and the forwarded ones if it ran too few', () => {
  const reading = { federation: { operations_last_5_minutes: 50, average_latency_ms: 300 } }
  expect(figures(reading, { calls: 20, ms: 9_000 }).avg_latency_ms).toBe(450)
  expect(figures(reading, { calls: 19, ms: 9_000 }).avg_latency_ms).toBe(300)
})
