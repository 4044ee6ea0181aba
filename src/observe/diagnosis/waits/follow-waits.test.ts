import { expect, it } from 'vitest'
import { WAIT_FOR_POOL } from '../../../core/wire/index.ts'
import { chainOf } from './chain-of.ts'
import { WaitGraph } from './wait-graph.ts'

const ms = 20_000
const call = (name: string, held: string[], awaited: string[], count = 1) => ({
  ...{ kind: 'call', name, ms, count },
  holds: held.map((id) => ({ id, ms })),
  waits: awaited.map((on) => ({ on, ms, kind: 'pool', name: 'db', text: 'the pool to db' })),
})

it.each([
  ['holder', []],
  ['circle', ['first']],
])('follows one pool to a second pool of the same server, and ends at a %s', (end, awaited) => {
  const graph = new WaitGraph(0)
  const activities = [
    call('browse', [], ['first'], 10),
    call('order', ['first'], ['second']),
    call('report', ['second'], awaited),
  ]
  graph.add('a', { activities, relays: [], is_partial: false })
  const stuck = { kind: 'dependency', name: 'db', reason: WAIT_FOR_POOL }
  expect(chainOf(graph, stuck)?.end).toBe(end)
})
