import { expect, it } from 'vitest'
import { row, timed } from '../../../../test/support/judge-bench.ts'
import type { WorkRow } from '../../../core/wire/index.ts'
import { Comparison } from './comparison.ts'
import { effectsOn } from './effects.ts'

const ROUTE = { kind: 'route', name: 'POST /paid' } as const
const served = (count: number) => row('route', ROUTE.name, timed(count, 5))
const lost = (losses: object, labels = {}) => row('route', ROUTE.name, { count: 0, losses }, labels)
const refused = (count: number) => lost({ refused: count }, { reason: 'refused' })

it.each<[string, WorkRow[], string | undefined]>([
  ['refusals in place of served requests', [served(100), refused(900)], 'rate refused'],
  ['refusals that clients retry', [refused(3_000)], 'rate refused'],
  ['the refusals of a scanner', [served(1_000), refused(900)], undefined],
  ['less traffic beside a busy scanner', [served(400), refused(50_000)], 'rate undefined'],
  ['a stop beside a scanner', [served(50), refused(40)], 'rate undefined'],
  ['requests that are given up and never end', [lost({ abandoned: 1_000 })], 'failures undefined'],
])('finds the first effect on a route that has %s', (_, rows, effect) => {
  const comparison = new Comparison({ rows: [served(1_000)], seconds: 60 }, { rows, seconds: 60 })
  const [first] = effectsOn(comparison, ROUTE)
  expect(first && `${first.measure} ${first.work.operation}`).toBe(effect)
})
