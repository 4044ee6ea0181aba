/** What the management API says about a simulated fabric of several services. */
import { expect, it } from 'vitest'
import { callingWork } from '../../../src/core/base/index.ts'
import type { Meters } from '../../../src/observe/recording/index.ts'
import { graphText } from '../../../src/tools/cli/work/work-text.ts'
import { beginRequest, serveRequest } from '../../support/simulated-http.ts'
import { startTracedFabric } from './traced-fabric.ts'

const SERVICES = ['storefront', 'orders', 'stock', 'orders', 'pricing']
const RIGHTS = { changes: true, payloads: true, profiles: true }
const REQUESTS = 120

/**
 * Visitors ask the storefront, which asks the replicas of orders through a balancer. They ask the
 * stock, a payment provider and the function `price`. All HTTP services answer `GET /`.
 */
async function startShop(clusters: 1 | 2) {
  const traced = await startTracedFabric({
    nodes: SERVICES.length,
    clusters,
    settings: (index) => ({ service: SERVICES[index] as string, logDebugScopes: [] }),
  })
  const { fabric } = traced
  const pause = (ms: number) => new Promise<void>((done) => fabric.env(0).timers.after(ms, done))
  const serve = (node: number, handle: () => Promise<number>, headers = {}) =>
    serveRequest(fabric.node(node), { method: 'GET', path: '/', headers }, handle)
  async function ask(from: number, to: number, host: string, handle: () => Promise<number>) {
    const asking = beginRequest(fabric.node(from), host)
    await pause(20)
    asking.answered((await serve(to, handle, asking.headers)) as number)
    return 200
  }
  async function stock(turn: number): Promise<number> {
    const { dependencies } = fabric.node(2).debugMeters() as Meters
    const query = { summary: 'SELECT stock', isQuery: true } as const
    dependencies.callerIn(undefined).begin('pg:5432', 'request', query)()
    return turn % 4 === 0 ? 500 : 200
  }
  async function order(node: number, turn: number): Promise<number> {
    beginRequest(fabric.node(node), 'pay.test').answered(200)
    await fabric.node(node).call('price')
    return ask(node, 2, '10.0.1.2:80', () => stock(turn))
  }
  fabric.register(4, 'price', () => pause(5))
  await fabric.advance(5_000)
  for (let turn = 0; turn < REQUESTS; turn++) {
    const replica = turn % 2 === 0 ? 1 : 3
    await fabric.settle(serve(0, () => ask(0, replica, '10.0.1.1:80', () => order(replica, turn))))
  }
  await fabric.advance(30_000)
  const until = fabric.env(0).clock.wall()
  return { ...traced, range: { since: until - 300, until }, views: traced.management(0) }
}

it.each([1, 2] as const)('maps the services in %i clusters, across HTTP', async (clusters) => {
  const { fabric, range, views } = await startShop(clusters)
  const further = { all: true, routes: true }
  const graph = await fabric.settle(views.work.graph(range, further, { withMap: true }))
  const { edges = [], places = [] } = graph.map ?? {}
  const nameOf = (id: string) => callingWork(id).name
  const counts = edges.map((one) => [nameOf(one.from), nameOf(one.to), one.count, one.failures])
  expect(counts.sort()).toEqual([
    ['(HTTP clients)', 'storefront', REQUESTS, 0],
    ['orders', 'pay.test', REQUESTS, 0],
    ['orders', 'pricing', REQUESTS, 0],
    ['orders', 'stock', REQUESTS, REQUESTS / 4],
    ['stock', 'pg:5432', REQUESTS, 0],
    ['storefront', 'orders', REQUESTS, 0],
  ])
  expect(places.filter(({ is }) => is !== 'service').map(({ is, name }) => [name, is])).toEqual([
    ['pay.test', 'host'],
    ['pg:5432', 'store'],
    ['(HTTP clients)', 'program'],
  ])
  expect(places.find(({ name }) => name === 'orders')).toMatchObject({
    instances: 2,
    releases: ['r2'],
  })
  // The stock answers at once, so this time is that of the way.
  expect(edges.find(({ to }) => to === 'service:stock')?.p50_ms).toBeGreaterThan(15)
  expect(graph.edges).toContainEqual(
    expect.objectContaining({
      from: 'dependency:10.0.1.2:80',
      to: 'route:GET /',
      to_service: 'stock',
    }),
  )
  expect(graphText({ ...graph, observed_at: 0, request_id: '' })).toMatch(
    /orders +│ 2 +│ r2 .*orders +│ stock +│ [\d.]+ +│ 25 .*route:GET \/ of stock/s,
  )
})

it('names a dead service on the map, although only its callers have data', async () => {
  const { fabric, views } = await startShop(1)
  fabric.crash(2)
  await fabric.advance(90_000)
  await serveRequest(fabric.node(1), { method: 'GET', path: '/' }, () => {
    beginRequest(fabric.node(1), '10.0.1.2:80').answered(502)
    return 500
  })
  await fabric.advance(15_000)
  const until = fabric.env(0).clock.wall()
  const { map } = await fabric.settle(
    views.work.graph({ since: until - 60, until }, {}, { withMap: true }),
  )
  expect(map?.edges).toContainEqual(
    expect.objectContaining({ from: 'service:orders', to: 'service:stock', failures: 1 }),
  )
  expect(map?.places).toContainEqual(expect.objectContaining({ name: 'stock', instances: 0 }))
})

it.each([
  { restarted: [1], callers: [1] },
  { restarted: [1], callers: [1, 2] },
  { restarted: [1, 2], callers: [1, 2] },
])('keeps the rates when $restarted of $callers lose their history', async (plan) => {
  const { fabric, management } = await startTracedFabric({
    nodes: 4,
    settings: (index) => ({ service: ['web', 'orders', 'orders', 'mailer'][index] as string }),
  })
  async function work(seconds: number, hosts: Record<string, readonly number[]>) {
    for (let second = 0; second < seconds; second++) {
      for (const [host, nodes] of Object.entries(hosts))
        for (const node of nodes) beginRequest(fabric.node(node), host).answered(200)
      await fabric.advance(1_000)
    }
    return fabric.env(0).clock.wall()
  }
  const steady = { 'cdn.test': [0], 'pay.test': plan.callers }
  const since = await work(10, steady)
  await work(200, steady)
  for (const node of plan.restarted) {
    fabric.crash(node)
    await fabric.start(node)
  }
  // The mailer has lost nothing, so its late requests are spread over the whole time.
  const onset = await work(50, steady)
  const until = await work(40, { ...steady, 'smtp.test': [3] })
  const views = management(0).work
  const { map } = await fabric.settle(views.graph({ since, until }, {}, { withMap: true }))
  const rates = Object.fromEntries(map?.edges.map(({ per_second, to }) => [to, per_second]) ?? [])
  expect(rates).toEqual({
    'dependency:cdn.test': expect.closeTo(1, 1),
    'dependency:pay.test': expect.closeTo(plan.callers.length, 1),
    'dependency:smtp.test': expect.toSatisfy((rate) => rate > 0.09 && rate < 0.15),
  })
  const risenAt = async (at: number) => {
    const range = { since: at, until: at + 40 }
    const { moves } = await fabric.settle(views.moment(range, true, { all: true }))
    return moves.filter(({ measure }) => measure === 'per_second').map(({ name }) => name)
  }
  expect(await risenAt(onset)).toEqual(['smtp.test'])
  expect(await risenAt(onset - 51)).toEqual([])
})

it("maps the consumers, subscribers and senders of a node's own program to its service", async () => {
  const { fabric, management } = await startTracedFabric({
    nodes: 3,
    settings: (index) => ({
      ...{ service: SERVICES[index] as string, logDebugScopes: [] },
      enableDefaultQueue: true,
    }),
  })
  await fabric.settle(fabric.node(1).workflow('ship', (run) => run.step('pack', () => 1)).ready)
  fabric.node(2).subscribe('news', () => {})
  fabric.register(2, 'count', () => 1)
  await fabric.advance(5_000)
  const front = fabric.node(0)
  await fabric.settle(front.workflows.start('ship', 1).then((run) => run.result()))
  await fabric.settle(front.call('count'))
  front.publish('news', 1)
  await fabric.advance(30_000)
  const until = fabric.env(0).clock.wall()
  const asked = management(0).work.graph({ since: until - 300, until }, {}, { withMap: true })
  const edges = (await fabric.settle(asked)).map?.edges ?? []
  expect(edges.map(({ from, to }) => `${from} > ${to}`).sort()).toEqual([
    'message:workflow.ship > service:orders',
    'publication:news > service:stock',
    'service:storefront > message:workflow.ship',
    'service:storefront > publication:news',
    'service:storefront > service:stock',
  ])
})

it('keeps the routes of one name apart in the history, the traces and an investigation', async () => {
  const { fabric, list, range, views } = await startShop(1)
  const { work } = await fabric.settle(views.work.summaries({ kind: 'route', routes: true }, range))
  expect(work.map(({ failures, name, service }) => [service, name, failures]).sort()).toEqual([
    ['orders', 'GET /', 0],
    ['stock', 'GET /', REQUESTS / 4],
    ['storefront', 'GET /', 0],
  ])
  const { traces } = await list(0, { outcomes: ['failed'] })
  expect(new Set(traces.map(({ service }) => service))).toEqual(new Set(['stock']))
  const ofOrders = { kind: 'route', name: 'GET /', service: 'orders' } as const
  const casesOf = (service: string) =>
    fabric.settle(views.work.cases({ ...ofOrders, service }, range, true, 'failed'))
  expect(await casesOf('orders')).toMatchObject({ bad_count: 0 })
  expect(await casesOf('stock')).not.toMatchObject({ bad_count: 0 })
  const investigate = (service?: string) =>
    fabric.settle(views.investigations.investigate({ name: 'GET /', service }, RIGHTS))
  await expect(investigate()).rejects.toThrow('give its service, orders or stock or storefront')
  expect((await investigate('stock')).subject).toEqual({
    kind: 'route',
    name: 'GET /',
    service: 'stock',
  })
})

it('shows a bad trace beside a good one of the same service', async () => {
  const { fabric, list, trace } = await startTracedFabric({
    nodes: 2,
    settings: (index) => ({ service: SERVICES[index] as string }),
  })
  for (const [node, status] of [
    [1, 200],
    [0, 200],
    [1, 500],
  ] as const) {
    await serveRequest(fabric.node(node), { method: 'GET', path: '/' }, () => status)
    await fabric.advance(2_000)
  }
  const { traces } = await list(0, { outcomes: ['failed'] })
  expect(await trace(0, traces[0]?.trace_id as string)).toMatchObject({
    work: { service: 'orders' },
    good: { service: 'orders' },
  })
})

it('checks the release of one service, although the others have a release of that name', async () => {
  const { fabric, views } = await startShop(1)
  const check = (service?: string) => {
    const question = { release: 'r2', service, warmUpSeconds: 0, operationsMin: 1 }
    return fabric.settle(views.investigations.checkRelease(question, RIGHTS))
  }
  expect(await check()).toMatchObject({ operations: 4 * REQUESTS })
  expect(await check('orders')).toMatchObject({
    operations: REQUESTS,
    previous: null,
    starts: expect.toSatisfy((starts) => starts.length === 2),
  })
})

it('compares the settings of a node only with those of its service', async () => {
  const { fabric, management } = await startTracedFabric({
    nodes: 3,
    settings: (index) => ({ service: index === 0 ? 'batch' : 'web', drainSeconds: 10 + index }),
  })
  await fabric.advance(60_000)
  const range = { since: 0, until: fabric.env(0).clock.wall() }
  const { changes } = await fabric.settle(management(0).work.changes(range, true))
  const settings = changes.filter(({ kind }) => kind === 'setting')
  expect(settings.map(({ labels, summary }) => [labels.service, summary]).sort()).toEqual([
    ['web', 'n1 has drain_seconds = 11, while n2 has 12'],
    ['web', 'n2 has drain_seconds = 12, while n1 has 11'],
  ])
})
