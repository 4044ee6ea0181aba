/** Both ends of real HTTP requests, in a process whose node is its own caller. */
import { once } from 'node:events'
import { get, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { shapeOf } from '../../../src/core/telemetry/work/shapes.ts'
import { logFields, type SettingsInput } from '../../../src/index.ts'
import { OwnEdges } from '../../../src/observe/recording/edges/own-edges.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { collectRows } from '../../support/observed-table.ts'
import { Collector } from '../open-telemetry/collector.ts'
import { visit } from './visitor.ts'

const TRACE = 'ab'.repeat(16)
const PARENT = `00-${TRACE}-${'cd'.repeat(8)}-01`

async function start(settings: SettingsInput = {}) {
  const monitored = await startMonitored({ service: 'shop', ...settings })
  onTestFinished(() => monitored.stop())
  return { ...monitored, rows: collectRows(monitored.node, ['caller', 'via']) }
}

/** The function `order` asks the route `GET /`. */
async function startShop(settings?: SettingsInput) {
  const started = await start(settings)
  const seen: { headers: IncomingHttpHeaders; traceId: string | undefined }[] = []
  const stock = await serve(({ headers }, response) => {
    seen.push({ headers, traceId: logFields().trace_id })
    response.end()
  })
  started.node.register('order', async () => (await fetch(stock.url)).text())
  return { ...started, seen, stock }
}

describe('a visitor', () => {
  it.each([
    `00-${TRACE}-${'0'.repeat(16)}-01`,
    `00-${TRACE}-tooshort-01`,
    `ff-${TRACE}-${'cd'.repeat(8)}-01`,
    `${PARENT}-more`,
    `${PARENT}, ${PARENT}`,
    PARENT.toUpperCase(),
  ])('begins a new trace with the invalid traceparent %s', async (traceparent) => {
    const { seen, stock } = await startShop()
    await visit(stock.host, [{ traceparent }, { traceparent: PARENT }])
    expect(seen.map(({ traceId }) => traceId === TRACE)).toEqual([false, true])
    expect(seen[0]?.traceId).toMatch(/^[\da-f]{32}$/)
  })

  it('adds no row and no caller with forged, replayed or repeated headers', async () => {
    const { node, rows, seen, stock } = await startShop()
    for (let left = 3; left > 0; left--) await node.call('order')
    const before = rows('route')
    const edge = { caller: 'call:order', via: stock.host }
    expect(before).toContainEqual(expect.objectContaining(edge))
    const { traceparent, tracestate } = (seen.at(-1)?.headers ?? {}) as Record<string, string>
    const altered = (field: number, n: number) =>
      (tracestate as string)
        .split('.')
        .with(field, `${field === 0 ? 'mpreg-edge=' : ''}z${n}`)
        .join('.')
    const forgeries = Array.from({ length: 100 }, (_, n) => n).flatMap((n) => [
      { traceparent, tracestate },
      { traceparent: PARENT },
      {
        traceparent: `00-${String(n).padStart(32, '1')}-${'cd'.repeat(8)}-01`,
        tracestate: `a=${n}`,
      },
      ...[0, 1, 2, 3].map((field) => ({ traceparent, tracestate: altered(field, n) })),
    ])
    const announce = vi.spyOn(OwnEdges.prototype, 'announce')
    onTestFinished(() => announce.mockRestore())
    const { callers } = node.debugMeters()?.routes ?? {}
    const startedMs = performance.now()
    await visit(stock.host, forgeries)
    expect(callers?.size).toEqual({ issuers: 1, edges: 1 })
    expect(announce.mock.calls.length).toBeLessThanOrEqual(
      1 + (performance.now() - startedMs) / 2_000,
    )
    const after = rows('route')
    expect(after.filter(({ via }) => via !== undefined)).toEqual(
      before.filter(({ via }) => via !== undefined),
    )
    expect(after.filter(({ via }) => via === undefined)).toMatchObject([{ name: 'GET /' }])
    expect(seen).toHaveLength(703)
  })
})

describe('the caller', () => {
  const CLIENTS = {
    fetch: async (url: string) => (await fetch(url)).json(),
    http: async (url: string) => json((await once(get(url), 'response'))[0]),
  }

  it.for(['fetch', 'http'] as const)('counts the shapes of answers with %s', async (client) => {
    const { node, rows } = await start()
    const bodies: Record<string, unknown> = {
      '/old': { sku: 'secret', price: 3 },
      '/new': { sku: 'secret', cost: 3 },
      '/large': { sku: 'x'.repeat(40_000), size: 3 },
    }
    const { url } = await serve((request, response) => {
      response.setHeader('content-type', 'application/json; charset=utf-8')
      const text = JSON.stringify(bodies[request.url as string])
      response.write(text.slice(0, 5))
      response.end(text.slice(5))
    })
    node.register('quote', async (path: string) =>
      Object(await CLIENTS[client](url + path)).price.toFixed(2),
    )
    for (const path of ['/old', '/old', '/new', '/large'])
      await node.call('quote', path).catch(() => {})
    await vi.waitUntil(() => rows('dependency')[0]?.count === 4)
    expect(rows('dependency')[0]?.answers).toEqual({ 'HTTP 200': { count: 4 } })
    expect(rows('dependency')[0]?.shapes).toEqual({
      [shapeOf({ price: 1, sku: '' })]: { count: 2, tolerated: 2 },
      [shapeOf({ cost: 1, sku: '' })]: { count: 1 },
    })
  })

  it('counts the shape of a compressed answer, and none for a broken one', async () => {
    const { node, rows } = await start()
    const { url } = await serve((request, response) => {
      response.writeHead(200, { 'content-type': 'application/json', 'content-encoding': 'gzip' })
      response.end(gzipSync(request.url === '/' ? '[{"id":1,"name":"a"}]' : '{"id"'))
    })
    node.register('list', async (path: string) => (await fetch(url + path)).text())
    for (const path of ['/', '/broken']) await node.call('list', path)
    expect(Object.keys(rows('dependency')[0]?.shapes ?? {})).toEqual([
      shapeOf([{ id: 1, name: '' }]),
    ])
  })

  it('counts a request that repeats a failed or an unanswered one', async () => {
    const { node, rows } = await start()
    const { server, url } = await serve((request, response) => {
      if (request.url === '/down') response.writeHead(503).end()
    })
    node.register('retry', async () => {
      for (let left = 3; left > 0; left--) await (await fetch(`${url}/down`)).text()
    })
    node.register('hedge', async () => {
      const waiting: { answer: Promise<Response>; response: ServerResponse }[] = []
      for (const path of ['/a', '/b', '/a']) {
        const answer = fetch(url + path)
        waiting.push({ answer, response: (await once(server, 'request'))[1] })
        // Requests that begin together are a burst.
        await sleep(10)
      }
      for (const { response } of waiting) response.end()
      for (const { answer } of waiting) await (await answer).text()
    })
    for (const name of ['retry', 'hedge']) await node.call(name)
    expect(rows('dependency')).toMatchObject([
      { caller: 'call:retry', count: 3, repeats: 2 },
      { caller: 'call:hedge', count: 3, repeats: 1 },
    ])
  })

  it('does not take open requests with different bodies for repeats', async () => {
    const { node, rows } = await start()
    const { server, url } = await serve(() => {})
    node.register('search', async () => {
      const waiting: { answer: Promise<Response>; response: ServerResponse }[] = []
      for (const body of ['figs', 'dates', 'plums']) {
        const answer = fetch(`${url}/graphql`, { method: 'POST', body })
        waiting.push({ answer, response: (await once(server, 'request'))[1] })
        await sleep(10)
      }
      for (const { response } of waiting) response.end()
      for (const { answer } of waiting) await (await answer).text()
    })
    await node.call('search')
    const [row] = rows('dependency')
    expect(row).toMatchObject({ caller: 'call:search', count: 3 })
    expect(row).not.toHaveProperty('repeats')
  })
})

it('measures how long a request has waited for the blocked event loop of its callee', async () => {
  const { node, rows, stock } = await startShop()
  node.register('ask', async (blockMs: number) => {
    const request = get(stock.url)
    // The request has been written by then, and the same process is to answer it.
    request.once('finish', () =>
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs),
    )
    await once((await once(request, 'response'))[0].resume(), 'end')
  })
  const waitedMs = () => rows('route').find(({ via }) => via)?.wait?.sum_ms ?? 0
  for (let left = 10; left > 0; left--) await node.call('ask', 0)
  const beforeMs = waitedMs()
  await node.call('ask', 300)
  expect(waitedMs() - beforeMs).toBeGreaterThan(250)
})

it("nests the spans of a node's own export across HTTP", async () => {
  await using collector = new Collector()
  const { node } = await start({ otlpEndpoint: await collector.listen(), tracingSampleRatio: 1 })
  node.register('count', () => 1)
  const stock = await serve(async (_, response) => response.end(String(await node.call('count'))))
  node.register('order', async () => (await fetch(stock.url)).text())
  await node.call('order')
  await node.stop()
  const { spans } = collector
  const chain: string[] = []
  for (let span = spans.find(({ name }) => name === 'request count'); span !== undefined;) {
    const { name, parentId, traceId } = span
    chain.unshift(name)
    span = spans.find((one) => one.id === parentId && one.traceId === traceId)
  }
  expect(chain).toEqual(['request order', 'GET', 'GET /', 'request count'])
})
