import { expect, it } from 'vitest'
import { stateOf } from './queue-statistics.ts'

const calm = {
  faults: [],
  waiting: 100,
  waitingMax: 1_000,
  isPaused: false,
  consumers: 1,
  inFlight: 1,
  delayed: 0,
  now: 0,
  rates: { sent: 10, acknowledged: 10 },
}
const unattended = { consumers: 0, inFlight: 0 }
const fault = (code: 'queue_full' | 'queue_unacknowledged', summary: string) =>
  ({ code, severity: 'critical', summary, seconds: undefined }) as const

it.for([
  ['paused', 'drained', 'paused', { isPaused: true }],
  ['idle', 'healthy', 'empty', { waiting: 0, ...unattended }],
  ['later', 'healthy', 'jobs wait for other jobs', { waiting: 0, blocked: 2, ...unattended }],
  ['later', 'healthy', 'all wait for their time', { delayed: 100, ...unattended }],
  ['stuck', 'drained', 'messages wait for a consumer', unattended],
  ['steady', 'healthy', 'as many come as go', {}],
  ['steady', 'healthy', 'not known yet', { rates: undefined }],
  ['steady', 'healthy', 'consumers work on a message', { rates: { sent: 1, acknowledged: 0 } }],
  ['draining', 'healthy', 'empty in 50 s', { rates: { sent: 10, acknowledged: 12 } }],
  ['growing', 'healthy', 'full in 15 min', { rates: { sent: 11, acknowledged: 10 } }],
  [
    'stuck',
    'critical',
    "'mailer' has messages and acknowledges none",
    { faults: [fault('queue_unacknowledged', "'mailer' has messages and acknowledges none")] },
  ],
  [
    'full',
    'critical',
    'full: it rejects messages',
    { waiting: 1_000, faults: [fault('queue_full', 'full: it rejects messages')] },
  ],
] as const)('a queue is %s (%s): %s', ([verdict, status, summary, change]) => {
  expect(stateOf({ ...calm, ...change })).toMatchObject({ verdict, status, summary })
})
