import { once } from 'node:events'
import { get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { type CallSpan, traceRows, traceRowTitle } from '../../../src/core/wire/index.ts'
import { waterfallText } from '../../../src/tools/cli/trace-jobs.ts'
import { addQueue } from '../../support/add-queue.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'

/** Returns the trace of a handler, whose steps reach its node in a report. */
async function traceOfImport() {
  const { host, url } = await serve(({ method }, response) =>
    response.writeHead(method === 'DELETE' ? 503 : 200).end(),
  )
  const monitored = await startMonitored({ enableDefaultQueue: true })
  const { node } = monitored
  onTestFinished(() => node.stop())
  await addQueue(node, 'imports')
  node.consume('imports', async () => {
    await (await fetch(`${url}/secret`, { method: 'POST', body: 'secret' })).text()
    for (let n = 0; n < 60; n++)
      await once((await once(get(`${url}/?secret`), 'response'))[0].resume(), 'end')
    await (await fetch(url, { method: 'DELETE' })).text()
    await sleep(10)
  })
  const job = await node.submit('imports', 1)
  await job.result()
  const spans = await vi.waitUntil(
    async () => (await monitored.json(`/mgmt/v1/timelines/${job.id}`)).body.spans,
    { timeout: 30_000 },
  )
  return { host, spans: spans as CallSpan[] }
}

it('names the requests of a trace, and counts repeated ones beyond the listed steps', async () => {
  const { host, spans } = await traceOfImport()
  expect(spans.filter(({ depth }) => depth === 1).map(({ name }) => name)).toEqual(
    Array(50).fill(host),
  )
  expect(traceRows(spans)).toMatchObject([
    { name: 'handle imports' },
    { summary: 'POST', answer: 'HTTP 200' },
    { depth: 2 },
    { summary: 'GET', answer: 'HTTP 200', repeats: { count: 60 } },
    { name: 'GET /', depth: 2 },
    { summary: 'DELETE', error: 'HTTP 503', depth: 1 },
  ])
  expect(waterfallText(spans)).toContain(`60 × GET (${host}, HTTP 200, longest `)
  expect(JSON.stringify(spans)).not.toContain('secret')
})

it('folds only the requests of one caller that have ended alike', () => {
  const call = { node_id: 'a', node_name: 'a', name: 'list', started_at: 0, duration_ms: 9 }
  const query = (n: number, depth = 1, error = ''): CallSpan => ({
    ...call,
    ...{ summary: 'SELECT a', started_at: n, duration_ms: n, depth, error },
  })
  const nested = [{ ...call, depth: 1, error: '' }, query(1, 2), query(1, 2)]
  const rows = traceRows([query(1), ...nested, query(2), ...nested, query(3, 1, 'down'), query(4)])
  const ofNested = ['list', 'SELECT a', 'SELECT a']
  expect(rows.map(traceRowTitle)).toEqual(['3 × SELECT a', ...ofNested, ...ofNested, 'SELECT a'])
  expect(rows[0]).toMatchObject({ duration_ms: 3_004, repeats: { total_ms: 7, longest_ms: 4 } })
})
