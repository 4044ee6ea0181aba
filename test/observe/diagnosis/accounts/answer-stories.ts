/**
 * Generated incidents in which the answers of a dependency change, on two simulated nodes. The work
 * is a function for even seeds and the step of a workflow for odd ones.
 */

import { Value } from 'typebox/value'
import { describe, expect, it } from 'vitest'
import { createSeededRandom, currentScope } from '../../../../src/core/base/index.ts'
import type { WorkTable } from '../../../../src/core/telemetry/index.ts'
import { type Investigation, investigation } from '../../../../src/core/wire/index.ts'
import { DependencyMeters } from '../../../../src/observe/recording/dependency-meters.ts'
import { seriesText } from '../../../../src/tools/cli/work/series-text.ts'
import { setUp } from '../../../jobs/workflows/sim-world.ts'
import { sampleTests } from '../../../support/sampled.ts'

const HEALTHY = {
  /** The shares of the reads that miss, for the work itself and for another function. */
  misses: 0.05,
  otherMisses: 0.05,
  missingRows: 0,
  notFound: 0,
  /** The share of the answers of an optional service that are rejections. */
  ignored: 0,
  bugs: 0,
  loop: 0,
  poolMs: 0,
  databaseError: undefined as string | undefined,
}
type Fault = Partial<typeof HEALTHY>

async function play(seed: number, faultOf: (size: number) => Fault) {
  const { fabric, node, pause } = await setUp((index) => ({ name: `app-${index}` }), 2, true)
  const random = createSeededRandom(`answers ${seed}`, () => 0)
  const happens = (share: number) => random.next() < share
  const meters = new DependencyMeters(fabric.env(0), node.debugWork() as WorkTable, undefined)
  const begin = (host: string, operation?: 'acquire' | 'hold') =>
    meters.callerIn(currentScope()).begin(host, operation)
  const [queriesPerMiss, queryMs] = [1 + random.int(3), 200 + random.int(200)]
  let state = HEALTHY

  async function ask(host: string, ms: number, answer: string, failure?: string) {
    const end = begin(host)
    await pause(ms)
    end(failure, undefined, answer)
    if (failure !== undefined) throw new Error(failure)
    return answer
  }
  async function query() {
    const acquired = begin('db:5432', 'acquire')
    await pause(state.poolMs)
    acquired()
    await ask('db:5432', queryMs, 'rows', state.databaseError).finally(begin('db:5432', 'hold'))
  }
  const read = (misses: number) => ask('redis:6379', 1, happens(misses) ? 'nil' : 'value')
  async function work() {
    const queries = state.loop + ((await read(state.misses)) === 'nil' ? queriesPerMiss : 0)
    for (let left = queries; left > 0; left--) await query()
    if (queries > 0) await ask('redis:6379', 1, 'done')
    await ask('tips.test', 1, happens(state.ignored) ? 'HTTP 400' : 'HTTP 200')
    if ((await ask('standby:5432', 2, happens(state.missingRows) ? 'no row' : 'rows')) !== 'rows')
      throw new Error('order 105 not found')
    if ((await ask('model.test', 5, `HTTP ${happens(state.notFound) ? 404 : 200}`)) !== 'HTTP 200')
      throw new Error('404 There is no such model')
    if (happens(state.bugs)) throw new TypeError('the cart is undefined')
  }
  node.register('other', () => read(state.otherMisses))
  node.register('order', work)
  const flow = node.workflow('fulfil', (run) => run.step('load', work), { concurrency: 100 })
  await fabric.settle(flow.ready)
  fabric.env(0).timers.every(400, () => {
    const started = seed % 2 === 0 ? node.call('order') : node.workflows.start('fulfil', null)
    Promise.all([started, node.call('other')]).catch(() => {})
  })
  await fabric.advance(120_000)
  state = { ...HEALTHY, ...faultOf(0.7 + 0.3 * random.next()) }
  await fabric.advance(80_000)

  const views = node.debugManagement() as NonNullable<ReturnType<typeof node.debugManagement>>
  async function investigate(name?: string): Promise<Investigation> {
    const rights = { changes: true, payloads: true, profiles: true }
    const found = await fabric.settle(views.investigations.investigate({ name }, rights))
    expect([...Value.Errors(investigation, JSON.parse(JSON.stringify(found)))]).toEqual([])
    for (const { amount, terms } of found.chain)
      expect(terms.reduce((sum, term) => sum + term.amount.now, 0)).toBeCloseTo(amount.now)
    return found
  }
  async function show(name: string): Promise<string> {
    const until = fabric.env(0).clock.wall()
    const subject = { kind: 'dependency', name, all: true, by: 'caller' } as const
    const series = views.work.series(subject, { since: until - 60, until }, 'caller')
    return seriesText((await fabric.settle(series)) as never, subject, [])
  }
  return { problems: fabric.problems(0), investigate, show }
}

const CACHE = {
  cause:
    /more requests to db:5432, because redis:6379 now answers nil for \d+ % of its reads, up from/,
  remedy: /that cache has lost its entries/,
  label: 'nil from redis:6379',
}
const EXPLAINED = Object.entries({
  'an evicted cache': { ...CACHE, fault: (misses: number): Fault => ({ misses }) },
  'a standby that is behind': {
    fault: (missingRows: number): Fault => ({ missingRows }),
    cause: /order 105 not found.* % of its queries to standby:5432 now find no row, up from 0 %/,
    remedy: /^If that server is a replica/,
    label: 'no row from standby:5432',
  },
  'misses that fill a pool': {
    ...CACHE,
    fault: (misses: number): Fault => ({ misses, poolMs: 700 }),
  },
  'a retired model': {
    fault: (): Fault => ({ notFound: 1 }),
    cause: /model.test now answers HTTP 404 for \d+ % of its requests, up from 0 %/,
    remedy: /still exist/,
    label: 'HTTP 404 from model.test',
  },
})
const UNRELATED = Object.entries<(size: number) => Fault>({
  'a loop beside the misses of other work': (otherMisses) => ({ loop: 1, otherMisses }),
  'a loop beside too few misses': () => ({ loop: 4, misses: 0.3 }),
  'a bug beside answers that good units get too': (ignored) => ({ bugs: 0.4, ignored }),
  'a bug that keeps the cache empty': () => ({ bugs: 1, misses: 1 }),
  'a failing database that keeps the cache empty': () => ({ misses: 1, databaseError: 'EPIPE' }),
})

/** @param seedsOf Returns the seeds of a story that has this place in its list. */
export function testAnswerStories(seedsOf: (index: number) => number[]): void {
  describe('a change in the answers of a dependency', () => {
    sampleTests()

    for (const [index, [story, { cause, fault, label, remedy }]] of EXPLAINED.entries())
      it.each(seedsOf(index))(`is named for ${story}: seed %i`, async (seed) => {
        const { investigate, problems } = await play(seed, fault)
        expect(problems[0]?.summary).toMatch(cause)
        expect(problems[0]?.remedy).toMatch(remedy)
        const { chain, ruled_out, summary } = await investigate()
        expect(summary).toMatch(cause)
        expect(chain.at(-1)?.terms.filter(({ is_cause }) => is_cause)).toMatchObject([{ label }])
        const host = label.split(' ').at(-1) as string
        expect(JSON.stringify(ruled_out)).not.toContain(host)
        if (label === CACHE.label) expect(JSON.stringify(ruled_out)).not.toContain('db:5432')
        expect((await investigate(host)).verdict).not.toBe('unchanged')
      })

    for (const [story, fault] of UNRELATED)
      it.each(seedsOf(0))(`is not blamed for ${story}: seed %i`, async (seed) => {
        const { investigate, problems } = await play(seed, fault)
        expect(problems.length).toBeGreaterThan(0)
        for (const { summary } of [...problems.slice(0, 1), await investigate()])
          expect(summary).not.toMatch(/now answers|no row/)
      })

    it.each(seedsOf(0))('is no problem without harm, but is shown: seed %i', async (seed) => {
      const { investigate, problems, show } = await play(seed, () => ({
        otherMisses: 1,
        ignored: 1,
      }))
      expect(problems).toEqual([])
      expect((await investigate('tips.test')).summary).toContain(
        'but tips.test now answers HTTP 400',
      )
      expect(await show('redis:6379')).toMatch(/call:other .* 100 % nil/)
    })
  })
}
