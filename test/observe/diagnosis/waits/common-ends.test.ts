import { hostname } from 'node:os'
import { expect, it } from 'vitest'
import type { Finding } from '../../../../src/core/telemetry/index.ts'
import { WaitReport } from '../../../../src/core/telemetry/waits/wait-report.ts'
import { withCommonEnds } from '../../../../src/observe/diagnosis/causes/common-ends.ts'
import { wordedChain } from '../../../../src/observe/diagnosis/waits/chain-wording.ts'
import { WaitGraph } from '../../../../src/observe/diagnosis/waits/wait-graph.ts'
import { reportDependencies } from '../../../../src/observe/recording/dependency-waits.ts'

const ms = 20_000

function stuckAt(node: string, name: string, place: string | undefined): [string, Finding] {
  const wait = { kind: 'dependency', name, text: name, ms, ...(place && { place }) }
  const activity = { kind: 'call', name: node, node, ms, waits: [wait], holds: [] }
  const stages = [[{ activity, wait, ms, weight: 1 }]]
  const waits = wordedChain(new WaitGraph(0), { end: 'edge', stages })
  return [node, { code: 'work_stuck', node, waits } as Finding]
}

it.each([
  ['127.0.0.1:25', 'a', 'b', 0],
  ['thread pool', 'a', 'b', 0],
  ['thread pool', 'a', 'a', 1],
  ['localhost.test:25', undefined, undefined, 1],
])('joins the waits for %s at %s and %s only if that is one thing', (name, one, other, joined) => {
  const findings = new Map([stuckAt('api-1', name, one), stuckAt('api-2', name, other)])
  expect(withCommonEnds([...findings.values()], new Map()).size).toBe(joined)
})

it.each([
  ['localhost', hostname()],
  ['127.0.0.1:25', hostname()],
  ['[::1]:25', hostname()],
  ['localhost.test:25', undefined],
])('names the machine of a server only if it is on loopback: %s', (name, place) => {
  const report = new WaitReport('api-1', { monotonic: () => ms, wall: () => 0 })
  const scope = { now: () => ms, startedMs: 0 } as never
  const request = { name, labels: {}, sinceMs: 0, scope, waitsFor: undefined }
  reportDependencies(report, [{ ...request, operation: 'request' }], [])
  const { waits } = report.codeOf({ scope, label: undefined, sinceMs: 0 })
  expect(waits.map((wait) => wait.place)).toEqual([place])
})

it.each([
  [20, 1],
  [300, 0],
])(
  'joins two slow links to one service that began %i s apart only if that is one event',
  (apart, joined) => {
    const origin = { is: 'link', step: { kind: 'call', name: 'stock', service: 'inventory' } }
    const callers = [0, apart].map((since) => ({
      code: 'work_slower',
      subject: `${since}`,
      since,
      origin,
    }))
    expect(withCommonEnds(callers as Finding[], new Map()).size).toBe(joined)
  },
)
