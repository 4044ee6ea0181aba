/** The two ends of HTTP requests between simulated services, in virtual time. */
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { traceRows } from '../../../src/core/wire/index.ts'
import { OwnEdges } from '../../../src/observe/recording/edges/own-edges.ts'
import {
  type Ticket,
  ticketIn,
  ticketNameOf,
  withTicket,
} from '../../../src/observe/recording/edges/ticket.ts'
import type { TraceHeaders } from '../../../src/observe/recording/edges/trace-headers.ts'
import { collectRows } from '../../support/observed-table.ts'
import { sampled } from '../../support/sampled.ts'
import { beginRequest, serveRequest } from '../../support/simulated-http.ts'
import { startTracedFabric } from '../monitoring/traced-fabric.ts'

/** The route `/rN` of service `sN` runs on node N. It asks its children in turn. */
interface Plan {
  readonly node: number
  readonly fails?: boolean
  readonly children?: readonly Plan[]
  readonly linkMs?: number
  readonly blockedMs?: number
  /** What a proxy before the route does to the headers. */
  readonly proxy?: (headers: TraceHeaders) => TraceHeaders
}

const hostOf = (node: number): string => `10.0.1.${node}:8080`

async function start(nodes: number, clusters: 1 | 2 = 1) {
  const traced = await startTracedFabric({
    nodes,
    clusters,
    settings: (index) => ({ service: `s${index}`, logDebugScopes: [] }),
  })
  const { fabric } = traced
  const pause = (ms: number) => new Promise<void>((done) => fabric.env(0).timers.after(ms, done))
  const sent: TraceHeaders[] = []
  function serve(plan: Plan, headers: TraceHeaders = {}): Promise<number | undefined> {
    const node = fabric.node(plan.node)
    const request = { method: 'GET', path: `/r${plan.node}`, blockedMs: plan.blockedMs ?? 0 }
    return serveRequest(node, { ...request, headers }, async () => {
      for (const child of plan.children ?? []) {
        const asking = beginRequest(node, hostOf(child.node))
        sent.push(asking.headers)
        await pause((child.linkMs ?? 1) + (child.blockedMs ?? 0))
        asking.answered(
          (await serve(child, child.proxy?.(asking.headers) ?? asking.headers)) as number,
        )
      }
      if (plan.fails) throw new TypeError('the shelf is unknown')
      return 200
    })
  }
  async function visit(plan: Plan, times = 1, headers?: TraceHeaders): Promise<void> {
    for (let left = times; left > 0; left--) await fabric.settle(serve(plan, headers))
    await fabric.advance(500)
  }
  const routesOf = (node: number) => {
    const rows = collectRows(fabric.node(node), ['caller', 'via'])
    return () => rows('route')
  }
  return { ...traced, routesOf, sent, serve, visit }
}

const FIRST_EDGE = { caller: 'route@s0:GET /r0', via: hostOf(1) }
const ONE_HOP: Plan = { node: 0, children: [{ node: 1 }] }

it.each([1, 2] as const)('counts a route by its callers, in %i clusters', async (clusters) => {
  const { routesOf, visit } = await start(3, clusters)
  const other = { node: 2, children: [{ node: 1 }] }
  for (const plan of [ONE_HOP, other]) await visit(plan)
  const rows = routesOf(1)
  await visit(ONE_HOP, 5)
  await visit(other, 3)
  await visit({ node: 1 }, 2)
  const counts = rows().map(({ caller, count, via }) => ({ caller, via, count }))
  expect(counts).toContainEqual({ ...FIRST_EDGE, count: 5 })
  expect(counts).toContainEqual({ caller: 'route@s2:GET /r2', via: hostOf(1), count: 3 })
  expect(counts).toHaveLength(3)
})

it('announces each edge once to the node that serves it, and nothing at rest', async () => {
  const announce = vi.spyOn(OwnEdges.prototype, 'announce')
  const { fabric, visit } = await start(4)
  const plan = { node: 0, children: [{ node: 1 }, { node: 2 }, { node: 3 }] }
  await visit(plan)
  await visit(plan, 50)
  await fabric.advance(120_000)
  const announced = announce.mock.results.map(({ value }) => value.edges)
  announce.mockRestore()
  expect(announced).toEqual(
    [1, 2, 3].map((node) => [[expect.any(Number), hostOf(node), FIRST_EDGE.caller]]),
  )
})

it('announces an edge only to a node that has a ticket of that edge', () => {
  const own = new OwnEdges(createVirtualEnv({ seed: 1 }))
  const issued = own.issue('stock:80', 'call:order', 'made_up')
  const { edge } = ticketIn(withTicket(undefined, issued)) as Ticket
  own.issue('ledger:80', 'call:pay', 'made_up')
  const counted = Array.from({ length: 200 }, (_, at) => at)
  expect(own.announce({ asker: 'stranger', edges: counted }).edges).toEqual([])
  expect(own.serversOf('stock:80')).toEqual([])
  expect(own.announce({ asker: 'stock', edges: counted.map((at) => edge - 100 + at) })).toEqual({
    secret: expect.any(String),
    edges: [[edge, 'stock:80', 'call:order']],
  })
})

it('learns the edges of a caller again after its restart', async () => {
  const { fabric, routesOf, visit } = await start(2)
  await visit({ node: 0, children: [{ node: 0 }, { node: 1 }] }, 2)
  await fabric.settle(fabric.restart(0))
  await fabric.advance(30_000)
  await visit(ONE_HOP)
  const rows = routesOf(1)
  await visit(ONE_HOP, 4)
  expect(rows()).toContainEqual(expect.objectContaining({ ...FIRST_EDGE, count: 4 }))
})

it('tells the wait for a blocked callee from the time on a slow link', async () => {
  const { routesOf, visit } = await start(2)
  await visit(ONE_HOP)
  await visit(ONE_HOP, 3)
  const rows = routesOf(1)
  const waitedMs = () => rows().find(({ via }) => via !== undefined)?.wait?.sum_ms ?? Number.NaN
  await visit({ node: 0, children: [{ node: 1, linkMs: 300 }] }, 5)
  expect(waitedMs()).toBeLessThan(1)
  await visit({ node: 0, children: [{ node: 1, linkMs: 300, blockedMs: 200 }] }, 5)
  expect(waitedMs()).toBeCloseTo(1_000, -1)
})

it('counts no replayed or altered ticket, and asks its issuer only rarely', async () => {
  const { routesOf, sent, visit } = await start(2)
  await visit(ONE_HOP)
  await visit(ONE_HOP)
  const rows = routesOf(1)
  const announce = vi.spyOn(OwnEdges.prototype, 'announce')
  const { traceparent, tracestate = '' } = sent.at(-1) as TraceHeaders
  await visit({ node: 1 }, 20, { traceparent, tracestate })
  for (let n = 10; n < 30; n++)
    for (const field of [1, 2, 3]) {
      const altered = tracestate.split('.').with(field, String(n)).join('.')
      await visit({ node: 1 }, 1, { traceparent, tracestate: altered })
    }
  const questions = announce.mock.calls.length
  announce.mockRestore()
  expect(rows().filter(({ via }) => via !== undefined)).toMatchObject([{ count: 1 }])
  // The visits have taken half a minute.
  expect(questions).toBeLessThanOrEqual(16)
})

it('learns a new caller at once, although a visitor floods the callee in its name', async () => {
  const { fabric, routesOf, visit } = await start(2)
  const name = ticketNameOf(fabric.node(0).url)
  const flood = async (times: number) => {
    for (let n = 0; n < times; n++)
      await visit({ node: 1 }, 1, { tracestate: `mpreg-edge=${name}.${n}.1.1.m.${'f'.repeat(16)}` })
  }
  const rows = routesOf(1)
  await flood(1)
  for (let left = 5; left > 0; left--) {
    await visit(ONE_HOP)
    // The next true request comes just after the flood has caused another question.
    await flood(7)
  }
  expect(rows().find(({ via }) => via !== undefined)?.count).toBe(4)
})

it('gives a request an id of its own, whatever its ticket says', async () => {
  const { fabric, list, visit } = await start(2)
  const proof = 'f'.repeat(16)
  for (const name of ['0', ticketNameOf(fabric.node(0).url)])
    await visit({ node: 1, fails: true }, 2, { tracestate: `mpreg-edge=${name}.1.1.1.m.${proof}` })
  const { traces } = await list(0, { outcomes: ['failed'] })
  expect(new Set(traces.map(({ id }) => id)).size).toBe(4)
  expect(new Set(traces.map(({ trace_id }) => trace_id)).size).toBe(4)
  expect(JSON.stringify(traces)).not.toContain(proof)
})

it('nests the first request of a caller under its cause during a flood of forged tickets', async () => {
  const { list, serve, trace, visit } = await start(2)
  const forged = { tracestate: `mpreg-edge=0.1.1.1.m.${'f'.repeat(16)}` }
  const plan = { node: 0, children: [{ node: 1, fails: true }] }
  for (let left = 200; left > 0; left--) void serve({ node: 1 }, forged)
  await visit(plan)
  const { traces } = await list(0, { outcomes: ['failed'] })
  const { spans } = await trace(0, traces[0]?.trace_id as string)
  expect(spans.map((bar) => `${bar.depth} ${bar.node_name} ${bar.name}`)).toEqual(barsOf(plan))
})

const plans = (depth: number): fc.Arbitrary<Plan> =>
  fc.record({
    node: fc.nat(3),
    fails: fc.boolean(),
    children: depth === 0 ? fc.constant([]) : fc.array(plans(depth - 1), { maxLength: 2 }),
  })

function barsOf({ children = [], node }: Plan, depth = 0): string[] {
  const below = children.flatMap((child) => [
    `${depth + 1} n${node} ${hostOf(child.node)}`,
    ...barsOf(child, depth + 2),
  ])
  return [`${depth} n${node} GET /r${node}`, ...below]
}

it.each([1, 2] as const)('nests each request under its cause, in %i clusters', async (clusters) => {
  const { fabric, list, trace, visit } = await start(4, clusters)
  const property = fc.property(plans(2), fc.nat(3), async (drawn, asked) => {
    const plan = { ...drawn, fails: true }
    const since = fabric.env(0).clock.wall()
    await visit(plan)
    const { traces } = await list(asked, { since, outcomes: ['failed'] })
    expect(new Set(traces.map(({ trace_id }) => trace_id)).size).toBe(1)
    const { spans, work } = await trace(asked, traces[0]?.trace_id as string)
    expect(spans.map((bar) => `${bar.depth} ${bar.node_name} ${bar.name}`)).toEqual(barsOf(plan))
    expect(work.name).toBe(`GET /r${plan.node}`)
    await fabric.advance(5_000)
  })
  await fc.assert(property, { numRuns: sampled(10) })
})

it.each([
  ['continues the trace', (given: string) => `${given.slice(0, 36)}${'cd'.repeat(8)}-01`],
  ['begins its own trace', () => `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01`],
  ['damages the traceparent', (given: string) => given.slice(0, 40)],
])('joins both ends of a request through a proxy that %s', async (_, rewrite) => {
  const { list, routesOf, trace, visit } = await start(2)
  const proxy = ({ traceparent = '', tracestate }: TraceHeaders) => ({
    traceparent: rewrite(traceparent),
    tracestate: `proxy=1, ${tracestate}`,
  })
  await visit(ONE_HOP)
  const rows = routesOf(1)
  const plan = { node: 0, fails: true, children: [{ node: 1, proxy }] }
  await visit(plan)
  expect(rows()).toContainEqual(expect.objectContaining({ ...FIRST_EDGE, count: 1 }))
  const { traces } = await list(0, { outcomes: ['failed'] })
  const { spans } = await trace(0, traces[0]?.trace_id as string)
  expect(spans.map((bar) => `${bar.depth} ${bar.node_name} ${bar.name}`)).toEqual(barsOf(plan))
})

it('blames no service for the failures of visitors who pose as it', async () => {
  const { fabric, sent, serve, visit } = await start(2)
  for (let turn = 0; turn < 200; turn++) await visit(ONE_HOP)
  const { traceparent, tracestate = '' } = sent.at(-1) as TraceHeaders
  for (let turn = 0; turn < 80; turn++) {
    const altered = tracestate.split('.').with(2, `z${turn}`).join('.')
    for (const forged of [tracestate, altered, altered])
      void serve({ node: 1, fails: true }, { traceparent, tracestate: forged })
    await visit(ONE_HOP)
  }
  const problems = fabric.problems(0)
  expect(problems.map(({ work }) => work?.service)).toContain('s1')
  expect(JSON.stringify(problems)).not.toMatch(/\bs0\b|\/r0/)
})

it('keeps the good requests of a failed trace at the nodes that have served them', async () => {
  const { fabric, list, trace, visit } = await start(3)
  const plan = { node: 0, children: [{ node: 1, children: [{ node: 2 }] }] }
  await visit(plan, 2)
  await visit({ ...plan, fails: true })
  // These displace the latest spans of both callees.
  for (let second = 0; second < 6; second++) {
    await visit({ node: 1, children: [{ node: 2, linkMs: 0 }] }, 400)
    await fabric.advance(500)
  }
  const { traces } = await list(0, { outcomes: ['failed'] })
  const { spans } = await trace(0, traces[0]?.trace_id as string)
  expect(spans.map((bar) => `${bar.depth} ${bar.node_name} ${bar.name}`)).toEqual(barsOf(plan))
})

it('folds repeated requests together with what they have caused', async () => {
  const { list, trace, visit } = await start(3)
  const child = { node: 1, children: [{ node: 2 }] }
  const broken = { node: 1, children: [{ node: 2, fails: true }] }
  await visit({ node: 0, fails: true, children: [child, child, broken, child] })
  const { traces } = await list(0, { outcomes: ['failed'] })
  const rows = traceRows((await trace(0, traces[0]?.trace_id as string)).spans)
  expect(
    rows.map(({ depth, error, repeats }) => [depth, repeats?.count ?? 1, error !== '']),
  ).toEqual([
    [0, 1, true],
    ...[1, 2, 3, 4].map((depth) => [depth, depth === 1 ? 3 : 1, false]),
    ...[1, 2, 3, 4].map((depth) => [depth, 1, depth > 2]),
  ])
})
