/** Runs `mpreg trace` and `mpreg tap` against a real node with an HTTP server. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { afterAll, expect, it, vi } from 'vitest'
import { logFields } from '../../../src/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { endLeftovers, mpreg, startMpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'.repeat(3)
const HOSTILE = '\x1b[2J\x1b]0;owned\x07\nforged'
const { node } = await startMonitored(
  {
    name: 'web',
    release: 'r2',
    monitoringToken: TOKEN,
    logDebugScopes: ['server'],
  },
  undefined,
  { logSink: () => {} },
)
node.register('reserve', (item: string) => {
  if (item !== 'fig') throw new RangeError(`no shelf ${HOSTILE}`)
})
const app = express()
app.get('/buy/:item', async ({ params }, response) => {
  response.set('x-trace', logFields().trace_id)
  if (params.item === 'pin') throw Object.assign(new TypeError('bad PIN 4711'), { status: 400 })
  response.json(await node.call('reserve', params.item))
})
app.use(((error, _request, response, _next) =>
  response.sendStatus(error.status ?? 500)) satisfies express.ErrorRequestHandler)
const server = app.listen(0, '127.0.0.1')
await once(server, 'listening')
const variables = { MPREG_URL: node.url, MPREG_MONITORING_TOKEN: TOKEN }
const run = (...words: string[]) => mpreg(words, variables)

async function buy(item: string, headers: Record<string, string> = {}): Promise<string> {
  const { port } = server.address() as AddressInfo
  const response = await fetch(`http://127.0.0.1:${port}/buy/${item}`, { headers })
  await response.text()
  return response.headers.get('x-trace') as string
}

afterAll(async () => {
  endLeftovers()
  server.close()
  await node.stop()
})

it("continues a client's trace, and leads to the line, the log and a good request", async () => {
  for (let n = 0; n < 20; n++) await buy('fig')
  const traceId = '4bf92f3577b34da6a3ce929d0e0e4736'
  expect(await buy('plum', { traceparent: `00-${traceId}-00f067aa0ba902b7-01` })).toBe(traceId)
  const { stdout } = await run('trace', 'show', traceId.slice(0, 8))
  expect(stdout).toMatch(/^GET \/buy\/:item failed after .* on web \(release r2\)\./)
  expect(stdout).toMatch(/^ +RangeError: no shelf.*\n +at .*traces\.system\.test\.ts:\d+/m)
  expect(stdout).toMatch(/^Log:\n.* web DEBUG +server: request failed/m)
  const [, good = ''] = /A good one took .*: mpreg trace show (\w+)/.exec(stdout) ?? []
  expect((await run('trace', 'show', good)).stdout).toMatch(/^GET \/buy\/:item succeeded/)
  const both = await run('trace', 'show', traceId, '--beside', good)
  expect(both.stdout).toMatch(/^GET \S+ failed .*\nBeside it:\nGET \S+ succeeded/s)

  const { spans } = JSON.parse((await run('trace', 'show', traceId, '--json')).stdout)
  const lines = await run('logs', '--id', spans[1].id, '--json')
  expect(JSON.parse(lines.stdout)).toMatchObject({ scope: 'server', trace_id: traceId })
  const list = await run('trace', 'list', 'GET *', '--failed')
  expect(list.stdout).toContain(traceId.slice(0, 12))
  for (const text of [stdout, list.stdout]) expect(text).not.toMatch(/\p{Cc}(?<!\n)|^forged/mu)

  const anonymous = await mpreg(['trace', 'show', traceId], { MPREG_URL: node.url })
  expect(anonymous.stdout).not.toContain('traces.system.test.ts')
  expect(anonymous.stderr).toMatch(/stacks, .* of web are missing \(pass an operator's token/)
  expect(anonymous.stderr).toContain('--token-file or MPREG_MONITORING_TOKEN')
})

it('keeps the frames of an exception that was answered with 400, but not its message', async () => {
  const { stdout } = await run('trace', 'show', await buy('pin'))
  expect(stdout).toMatch(/was refused[\s\S]*HTTP 400: TypeError\n +at .*traces\.system\.test\.ts/)
  expect(stdout).not.toContain('PIN')
})

it('taps only the matching work, until Ctrl-C', async () => {
  const tap = startMpreg(['tap', 'GET *', '--failed'], variables)
  await vi.waitFor(() => expect(tap.stderr).toContain('Watching'), { timeout: 60_000 })
  await buy('fig')
  const traceId = await buy('plum')
  await tap.printed(/failed/)
  tap.process.kill('SIGINT')
  const { code, stdout } = await tap.finished
  expect(code).toBe(0)
  expect(stdout.trim().split('\n')).toEqual([expect.stringContaining(traceId.slice(0, 12))])
})

it('finds the work that has asked a host, and shows its trace in an investigation', async () => {
  const { port } = server.address() as AddressInfo
  const host = `127.0.0.1:${port}`
  node.register('notify', async () => (await fetch(`http://${host}/missing`)).text())
  await vi.waitFor(
    async () => {
      await node.call('notify')
      for (const name of ['notify', host])
        expect((await run('investigate', name)).stdout).toMatch(
          /^One trace\n +notify .*GET \(127\.0\.0\.1:\d+, HTTP 404/ms,
        )
    },
    { timeout: 120_000, interval: 1_000 },
  )
  for (const name of [host, 'GET'])
    expect((await run('trace', 'list', name)).stdout).toContain('notify')
  expect((await run('trace', 'list', 'notif')).stderr).toContain('must match as a whole')
})

it('says that no node has a misspelt name', async () => {
  expect((await run('trace', 'list', '--node', 'wbe')).stderr).toMatch(/wbe .*no running node has/)
})

it.each([
  [['trace', 'list', '--slower-than', '500'], /such as 500ms/],
  [['trace', 'list', '--attribute', 'country'], /NAME=VALUE/],
  [['tap', '--outcome', 'bad'], /failed, refused, abandoned, slow, ok/i],
])('says what is wrong with %j', async (words, message) => {
  const { code, stderr } = await run(...words)
  expect(stderr).toMatch(message)
  expect(code).not.toBe(0)
})
