/** Traces and chains of waits show connections, child processes and garbage collection. */
import {
  type ChildProcess,
  execFile,
  execFileSync,
  execSync,
  spawn,
  spawnSync,
} from 'node:child_process'
import { hasSubscribers } from 'node:diagnostics_channel'
import dns from 'node:dns'
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import { type AddressInfo, connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import tls from 'node:tls'
import { promisify } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { NodeFacts, WorkTable } from '../../../src/core/telemetry/index.ts'
import { Waterfall } from '../../../src/node/management/calls/waterfall.ts'
import { diagnose } from '../../../src/observe/diagnosis/doctor/diagnose.ts'
import { chainOf } from '../../../src/observe/diagnosis/index.ts'
import { WaitGraph } from '../../../src/observe/diagnosis/waits/wait-graph.ts'
import { waterfallText } from '../../../src/tools/cli/trace-jobs.ts'
import { addQueue } from '../../support/add-queue.ts'
import { serve } from '../../support/http-server.ts'
import { answer, ask, certificate, host, ignore, startPeer } from '../sockets/peers.ts'
import { PATIENCE, requestsIn, startExplaining } from './explained-work.ts'
import { READ_TOKEN, TOKEN } from './traced-fabric.ts'

const LOOKUP_MS = 60
const HERE = /runtime-waits\.test\.ts:\d+/

/** Resolves `mail.test` late, and never answers for any other name of that domain. */
function delayLookups(): void {
  const original = dns.lookup
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation((...args: unknown[]) => {
    const done = args.at(-1) as (error: null, addresses: object[]) => void
    if (args[0] === 'mail.test')
      setTimeout(done, LOOKUP_MS + 5, null, [{ address: host, family: 4 }])
    else if (!String(args[0]).endsWith('.test')) Reflect.apply(original, dns, args)
  })
  onTestFinished(() => lookup.mockRestore())
}

async function serveSecurely() {
  const { cert, key } = certificate()
  const server = https.createServer({ cert, key }, (_, response) => response.end())
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  return { ca: cert, port: (server.address() as AddressInfo).port }
}

async function chainOfCall(node: { debugWork(): unknown }, name: string) {
  const graph = new WaitGraph(0)
  graph.add('app', await (node.debugWork() as WorkTable).waits.read('app', { with_shared: false }))
  return chainOf(graph, { kind: 'call', name })
}

const answerOf = async (request: http.ClientRequest) =>
  once((await once(request, 'response'))[0].resume(), 'end')

describe('a connection', () => {
  it('has its phases in the trace of the request that has waited for it', async () => {
    delayLookups()
    const { traceOf } = await startExplaining()
    const [a, b, c] = [await serveSecurely(), await serveSecurely(), await serveSecurely()]
    const { url } = await serve((_, response) => response.end())
    const peer = await startPeer(answer)
    const plainUrl = url.replace(host, 'mail.test')
    const agent = new https.Agent({ ca: a.ca, keepAlive: true })
    onTestFinished(() => agent.destroy())
    const secure = ['lookup_ms', 'connect_ms', 'tls_ms']
    const plain = ['lookup_ms', 'connect_ms']
    const cases: [string[], () => unknown][] = [
      [plain, async () => (await fetch(plainUrl)).text()],
      [secure, () => fetch(`https://mail.test:${b.port}`)],
      [plain, () => answerOf(http.get(plainUrl, { agent: false }))],
      [secure, () => answerOf(https.get(`https://mail.test:${a.port}`, { agent }))],
      [[], () => answerOf(https.get(`https://mail.test:${a.port}`, { agent }))],
      [plain, () => ask(connect(peer.to.port, 'mail.test'))],
      [['connect_ms'], () => ask(connect(peer.to))],
      [
        secure,
        () => once(tls.connect({ ...c, host: 'mail.test' }).on('error', ignore), 'secureConnect'),
      ],
    ]
    for (const [phases, work] of cases) {
      const { requests, spans } = await traceOf(work)
      const { connection = {}, duration_ms = 0 } = requests[0] ?? {}
      expect(Object.keys(connection), String(work)).toEqual(phases)
      const total = Object.values<number>(connection).reduce((sum, ms) => sum + ms, 0)
      expect(total).toBeLessThanOrEqual(duration_ms + 1e-6)
      if (!phases.includes('lookup_ms')) continue
      expect(connection.lookup_ms).toBeGreaterThan(LOOKUP_MS / 2)
      expect(waterfallText(spans)).toMatch(/name lookup [\d.]+ ms, connecting/)
      expect(requests[0]?.line, String(work)).toMatch(HERE)
    }
  })

  it.each([
    [50, { lookup_ms: 48, connect_ms: 2 }],
    [null, { lookup_ms: 50 }],
  ])('fits its phases into a request that has taken %s ms', (ms, shown) => {
    const connection = { lookup_ms: 60, connect_ms: 2 }
    const steps = [{ id: '', name: 'mail', offset_ms: 0, ms, error: '', connection }]
    const span = { node_id: 'a', id: 'u', name: 'send', at: 0, ms: 50, error: '', steps }
    const waterfall = new Waterfall([span], { nameOf: String })
    waterfall.addSpans('u', 0)
    expect(waterfall.bars[1]?.connection).toEqual(shown)
  })

  it('shows the lookup in which a request was given up, or is still waiting', async () => {
    delayLookups()
    const { traceOf } = await startExplaining()
    const { requests } = await traceOf(async () => {
      const request = http.get('http://hangs.test/').on('error', ignore)
      onTestFinished(() => void request.destroy())
      await fetch('http://slow.test/', { signal: AbortSignal.timeout(200) })
    })
    expect(requests.map(({ connection }) => Object.keys(connection ?? {}))).toEqual([
      ['lookup_ms'],
      ['lookup_ms'],
    ])
    for (const { connection, line } of requests) {
      expect(connection?.lookup_ms).toBeGreaterThan(100)
      expect(line).toMatch(HERE)
    }
  })
})

describe('a child process', () => {
  const run = promisify(execFile)

  it('has its program and its end in the trace, but no argument', async () => {
    const { traceOf } = await startExplaining()
    const { requests, spans } = await traceOf(async () => {
      await run('/bin/sh', ['-c', 'true', 'secret'])
      await run('sh', ['-c', 'exit 3', 'secret']).catch(ignore)
      await run('sh', ['-c', 'kill -KILL $$', 'secret']).catch(ignore)
      await run('/secret/no-such-program').catch(ignore)
      await run('convert /files/secret.png').catch(ignore)
      await run('/secret/export-48213.sh').catch(ignore)
      spawn('sh', ['\0'])
    })
    expect(requests).toMatchObject([
      { summary: 'run sh', name: 'child process sh', answer: 'exit code 0', error: '' },
      { summary: 'run sh', error: 'exit code 3', line: expect.stringMatching(HERE) },
      { summary: 'run sh', error: 'signal SIGKILL' },
      { summary: 'run no-such-program', error: 'Error ENOENT' },
      { summary: 'run ?', error: 'Error ENOENT' },
      { summary: 'run export-?.sh' },
    ])
    expect(JSON.stringify(spans)).not.toContain('secret')
  })

  it('is in the trace if it blocks, also through a name that was imported earlier', async () => {
    const { traceOf } = await startExplaining()
    const seen: unknown[] = []
    const { requests, spans } = await traceOf(async () => {
      seen.push(execFileSync('/bin/echo', ['secret'], { encoding: 'utf8' }))
      seen.push(spawnSync('sleep', ['600'], { timeout: 20 }).signal)
      spawnSync('sh', ['-c', 'kill -KILL $$', 'secret'])
      spawnSync('/secret/no-such-program')
      spawnSync('convert /files/secret.png')
      execSync('exit 3 # secret')
    })
    expect(seen).toEqual(['secret\n', 'SIGTERM'])
    expect(requests).toMatchObject([
      { summary: 'run echo', name: 'child process echo', answer: 'exit code 0', error: '' },
      { summary: 'run sleep', error: 'Error ETIMEDOUT' },
      { summary: 'run sh', error: 'signal SIGKILL' },
      { summary: 'run no-such-program', error: 'Error ENOENT' },
      { summary: 'run ?', error: 'Error ENOENT' },
      { summary: 'run sh', error: 'exit code 3', line: expect.stringMatching(HERE) },
    ])
    expect(JSON.stringify(spans)).not.toContain('secret')
  })

  it('that blocks is watched only while a node needs that', async () => {
    const current = () => Object(process).binding('spawn_sync').spawn
    const original = current()
    const { node, traceOf } = await startExplaining()
    expect(current()).not.toBe(original)
    expect((await traceOf(() => spawnSync('true'))).spans).toHaveLength(2)
    await node.stop()
    expect(current()).toBe(original)
  })

  it('that blocks is left alone if watching it would cause a deprecation warning', async () => {
    const program = `
      const { createNode } = await import('${new URL('../../../src/index.ts', import.meta.url)}')
      const node = await createNode({ port: 0, logLevel: 'ERROR' })
      await node.start()
      await node.stop()`
    const flags = ['--pending-deprecation', '--input-type=module', '--eval']
    expect((await run(process.execPath, [...flags, program])).stderr).not.toContain('DEP0111')
  }, 120_000)

  it('is what its work waits for, unless that work has succeeded without it', async () => {
    const { node, waitsOf } = await startExplaining()
    const children: ChildProcess[] = []
    const start = () => children[children.push(spawn('cat')) - 1] as ChildProcess
    onTestFinished(() => children.forEach((child) => void child.kill()))
    node.register('launch', async () => void start())
    node.register('convert', async () => void (await once(start(), 'exit')))
    await node.call('launch')
    const converted = node.call('convert')
    await expect.poll(() => waitsOf('convert'), PATIENCE).toEqual(['the exit of child process cat'])
    await expect
      .poll(async () => (await chainOfCall(node, 'convert'))?.remedy, PATIENCE)
      .toContain('Give child process cat a timeout')
    expect(await waitsOf('launch')).toEqual([])
    expect(children.map((child) => child.eventNames())).toEqual([[], ['exit', 'error']])
    children[1]?.stdin?.end()
    await converted
    expect(await waitsOf('convert')).toEqual([])
  })

  it('is left alone once the last node has stopped', async () => {
    const { node } = await startExplaining()
    const started = Promise.withResolvers<ChildProcess>()
    node.register('convert', async () => {
      started.resolve(spawn('cat'))
      throw new Error('gave up')
    })
    await node.call('convert').catch(ignore)
    const child = await started.promise
    onTestFinished(() => void child.kill())
    await node.stop()
    expect(['emit', 'spawn'].filter((name) => Object.hasOwn(child, name))).toEqual([])
    expect(hasSubscribers('child_process')).toBe(false)
  })
})

describe('garbage collection', () => {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  function collectFor(ms: number): void {
    for (const untilMs = performance.now() + ms; performance.now() < untilMs;) collect()
  }

  it('is in the trace of the work that it has paused, and of no later work', async () => {
    const { spansOf, traceOf } = await startExplaining()
    const { id } = await traceOf(() => collectFor(200))
    await expect
      .poll(async () => waterfallText(await spansOf(id)), PATIENCE)
      .toContain('garbage collection')
    const [call] = await spansOf(id)
    expect(call?.garbage_collection?.total_ms).toBeGreaterThan(100)
    expect(call?.garbage_collection?.total_ms).toBeLessThanOrEqual((call?.duration_ms ?? 0) + 1)
    const [later] = (await traceOf(ignore)).spans
    expect(later?.garbage_collection?.total_ms ?? 0).toBeLessThanOrEqual(later?.duration_ms ?? 0)
  })

  it('is named by the doctor if it has stalled the node', async () => {
    const { json } = await startExplaining()
    const headers = { authorization: `Bearer ${TOKEN}` }
    collectFor(3_500)
    const findings = async () => {
      const facts: NodeFacts = (await json('/diagnosis', { headers })).body.diagnosis
      // A busy machine may add other stalls, and the doctor ignores those of a starting node.
      const stalls = facts.process.stalls.filter((stall) => stall.garbage_collection)
      return diagnose([{ ...facts, uptime_seconds: 600, process: { ...facts.process, stalls } }])
    }
    await expect.poll(findings, PATIENCE).toContainEqual(
      expect.objectContaining({
        code: 'event_loop_stalled',
        summary: expect.stringContaining('by garbage collections that the code has forced'),
        remedy: expect.stringContaining('gc()'),
      }),
    )
  })

  it('is what work waits for if it has taken most of its time', async () => {
    const { node, waitsOf } = await startExplaining()
    const done = Promise.withResolvers<void>()
    await waitsOf('render')
    node.register('render', () => done.promise)
    const rendered = node.call('render')
    const startedMs = performance.now()
    const paused = () => {
      // On a busy machine, the time between the pauses may be long too.
      collectFor(Math.min(10_000, Math.max(500, performance.now() - startedMs)))
      return waitsOf('render')
    }
    await expect.poll(paused, PATIENCE).toEqual(['garbage collections that the code has forced'])
    const chain = () => paused().then(() => chainOfCall(node, 'render'))
    await expect
      .poll(chain, PATIENCE)
      .toMatchObject({ is_cause: true, remedy: expect.stringContaining('gc()') })
    done.resolve()
    await rendered
  })
})

it("keeps lines and phases in a handler's report and in folded rows, only for operators", async () => {
  const { ask, node, spansOf } = await startExplaining()
  const { url } = await serve(({ method }, response) =>
    response.writeHead(method === 'GET' ? 200 : 503).end(),
  )
  await addQueue(node, 'imports')
  node.consume('imports', async () => {
    const send = (method: string) => answerOf(http.request(url, { method, agent: false }).end())
    for (let n = 0; n < 3; n++) await send('PUT')
    for (let n = 0; n < 50; n++) await send('GET')
    for (let n = 0; n < 3; n++) await send('DELETE')
    await sleep(10)
  })
  const job = await node.submit('imports', 1)
  await job.result()
  const line = expect.stringMatching(HERE)
  expect(requestsIn(await spansOf(job.id))).toMatchObject([
    { summary: 'PUT', repeats: { count: 3 }, line, connection: { connect_ms: expect.any(Number) } },
    { summary: 'GET', repeats: { count: 50 } },
    { summary: 'DELETE', repeats: { count: 3 }, line },
  ])
  for (const query of ['', '?whole=true']) {
    const forReader = JSON.stringify(await ask(`/timelines/${job.id}${query}`, READ_TOKEN))
    expect(forReader).toContain('DELETE')
    expect(forReader).not.toMatch(HERE)
  }
})
