import { expect, it } from 'vitest'
import type { Finding } from '../../../core/telemetry/index.ts'
import type { WorkerRow } from '../../../core/wire/index.ts'
import { calledInTime, withoutWaitsForCalls } from './waits-for-calls.ts'

const finding = (code: string, subject: string, more: object = {}) =>
  ({ code, subject, ...more }) as Finding
const waiting = (wait: string) =>
  finding('work_stuck', 'invoice', { work: { kind: 'run' }, cases: { wait } })
const line = waiting('a worker')
const others = [
  finding('work_stuck', 'mails', { work: { kind: 'message' } }),
  waiting("signal 'paid'"),
]
const own = [line, ...others]

const worker: WorkerRow = {
  ...{ name: 'shop', release: null, queues: ['workflow.invoice'] },
  ...{ scheduled_at: 100, period_seconds: 60, next_due_at: null },
  calls: [
    { started_at: 100, seconds: 5, state: 'returned', is_scheduled: true, for_ms: 9_000, tasks: 1 },
  ],
}

it('hides only the waits for the next call of a worker that keeps up', () => {
  expect(withoutWaitsForCalls(own, [worker])).toEqual(others)
})

it('shows the line behind a worker whose last call has left work', () => {
  expect(withoutWaitsForCalls(own, [{ ...worker, next_due_at: 105 }])).toEqual(own)
})

it('excuses no wait for a worker that is no longer called', () => {
  expect(calledInTime([worker, { ...worker, fault_codes: ['scheduler_stopped'] }])).toEqual([
    worker,
  ])
})
