import { expect, it } from 'vitest'
import { finding } from '../../../../../test/support/cause-bench.ts'
import { row } from '../../../../../test/support/judge-bench.ts'
import { callingWork } from '../../../../core/base/index.ts'
import { faultText } from '../../../../core/telemetry/index.ts'
import type { WorkKind, WorkRow } from '../../../../core/wire/index.ts'
import type { CountHistory } from './echo.ts'
import { Flows, flowEndOf, hasGrown } from './flows.ts'
import { followSurge } from './follow-surge.ts'
import { withOrigin } from './with-origin.ts'

/** The rates of each flow, before and now. A key has the form `SENDER > WORK`. */
type Graph = Record<string, [before: number, now: number]>
const STEPS = [1, 2, 3, 4, 5, 6]

function flowsOf(graph: Graph, ...more: WorkRow[]): Flows {
  const rows = (time: 0 | 1) =>
    Object.entries(graph).map(([key, rates]) => {
      const [sender = '', to = ''] = key.split(' > ')
      const { kind, name, service } = callingWork(to)
      const operation = kind === 'message' ? 'send' : undefined
      const labels = { service, operation, [sender.includes(':') ? 'caller' : 'program']: sender }
      return row(kind as WorkKind, name, { count: 10 * rates[time] }, labels)
    })
  return new Flows({
    before: { seconds: 10, rows: rows(0) },
    now: { seconds: 10, rows: [...rows(1), ...more] },
  })
}

/** The route gets one more request for each outgoing one. */
const echoing = (isServed = false): CountHistory => ({
  isServed: async () => isServed,
  countsOf: async (work) => ({
    before: STEPS.map(() => 10),
    now: STEPS.map(() => (work.startsWith('route') ? 40 : 30)),
  }),
})

async function problemsOf(
  flows: Flows,
  work: string,
  { hasServices = true, history = echoing(), isEscalating = false } = {},
) {
  const origin = await followSurge(flows, work, { history, isEscalating })
  const surge = finding('work_surged', { detail: 'More.', afterChange: 'A deploy.' })
  return origin ? withOrigin(surge, origin, { clusterId: 'eu', hasServices }) : []
}

const waiting = (queue: string, level: number, reason = 'a consumer') =>
  row('message', queue, { count: 0, level }, { operation: 'open', reason })
const handled = (queue: string, count: number, failures = 0) =>
  row('message', queue, { count, failures }, { operation: 'handle' })
const VIA_B =
  "The added work comes from web, which calls function 'b', which calls function 'c'. More."

it.each<[string, Graph, string | undefined]>([
  ['a program', { 'web > call:b': [1, 5], 'call:b > call:c': [1, 5] }, VIA_B],
  ['new work', { 'web > call:b': [0, 5], 'call:b > call:c': [0, 5] }, VIA_B],
  [
    'the sender of half',
    {
      'web > call:b': [1, 5],
      'call:b > call:c': [1, 5],
      'x > call:c': [1, 3],
      'y > call:c': [1, 3],
    },
    VIA_B,
  ],
  [
    'no sender of less',
    {
      'web > call:b': [1, 5],
      'call:b > call:c': [1, 5],
      'x > call:c': [1, 3],
      'y > call:c': [1, 4],
    },
    undefined,
  ],
  ['nothing without a rise', { 'web > call:c': [5, 7] }, undefined],
  [
    'an input that has grown as much as its output for each',
    { 'web > call:b': [2, 4], 'call:b > call:c': [2, 8] },
    VIA_B,
  ],
  [
    'the nearest sender, which sends more for each',
    { 'web > call:b': [2, 4], 'call:b > call:c': [2, 9] },
    'More.',
  ],
  [
    'a route',
    { ' > route@shop:/buy': [1, 5], 'route@shop:/buy > call:b': [1, 5], 'call:b > call:c': [1, 5] },
    "The added work comes from route '/buy' of shop, which calls function 'b', which calls function 'c'. More.",
  ],
  [
    'the input of recursion',
    { 'web > call:b': [1, 5], 'call:b > call:c': [3, 15], 'call:c > call:b': [2, 10] },
    VIA_B,
  ],
  [
    'paging',
    { 'web > call:b': [1, 1], 'call:b > call:c': [1, 5], 'call:c > call:b': [0, 4] },
    "Each round starts the next, at a steady pace: function 'b' calls function 'c', which calls function 'b'. More.",
  ],
])('follows a surge to %s', async (_, graph, detail) => {
  const problems = await problemsOf(flowsOf(graph), 'call:c')
  expect(problems.map((one) => one.detail)).toEqual(detail ? [detail] : [])
})

const RING: Graph = {
  'web > message:q': [1, 1],
  'message:q > route@shop:/a': [1, 4],
  'route@shop:/a > call:f': [1, 4],
  'call:f > message:q': [0.5, 4],
}

it.each([true, false])(
  'names a circle alike from each member, with services: %s',
  async (hasServices) => {
    const route = hasServices ? "route '/a' of shop" : "route '/a'"
    for (const member of ['message:q', 'route@shop:/a', 'call:f']) {
      const [circle, surge] = await problemsOf(flowsOf(RING), member, {
        hasServices,
        isEscalating: true,
      })
      expect(circle).toMatchObject({
        summary: `This work feeds itself in a circle: function 'f' sends to queue 'q', which calls ${route}, which calls function 'f' again. The rate is 4 a second, up from 30 a minute.`,
        remedy: expect.stringMatching(/^Break the circle where function 'f' sends to queue 'q'/),
        subjects: [
          { kind: 'queue', text: 'q' },
          { kind: 'function', id: 'f' },
        ],
        work: { kind: 'call', name: 'f', is_circle: true },
      })
      expect(surge?.effects?.map(faultText)).toEqual(circle?.causes?.map(faultText))
    }
  },
)

it.each([
  [[waiting('q', 10), handled('q', 45, 5)], 2],
  [[waiting('q', 9), handled('q', 40)], 1],
  [[waiting('q', 10), handled('q', 41)], 1],
  [[waiting('q', 10, "workflow 'child'"), handled('q', 40)], 1],
])(
  'case %#: takes a steady round for a circle only if work piles up in it',
  async (rows, count) => {
    expect(await problemsOf(flowsOf(RING, ...rows), 'call:f')).toHaveLength(count)
  },
)

const HOOK: Graph = {
  ' > route:/hook': [1, 4],
  'route:/hook > message:q': [1, 4],
  'message:q > dependency:crm': [1, 3],
}
const LINE = [waiting('q', 50), handled('q', 30)]

it('names the providers that seem to call a route back, and how to be sure', async () => {
  const flows = flowsOf({ ...HOOK, 'message:q > dependency:erp': [1, 3] }, ...LINE)
  const [circle] = await problemsOf(flows, 'message:q')
  expect(circle?.summary).toMatch(
    /'\/hook' sends to queue 'q', which calls crm, which seems .* So may erp\. Route .*\(3 a second\)/,
  )
  expect(circle?.remedy).toMatch(/requests to crm cause.* mpreg queue pause q,/)
  expect((await problemsOf(flowsOf(HOOK, ...LINE), 'message:q'))[0]?.summary).toContain(
    'again. Route',
  )
})

it.each<[string, Flows, boolean]>([
  ['no line sets the pace', flowsOf(HOOK, handled('q', 30)), false],
  ['a member serves the address', flowsOf(HOOK, ...LINE), true],
  [
    'it is a database',
    flowsOf(HOOK, ...LINE, row('dependency', 'crm', { count: 1 }, { operation: 'hold' })),
    false,
  ],
  [
    'it gets no more requests',
    flowsOf({ ...HOOK, 'message:q > dependency:crm': [3, 3] }, ...LINE),
    false,
  ],
])('suspects no echo if %s', async (_, flows, isServed) => {
  expect(await problemsOf(flows, 'message:q', { history: echoing(isServed) })).toHaveLength(1)
})

it('counts a workflow, its queue and its steps as one, and its starts once', () => {
  const ends = ['step:order/pay', 'message:workflow.order', 'call:workflow.order'].map(callingWork)
  expect(ends.map(flowEndOf)).toEqual(['run:order', 'run:order', 'call:workflow.order'])
  const start = row('run', 'order', { count: 50 }, { operation: 'start' })
  const flows = flowsOf({ 'web > message:workflow.order': [1, 5] }, start)
  expect(flows.arrivalsAt('run:order')).toEqual({ before: 1, now: 5 })
  expect([14, 14.1].map((now) => hasGrown({ before: 10, now }))).toEqual([false, true])
})
