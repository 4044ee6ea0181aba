/** Three unchanged services in a row, each in its own watched process. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import path from 'node:path'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { CallSpan, TracedWork } from '../../../src/core/wire/index.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { Collector } from '../open-telemetry/collector.ts'
import { installSdks } from '../open-telemetry/installed-sdks.ts'

const PROGRAM = path.join(import.meta.dirname, 'chained-service.mjs')
const PRELOAD = path.join(import.meta.dirname, '../../../src/register.ts')
const PATIENTLY = { timeout: 90_000, interval: 250 }

let packages: string
beforeAll(() => {
  packages = installSdks()
}, 300_000)

async function startService(name: string, seed: string, given: object) {
  // The SDKs get none of this process's variables, which might name a real service.
  const env = { MPREG_NAME: name, MPREG_HOST: '127.0.0.1', MPREG_PORT: '0', MPREG_PEERS: seed }
  const args = ['--import', PRELOAD, PROGRAM, JSON.stringify({ ...given, packages })]
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [url] = await once(child, 'message')
  return { url: url as string, flush: () => child.send('flush') && once(child, 'message') }
}

/** The last two services have the SDK, and the last one asks a server that always fails. */
async function startChain(sdk: string, collector: string) {
  const viewer = await startMonitored({ detectDependencies: false, detectRoutes: false })
  onTestFinished(() => viewer.stop())
  const received: IncomingMessage['headersDistinct'][] = []
  const bank = await serve(({ headersDistinct }, response) => {
    received.push(headersDistinct)
    response.writeHead(received.length > 3 ? 500 : 200).end()
  })
  const seed = viewer.node.url
  const stock = await startService('stock', seed, {
    sdk,
    collector,
    client: 'http',
    next: bank.url,
  })
  const orders = await startService('orders', seed, {
    sdk,
    collector,
    client: 'fetch',
    next: stock.url,
  })
  const front = await startService('front', seed, { client: 'http', next: orders.url })
  const read = async (query: string) => (await viewer.json(`/mgmt/v1${query}`)).body
  await vi.waitUntil(async () => (await read('/nodes')).nodes.length === 4, PATIENTLY)
  for (let left = 4; left > 0; left--) await (await fetch(front.url)).text()
  return { orders, read, received, stock }
}

describe('watched services', { timeout: 240_000 }, () => {
  it.for(['OpenTelemetry', 'Sentry'])('have one trace, and %s keeps its own', async (sdk) => {
    await using collector = new Collector()
    const { orders, read, received, stock } = await startChain(sdk, await collector.listen())
    const failed: TracedWork[] = await vi.waitUntil(async () => {
      const { traces } = await read('/traces?outcome=failed')
      return traces.length === 3 && traces
    }, PATIENTLY)
    for (const { trace_id } of failed) {
      const spans: CallSpan[] = (await read(`/timelines/${trace_id}?whole=true`)).spans
      expect(spans.map(({ depth, node_name }) => `${depth} ${node_name}`)).toEqual(
        ['front', 'front', 'orders', 'orders', 'stock', 'stock'].map((name, at) => `${at} ${name}`),
      )
    }

    await Promise.all([orders.flush(), stock.flush()])
    const [traceparent = '', ...doubles] = received.at(-1)?.traceparent ?? []
    const [, traceId, parentId] = traceparent.split('-')
    expect(doubles).toEqual([])
    if (sdk === 'Sentry')
      expect(received.at(-1)?.['sentry-trace']).toEqual([`${traceId}-${parentId}-1`])
    // The SDK's spans lead from the last request up to a root of its own, without a missing parent.
    const spans = collector.spans.filter((span) => span.traceId === traceId)
    const chain = [spans.find(({ id }) => id === parentId)]
    while (chain.at(-1)?.parentId) chain.push(spans.find(({ id }) => id === chain.at(-1)?.parentId))
    expect(chain.map((span) => span?.name.split(' ')[0])).toEqual(Array(4).fill('GET'))
    expect(spans).toHaveLength(4)
  })
})
