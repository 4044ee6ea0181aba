/** storefront → balancer → orders → inventory → tax, where only the checkout needs the tax. */
import { expect, it } from 'vitest'
import { row, timed } from '../../../../test/support/judge-bench.ts'
import type { Problem, WorkRow } from '../../../core/wire/index.ts'
import { Investigator } from './investigator.ts'
import type { InvestigationSources, Period } from './sources.ts'

const ONSET = 10_000
const CHECKOUT = { kind: 'route', name: 'POST /checkout', service: 'storefront' } as const
const ORDERS = { kind: 'route', name: 'POST /orders', service: 'orders' } as const
const RESERVE = { kind: 'route', name: 'POST /reserve', service: 'inventory' } as const
const TAX = { kind: 'dependency', name: 'tax:443' } as const

function rowsOf(isFailing: boolean, ordersCount: number): WorkRow[] {
  const cell = (error: string, count = 1_000) => ({
    ...timed(count, 9),
    ...(isFailing && { failures: count, errors: { [error]: { count, example: error } } }),
  })
  const from = ({ name, service }: { name: string; service: string }) => `route@${service}:${name}`
  const [first, second] = [
    { caller: from(CHECKOUT), via: 'balancer:80' },
    { caller: from(ORDERS), via: 'inventory:80' },
  ]
  return [
    row('route', CHECKOUT.name, cell('HTTP 502'), { service: 'storefront' }),
    row('dependency', first.via, cell('HTTP 500'), { caller: first.caller }),
    row('dependency', first.via, timed(1_000, 9), { caller: 'route@storefront:GET /' }),
    row('route', ORDERS.name, cell('HTTP 500', ordersCount), { ...first, service: 'orders' }),
    row('dependency', second.via, cell('HTTP 500', ordersCount), { caller: second.caller }),
    row('route', RESERVE.name, cell('HTTP 500'), { ...second, service: 'inventory' }),
    row('dependency', TAX.name, cell('HTTP 503'), { caller: from(RESERVE) }),
  ]
}

/** @param ordersCount It is low if orders has restarted without its history. */
function investigator(ordersCount: number): Investigator {
  const rows = async ({ since }: Period) => ({
    seconds: 60,
    rows: since < ONSET ? rowsOf(false, ordersCount) : rowsOf(true, 1_000),
  })
  const sources = {
    ...{ rows, placedRows: rows, mayReadChanges: true },
    now: () => ONSET + 60,
    resolutionAt: () => 10,
    coverage: () => ({ asked: 4, answered: 4 }),
    steps: async () => [],
    changes: async () => [],
    cases: async () => ({ bad_case: null, differences: [] }),
    problems: () => [],
    problemOf: () => undefined,
    profiledCode: async () => null,
    hasLeft: () => false,
  }
  return new Investigator(sources as unknown as InvestigationSources)
}

const problem = {
  ...{ code: 'work_failing', since: ONSET, summary: '', command: '', consequences: [] },
  ...{ work: TAX, path: [CHECKOUT, ORDERS, RESERVE, TAX] },
} as unknown as Problem

it.each([1_000, 100])('follows the path of the problem, with %i earlier orders', async (count) => {
  const { chain, summary } = await investigator(count).ofProblem(problem)
  expect(chain.map(({ work }) => work)).toMatchObject(problem.path ?? [])
  expect(chain).toHaveLength(4)
  expect(summary).toMatch(/^100 % of requests for 'POST \/checkout' of storefront fail/)
  expect(summary).toContain('Users get: HTTP 502.')
  expect(chain[0]?.summary).toContain('failed requests to orders at balancer:80.')
  expect(chain[1]?.summary).toContain('failed requests to inventory at inventory:80.')
})

it('leads along the path to a problem that is not about any work', async () => {
  const path = [CHECKOUT, ORDERS, RESERVE]
  const crash = { ...problem, code: 'peer_vanished', summary: 'It is down.', work: undefined, path }
  const found = await investigator(1_000).ofProblem(crash)
  expect(found).toMatchObject({ verdict: 'finding', summary: 'It is down.' })
  expect(found.chain.map(({ work }) => work)).toMatchObject(path)
})

it('does not take the error of an inner route for what users get', async () => {
  const { summary } = await investigator(1_000).ofWork(ORDERS, ONSET)
  expect(summary).toContain('Its callers get: HTTP 500.')
})
