/** A stall is the cause of bad work only if it has taken the time that the work has lost. */

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { examine, mergeCells, type Stall } from '../../../src/core/telemetry/index.ts'
import type { WorkCell } from '../../../src/core/wire/index.ts'
import { findingsOf } from '../../../src/observe/diagnosis/doctor/diagnose.ts'
import { Bench, row, timed } from '../../support/judge-bench.ts'
import { sampleNode } from '../../support/node-facts.ts'
import { sampled } from '../../support/sampled.ts'

const ONSET = 120
const END = 240

/** Stalls of one length, one in each period. */
function stallsFrom(start: number, ms: number, periodSeconds = 10): Stall[] {
  const count = Math.floor((END - start) / periodSeconds)
  return Array.from({ length: count }, (_, no) => ({
    at: start + no * periodSeconds + ms / 1000,
    ms,
  }))
}

/** Returns what the stall explains, and what is listed beside it. */
function judged(bench: Bench, stalls: readonly Stall[], isStarved: boolean) {
  const node = sampleNode('ws://a', { wall_clock: END, uptime_seconds: 9_000 })
  const noted = stalls.map((one) => ({ ...one, cpu_wait_ms: isStarved ? one.ms : 0 }))
  const facts = { ...node, process: { ...node.process, stalls: noted } }
  const roots = bench.roots(...findingsOf(examine([facts], [], {}), []))
  return {
    explained: roots
      .filter(({ finding }) => !finding.code.startsWith('work_'))
      .flatMap(({ consequences }) => consequences.map(({ code }) => code)),
    apart: roots.map(({ finding }) => finding.code).filter((code) => code.startsWith('work_')),
  }
}

/** The model: a request ends when its answer has come and the process runs. */
function requests(
  stalls: readonly Stall[],
  answerMs: (at: number, no: number) => number,
  timeoutMs = Number.POSITIVE_INFINITY,
): Bench {
  const running = (at: number) =>
    stalls.find((one) => at >= one.at - one.ms / 1000 && at < one.at)?.at ?? at
  const cells = Array.from({ length: END / 10 }, (): WorkCell[] => [])
  for (let no = 0; no < 10 * END; no++) {
    const at = no / 10
    const end = running(at + Math.min(timeoutMs, answerMs(at, no)) / 1000)
    const ms = Math.round(1000 * (end - at))
    const errors = { TimeoutError: { count: 1, example: 'TimeoutError' } }
    cells[Math.floor(end / 10)]?.push({
      ...timed(1, ms),
      ...(ms >= timeoutMs && { failures: 1, errors }),
    })
  }
  const bench = new Bench()
  for (const some of cells)
    bench.run(1, [row('dependency', 'rates.test', mergeCells(some), { node: 'a' })])
  return bench
}

describe('stalls', () => {
  it('do not explain a service that has become slow by itself', async () => {
    const drawn = fc.record({
      stallMs: fc.integer({ min: 1_000, max: 1_800 }),
      slowMs: fc.integer({ min: 300, max: 15_000 }),
      start: fc.constantFrom(3, ONSET + 3),
      isStarved: fc.boolean(),
    })
    await fc.assert(
      fc.property(drawn, ({ isStarved, slowMs, stallMs, start }) => {
        const stalls = stallsFrom(start, stallMs)
        const bench = requests(stalls, (at) => (at < ONSET ? 20 : slowMs))
        expect(judged(bench, stalls, isStarved)).toEqual({ explained: [], apart: ['work_slower'] })
      }),
      { numRuns: sampled(40) },
    )
  })

  it('explain the requests that they have held up', async () => {
    const drawn = fc.record({
      stallMs: fc.integer({ min: 1_500, max: 8_000 }),
      answerMs: fc.integer({ min: 5, max: 200 }),
      timeoutMs: fc.constantFrom(1_000, Number.POSITIVE_INFINITY),
      isStarved: fc.boolean(),
    })
    await fc.assert(
      fc.property(drawn, ({ answerMs, isStarved, stallMs, timeoutMs }) => {
        const stalls = stallsFrom(ONSET + 1, stallMs)
        const bench = requests(stalls, () => answerMs, timeoutMs)
        const { apart, explained } = judged(bench, stalls, isStarved)
        expect([apart, explained.length > 0]).toEqual([[], true])
      }),
      { numRuns: sampled(40) },
    )
  })

  it('do not explain a few requests that time out after far longer than a stall', () => {
    const stalls = stallsFrom(3, 1_200)
    const bench = requests(stalls, (at, no) => (at >= ONSET && no % 7 === 0 ? 1e6 : 20), 20_000)
    expect(judged(bench, stalls, true).explained).toEqual([])
  })

  it('explain rare requests that each block the process', () => {
    const bench = new Bench()
    const rows = (ms: number) => [row('route', 'GET /report', timed(1, ms), { node: 'a' })]
    bench.run(ONSET / 10, rows(20))
    bench.run((END - ONSET) / 10, rows(1_500))
    expect(judged(bench, stallsFrom(ONSET + 3, 1_500), false).explained).toEqual(['work_slower'])
  })

  it('do not explain requests that have been open for minutes', () => {
    const bench = new Bench()
    const open = (level: number, oldest_ms: number) => [
      row('route', 'GET /cart', timed(40, 20), { node: 'a' }),
      row('route', 'GET /cart', { count: 0, level, oldest_ms }, { node: 'a', operation: 'open' }),
    ]
    bench.run(ONSET / 10, open(1, 20))
    bench.vary((END - ONSET) / 10, (step) => open(10 * step, 10_000 * step))
    expect(judged(bench, stallsFrom(3, 1_200), true)).toEqual({
      explained: [],
      apart: ['work_stuck'],
    })
  })

  it.each([
    [5_000, ['work_slower']],
    [1_000, []],
  ])('of %i ms in ten seconds explain a line that grows by 4 s in that time: %j', (ms, codes) => {
    const bench = new Bench()
    const rows = (waitMs: number) => {
      const cell = { ...timed(40, 20), wait: timed(40, waitMs).total }
      return [row('message', 'mails', cell, { node: 'a', operation: 'handle' })]
    }
    bench.run(ONSET / 10, rows(5))
    bench.vary((END - ONSET) / 10, (step) => rows(4_000 * step))
    const { apart, explained } = judged(bench, stallsFrom(ONSET + 1, ms), true)
    expect([explained.length, apart.length]).toEqual([codes.length, 1 - codes.length])
  })
})
