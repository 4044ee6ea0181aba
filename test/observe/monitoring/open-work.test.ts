/** open-work.system.test.ts checks the same load in SQLite, and on replicas with PostgreSQL. */

import { describe, expect, it, onTestFinished } from 'vitest'
import type { WorkInterval } from '../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { sampleOf } from '../../support/sampled.ts'
import { leaveOpenWork, levelsIn, openRowsIn } from './open-work.ts'

async function setUp(settings: SettingsInput) {
  const fabric = await createTestFabric({ nodes: 1, seed: 1, monitored: true, settings })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  const intervals: WorkInterval[] = []
  node.debugWork().onInterval((interval) => intervals.push(interval))
  const advance = async (ms: number) => {
    await fabric.advance(ms)
    return intervals.slice(-1)
  }
  return { fabric, node, intervals, advance }
}

describe.each<[string, SettingsInput]>([
  ['in memory', { release: 'r7' }],
  ['with storage', { release: 'r7', persistenceConfig: { mode: 'memory' } }],
])('open work %s', (_, settings) => {
  it.each(sampleOf([1, 2]))('is split by what it waits for, with seed %i', async (seed) => {
    const { advance, fabric, intervals, node } = await setUp(settings)
    const load = await fabric.settle(leaveOpenWork(seed, node, [node]))
    const latest = await advance(120_000)
    expect(levelsIn(latest)).toEqual(load.levels)
    load.expectCounts(intervals)
    for (const { cell } of openRowsIn(latest).filter(({ cell }) => cell.level !== 0)) {
      expect(cell.oldest_ms).toBeGreaterThan(100_000)
      expect(cell.oldest_ms).toBeLessThan(140_000)
    }
    load.release()
    expect(levelsIn(await advance(20_000))['message busy']).toBe(0)
  })

  it('times a run from its start, and a wait across the signals that interrupt it', async () => {
    const { advance, fabric, intervals, node } = await setUp(settings)
    await fabric.settle(node.workflow('slow', (run) => run.waitFor('go')).ready)
    const run = await fabric.settle(node.workflows.start('slow', null))
    await advance(60_000)
    await fabric.settle(run.signal('other', null))
    expect(openRowsIn(await advance(20_000))[0]?.cell.oldest_ms).toBeGreaterThan(60_000)
    await fabric.settle(run.signal('go', null))
    await advance(20_000)
    const ends = intervals
      .flatMap(({ rows }) => rows)
      .filter(({ kind, labels }) => kind === 'run' && labels.operation === undefined)
    expect(ends).toMatchObject([{ labels: { release: 'r7' }, cell: { count: 1 } }])
    expect(ends[0]?.cell.total?.sum_ms).toBeCloseTo(80_000, -4)
  })

  it('counts a backlog that is too long to examine, without the delay that was asked for', async () => {
    const { advance, fabric, node } = await setUp(settings)
    await fabric.settle(node.declareQueue('long', { maxSize: 100_000 }))
    const send = (length: number, delaySeconds: number) =>
      fabric.settle(
        Promise.all(Array.from({ length }, () => node.send('long', 1, { delaySeconds }))),
      )
    await send(1, 100)
    await send(300, 3_600)
    await advance(100_000)
    for (let batch = 0; batch < 6; batch++) await send(900, 0)
    const [row] = openRowsIn(await advance(20_000))
    expect(row).toMatchObject({ labels: { reason: 'a consumer' }, cell: { level: 5_401 } })
    expect(row?.cell.oldest_ms).toBeLessThan(60_000)
  })
})
