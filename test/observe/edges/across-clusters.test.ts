/** What the cluster of a caller learns about the other end of its edges. */
import { expect, it, onTestFinished, vi } from 'vitest'
import {
  areFarEnds,
  FAR_ENDS_MAX,
  isFarEnd,
} from '../../../src/node/diagnosis/degradations/messages.ts'
import { RowInbox } from '../../../src/node/diagnosis/degradations/row-inbox.ts'
import { NOTHING, WorkJudge } from '../../../src/observe/diagnosis/index.ts'
import { collectRows } from '../../support/observed-table.ts'
import { beginRequest, serveRequest } from '../../support/simulated-http.ts'
import { startTracedFabric } from '../monitoring/traced-fabric.ts'

/** The nodes n0, n2 and n4 form one cluster, and n1 and n3 the other. */
function start() {
  return startTracedFabric({
    nodes: 5,
    clusters: 2,
    settings: (index) => ({ service: `s${index}`, logDebugScopes: [], enableDefaultQueue: true }),
  })
}

/** Returns a function that adds up the callee's ends that each caller's own judge has got. */
function watchJudges() {
  const judge = vi.spyOn(WorkJudge.prototype, 'judge')
  onTestFinished(() => judge.mockRestore())
  return (caller: string, isOwn: (row: { name: string }) => boolean) => {
    const entries = judge.mock.calls.flatMap(([{ children = [], rows }]) =>
      rows.some(isOwn) ? children.filter((one) => one.of === caller && isFarEnd(one)) : [],
    )
    return [...Map.groupBy(entries, ({ line, node }) => node ?? line.part)].map(([node, same]) => ({
      node,
      count: same.reduce((sum, { sums }) => sum + sums.count, 0),
    }))
  }
}

it("gives the judge of each caller the callee's end of its calls, once", async () => {
  const { fabric } = await start()
  const farEnds = watchJudges()
  // Different names have different judges.
  const callers = ['a', 'b', 'c', 'd', 'e', 'f']
  fabric.register(1, 'price', () => 1)
  for (const name of callers) fabric.register(0, name, () => fabric.node(0).call('price'))
  await fabric.advance(10_000)
  for (let round = 0; round < 3; round++) {
    await fabric.settle(Promise.all(callers.map((name) => fabric.node(0).call(name))))
    await fabric.advance(12_000)
  }
  expect(callers.map((name) => farEnds(`call:${name}`, (row) => row.name === name))).toEqual(
    callers.map(() => [{ node: 'n1', count: 3 }]),
  )
})

it('keeps the calls of a node from another cluster that has a node of the same name', async () => {
  const { fabric } = await startTracedFabric({
    nodes: 3,
    clusters: 2,
    settings: (index) => ({ name: index === 2 ? 'stock' : 'orders', logDebugScopes: [] }),
  })
  const passed = vi.spyOn(RowInbox.prototype, 'addFarEnds')
  onTestFinished(() => passed.mockRestore())
  fabric.register(2, 'price', () => 1)
  fabric.register(0, 'tax', () => 1)
  fabric.register(0, 'order', () =>
    Promise.all(['price', 'tax'].map((name) => fabric.node(0).call(name))),
  )
  // A node passes entries on only once it has measured work itself.
  await fabric.settle(fabric.node(1).call('f1', { waitMs: 0, children: [] }))
  await fabric.advance(12_000)
  expect(await fabric.settle(fabric.node(0).call('order'))).toEqual([1, 1])
  await fabric.advance(12_000)
  expect(passed.mock.calls).toEqual([])
})

it("gives each cluster the callee's end of its own calls, although two nodes have one name", async () => {
  const { fabric } = await startTracedFabric({
    nodes: 3,
    settings: (index) => ({
      name: index === 2 ? 'stock' : 'orders',
      clusterId: `c${index}`,
      federationConfig: { federationMode: 'permissive_bridging' },
      logDebugScopes: [],
    }),
  })
  const judge = vi.spyOn(WorkJudge.prototype, 'judge')
  onTestFinished(() => judge.mockRestore())
  fabric.register(2, 'price', () => 1)
  for (const index of [0, 1])
    fabric.register(index, 'order', () => fabric.node(index).call('price'))
  await fabric.advance(10_000)
  await fabric.settle(Promise.all([0, 0, 1, 1, 1].map((at) => fabric.node(at).call('order'))))
  await fabric.advance(12_000)
  const judged = judge.mock.calls.flatMap(([{ children = [], rows }]) =>
    rows
      .filter(({ name }) => name === 'order')
      .map(({ cell }) => [cell.count, ...children.filter(isFarEnd).map(({ sums }) => sums.count)]),
  )
  expect(judged.sort()).toEqual([
    [2, 2],
    [3, 3],
  ])
})

it("gives the judge of a route the callee's end of its HTTP requests", async () => {
  const { fabric } = await start()
  const farEnds = watchJudges()
  const visit = () =>
    serveRequest(fabric.node(0), { method: 'GET', path: '/cart' }, async () => {
      const asking = beginRequest(fabric.node(0), '10.0.1.1:8080')
      const request = { method: 'GET', path: '/stock', headers: asking.headers }
      asking.answered((await serveRequest(fabric.node(1), request, async () => 200)) as number)
      return 200
    })
  for (let round = 0; round < 4; round++) {
    await fabric.settle(visit())
    await fabric.advance(12_000)
  }
  // The first request of an edge has no labels yet.
  expect(farEnds('route@s0:GET /cart', (row) => row.name === 'GET /cart')).toEqual([
    { node: 'n1', count: 3 },
  ])
})

it("takes nothing but the callee's end of edges from another cluster", () => {
  const child = { of: 'call:a', line: { kind: 'call', name: 'price' }, sums: NOTHING }
  const farEnd = { ...child, node: 'n1' }
  expect(areFarEnds([farEnd])).toBe(true)
  const malformed = { ...farEnd, sums: { ...NOTHING, waitMs: -1 } }
  for (const given of [null, [null], [child], [malformed], Array(FAR_ENDS_MAX + 1).fill(farEnd)])
    expect(areFarEnds(given)).toBe(false)
})

it('ties a delivery to the work that has sent it from another cluster', async () => {
  const { fabric, trace } = await start()
  const [sender, consumer] = [fabric.node(0), fabric.node(1)]
  const tables = fabric.live.map((index) => collectRows(fabric.node(index), ['caller', 'node']))
  await fabric.settle(consumer.declareQueue('mails'))
  await fabric.advance(5_000)
  fabric.register(0, 'signUp', async () => {
    await sender.send('mails', 'welcome')
    throw new TypeError('no profile')
  })
  const error = await fabric.settle(sender.call('signUp').catch((thrown) => thrown))
  await fabric.advance(2_000)
  consumer.consume('mails', () => {})
  await fabric.advance(2_000)
  const { spans } = await trace(0, (error as { traceId: string }).traceId)
  expect(spans.map(({ name, node_name }) => `${name} on ${node_name}`)).toEqual([
    'signUp on n0',
    'send to queue mails on n0',
    'handle mails on n1',
  ])
  const rows = tables.flatMap((rowsOf) => rowsOf('message'))
  expect(rows).toMatchObject([
    { operation: 'send', caller: 'call:signUp', node: 'n0', count: 1 },
    { operation: 'handle', node: 'n1', count: 1 },
  ])
  expect(rows[1]?.wait?.sum_ms).toBeCloseTo(2_000, -3)
})
