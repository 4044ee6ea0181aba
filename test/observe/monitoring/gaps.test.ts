/** Answers name the nodes and times that they lack, and no others. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { type Client, connectWith } from '../../../src/client.ts'
import { type Gaps, knownOperations } from '../../../src/core/wire/index.ts'
import { Lifetimes } from '../../../src/node/management/gaps/lifetimes.ts'
import { NodeMonitoring } from '../../../src/node/management/monitoring/node-monitoring.ts'
import { seriesText } from '../../../src/tools/cli/work/series-text.ts'
import { createFabric } from '../../../src/tools/sim/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'

const RESERVE = { kind: 'call', name: 'reserve' } as const
const named = ({ gaps = [] }: Gaps) => gaps.map(({ node, reason }) => `${node} ${reason}`).sort()

/** Starts three nodes. For 20 seconds, a function works on n1 and fails on n2. */
async function shop({ isStored = false } = {}) {
  const started = vi.spyOn(NodeMonitoring.prototype, 'start')
  const storage = { persistenceConfig: { mode: 'memory' } } as const
  const fabric = await createFabric<Client>(
    { connect: connectWith },
    {
      nodes: 3,
      seed: 1,
      monitored: true,
      settings: (index) => ({ name: `n${index}`, ...(isStored && index === 2 && storage) }),
    },
  )
  onTestFinished(() => {
    started.mockRestore()
    fabric.close()
  })
  fabric.register(1, 'reserve', () => 1)
  fabric.register(2, 'reserve', () => Promise.reject(new Error('no such shelf')))
  await fabric.until(() => fabric.converged(), 30_000)
  const clients = [await fabric.client(1), await fabric.client(2)]
  for (let second = 0; second < 20; second++) {
    for (const client of clients) client.call('reserve').catch(() => {})
    await fabric.advance(1_000)
  }
  await fabric.advance(12_000)

  function views(index = 0) {
    const monitors = started.mock.contexts as NodeMonitoring[]
    const found = monitors.findLast((one) => one.views().identity().name === `n${index}`)
    return (found as NodeMonitoring).managementViews
  }
  function last(seconds: number, index = 0) {
    const until = fabric.env(index).clock.wall()
    return { since: until - seconds, until }
  }
  const totals = (index = 0) =>
    fabric.settle(views(index).work.summaries(RESERVE, last(900, index)))
  return { fabric, last, totals, views }
}

it('names a killed node for the time in which it ran, and draws no zero there', async () => {
  const { fabric, last, totals, views } = await shop()
  const { investigations, work } = views()
  expect(await totals()).not.toHaveProperty('gaps')
  fabric.crash(2)
  await fabric.advance(2_000)
  expect((await totals()).gaps).toMatchObject([{ node: 'n2' }])
  await fabric.advance(120_000)

  const series = await fabric.settle(work.series(RESERVE, last(900), 'node'))
  expect(series.operations[0]?.all.values.failed_percent).toContain(0)
  const [operation] = knownOperations(series, 'node')
  expect(named(series)).toEqual(['n2 down'])
  expect(new Set(operation?.all.values.failed_percent)).toEqual(new Set([null]))
  expect(operation?.all.values.per_second.at(-1)).toBe(0)
  expect(operation?.parts).toEqual(series.operations[0]?.parts)
  expect(knownOperations(series, 'version')[0]?.parts[0]?.values.failed_percent).not.toContain(0)
  const text = (answer: object) => seriesText(answer as never, { ...RESERVE, by: 'node' }, [])
  const ongoing = series.gaps?.map((gap) => ({ ...gap, until: series.until }))
  expect(text(series)).toMatch(/per second.*latest 0/)
  expect(text({ ...series, gaps: ongoing })).toMatch(/per second.*latest unknown/)

  const rights = { changes: true, payloads: false, profiles: false }
  const question = { ...RESERVE, id: undefined, problem: undefined, since: undefined }
  const lacking = Promise.all([
    work.graph(last(900)),
    work.changes(last(900), true),
    work.moment(last(900), true),
    investigations.investigate(question, rights),
    views().calls(undefined),
  ])
  expect((await fabric.settle(lacking)).map(named)).toEqual(Array(5).fill(['n2 down']))
  await expect(fabric.settle(views().call('lost'))).rejects.toThrow('The data of n2')

  const complete = Promise.all([
    work.summaries(RESERVE, last(30)),
    work.summaries({ node: 'n1' }, last(900)),
    work.summaries({ cluster: 'far' }, last(900)),
    work.resources(),
  ])
  expect((await fabric.settle(complete)).flatMap(named)).toEqual([])
})

it('names a node that restarted without its history, also in its own answers', async () => {
  const { fabric, totals } = await shop()
  fabric.crash(2)
  await fabric.start(2)
  await fabric.advance(30_000)
  expect(named(await totals(0))).toEqual(['n2 restarted'])
  expect(named(await totals(2))).toEqual(['n2 restarted'])
})

it('learns of earlier gaps from the two oldest nodes', async () => {
  const nodes = [3, 2, 1, 0].map((at) => ({ nodeId: `n${at}`, since: at - 60 }))
  const ask = vi.fn(async (_nodeId: string) => [])
  const lifetimes = new Lifetimes({
    nodeId: 'new',
    clock: { wall: () => 0 },
    asking: { ask },
    fabric: { catalog: {}, membership: { observe() {} } },
    table: { observe() {}, byId: () => new Map(nodes.map((one) => [one.nodeId, one])) },
  } as never)
  vi.spyOn(lifetimes, 'all').mockReturnValue(nodes as never)
  await lifetimes.learnEarlier()
  expect(ask.mock.calls.map(([nodeId]) => nodeId)).toEqual(['n0', 'n1'])
})

it('names a stopped node among the calls, although it has run no function', async () => {
  const { fabric, totals, views } = await shop()
  await fabric.stop(0)
  await fabric.advance(15_000)
  expect(named(await fabric.settle(views(1).calls(undefined)))).toEqual(['n0 stopped'])
  expect(named(await totals(1))).toEqual([])
})

it('names only the unsaved seconds of a crashed node with storage once it is back', async () => {
  const { fabric, last, totals, views } = await shop({ isStored: true })
  const crashedAt = last(0).until
  fabric.crash(2)
  await fabric.advance(20_000)
  await fabric.start(2)
  await fabric.advance(30_000)
  const { gaps = [] } = await totals()
  expect(named({ gaps })).toEqual(['n2 restarted'])
  expect(gaps[0]?.since).toBeGreaterThan(crashedAt - 25)
  expect(gaps[0]?.since).toBeLessThanOrEqual(crashedAt - (crashedAt % 10))
  expect(gaps[0]?.until).toBeGreaterThanOrEqual(crashedAt)
  expect(named(await fabric.settle(views().work.summaries(RESERVE, last(10))))).toEqual([])
  expect((await totals()).work[0]?.failures).toBeGreaterThan(0)
  await fabric.stop(2)
  await fabric.advance(15_000)
  expect(named(await totals())).toEqual(['n2 down'])
})

it('names a node that has handed its history over only when the heir is lost', async () => {
  const { fabric, totals } = await shop()
  await fabric.stop(1)
  await fabric.start(1)
  await fabric.advance(30_000)
  await fabric.stop(2)
  await fabric.advance(15_000)
  expect(named(await totals())).toEqual([])
  fabric.crash(1)
  await fabric.advance(60_000)
  expect(named(await totals())).toEqual(expect.arrayContaining(['n1 down', 'n2 stopped']))
})

it('names a node that is cut off only until it answers again', async () => {
  const { fabric, totals } = await shop()
  fabric.partition([0, 1], [2])
  expect(named(await totals())).toEqual(['n2 no_answer'])
  await fabric.advance(60_000)
  expect(named(await totals())).toEqual(['n2 down'])
  fabric.heal()
  await fabric.advance(120_000)
  expect(named(await totals())).toEqual([])
})

it('names a node that has stopped with its history on disk', { timeout: 90_000 }, async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-gaps-'))
  const persistenceConfig = { mode: 'sqlite', dataDir } as const
  const a = await startMonitored()
  const b = await startMonitored({ name: 'b', peers: [a.node.url], persistenceConfig })
  onTestFinished(async () => {
    await Promise.all([a.stop(), b.stop()])
    rmSync(dataDir, { recursive: true })
  })
  const read = async (path: string) => (await a.json(path)).body
  const wait = { timeout: 30_000, interval: 200 }
  await expect.poll(() => read('/metrics/targets'), wait).toHaveLength(2)
  await b.stop()
  const gaps = async () => named(await read('/mgmt/v1/work/changes'))
  await expect.poll(gaps, wait).toEqual(['b stopped'])
})
