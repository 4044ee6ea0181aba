import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { mergeCells } from '../../../core/telemetry/index.ts'
import type { WorkRow } from '../../../core/wire/index.ts'
import { packRows, unpackRows } from './packed-rows.ts'
import { topRows } from './top-rows.ts'
import { type Period, TIERS, WorkHistory } from './work-history.ts'
import { WorkTotals } from './work-totals.ts'

const DAY = 86_400
const BEGINNING = 20_000 * DAY

const row = (name: string, count: number, failures = 0): WorkRow => ({
  kind: 'call',
  name,
  labels: { node: 'api-1', program: 'web' },
  cell: { count, failures, total: { sum_ms: count, buckets: [[24, count]] } },
})

const countIn = (periods: readonly Period[]): number =>
  mergeCells(periods.flatMap(({ packed }) => unpackRows(packed).map(({ cell }) => cell))).count

describe('the history of measurements', () => {
  it('counts each call once in any range and at any step, also across a restart', async () => {
    const intervals = fc.uniqueArray(fc.nat(359), { minLength: 1, maxLength: 30 })
    const step = fc.constantFrom(undefined, 10, 30, 60, 120, 3_600)
    await fc.assert(
      fc.property(intervals, fc.nat(359), fc.nat(359), step, (busy, restartAt, from, step) => {
        // The hour begins at half past, so that a full hour ends within it.
        const startOf = (index: number): number => BEGINNING + 1_800 + 10 * index
        let history = new WorkHistory()
        for (let index = 0; index < 360; index++) {
          if (index === restartAt) {
            const stored = history.periods()
            history = new WorkHistory()
            for (const period of stored) history.restore(period)
          }
          const rows = busy.includes(index) ? [row('quote', 1)] : []
          history.add({ start: startOf(index), seconds: 10, rows })
        }
        expect(countIn(history.cover(BEGINNING, startOf(360), step))).toBe(busy.length)
        expect(countIn(history.cover(startOf(from), startOf(360), step))).toBe(
          busy.filter((index) => index >= from).length,
        )
      }),
      { numRuns: sampled(40) },
    )
  })

  it('keeps 10 s for an hour, a minute for a day, and an hour for 30 days', () => {
    const history = new WorkHistory()
    history.add({ start: BEGINNING, seconds: 10, rows: [row('quote', 7)] })
    const resolutionsAfter = (seconds: number): number[] => {
      history.add({ start: BEGINNING + seconds, seconds: 10, rows: [] })
      return history.periods().map((period) => period.seconds)
    }
    expect(resolutionsAfter(3_600)).toEqual([10, 60, 3_600])
    expect(resolutionsAfter(DAY)).toEqual([60, 3_600])
    expect(resolutionsAfter(30 * DAY)).toEqual([3_600])
    expect(countIn(history.cover(BEGINNING, BEGINNING + DAY))).toBe(7)
    expect(resolutionsAfter(31 * DAY)).toEqual([])
  })

  it('fits any number of rows into a period, with the exact sum and the rare failure', () => {
    const many = Array.from({ length: 3_000 }, (_, index) =>
      row(`f-${Math.imul(index, 2_654_435_761)}`, 2 + (index % 97)),
    )
    const rows = [...many, row('failing', 1, 1)]
    const packed = packRows(rows, TIERS[1].charactersMax)
    expect(packed.length).toBeLessThanOrEqual(TIERS[1].charactersMax)
    expect(countIn([{ start: 0, seconds: 60, packed }])).toBe(
      mergeCells(rows.map(({ cell }) => cell)).count,
    )
    expect(unpackRows(packed, 'call', 'failing')).toEqual([row('failing', 1, 1)])
  })
})

it('gives Prometheus at most 100 functions, and the others in one series', () => {
  const totals = new WorkTotals()
  totals.add(Array.from({ length: 300 }, (_, index) => row(`f${index}`, 2)))
  expect(totals.totals.get('call')?.size).toBe(100)
  expect(totals.totals.get('call')?.get('other')).toMatchObject({
    count: 402,
    duration: { sum: 402 },
  })
})

it('keeps the names of rare work when the busy storage of several replicas fills the room', () => {
  const rows = ['a', 'b', 'c'].flatMap((node) =>
    (['step', 'storage'] as const).flatMap((kind) =>
      Array.from({ length: 20 }, (_, no) => ({
        kind,
        name: `${no}`,
        labels: { node },
        cell: { count: kind === 'step' ? 1 : 500 },
      })),
    ),
  )
  const steps = topRows(rows, 40).filter(({ kind }) => kind === 'step')
  expect(new Set(steps.map(({ name }) => Number(name)))).toEqual(new Set(Array(20).keys()))
})
