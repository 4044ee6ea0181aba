/** A cause must fit the very operations that were harmed. A shared name or node is not enough. */
import { expect, it } from 'vitest'
import { cacheDoctor } from '../../../src/cache/server/monitoring/doctor.ts'
import {
  type Examination,
  type Finding,
  faults,
  readSuspicion,
} from '../../../src/core/telemetry/index.ts'
import type { WorkRow } from '../../../src/core/wire/index.ts'
import { limitPaused } from '../../../src/jobs/server/diagnosis/limit-doctor.ts'
import { findingsAbout } from '../../../src/observe/diagnosis/causes/degradation-findings.ts'
import { rootCauses } from '../../../src/observe/diagnosis/causes/root-causes.ts'
import { findingOfShortage } from '../../../src/observe/diagnosis/detectors/shortage-finding.ts'
import { crossedThresholds } from '../../../src/observe/diagnosis/rules/crossed-thresholds.ts'
import { driverServer } from '../../../src/observe/recording/drivers/driver-watch.ts'
import { productAt } from '../../../src/observe/recording/drivers/server-products.ts'
import {
  afterHealthyMinute,
  Bench,
  NAMES,
  quote,
  row,
  slow,
  timed,
} from '../../support/judge-bench.ts'

const NODE = { clusterId: 'shop', nodeId: 'ws://api-1', nodeName: 'api-1' }
const failed = (example: string) => ({
  ...timed(80, 9),
  failures: 60,
  errors: { [example]: { count: 60, example } },
})
const exhausted = (resource: string) =>
  findingOfShortage({ reading: { resource, used: 9, limit: 9 }, since: 60 }, NODE)
const lost = {
  ...exhausted('heap'),
  code: 'peer_vanished',
  causes: [faults.nodeUnavailable(NODE.nodeId)],
}
const examined = (facts: object) =>
  ({
    nodes: [{ node_id: NODE.nodeId, cluster_id: 'shop', wall_clock: 120, refusals: [], ...facts }],
  }) as unknown as Examination

function isOneProblem(now: WorkRow, others: readonly Finding[], before?: WorkRow[]): boolean {
  const bench = afterHealthyMinute(before)
  expect(bench.run(6, [now])).toHaveLength(1)
  return bench.roots(...others).length === 1
}

it.each([
  ['a lost node', 'thrown errors', false, lost, quote(failed('no such item'))],
  ['a lost node', 'slow calls', false, lost, slow],
  ['a lost node', 'lost connections', true, lost, quote(failed('ConnectionLostError'))],
  ['descriptors', 'HTTP 401', false, exhausted('file_descriptors'), quote(failed('HTTP 401'))],
  ['descriptors', 'EMFILE', true, exhausted('file_descriptors'), quote(failed('open EMFILE'))],
  ['a full disk', 'slow calls', false, exhausted('storage_bytes'), slow],
  ['a full heap', 'slow calls', false, exhausted('heap'), slow],
])('lets %s explain %s: %s', (_cause, _effect, explains, cause, now) => {
  expect(isOneProblem(now, [cause])).toBe(explains)
})

it.each([
  ['more', false, quote(timed(800, 9))],
  ['slower', false, slow],
  ['failing', true, quote(failed('no such item'))],
])('lets %s calls explain an alert about their own errors: %s', (_, explains, now) => {
  const contributor = { function: 'quote', failed: 99, is_own_error: true, last_at: 119 }
  const alert = { metric: 'error_rate_percent', severity: 'warning', since: 60, contributor }
  const words = { alert_id: 'a', message: '', current_value: 9, threshold_value: 5 }
  const alerts = crossedThresholds.examine(examined({ alerts: [{ ...alert, ...words }] }))
  expect(isOneProblem(now, alerts)).toBe(explains)
})

it('lets a surge explain an alert about the calls that are refused for overload', () => {
  const contributor = { function: 'quote', failed: 999, last_at: 119 }
  const alert = { metric: 'error_rate_percent', severity: 'warning', since: 60, contributor }
  const words = { alert_id: 'a', message: '', current_value: 9, threshold_value: 5 }
  const alerts = crossedThresholds.examine(examined({ alerts: [{ ...alert, ...words }] }))
  const bench = afterHealthyMinute()
  bench.run(6, [quote({ ...timed(500, 9), losses: { refused: 300 } })])
  expect(bench.roots(...alerts)).toMatchObject([{ finding: { code: 'work_surged' } }])
})

it.each([
  ['TypeError: the cart is undefined', false],
  ['StorageError: mpreg.db is damaged', true],
  ['the database system is shutting down', true],
])('lets a failing storage explain handlers that throw %s: %s', (error, explains) => {
  const storage = { ...lost, code: 'storage_full', causes: [faults.storageFailing(NODE.nodeId)] }
  const labels = { operation: 'handle', node: 'api-1' }
  const before = [row('message', 'mails', timed(80, 9), labels)]
  const now = row('message', 'mails', failed(error), labels)
  expect(isOneProblem(now, [storage], before)).toBe(explains)
})

it.each([
  [2_700, 1],
  [8_000, 3],
])("makes of a namespace with 2,700 of each node's %i misses %i problems", (misses, count) => {
  const nodes = ['api-1', 'api-2']
  const rows = (loads: number) =>
    nodes.flatMap((node) => [
      row('cache', 'ranks', { count: 100 }, { node, operation: 'read' }),
      row('cache', 'ranks', { count: loads }, { node, operation: 'load' }),
    ])
  const cache = { hits: 300, misses, hits_before: 9_900, misses_before: 100, versions: [] }
  const fallen = nodes.flatMap((node) =>
    cacheDoctor.examine({
      ...examined({ cache, node_id: NAMES.nodeIdOf(node) }),
      trustsClock: () => true,
    }),
  )
  const bench = afterHealthyMinute(rows(1))
  bench.run(8, rows(90))
  expect(bench.roots(...fallen.map(readSuspicion))).toHaveLength(count)
})

it('names the kind of a server that a driver has used', () => {
  const server = driverServer('10.0.0.7', 7000, 'redis')
  const bench = afterHealthyMinute([row('dependency', server, timed(80, 9))])
  bench.run(6, [row('dependency', server, timed(80, 900))])
  const summary = expect.stringMatching(/^Requests to Redis at 10.0.0.7:7000 take/)
  const findings = findingsAbout(bench.found, { ...NAMES, productAt })
  expect([...findings.keys()]).toMatchObject([{ subject: '10.0.0.7:7000', summary }])
})

it.each([
  ['dependency', 'Redis at 10.0.0.7:7000'],
  ['call', "'ping 10.0.0.7:7000 twice'"],
] as const)('names the kind of a server only for the server itself (%s)', (kind, words) => {
  const server = driverServer('10.0.0.7', 7000, 'redis')
  const name = kind === 'call' ? `ping ${server} twice` : server
  const rows = (ms: number) => [
    quote({ ...timed(80, ms + 1), own: { sum_ms: 80, buckets: [] } }),
    row(kind, name, timed(80, ms), { caller: 'call:quote' }),
  ]
  const bench = afterHealthyMinute(rows(9))
  bench.run(6, rows(900))
  const findings = findingsAbout(bench.found, { ...NAMES, productAt }).keys()
  expect(findings.find(({ subject }) => subject === 'quote')?.summary).toContain(words)
})

const paused = limitPaused.examine(
  examined({ paused_limits: [{ name: 'llm', since: 60, until: 200, queues: ['workflow.chat'] }] }),
)

it.each([
  ['HTTP 429', true],
  ['the row violates a constraint', false],
])('lets a paused limit explain steps that fail with %s: %s', (error, explains) => {
  const before = [row('step', 'chat/ask', timed(80, 9))]
  expect(isOneProblem(row('step', 'chat/ask', failed(error)), paused, before)).toBe(explains)
})

it.each([
  ["limit 'llm'", 1],
  ["limit 'mail'", 2],
  ["signal 'approved'", 2],
])('makes of a paused limit and runs that wait for %s %i problems', (reason, count) => {
  const usual = [
    row('run', 'chat', { count: 40 }, { operation: 'start' }),
    row('run', 'chat', timed(20, 9)),
  ]
  const open = (step: number) =>
    row(
      'run',
      'chat',
      { count: 0, level: 20 * step, oldest_ms: 10_000 * step },
      { operation: 'open', reason },
    )
  const bench = afterHealthyMinute(usual)
  bench.vary(6, (step) => [...usual, open(step)])
  expect(bench.roots(...paused)).toHaveLength(count)
})

it.each([
  [100, 2],
  [1_900, 1],
])('makes of a child with %i of 2,000 ms in work without a past %i problems', (childMs, count) => {
  const on = (node: string, ms: number, ofChild: number) => [
    quote(timed(80, ms), { node }),
    row('call', 'tax', timed(80, ofChild), { node, caller: 'call:quote' }),
  ]
  const rows = [...on('a', 2_000, childMs), ...on('b', 20, 5), ...on('c', 20, 5)]
  expect(new Bench().run(9, rows)).toHaveLength(count)
})

it.each([
  [8, 2],
  [60, 1],
])(
  'makes of 80 slow calls, of which %i fail from the same moment, %i problems',
  (count, problems) => {
    const errors = { x: { count, example: 'no such item' } }
    const now = quote({ ...timed(80, 900), failures: count, errors })
    expect(afterHealthyMinute().run(8, [now])).toHaveLength(problems)
  },
)

it.each([
  ['function_gone', 0, true],
  ['any_other_code', 0, true],
  ['function_gone', 45, false],
])(
  'lets %s of a child, %i s after its caller began to fail, explain that: %s',
  (code, lag, explains) => {
    const tax = (cell: WorkRow['cell']) => row('call', 'tax', cell, { caller: 'call:quote' })
    const bench = afterHealthyMinute([quote(timed(80, 9)), tax(timed(80, 2))])
    bench.run(6, [quote(failed('no price')), tax(failed('Command not found'))])
    const callers = [...findingsAbout(bench.found, NAMES).keys()].filter(
      (one) => one.subject === 'quote',
    )
    const onset = callers[0]?.since ?? 0
    const gone: Finding = {
      ...lost,
      code,
      since: onset + 55,
      causes: [faults.failing({ kind: 'call', name: 'tax' })],
      explainsCases: { endings: ['refused'], since: onset + lag },
    }
    expect(rootCauses([...callers, gone])).toHaveLength(explains ? 1 : 2)
  },
)
