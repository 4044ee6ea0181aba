import { expect, it } from 'vitest'
import { row, timed } from '../../../../test/support/judge-bench.ts'
import { Comparison } from '../accounts/comparison.ts'
import { chainThrough } from './entry-chain.ts'

const ADDRESS = '10.0.0.9:80'
const CALLEE = { kind: 'route', name: 'GET /orders', service: 'orders' } as const

it.each(['GET /account', CALLEE.name])("begins a chain at the gateway's route %s", (name) => {
  const caller = `route@gateway:${name}`
  const period = (ms: number) => ({
    seconds: 60,
    rows: [
      row('route', name, timed(1_000, ms + 2), { service: 'gateway' }),
      row('dependency', ADDRESS, timed(1_000, ms + 1), { service: 'gateway', caller }),
      row('route', CALLEE.name, timed(1_000, ms), { service: 'orders', caller, via: ADDRESS }),
      row('route', CALLEE.name, timed(100, ms), { service: 'orders' }),
    ],
  })
  const comparison = new Comparison(period(5), period(500))
  const chain = chainThrough(comparison, { work: CALLEE, measure: 'time' })
  expect(chain.map(({ work }) => work.service)).toEqual(['gateway', 'orders'])
})
