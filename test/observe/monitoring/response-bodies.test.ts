import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { get, type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from 'node:http'
import { createSecureServer as createHttp2Server } from 'node:http2'
import { createServer as createSecureServer } from 'node:https'
import { type AddressInfo, connect as dial } from 'node:net'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import type { WorkRow } from '../../../src/core/wire/index.ts'
import { DependencyMeters } from '../../../src/observe/recording/dependency-meters.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { collectRows, observedTable } from '../../support/observed-table.ts'

type Body = AsyncIterable<unknown>

/** `fetch` cancels a body that is not being read once its response has been garbage collected. */
const responses = new WeakMap<Body, Response>()

const CLIENTS = {
  async fetch(url, signal) {
    const response = await fetch(url, { signal })
    responses.set(response.body as Body, response)
    return response.body as Body
  },
  async http(url, signal) {
    const request = get(url, { signal }).on('error', () => {})
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    return response.on('error', () => {})
  },
} satisfies Record<string, (url: string, signal: AbortSignal) => Promise<Body>>
const LARGE = Buffer.alloc(20_000_000)

async function readAll(body: Body): Promise<void> {
  for await (const _ of body);
}

/** Lets the sockets deliver what has been written. */
async function delivered(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate)
}

/** Runs a server that `fetch` trusts, and with which it speaks HTTP/2. */
async function serveHttp2() {
  const { certPem: cert, keyPem: key } = mintCertificate({ name: 'localhost' })
  const trusted = getCACertificates()
  setDefaultCACertificates([cert])
  const server = createHttp2Server({ cert, key, maxSessionMemory: 100 })
  server.on('session', (session) => onEnd.push(() => session.destroy()))
  const onEnd = [() => setDefaultCACertificates(trusted), () => void server.close()]
  onTestFinished(() => {
    for (const end of onEnd) end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, url: `https://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

describe.each([
  ['fetch', CLIENTS.fetch, () => serve(() => {})],
  ['fetch over HTTP/2', CLIENTS.fetch, serveHttp2],
  ['http', CLIENTS.http, () => serve(() => {})],
])('a request with %s', (_name, send, startServer) => {
  /** Sends a request that a virtual clock times, and lets the test answer it. */
  async function begin() {
    const env = createVirtualEnv({ seed: 1 })
    const table = observedTable(env)
    const meters = new DependencyMeters(env, table, undefined)
    meters.watchProcess()
    onTestFinished(() => meters.close())
    const open: WorkRow[] = []
    table.onInterval(({ rows }) => open.push(...rows.filter(({ cell }) => cell.level)))
    const rows = collectRows({ debugWork: () => table })
    const { server, url } = await startServer()
    const stop = new AbortController()
    const sent = send(url, stop.signal)
    sent.catch(() => {})
    const response: ServerResponse = (await once(server, 'request'))[1]
    await env.advance(50)
    return {
      ...{ env, meters, open, response, sent, stop, table },
      async answer(first: string | Buffer, headers: OutgoingHttpHeaders = {}) {
        response.writeHead(200, headers).write(first)
        const body = await sent
        await delivered()
        return body
      },
      outcomes: () =>
        rows('dependency').map(({ count, failures, losses, total, ...labels }) => ({
          ...{ count, failures, losses, ms: total?.sum_ms },
          operation: (labels as { operation?: string }).operation,
        })),
    }
  }

  it('leaves no timer behind if its node stops before the body has ended', async () => {
    const { answer, env, meters, table } = await begin()
    await answer('a', { 'content-length': 10 })
    meters.close()
    table.close()
    expect(env.pendingTimers).toBe(0)
  })

  it('lasts to the end of its body, and keeps the time to the first byte', async () => {
    const { answer, env, outcomes, response } = await begin()
    const read = readAll(await answer('a'))
    await delivered()
    await env.advance(3_000)
    response.end('b')
    await read
    await delivered()
    expect(outcomes()).toEqual([
      { count: 1, ms: 50, operation: 'first_byte' },
      { count: 1, ms: 3_050 },
    ])
  })

  it('is open while its host stalls in the middle of the body', async () => {
    const { answer, env, open } = await begin()
    readAll(await answer('a', { 'content-length': 2 })).catch(() => {})
    await delivered()
    await env.advance(20_000)
    expect(open.at(-1)).toMatchObject({ kind: 'dependency', cell: { level: 1 } })
  })

  it('fails if its body breaks off', async () => {
    const { answer, outcomes, response } = await begin()
    const body = await answer('a')
    response.destroy(new Error('broken'))
    await expect(readAll(body)).rejects.toThrow()
    await delivered()
    expect(outcomes()).toEqual([{ count: 1, failures: 1, ms: 50 }])
  })

  it.each([
    ['small', 'a'],
    ['large', LARGE],
  ])(
    'is quick if a %s body is never read, even if its timeout then passes',
    async (_size, data) => {
      const { answer, env, open, outcomes, response, stop } = await begin()
      const body = await answer(data, { 'content-length': data.length })
      response.end()
      await delivered()
      await env.advance(60_000)
      stop.abort(new DOMException('too late', 'TimeoutError'))
      await delivered()
      expect([open, outcomes(), typeof body]).toEqual([[], [{ count: 1, ms: 50 }], 'object'])
    },
  )

  it('is quick if its body is read slowly, and still fails if that breaks off', async () => {
    const { answer, env, open, outcomes, response } = await begin()
    const body = await answer(LARGE)
    let chunks = 0
    const read = async () => {
      for await (const _ of body) {
        if (++chunks === 20) response.destroy(new Error('broken'))
        if (chunks >= 20) continue
        await delivered()
        await env.advance(1_000)
      }
    }
    await expect(read()).rejects.toThrow()
    await delivered()
    expect([open, outcomes()]).toEqual([[], [{ count: 1, failures: 1, ms: 50 }]])
  })

  it('is quick and no loss if the application cancels its body', async () => {
    const { answer, env, outcomes } = await begin()
    for await (const _ of await answer('a')) {
      await env.advance(3_000)
      break
    }
    await delivered()
    expect(outcomes()).toEqual([{ count: 1, ms: 50 }])
  })

  it.each(['text/event-stream', 'application/json'])(
    'is neither slow nor open if it is an endless stream of %s',
    async (type) => {
      const { answer, env, open, outcomes } = await begin()
      readAll(await answer('a', { 'content-type': type })).catch(() => {})
      await delivered()
      await env.advance(700_000)
      expect([open, outcomes()]).toEqual([[], [{ count: 1, ms: 50 }]])
    },
  )

  it.each([undefined, 'Stop', { by: 'ada' }, Object.assign(new Error('gone'), { code: 'EPIPE' })])(
    'is abandoned if it is aborted with the reason %o',
    async (reason) => {
      const { outcomes, stop } = await begin()
      stop.abort(reason)
      await delivered()
      expect(outcomes()).toEqual([{ count: 1, losses: { abandoned: 1 }, ms: 50 }])
    },
  )

  it.each(['headers', 'body'])('fails if a timeout ends the wait for its %s', async (part) => {
    const { answer, outcomes, stop } = await begin()
    if (part === 'body') readAll(await answer('a')).catch(() => {})
    stop.abort(new DOMException('too late', 'TimeoutError'))
    await delivered()
    expect(outcomes()).toEqual([{ count: 1, failures: 1, ms: 50 }])
  })
})

describe('a provider that does not answer', () => {
  async function start() {
    const { node } = await startMonitored({ enableDefaultQueue: true, detectRoutes: false })
    onTestFinished(() => node.stop())
    return { ...(await serve(() => {})), node, rows: collectRows(node) }
  }

  it.each([
    ['does not fail if a user stops the run', undefined, { losses: { abandoned: 1 } }],
    ['fails if the step times out', 500, { failures: 1 }],
  ])('%s', async (_title, timeoutMs, expected) => {
    const { node, rows, server, url } = await start()
    const options = { retries: 0, ...(timeoutMs && { timeoutMs }) }
    await node.workflow(
      'answer',
      (run) =>
        run.step('model', async ({ signal }) => (await fetch(url, { signal })).text(), options),
      { onError() {} },
    ).ready
    const asked = once(server, 'request')
    const run = await node.workflows.start('answer', null)
    await asked
    if (timeoutMs === undefined) await run.cancel('Stop')
    await run.result().catch(String)
    const outcomes = () => rows('dependency').map(({ failures, losses }) => ({ failures, losses }))
    await vi.waitFor(() => expect(outcomes()).toEqual([expected]))
  })

  it('gets no listener, because an agent may leave a timeout to whoever listens', async () => {
    const listenersOf = (url: string) => {
      const request = get(url, { agent: false }).on('error', () => {})
      const counts = request.eventNames().map((name) => [name, request.listenerCount(name)])
      request.destroy()
      return counts
    }
    const unobserved = listenersOf((await serve(() => {})).url)
    expect(listenersOf((await start()).url)).toEqual(unobserved)
  })

  it('fails if the application ends a request of node:http at its timeout', async () => {
    const { rows, url } = await start()
    const request = get(url, { timeout: 20 }).on('timeout', () => request.destroy())
    await once(request, 'error')
    expect(rows('dependency')).toMatchObject([{ failures: 1 }])
  })
})

describe('a request through a proxy', () => {
  const sources = fileURLToPath(new URL('../../../src/', import.meta.url))
  const SENDERS = {
    fetch: '(url) => fetch(url).then((answer) => answer.text())',
    http: `(url) => new Promise((resolve) =>
      require(new URL(url).protocol.slice(0, -1)).get(url, (answer) => answer.on('end', resolve).resume()))`,
  }

  /**
   * Returns what a process records, which sends one request of its application and one of MPREG.
   */
  async function recorded(send: string, url: string, variables: NodeJS.ProcessEnv) {
    const program = `
      const { watchOutgoingRequests } = require('${sources}observe/recording/outgoing-requests.ts')
      const { asOwnRequest } = require('${sources}core/base/index.ts')
      const env = { clock: { monotonic: () => 0 }, timers: { after: () => () => {} } }
      const begin = (host) => (console.log('began', host), () => console.log('ended', host))
      watchOutgoingRequests({ env, begin })
      const send = ${send}
      send('${url}/orders').then(() => asOwnRequest('${url}/own', () => send('${url}/own?a=1')))`
    const { NODE_COMPILE_CACHE } = process.env
    const env = { NODE_COMPILE_CACHE, NODE_USE_ENV_PROXY: '1', ...variables }
    return (await promisify(execFile)(process.execPath, ['-e', program], { env })).stdout
  }

  it.each(Object.entries(SENDERS))(
    'counts once for its host if %s has it forwarded',
    async (_name, send) => {
      const api = await serve(() => {})
      const asked: unknown[] = []
      const proxy = await serve(({ url }, response) => {
        asked.push(url)
        response.setHeader('connection', 'close').end()
      })
      const lines = await recorded(send, api.url, { HTTP_PROXY: proxy.url })
      expect(asked).toEqual([`${api.url}/orders`, `${api.url}/own?a=1`])
      expect(lines).toBe(`began ${api.host}\nended ${api.host}\n`)
    },
    60_000,
  )

  it.each(Object.entries(SENDERS))(
    'counts once for its host if %s opens a tunnel',
    async (_name, send) => {
      using directory = new CertificateDirectory()
      const certificate = mintCertificate({ name: 'localhost' })
      const { certFile } = directory.add('api', certificate)
      const api = createSecureServer(
        { cert: certificate.certPem, key: certificate.keyPem },
        (_request, response) => response.setHeader('connection', 'close').end(),
      )
      await once(api.listen(0, '127.0.0.1'), 'listening')
      onTestFinished(() => void api.close())
      const { port } = api.address() as AddressInfo
      const proxy = await serve(() => {})
      let tunnels = 0
      proxy.server.on('connect', (_request, socket) => {
        tunnels++
        const target = dial(port, '127.0.0.1')
        for (const one of [socket, target]) one.on('error', () => {})
        socket.write('HTTP/1.1 200 OK\r\n\r\n', () => socket.pipe(target).pipe(socket))
      })
      const host = `localhost:${port}`
      const variables = { HTTPS_PROXY: proxy.url, NODE_EXTRA_CA_CERTS: certFile }
      const lines = await recorded(send, `https://${host}`, variables)
      expect([tunnels, lines]).toEqual([2, `began ${host}\nended ${host}\n`])
    },
    60_000,
  )
})
