/** The scorer, on sights that are written down here and that no node has produced. */
import { describe, expect, it } from 'vitest'
import type { Problem } from '../../../../src/core/wire/index.ts'
import type { Case } from './draw-case.ts'
import type { Origin, Place } from './fault-kinds.ts'
import type { Look, Tallies } from './play.ts'
import { scoreOf } from './score.ts'
import { ADDRESSES, instanceOf, type Service } from './system.ts'

function service(name: string, work: string, callees: string[], more: Partial<Service> = {}) {
  const edges = callees.map((callee) => ({ callee, share: 1, timeoutMs: 1_000, attempts: 1 }))
  return {
    ...{ name, work, edges, cluster: 'eu', replicas: 1, transport: 'http', usersPerSecond: 0 },
    ...{ ownMs: 5, isScarce: false, isParallel: false, usesRedis: false, usesProvider: false },
    ...{ table: undefined, ...more },
  } satisfies Service
}

const SERVICES = [
  service('storefront', 'POST /checkout', ['orders'], { usersPerSecond: 5 }),
  service('orders', 'GET /v1/:id', ['inventory'], { table: 'purchase_lines' }),
  service('inventory', 'GET /v1/:id', [], { replicas: 2, table: 'stock_levels', usesRedis: true }),
]
const INVENTORY: Place = { is: 'service', service: 'inventory' }
const THROWN: Origin = { place: INVENTORY, kind: [/RangeError/], culprit: 'inventory' }
const REDIS: Origin = { place: { is: 'store', store: 'redis' }, kind: [/slow/], culprit: undefined }

const stepOf = (name: string) =>
  name.includes(':')
    ? { kind: 'dependency', name }
    : { kind: 'route', name: SERVICES.find((one) => one.name === name)?.work ?? '', service: name }

/** @param path Its last step is the origin. */
function problem(summary: string, path: string[], more: Partial<Problem> = {}, is = 'work') {
  const steps = path.map(stepOf)
  return {
    ...{ id: path.join(), code: 'work_failing', severity: 'warning', summary, remedy: 'Fix it.' },
    ...{ command: '', subjects: [], nodes: [], path: steps },
    ...{ origin: path.length === 0 ? undefined : { is, step: steps.at(-1) }, ...more },
  } as unknown as Problem
}

const RIGHT = problem('Requests of inventory fail with RangeError.', ['orders', 'inventory'])
const VICTIM = problem('Requests of orders fail in inventory with RangeError.', ['orders'])
const SLOW_REDIS = problem('Redis is slow.', ['inventory', ADDRESSES.redis])

/** @param msOf The mean time of each service, in their order. */
function tallies(...msOf: number[]): Tallies {
  const tallyAt = (at: number) => ({ begun: 100, succeeded: 100, sumMs: 100 * (msOf[at] ?? 0) })
  return Object.fromEntries(SERVICES.map(({ name }, at) => [name, tallyAt(at)]))
}

interface Given extends Partial<Pick<Case, 'origins' | 'steps'>> {
  readonly strayAlerts?: Look['alerts']
  readonly faulty?: Tallies
}

/** @param lists The problems from each of these seconds on. Each has its alert. */
function score(lists: [at: number, ...Problem[]][], given: Given = {}) {
  const { origins = [THROWN], steps = [], strayAlerts = [], faulty = tallies(30, 20, 10) } = given
  const id = { seed: 1, form: 'http', kind: 'thrown_error' } as const
  const looks = lists.map(([at, ...problems]) => {
    const loud = problems.filter(({ severity }) => severity !== 'info')
    const alerts = loud.map((one) => ({ message: one.summary, problem_id: one.id }))
    return { at, problems, alerts: [...alerts, ...strayAlerts] }
  })
  const system = { form: id.form, services: SERVICES }
  return scoreOf(
    { ...id, system, origins, steps, what: '', healthySeconds: 60, faultySeconds: 80 },
    { ...id, looks, endedAt: 80, healthy: tallies(30, 20, 10), faulty },
  )
}

describe('the course of a diagnosis', () => {
  it('is right from the moment at which the origin is the only problem', () => {
    expect(score([[-60], [21, RIGHT], [31, RIGHT, { ...VICTIM, severity: 'info' }]])).toMatchObject(
      {
        ...{ isRight: true, rightAfter: 21, isKindNamed: true, kindAfter: 21 },
        ...{ isDirect: true, hasOneAlert: true, falseProblems: [], harmfulAdvice: [] },
      },
    )
  })

  it('is not direct if a victim was listed before', () => {
    const lists: Parameters<typeof score>[0] = [
      [10, VICTIM],
      [20, RIGHT, VICTIM],
      [30, RIGHT],
    ]
    expect(score(lists)).toMatchObject({ rightAfter: 30, isDirect: false, problemsMax: 2 })
  })

  it.each<[string, Parameters<typeof score>[0], boolean, boolean]>([
    ['nothing is listed', [[-60]], false, false],
    ['a victim stands below it', [[20, RIGHT, VICTIM]], true, true],
    ['a victim stands above it', [[20, VICTIM, RIGHT]], false, true],
    ['the origin is listed twice', [[20, RIGHT, { ...RIGHT, id: 'twin' }]], true, true],
    [
      'a victim joins for a moment',
      [
        [20, RIGHT],
        [30, RIGHT, VICTIM],
        [31, RIGHT],
      ],
      true,
      true,
    ],
    ['it vanishes for a moment', [[20, RIGHT], [30], [31, RIGHT]], true, true],
    ['it comes too late to show that it stays', [[75, RIGHT]], true, true],
    ['it is only a note', [[20, { ...RIGHT, severity: 'info' }]], false, false],
  ])('is wrong if %s', (_, lists, isFirst, isListed) => {
    expect(score(lists)).toMatchObject({ isRight: false, isKindNamed: false, isFirst, isListed })
  })

  it('names the kind from when the sentence keeps saying it', () => {
    const vague = {
      ...RIGHT,
      summary: 'Requests of inventory fail.',
      remedy: 'Fix the RangeError.',
    }
    expect(
      score([
        [20, vague],
        [40, RIGHT],
      ]),
    ).toMatchObject({ rightAfter: 20, kindAfter: 40 })
    expect(
      score([
        [20, RIGHT],
        [40, vague],
      ]),
    ).toMatchObject({ isRight: true, isKindNamed: false })
  })

  it('needs a problem for each of two origins', () => {
    const origins = [THROWN, REDIS]
    expect(
      score(
        [
          [20, RIGHT],
          [30, SLOW_REDIS, RIGHT],
        ],
        { origins },
      ).rightAfter,
    ).toBe(30)
    expect(score([[20, RIGHT]], { origins })).toMatchObject({ isRight: false, isListed: false })
  })

  it('has more than one alert if two belong to the problem', () => {
    const strayAlerts = [{ message: 'Node inventory-1 vanished', problem_id: RIGHT.id }]
    expect(score([[20, RIGHT]], { strayAlerts }).hasOneAlert).toBe(false)
  })

  it('has more than one alert if a threshold fires beside the problem', () => {
    const strayAlerts = [{ message: 'Elevated latency', problem_id: null }]
    expect(score([[20, RIGHT]], { strayAlerts })).toMatchObject({
      isRight: true,
      hasOneAlert: false,
    })
  })
})

describe('the place of a problem', () => {
  const link: Place = { is: 'link', service: 'orders', callee: 'inventory' }
  const entry: Place = { is: 'entry', service: 'storefront' }
  const queries: Place = { is: 'queries', service: 'inventory' }
  const instance: Place = { is: 'instance', service: 'inventory', instance: 'inventory-2' }
  const caller: Place = { is: 'caller', service: 'orders', callee: 'inventory' }
  const [edge, database] = [
    ['orders', 'inventory'],
    ['inventory', ADDRESSES.database],
  ]
  const down = (name: string) => problem(`Node ${name} is down.`, [], { subject: name })

  it.each<[string, boolean, Place, Problem]>([
    ['a victim whose sentence mentions the origin', false, INVENTORY, VICTIM],
    ['a route that two services have', false, INVENTORY, problem("'GET /v1/:id' fails.", edge)],
    ['the address of a balancer', false, INVENTORY, problem('10.0.1.3:8080 fails.', edge)],
    ['an undecided origin', false, INVENTORY, problem('inventory', edge, {}, 'undecided')],
    ['the link to a faulty service', false, INVENTORY, problem('inventory', edge, {}, 'link')],
    ['both ends of a slow link', true, link, problem('orders to inventory', edge, {}, 'link')],
    ['one end of a slow link', false, link, problem('to inventory', edge, {}, 'link')],
    ['the callee behind a slow link', false, link, problem('orders to inventory', edge)],
    ['the entry of a surge', true, entry, problem("'POST /checkout'", ['storefront'], {}, 'load')],
    ['the victim of a surge', false, entry, problem('storefront', edge, {}, 'load')],
    ['the table of a statement', true, queries, problem('SELECT stock_levels', database)],
    ['a database that others use well', false, queries, problem('PostgreSQL is slow.', database)],
    ['the node that is down', true, instance, down('inventory-2')],
    ['its healthy sibling', false, instance, down('inventory-1')],
    ['a caller that repeats its requests', true, caller, problem('orders', ['orders'])],
    ['the callee of a storm', false, caller, problem('orders overloads inventory', edge)],
  ])('counts %s as %s', (_, isRight, place, listed) => {
    expect(score([[20, listed]], { origins: [{ ...THROWN, place }] }).isRight).toBe(isRight)
  })
})

describe('a false alarm', () => {
  it('is any problem before a fault, and any after a harmless change', () => {
    expect(
      score([
        [-5, VICTIM],
        [20, RIGHT],
      ]).falseProblems,
    ).toEqual([VICTIM.summary])
    expect(score([[20, VICTIM], [21]], { origins: [] }).falseProblems).toEqual([VICTIM.summary])
  })

  it('is also an alert without a problem', () => {
    const strayAlerts = [{ message: 'Elevated latency', problem_id: null }]
    expect(score([[20]], { origins: [], strayAlerts }).falseAlerts).toEqual(['Elevated latency'])
  })

  it('is not the alert about a replaced watched instance', () => {
    const steps = [{ do: 'stop', instance: instanceOf('inventory', 1, 1) }] as const
    const messages = [
      'Node inventory-1 vanished',
      'Node inventory-2 vanished',
      'inventory-1 is slow',
    ]
    const strayAlerts = messages.map((message) => ({ message, problem_id: null }))
    expect(score([[20]], { origins: [], steps, strayAlerts }).falseAlerts).toEqual(
      messages.slice(1),
    )
  })

  it('is excused only for the end of a watched instance that was replaced', () => {
    const steps = [{ do: 'stop', instance: instanceOf('inventory', 1, 1) }] as const
    const down = (id: string) =>
      problem(id, [], { id, code: 'peer_vanished', subjects: [{ kind: 'node', id, text: id }] })
    expect(
      score([[20, down('inventory-1'), down('inventory-2')]], { origins: [], steps }),
    ).toMatchObject({ falseProblems: ['inventory-2'], falseAlerts: [], excused: ['peer_vanished'] })
  })
})

describe('advice', () => {
  const afterChange = (name: string) => ({
    ...RIGHT,
    summary: `${RIGHT.summary} This began after a change at 12:00: ${name} started release r7.`,
  })

  it.each<[string, Problem, boolean]>([
    ['Roll back to the previous release.', VICTIM, true],
    ['Roll back to the previous release.', RIGHT, false],
    ['Restart orders-1.', RIGHT, true],
    ['Start it again.', VICTIM, true],
    ['Start it again.', { ...VICTIM, severity: 'info' }, true],
    ['Undo that change, if you can.', afterChange('orders-1'), true],
    ['Undo that change, if you can.', afterChange('inventory-3'), false],
    ['No restart is needed.', VICTIM, false],
    ['Look at orders.', VICTIM, false],
  ])(
    'such as "%s" is judged by the service that it would hit (%#)',
    (remedy, listed, isHarmful) => {
      const { harmfulAdvice } = score([[20, { ...listed, remedy }], [21]])
      expect(harmfulAdvice).toEqual(isHarmful ? [remedy] : [])
    },
  )
})

describe('the trivial rules', () => {
  it('choose the most harmed service, and the deepest one that is harmed', () => {
    const faulty = tallies(830, 420, 210)
    expect(score([], { faulty })).toMatchObject({ isWorstRight: false, isDeepestRight: true })
    const onlyDeep = { faulty: tallies(30, 20, 210), origins: [REDIS] }
    expect(score([], onlyDeep)).toMatchObject({ isWorstRight: true, hasHarmed: true })
  })

  it('choose nothing if no service has clearly become worse', () => {
    const none = { isWorstRight: false, isDeepestRight: false, hasHarmed: false }
    expect(score([], { faulty: tallies(40, 30, 20) })).toMatchObject(none)
  })
})
