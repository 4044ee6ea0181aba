/**
 * Tests the explorer: the same seed gives the same run, invariants hold, plans can be saved, and
 * failing plans are minimised.
 */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { connectWith } from '../../../src/client.ts'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { explore, parsePlan, printPlan } from '../../../src/tools/sim/index.ts'
import { minimise } from '../../../src/tools/sim/minimise.ts'
import { drawPlan } from '../../../src/tools/sim/plan.ts'

const deps: Parameters<typeof explore>[0] = {
  connect: (dial, options) => connectWith(dial, { ...options, raiseRemoteFailures: true }),
}

const STORM_MS = 10_000

async function logOf(seed: number, nodes: number) {
  const lines: string[] = []
  const result = await explore(deps, {
    seed,
    nodes,
    stormMs: STORM_MS,
    log: (line) => lines.push(line),
    settings: { logLevel: 'DEBUG' },
  })
  return { log: lines.join('\n'), result }
}

describe('the explorer', () => {
  it('produces byte-identical logs for the same seed, and different logs for another', async () => {
    const first = await logOf(11, 4)
    const second = await logOf(11, 4)
    expect(first.log.length).toBeGreaterThan(10_000)
    expect(second.log === first.log).toBe(true)
    expect((await logOf(12, 4)).log).not.toBe(first.log)
  })

  it('does not count the refusal of a stopping node as an answer', async () => {
    // With this seed, a client repeats such a call once its node has started again.
    expect((await explore(deps, { seed: 6, nodes: 6 })).violation).toBeUndefined()
  })

  it('behaves the same with a plan that was printed and parsed again', async () => {
    const { result } = await logOf(13, 4)
    const again = await explore(deps, {
      seed: 13,
      nodes: 4,
      stormMs: STORM_MS,
      plan: parsePlan(printPlan(result.plan)),
    })
    expect(again).toEqual(result)
  })
})

describe('a plan', () => {
  it('survives printing and parsing', async () => {
    await fc.assert(
      fc.property(fc.integer(), fc.integer({ min: 1, max: 30 }), (seed, nodes) => {
        const plan = drawPlan(
          createSeededRandom(seed, () => 0),
          { nodes, durationMs: 10_000, pauseMs: 100 },
        )
        expect(parsePlan(printPlan(plan))).toEqual(plan)
      }),
    )
  })

  it('never has more than half of the nodes down', async () => {
    await fc.assert(
      fc.property(fc.integer(), fc.integer({ min: 1, max: 30 }), (seed, nodes) => {
        let down = 0
        let downMax = 0
        for (const { words } of drawPlan(
          createSeededRandom(seed, () => 0),
          { nodes, durationMs: 60_000, pauseMs: 100 },
        )) {
          if (words[0] === 'crash' || words[0] === 'stop') down++
          if (words[0] === 'start') down--
          downMax = Math.max(downMax, down)
        }
        expect(downMax * 2).toBeLessThanOrEqual(nodes)
      }),
    )
  })

  it('may contain comments, and is rejected with a line number if invalid', () => {
    expect(parsePlan('# found by seed 7\n\n10 subscribe n0 t.#\n')).toEqual([
      { atMs: 10, words: ['subscribe', 'n0', 't.#'] },
    ])
    expect(() => parsePlan('10 heal\nsoon heal\n')).toThrow(/line 2/)
  })
})

describe('minimise', () => {
  const action = (n: number) => ({ atMs: n, words: ['call', `n${n}`] })

  it('finds the few actions and nodes that matter', async () => {
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.nat(39), { minLength: 1, maxLength: 3 }),
        fc.integer({ min: 1, max: 16 }),
        async (culprits, nodesMin) => {
          const plan = Array.from({ length: 40 }, (_, n) => action(n))
          const { nodes, plan: small } = await minimise(
            { plan, nodes: 16 },
            async (candidate) =>
              candidate.nodes >= nodesMin &&
              culprits.every((n) => candidate.plan.some(({ atMs }) => atMs === n)),
            500,
          )
          expect(small.map(({ atMs }) => atMs)).toEqual([...culprits].sort((a, b) => a - b))
          expect(nodes).toBeLessThanOrEqual(Math.max(2, nodesMin * 2))
          expect(nodes).toBeGreaterThanOrEqual(nodesMin)
        },
      ),
    )
  })

  it('stops after its budget of runs and returns its best result', async () => {
    let runs = 0
    const plan = Array.from({ length: 100 }, (_, n) => action(n))
    const result = await minimise({ plan, nodes: 3 }, async () => ++runs % 2 === 0, 10)
    expect(runs).toBe(10)
    expect(result.runs).toBe(10)
  })
})
