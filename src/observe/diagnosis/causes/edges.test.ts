/** Plants one fault on an edge, and checks where the account of the caller says that it is. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { NAMES } from '../../../../test/support/judge-bench.ts'
import { faultText } from '../../../core/telemetry/index.ts'
import type { WorkCell, WorkLabels, WorkRow } from '../../../core/wire/index.ts'
import { type Books, Sheet } from '../accounts/sheet.ts'
import type { Degradation, Symptom } from '../detectors/degradation.ts'
import { findingsAbout } from './degradation-findings.ts'
import { deployText, statedOrigin } from './stated-origin.ts'
import { stepsOf } from './steps.ts'

const CALLER = { kind: 'route', name: 'POST /orders', service: 'orders' } as const
const FROM = { caller: 'route@orders:POST /orders' }
const ADDRESS = '10.0.0.9:80'
const NODES = ['stock-1', 'stock-2']

/** What happens to the requests of one period. The times are those of one request. */
interface Period {
  readonly count: number
  readonly calleeMs: number
  readonly wayMs?: number
  readonly waitMs?: number
  /** These are shares of the requests. */
  readonly thrown?: number
  readonly givenUp?: number
  readonly lost?: number
  /** The callee has served these, but their answers have not arrived. */
  readonly cut?: number
  /** Set if the lost requests are those of the second node. */
  readonly isDown?: boolean
  readonly uses?: number
}

function rowsOf(transport: 'http' | 'call', period: Period): WorkRow[] {
  const { calleeMs, count, cut = 0, givenUp = 0, lost = 0, thrown = 0, uses = 1 } = period
  const { isDown, waitMs = 0, wayMs = 1 } = period
  const time = (n: number, ms: number) => ({ sum_ms: n * ms, buckets: [] })
  const row = (kind: WorkRow['kind'], name: string, labels: WorkLabels, cell: WorkCell) => ({
    ...{ kind, name, labels, cell },
  })
  const sent = count * uses
  const askedMs = calleeMs + wayMs + waitMs
  const asked = { count: sent, total: time(sent, askedMs), failures: sent * (thrown + lost + cut) }
  const served = NODES.map((node, index) => {
    const n = isDown ? (index === 0 ? sent * (1 - lost) : 0) : (sent * (1 - lost)) / 2
    const cell = {
      ...{ count: n, total: time(n, calleeMs), wait: time(n, waitMs) },
      ...{ failures: n * thrown, losses: { abandoned: n * givenUp } },
    }
    const labels = { ...FROM, node, service: 'stock' }
    return transport === 'http'
      ? row('route', 'GET /stock', { ...labels, via: ADDRESS }, cell)
      : row('call', 'stock', labels, cell)
  })
  const failures = count * (thrown + lost + cut + givenUp)
  const own = { count, failures, total: time(count, 5 + uses * askedMs), own: time(count, 5) }
  return [
    row('route', CALLER.name, { service: 'orders' }, own),
    transport === 'http'
      ? row('dependency', ADDRESS, FROM, { ...asked, failures: asked.failures + sent * givenUp })
      : row(
          'call',
          'stock',
          { ...FROM, operation: 'asked', callee: 'stock-1' },
          { ...asked, losses: { abandoned: sent * givenUp } },
        ),
    ...served,
  ]
}

function degradationOf(symptom: Symptom, books: Books, error = 'Error: no stock'): Degradation {
  return {
    series: { ...CALLER, operation: undefined },
    ...{ symptom, books, error, since: 0, seenAt: [], scope: undefined, contributions: [] },
    ...{ spared: [], levels: { now: 1, usual: 0 }, affected: 1, operations: 1, namesService: true },
  }
}

function diagnosed(transport: 'http' | 'call', usual: Period, fault: Partial<Period>) {
  const sheet = (period: Period) => Sheet.of(CALLER, rowsOf(transport, period), 10)
  const isFailing = Boolean(fault.thrown ?? fault.lost ?? fault.cut ?? fault.givenUp)
  const books = { before: sheet(usual), now: sheet({ ...usual, ...fault }) }
  const error = fault.givenUp ? 'TimeoutError' : undefined
  const degradation = degradationOf(isFailing ? 'failures' : 'time', books, error)
  const steps = stepsOf(degradation, { clusterId: 'a', nodeIdOf: (name) => `id-${name}` })
  const ends = steps.filter(({ share }) => share >= 0.5).map(({ effect }) => faultText(effect))
  return { ...statedOrigin(degradation, steps), ends }
}

const usualPeriods = fc.record({
  count: fc.integer({ min: 20, max: 5_000 }),
  calleeMs: fc.integer({ min: 2, max: 100 }),
})

describe.each([
  ['http', { kind: 'route', name: 'GET /stock', service: 'stock' }, 'route@stock:GET /stock'],
  ['call', { kind: 'call', name: 'stock', service: 'stock' }, 'call:stock'],
] as const)('on an edge of the transport %s', (transport, callee, label) => {
  const FAULTS: [string, Partial<Period>, object, string, RegExp?][] = [
    ['a slow callee', { calleeMs: 900 }, { is: 'work', step: callee }, `delayed: ${label}`],
    ['a callee that throws', { thrown: 0.3 }, { is: 'work', step: callee }, `failed: ${label}`],
    [
      'a callee that is slower than the timeout',
      { calleeMs: 900, givenUp: 0.8 },
      { is: 'work', step: callee },
      `delayed: ${label}`,
    ],
    [
      'a slow link',
      { wayMs: 600 },
      { is: 'link', step: callee },
      `on-edge: ${label}`,
      /^The link to '.*' of stock on stock-1, stock-2 is slow.* as before\.$/,
    ],
    [
      'a slow link to a callee that is slower too',
      { wayMs: 2_000, calleeMs: 200 },
      { is: 'link', step: callee },
      `on-edge: ${label}`,
      /itself has less of the added time\.$/,
    ],
    [
      'a link that is slower than the timeout',
      { wayMs: 600, givenUp: 0.8 },
      { is: 'link', step: callee },
      `on-edge: ${label}`,
    ],
    [
      'a proxy that drops requests',
      { lost: 0.3 },
      { is: 'link', step: callee },
      `on-edge: ${label}`,
      /fail on the way/,
    ],
    ['a proxy that drops answers', { cut: 0.3 }, { is: 'link', step: callee }, `on-edge: ${label}`],
    [
      'a blocked callee',
      { waitMs: 600 },
      { is: 'instance', step: callee },
      'stalled:id-stock-1',
      /a wait before/,
    ],
    [
      'an instance that is down',
      { lost: 0.5, isDown: true },
      { is: 'instance', step: callee },
      'peer:id-stock-2',
      / on stock-2\.$/,
    ],
    [
      'a timeout that is too short',
      { givenUp: 0.5 },
      { is: 'work', step: CALLER },
      `on-edge: ${label}`,
      /timeout is probably too short/,
    ],
    [
      'a caller that floods its callee',
      { uses: 7, calleeMs: 900 },
      { is: 'work', step: CALLER },
      'repeated: route@orders:POST /orders',
      /makes 7 requests to '.*' of stock, up from 1,/,
    ],
  ]

  it.each(FAULTS)(
    'finds %s, also if the traffic changes',
    async (_, fault, origin, end, words = /^/) => {
      await fc.assert(
        fc.property(usualPeriods, fc.constantFrom(0.7, 1, 1.3), (usual, factor) => {
          const found = diagnosed(transport, usual, { ...fault, count: factor * usual.count })
          expect(found.origin).toEqual(origin)
          expect(found.ends).toContain(end)
          expect(found.cause ?? '').toMatch(words)
          // The walk goes on to what the callee calls only if the harm is at the callee's end.
          const isAtCallee = /^(delayed|failed):/.test(end)
          expect(found.ends.some((one) => one.startsWith('nested-'))).toBe(isAtCallee)
          // A healthy callee must not be the next stop, even if it has a small finding of its own.
          if (end.startsWith('on-edge')) expect(found.ends).not.toContain(`delayed: ${label}`)
        }),
        { numRuns: 25 },
      )
    },
  )
})

it.each<[string, Partial<Period>, Degradation['scope'], boolean]>([
  ['time on the way', { wayMs: 600 }, undefined, true],
  ['time on the way from only one node', { wayMs: 600 }, { label: 'node', value: 'a' }, false],
  ['requests that fail at once', { lost: 0.5 }, undefined, false],
  ['a slow callee', { calleeMs: 600 }, undefined, false],
])('decides whether a slow way between the clusters can explain %s', (_, fault, scope, can) => {
  const usual = { count: 100, calleeMs: 5 }
  const sheet = (period: Period) => Sheet.of(CALLER, rowsOf('call', period), 10)
  const books = { before: sheet(usual), now: sheet({ ...usual, ...fault }) }
  const degradation = { ...degradationOf(fault.lost ? 'failures' : 'time', books), scope }
  const hasStep = (far: string) =>
    stepsOf(degradation, { clusterId: 'eu', nodeIdOf: (name) => name, clusterOf: () => far }).some(
      ({ effect, share }) => effect.fault === 'way' && share >= 0.5,
    )
  expect([hasStep('us'), hasStep('eu')]).toEqual([can, false])
})

it.each([
  [
    'a new release just before the onset',
    [
      ['r1', -900],
      ['r2', -5],
      ['r2', 3],
    ],
    /stock r2 -5\.$/,
  ],
  [
    'starts that are reported out of order',
    [
      ['r2', 13],
      ['r2', 10],
    ],
    /stock r2 10\.$/,
  ],
  [
    'a release at the limit',
    [
      ['r1', -21],
      ['r3', 11],
      ['r2', -20],
    ],
    /stock r2 -20\.$/,
  ],
  ['the start of the service a minute earlier', [['r1', -60]], undefined],
  [
    'a further instance of an old release',
    [
      ['r1', -900],
      ['r1', -5],
    ],
    undefined,
  ],
] as const)('blames changed answers only on a deploy, given %s', (_, starts, words) => {
  const sheet = (shape: string, thrown: number) => {
    const rows = rowsOf('call', { count: 100, calleeMs: 5 }).map((row) => {
      const isAsked = row.labels.operation === 'asked'
      const shapes = { [`shape ${shape}`]: { count: 100, tolerated: 100 - thrown } }
      const more = row.kind === 'route' ? { failures: thrown } : isAsked && { shapes }
      return { ...row, cell: { ...row.cell, ...more } }
    })
    return Sheet.of(CALLER, rows, 10)
  }
  const degradation = {
    ...degradationOf('failures', { before: sheet('{a}', 0), now: sheet('{b}', 100) }),
    contributions: [{ labels: { node: 'orders-1', release: 'o2' }, weight: 1 }],
  }
  const changes = starts.map(([release, at]) => ({
    ...{ at, kind: 'release' as const, summary: `stock ${release} ${at}` },
    labels: { service: 'stock', release },
  }))
  const stated = statedOrigin(degradation, stepsOf(degradation))
  expect(stated.origin?.step).toEqual({ kind: 'call', name: 'stock', service: 'stock' })
  const [problem] = findingsAbout([degradation], { ...NAMES, changes }).keys()
  expect(problem?.remedy.startsWith('Undo that change')).toBe(words !== undefined)
  expect(problem?.evidence.filter((one) => one.startsWith('affected'))).toEqual([
    'affected nodes: orders-1',
  ])
  expect(deployText(stated, degradation, changes)).toEqual(words && expect.stringMatching(words))
})
