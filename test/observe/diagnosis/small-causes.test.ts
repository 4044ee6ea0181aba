/**
 * Each row has two faults with the same name, place and time. The first must explain the second if
 * it has enough of the same operations, and must not if it is small or about other ones.
 */
import { describe, expect, it } from 'vitest'
import { raftDoctor } from '../../../src/coordination/server/doctor.ts'
import {
  type Examination,
  type Finding,
  faults,
  findingKey,
  readSuspicion,
} from '../../../src/core/telemetry/index.ts'
import {
  blockingCommandReason,
  CONSUMER_SILENT,
  jobWaitReason,
  queueRefusal,
  WAIT_FOR_ORDER_KEY,
  WAIT_FOR_TIMER,
  type WorkCell,
  type WorkKind,
  type WorkLabels,
  type WorkRow,
} from '../../../src/core/wire/index.ts'
import { blockedRunRules } from '../../../src/jobs/server/diagnosis/blocked-runs.ts'
import { queueRules } from '../../../src/jobs/server/diagnosis/doctor-rules.ts'
import { limitPaused } from '../../../src/jobs/server/diagnosis/limit-doctor.ts'
import { findingsAbout } from '../../../src/observe/diagnosis/causes/degradation-findings.ts'
import { causesAmong } from '../../../src/observe/diagnosis/causes/finding-walk.ts'
import { slowNodes } from '../../../src/observe/diagnosis/causes/slow-nodes.ts'
import { pathFrom } from '../../../src/observe/diagnosis/causes/walk.ts'
import { findingOfShortage } from '../../../src/observe/diagnosis/detectors/shortage-finding.ts'
import {
  failingFunctions,
  hangingFunctions,
} from '../../../src/observe/diagnosis/rules/failing-functions.ts'
import { memoryShort } from '../../../src/observe/diagnosis/rules/processes.ts'
import { afterHealthyMinute, NAMES, row, slow, timed } from '../../support/judge-bench.ts'

interface Pair {
  /** The beginnings of the code and the subject of both findings. */
  readonly link: readonly [cause: string, effect: string]
  /** The step is 0 while all is well, and then counts the intervals. */
  rows(step: number): WorkRow[]
  readonly ruled?: readonly Finding[]
  readonly isAfterDeploy?: boolean
}

const [ONSET, STEPS, NOW] = [60, 14, 200]
const HERE = { node: 'api-1', program: 'web', release: 'r2' }

function examined(facts: object, refusal?: object): Examination {
  const by = { node_id: NAMES.nodeId, cluster_id: 'shop', wall_clock: NOW, ...facts }
  const refusals = () => (refusal ? [{ by, refusal }] : [])
  const exam = { nodes: [by], recentSeconds: 300, isRecent: () => true, refusals }
  return exam as unknown as Examination
}

const errorsOf = (count: number, example: string) =>
  count > 0 && { errors: { [example]: { count, example } } }
const failed = (failures: number, error = 'no cart', all = 200): WorkCell => ({
  ...timed(all, 9),
  failures,
  ...errorsOf(failures, error),
})
const refused = (count: number, error = 'overloaded'): WorkCell => ({
  count: 200 - count,
  losses: { refused: count },
  ...errorsOf(count, error),
})
const work = (kind: WorkKind, name: string, labels?: WorkLabels) => (cell: WorkCell) =>
  row(kind, name, cell, { ...HERE, ...labels })
const open = (kind: WorkKind, name: string, level: number, step: number, labels?: WorkLabels) =>
  row(kind, name, { count: 0, level, oldest_ms: 10_000 * step }, { operation: 'open', ...labels })
const calls = work('call', 'quote')
const queries = work('dependency', 'db', { caller: 'call:quote' })
const mails = work('message', 'mails', { operation: 'handle' })
const deliveries = work('message', 'workflow.order', { operation: 'handle' })
const statements = work('database', 'PostgreSQL')
const slower = (step: number, ms = 450) => timed(200, step ? ms : 9)
const someSlow = (count: number, ms: number, usualMs = 9) =>
  [timed(200 - count, usualMs), timed(count, ms)].filter((cell) => cell.count > 0)
const runsWaiting = (reason: string, step: number) => [
  row('run', 'order', { count: 200 }, { operation: 'start' }),
  row('run', 'order', timed(step ? 120 : 200, 9)),
  open('run', 'order', 80 * step, step, { reason }),
]
const payments = work('step', 'order/pay', { operation: 'handle' })
const deadRows = (level: number) =>
  row('database', 'PostgreSQL', { count: 0, level }, { operation: 'dead_rows', key: 'message' })
const behindKeys = (step: number, hanging: number) => [
  work('message', 'mails', { operation: 'send' })(timed(200, 1)),
  mails(failed(step && 6)),
  open('message', 'mails', 30 * step, step, { reason: WAIT_FOR_ORDER_KEY }),
  open('message', 'mails', step && 1, step, { reason: 'a retry' }),
  open('message', 'mails', step && hanging, step, { reason: 'their handler' }),
]

function shortage(resource: string, name?: string, limit = 9): Finding {
  const reading = {
    resource,
    used: 9,
    limit,
    ...(name && { name, users: [{ program: name, used: 9 }] }),
  }
  return findingOfShortage({ reading, since: ONSET }, { ...NAMES, nodeName: 'api-1' })
}

function throwing(count: number, node = NAMES.nodeId) {
  const counts = { calls: count, failed: count, calls_since: 0, callers: 1, callers_failed: 1 }
  const failures = [{ ...counts, name: 'quote', error: 'no tax', since: ONSET, last_at: NOW }]
  return failingFunctions.examine(examined({ failures, node_id: node }))
}

function timingOut(count: number) {
  const times = { first_at: ONSET, last_at: NOW, latest_at: [NOW - 2, NOW - 1, NOW] }
  const refusal = { ...times, count, subject: 'quote', reason: 'expired' }
  return hangingFunctions.examine(examined({ functions: [{ name: 'quote' }] }, refusal))
}

function hangingCalls(count: number) {
  const hanging = [{ name: 'quote', calls: count, since: ONSET, usual_ms: 9 }]
  return hangingFunctions.examine(examined({ hanging, process: { stalls: [] } }))
}

function pausedLimit() {
  const paused_limits = [{ name: 'llm', since: ONSET, until: NOW, queues: ['workflow.order'] }]
  return limitPaused.examine(examined({ paused_limits }))
}

function crashLoop(): Finding {
  const causes = [faults.nodeRestarting(NAMES.nodeId), faults.nodeUnavailable(NAMES.nodeId)]
  return { ...shortage('heap'), code: 'node_restarting', causes, explainsCases: undefined }
}

function ofQueue(name: string, trouble: object) {
  const queue = { name, waiting: 0, waiting_max: 9, in_flight: 1, dead_letters: 3, consumers: 1 }
  return queueRules.flatMap((one) => one.examine(examined({ queues: [{ ...queue, ...trouble }] })))
}
const dead = (count: number, reason: string, queue = 'mails') =>
  ofQueue(queue, { deaths: [{ count, reason, last_at: NOW }] })

function kept(name: string, waiting: number, node_id = NAMES.nodeId) {
  const blocking_locks = [{ name, waiting, since: ONSET, callers: [] }]
  return raftDoctor
    .examine(
      examined({
        node_id,
        coordination: { leader: NAMES.nodeId, members: [], missing: [], blocking_locks },
      }),
    )
    .map(readSuspicion)
}

const PAIRS: Record<string, (isCause: boolean) => Pair> = {
  'a slow node and one of its functions': (isCause) => ({
    link: ['node_slower', 'work_slower quote'],
    rows: (step) => [
      ...['a', 'b', 'c'].map((name) => work('call', name)(slower(step, isCause ? 2_000 : 40))),
      calls(slower(step, 3_000)),
    ],
  }),
  'a delayed event loop and several slow functions': (isCause) => ({
    link: ['event_loop_delayed', 'work_slower a'],
    rows: (step) => [
      ...['a', 'b', 'c'].map((name) => work('call', name)(slower(step, 3_000))),
      work('resource', 'event_loop')(slower(step, isCause ? 900 : 40)),
    ],
  }),
  'a full pool and timeouts': (isCause) => ({
    link: ['limit_near', 'work_failing'],
    ruled: [shortage('database_pool')],
    rows: (step) => [(isCause ? mails : calls)(failed(step && 90, 'timed out'))],
  }),
  'a retry and the lines behind order keys': (isCause) => ({
    link: ['work_failing mails', 'work_stuck mails'],
    rows: (step) => behindKeys(step, isCause ? 0 : 9),
  }),
  'an old transaction and dead rows': (isCause) => ({
    link: ['transactions', 'dead_rows'].map(
      (level) => `database_strained PostgreSQL\nshop database ${level}`,
    ) as [string, string],
    rows: (step) => [
      deadRows(step && 900_000),
      open('database', 'PostgreSQL', 1, Math.max(0, isCause ? step : step - 6), {
        operation: 'transactions',
      }),
    ],
  }),
  'failures after a deploy and dead letters': (isCause) => ({
    link: ['work_failing order/pay', 'queue_dead_letters'],
    isAfterDeploy: true,
    ruled: dead(900, 'bad address', 'workflow.order'),
    rows: (step) => [payments(failed(step && (isCause ? 90 : 6)))],
  }),
  'dead letters and failures, by a short error': (isCause) => ({
    link: ['queue_dead_letters', 'work_failing mails'],
    ruled: dead(3, 'failed'),
    rows: (step) => [mails(failed(step && 80, `${isCause ? '' : 'login '}failed (message m-1)`))],
  }),
  'a function that hangs and its slow calls': (isCause) => ({
    link: ['function_timed_out', 'work_slower quote'],
    ruled: hangingCalls(isCause ? 900 : 3),
    rows: (step) => [calls(slower(step))],
  }),
  'a paused limit and slow runs': (isCause) => ({
    link: ['limit_paused', 'work_slower order'],
    ruled: pausedLimit(),
    rows: (step) => [
      row('run', 'order', slower(step, 3_000)),
      open('run', 'order', step && (isCause ? 60 : 1), 0.3, { reason: "limit 'llm'" }),
    ],
  }),
  'a function that hangs and its open calls': (isCause) => ({
    link: ['function_timed_out', 'work_stuck quote'],
    ruled: hangingCalls(isCause ? 140 : 3),
    rows: (step) => [calls(timed(200, 9)), open('call', 'quote', 10 * step, step)],
  }),
  'a paused limit and waiting runs': (isCause) => ({
    link: ['limit_paused', 'work_stuck order'],
    ruled: pausedLimit(),
    rows: (step) => runsWaiting(isCause ? "limit 'llm'" : 'a worker', step),
  }),
  'a paused limit and runs that no longer end': (isCause) => ({
    link: ['limit_paused', 'work_stopped order'],
    ruled: pausedLimit(),
    rows: (step) =>
      step
        ? [
            open('run', 'order', isCause ? 4 : 0, 0.1, { reason: "limit 'llm'" }),
            open('run', 'order', 30, 0.1, { reason: WAIT_FOR_TIMER }),
          ]
        : [row('run', 'order', timed(200, 200))],
  }),
  'a paused limit and a step that stops': (isCause) => ({
    link: ['limit_paused', 'work_stopped order/pay'],
    ruled: pausedLimit(),
    rows: (step) => [
      ...runsWaiting(isCause ? "limit 'llm'" : 'a worker', step),
      ...(step ? [] : [payments(timed(80, 2))]),
    ],
  }),
  'a hang and the calls that stop on one node of four': (isCause) => ({
    link: ['function_timed_out', 'work_stopped quote'],
    ruled: hangingCalls(isCause ? 20 : 3),
    rows: (step) =>
      ['api-1', 'api-2', 'api-3', 'api-4']
        .slice(step && 1)
        .map((node) => work('call', 'quote', { node, program: node })(timed(200, 1_000))),
  }),
  'few descriptors and failing requests': (isCause) => ({
    link: ['limit_near', 'work_failing db'],
    ruled: [shortage('file_descriptors', undefined, 10)],
    rows: (step) => [queries(failed(step && 90, isCause ? 'connect EMFILE' : 'timed out'))],
  }),
  'dead rows and a failing storage': (isCause) => ({
    link: ['database_strained', 'work_failing'],
    rows: (step) => [
      deadRows(step && 900_000),
      work('storage', 'queues')(failed(step && 90, isCause ? 'timed out' : 'permission denied')),
    ],
  }),
  'a paused limit and failing deliveries': (isCause) => ({
    link: ['limit_paused', 'work_failing workflow.order'],
    ruled: pausedLimit(),
    rows: (step) => [deliveries(failed(step && 90, isCause ? 'HTTP 429' : 'timed out'))],
  }),
  'a function that hangs and calls that stop': (isCause) => ({
    link: ['function_timed_out', 'work_stopped quote'],
    ruled: hangingCalls(isCause ? 20 : 3),
    rows: (step) => (step ? [] : [calls(timed(200, 1_000))]),
  }),
  'a node that keeps crashing and timeouts that it has recorded': (isCause) => ({
    link: ['node_restarting', 'work_failing'],
    ruled: [crashLoop()],
    rows: (step) => [(isCause ? mails : queries)(failed(step && 90, 'timed out'))],
  }),
  'dead rows and failing statements': (isCause) => ({
    link: ['database_strained', 'work_failing'],
    rows: (step) => [
      deadRows(step && 900_000),
      statements(failed(step && 90, isCause ? 'statement timeout' : 'permission denied')),
    ],
  }),
  'open calls and refused calls': (isCause) => ({
    link: ['work_stuck quote', 'work_lost quote'],
    rows: (step) => [
      calls(refused(step && 60, isCause ? 'overloaded' : 'forbidden')),
      open('call', 'quote', 10 * step, step),
    ],
  }),
  'a line and deliveries that stop': (isCause) => ({
    link: ['work_stuck mails', 'work_stopped mails\nshop message handle'],
    rows: (step) => [
      ...(isCause ? [work('message', 'mails', { operation: 'send' })(timed(200, 1))] : []),
      ...(step ? [] : [mails(timed(200, 9))]),
      open('message', 'mails', (isCause ? 200 : 5) * step, step, { reason: 'other jobs' }),
    ],
  }),
  'a blocking command and its slow sender': (isCause) => ({
    link: ['work_slower redis', 'work_slower quote'],
    rows: (step) => [
      calls(slower(step, isCause ? 400 : 20_000)),
      row('dependency', 'redis', timed(50, 9)),
      row(
        'dependency',
        'redis',
        slower(step, 200),
        step ? { reason: blockingCommandReason('quote') } : {},
      ),
    ],
  }),
  'slow queries and calls that throw': (isCause) => ({
    link: ['work_slower db', 'work_failing quote'],
    rows: (step) => [
      calls(failed(step && 150)),
      ...someSlow(step && (isCause ? 150 : 10), 9_000).map(queries),
    ],
  }),
  'failing deliveries and runs without a worker': (isCause) => ({
    link: ['work_failing workflow.order', 'work_stuck order'],
    rows: (step) => [
      ...runsWaiting('a worker', step),
      deliveries(failed(step && (isCause ? 80 : 6))),
    ],
  }),
  'slow deliveries and runs without a worker': (isCause) => ({
    link: ['work_slower workflow.order', 'work_stuck order'],
    rows: (step) => [
      ...runsWaiting('a worker', step),
      ...someSlow(step && 9, isCause ? 30_000 : 1_500, 200).map(deliveries),
    ],
  }),
  'failing jobs and the runs that wait for jobs': (isCause) => ({
    link: ['work_failing mails', 'work_stuck order'],
    rows: (step) => [
      ...runsWaiting(jobWaitReason('mails'), step),
      mails(failed(step && (isCause ? 50 : 6))),
    ],
  }),
  'blocked children and their parents': (isCause) => {
    const runs = {
      workflow: 'ship',
      reason: "queue 'x', which does not exist",
      run: 'r',
      lack: { kind: 'queue', name: 'x' },
    }
    const exam = examined({ blocked_runs: [{ ...runs, since: ONSET, count: isCause ? 1_000 : 1 }] })
    return {
      link: ['runs_need_queue', 'work_stuck order'],
      ruled: blockedRunRules.flatMap((one) => one.examine(exam)),
      rows: (step) => runsWaiting(jobWaitReason('workflow.ship'), step),
    }
  },
  'a backlog and refused sends': (isCause) => {
    const { text } = isCause ? queueRefusal('queue_full') : queueRefusal('message_too_large', 9)
    return {
      link: ['work_stuck mails', 'work_lost mails'],
      rows: (step) => [
        work('message', 'mails', { operation: 'send' })(refused(step && 60, text)),
        mails(timed(130, 9)),
        open('message', 'mails', 10 * step, step, { reason: 'a consumer' }),
      ],
    }
  },
  'a function that throws and its slow calls': (isCause) => ({
    link: ['function_failing', 'work_slower quote'],
    ruled: throwing(isCause ? 2_500 : 5),
    rows: (step) => [calls(slower(step))],
  }),
  'timeouts and slow calls': (isCause) => ({
    link: ['function_timed_out', 'work_slower quote'],
    ruled: timingOut(isCause ? 2_500 : 3),
    rows: (step) => [calls(slower(step))],
  }),
  'failures after a deploy and a function that throws': (isCause) => ({
    link: ['work_failing quote', 'function_failing'],
    isAfterDeploy: true,
    ruled: throwing(2_500),
    rows: (step) => [calls(failed(step && (isCause ? 180 : 6)))],
  }),
  'slow calls after a deploy and timeouts': (isCause) => ({
    link: ['work_slower quote', 'function_timed_out'],
    isAfterDeploy: true,
    ruled: timingOut(2_500),
    rows: (step) => someSlow(step && (isCause ? 180 : 10), 3_000).map(calls),
  }),
  'a step that fails after a deploy and a failing queue': (isCause) => {
    const failing = { seconds: 140, latest_seconds: 0, messages: 2_800, acknowledged: 0 }
    return {
      link: ['work_failing order/pay', 'queue_failing'],
      isAfterDeploy: true,
      ruled: ofQueue('workflow.order', { failing: { ...failing, errors: [] } }),
      rows: (step) => [payments(failed(step && (isCause ? 200 : 6)))],
    }
  },
  'dead letters and failures, by their number': (isCause) => ({
    link: ['queue_dead_letters', 'work_failing mails'],
    ruled: dead(isCause ? 900 : 3, 'bad address'),
    rows: (step) => [mails(failed(step && 80))],
  }),
  'dead letters and failures, by their error': (isCause) => ({
    link: ['queue_dead_letters', 'work_failing mails'],
    ruled: dead(3, isCause ? 'no cart 17' : 'bad address'),
    rows: (step) => [mails(failed(step && 80, 'no cart 4 (message m-1)'))],
  }),
  'refused logins and calls that stop': (isCause) => ({
    link: ['work_lost logins', 'work_stopped quote'],
    rows: (step) => [
      work('admission', 'logins')(refused(step && (isCause ? 200 : 8))),
      ...(step ? [] : [calls(timed(200, 9))]),
    ],
  }),
  'refused calls and refusals at the door': (isCause) => ({
    link: ['work_lost quote', 'work_lost requests'],
    rows: (step) => [
      calls(refused(step && (isCause ? 90 : 6))),
      work('admission', 'requests')(refused(step && 90, 'forbidden')),
    ],
  }),
  'a limit of a connection and refusals at the door': (isCause) => ({
    link: ['limit_near', 'work_lost'],
    ruled: [shortage('subscriptions', 'web')],
    rows: (step) => [work('admission', isCause ? 'subscriptions' : 'logins')(refused(step && 200))],
  }),
  'unanswered messages and broken connections': (isCause) => ({
    link: ['work_failing mails', 'work_failing web'],
    rows: (step) => [
      mails(failed(step && (isCause ? 90 : 6), CONSUMER_SILENT)),
      work('connection', 'web')(failed(step && 90, 'closed')),
    ],
  }),
  'one kept lock of many and the requests for all': (isCause) => ({
    link: ['lock_not_released', 'work_stuck'],
    ruled: kept('cart-17', isCause ? 250 : 1),
    rows: (step) => [
      work('lock', 'cart-*', { operation: 'acquire' })({ count: 200 }),
      open('lock', 'cart-*', 20 * step, step),
    ],
  }),
  'lock waits and slow statements': (isCause) => ({
    link: ['database_strained', 'work_slower mails'],
    rows: (step) => [
      open('database', 'PostgreSQL', step && (isCause ? 9 : 1), step, { operation: 'lock_waits' }),
      statements(slower(step)),
      mails(slower(step)),
    ],
  }),
  'taken connections and the statements': (isCause) => ({
    link: ['database_strained', 'work_'],
    rows: (step) => [
      row(
        'database',
        'PostgreSQL',
        { count: 0, level: step ? 97 : 9, limit: 97 },
        { operation: 'connections' },
      ),
      statements(isCause ? failed(step && 90, 'too many clients') : slower(step)),
    ],
  }),
  'requests that hang and calls that were slow before': (isCause) => ({
    link: ['work_stuck db', 'work_slower quote'],
    rows(step) {
      const hung = Math.max(0, isCause ? step : step - 8)
      return [
        calls({ ...slower(step), own: timed(200, 1).total }),
        queries(timed(200, 2)),
        open('dependency', 'db', 20 * hung, hung, { caller: 'call:quote' }),
      ]
    },
  }),
}

const inOldRelease = (one: WorkRow) => ({ ...one, labels: { ...one.labels, release: 'r1' } })

function isLinked({ isAfterDeploy, link, rows, ruled = [] }: Pair): boolean {
  const bench = afterHealthyMinute(isAfterDeploy ? rows(0).map(inOldRelease) : rows(0))
  if (isAfterDeploy)
    bench.changed({ kind: 'release', summary: 'r2', labels: { node: 'api-1', release: 'r2' } })
  bench.vary(STEPS, rows)
  const found = [...ruled, ...findingsAbout(bench.found, NAMES).keys()]
  const all = new Map([...found, ...slowNodes(found)].map((one) => [findingKey(one), one]))
  const [cause, effect] = link.map((start) => {
    const key = all.keys().find((one) => one.replace('\n', ' ').startsWith(start))
    expect(key, `${start} among ${JSON.stringify([...all.keys()])}`).toBeDefined()
    return all.get(key as string)
  }) as [Finding, Finding]
  return pathFrom(effect, causesAmong(all.values())).includes(cause)
}

describe.each(Object.entries(PAIRS))('%s', (_, pair) => {
  it('are linked if they share their cases', () => expect(isLinked(pair(true))).toBe(true))
  it('stay apart otherwise', () => expect(isLinked(pair(false))).toBe(false))
})

const [memory] = memoryShort.examine(
  examined({ process: { heap_kept_bytes: 81, heap_limit_bytes: 100 } }),
) as [Finding]

it.each<[string, Finding, (step: number) => WorkRow]>([
  [
    'short memory for a delayed event loop',
    memory,
    (step) => work('resource', 'event_loop')(slower(step)),
  ],
  ['short memory for timeouts', memory, (step) => calls(failed(step && 90, 'timed out'))],
  ['restarts for slow work', crashLoop(), (step) => mails(slower(step))],
  ['a full pool for slow work', shortage('database_pool'), (step) => mails(slower(step))],
])('offers %s only as a lead', (_, suspect, rowAt) => {
  const bench = afterHealthyMinute([rowAt(0)])
  bench.run(STEPS, [rowAt(1)])
  expect(bench.roots(suspect).map(({ finding }) => finding.summary)).toContainEqual(
    expect.stringContaining(`This may be related: ${suspect.summary}`),
  )
})

it.each([
  [0, true],
  [9, false],
])('calls a line behind one retry and %i hanging messages its result: %s', (hanging, isResult) => {
  const bench = afterHealthyMinute(behindKeys(0, 0))
  const summaries = bench.vary(STEPS, (step) => behindKeys(step, hanging))
  expect(summaries.join().includes('As a result')).toBe(isResult)
})

it('adds up the requests that wait for one lock at several nodes', () => {
  const { rows } = (PAIRS['one kept lock of many and the requests for all'] as (is: true) => Pair)(
    true,
  )
  const bench = afterHealthyMinute(rows(0))
  bench.vary(STEPS, rows)
  const reports = ['ws://a', 'ws://b', 'ws://c'].flatMap((node) => kept('cart-17', 90, node))
  expect(bench.roots(...reports)).toMatchObject([{ finding: { code: 'lock_not_released' } }])
})

it('adds up the failures that several nodes have counted', () => {
  const bench = afterHealthyMinute()
  bench.run(STEPS, [slow])
  const reports = ['ws://a', 'ws://b', 'ws://c'].flatMap((node) => throwing(300, node))
  expect(bench.roots(...reports.slice(0, 1))).toHaveLength(2)
  expect(bench.roots(...reports)).toHaveLength(1)
})

it('lists a few timeouts below the slowness of all calls', () => {
  const bench = afterHealthyMinute()
  bench.run(STEPS, [slow])
  expect(bench.roots(...timingOut(3))).toMatchObject([{ finding: { code: 'work_slower' } }])
})
