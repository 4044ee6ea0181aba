import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { SlowPart } from '../../../core/telemetry/index.ts'
import { failingPartOf, slowPartOf, type TimedRequest } from './slow-part.ts'

const STATEMENTS = ['SELECT orders', 'UPDATE stock', 'INSERT payments']
const request = (summary: string | undefined, ms: number, more = {}): TimedRequest => ({
  ...{ id: '', name: 'server', offset_ms: 0, error: '', ms },
  ...(summary && { summary }),
  ...more,
})
const eachStatement = (msOf: (summary: string) => number) =>
  STATEMENTS.map((summary) => request(summary, msOf(summary)))

/** Each fault returns the requests of one trace, with this much time added. */
const FAULTS: [string, (ms: number) => TimedRequest[], SlowPart | undefined][] = [
  [
    'a slow name server',
    (ms) => [request('GET', ms + 9, { connection: { lookup_ms: ms, connect_ms: 2 } })],
    { is: 'lookup_ms' },
  ],
  [
    'a connection that does not open',
    (ms) => [request('GET', ms, { connection: { lookup_ms: 1, connect_ms: null } })],
    { is: 'connect_ms' },
  ],
  [
    'a slow service behind new connections',
    (ms) => [request('GET', ms, { connection: { lookup_ms: 1, connect_ms: 2, tls_ms: 9 } })],
    { is: 'answer' },
  ],
  [
    'a dropped index',
    (ms) => eachStatement((summary) => (summary === 'UPDATE stock' ? ms : 3)),
    { is: 'statement', statement: 'UPDATE stock' },
  ],
  ['a full pooler', (ms) => eachStatement(() => ms), { is: 'all_statements' }],
  [
    'a full pooler before a transaction',
    (ms) => [request('BEGIN', ms), ...eachStatement(() => 3)],
    { is: 'all_statements' },
  ],
  [
    'the only statement',
    (ms) => [request('SELECT orders', ms)],
    { is: 'only_statement', statement: 'SELECT orders' },
  ],
  ['a slow child process', (ms) => [request('run convert', ms)], undefined],
  ['a node that records no details', (ms) => [request(undefined, ms)], undefined],
]

it.each(FAULTS)('finds where the time goes with %s', async (_, traceOf, part) => {
  const delays = fc.array(fc.integer({ min: 500, max: 2_000 }), { minLength: 2, maxLength: 20 })
  await fc.assert(
    fc.property(delays, fc.nat(20), (delaysMs, goodCount) => {
      const bad = delaysMs.flatMap(traceOf)
      const good = Array.from({ length: goodCount }, () => traceOf(3)).flat()
      expect(slowPartOf(bad, [...bad, ...good])).toEqual(part)
    }),
  )
})

it.each([
  [['SELECT orders', 'SELECT orders'], 'SELECT orders'],
  [['SELECT orders'], undefined],
  [['SELECT orders', 'UPDATE stock'], undefined],
  [['GET', 'GET'], undefined],
])('names the failing statement among %j only if there is one', (summaries, statement) => {
  const failed = summaries.map((summary) => request(summary, 1, { error: 'SQLSTATE 42703' }))
  expect(failingPartOf([...eachStatement(() => 1), ...failed])?.statement).toBe(statement)
})
