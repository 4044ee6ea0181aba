/** The routes of `createHandler` behind a real web server, and the client that uses them. */
import { createServer } from 'node:http'
import { getRequestListener } from '@hono/node-server'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { usersSystem } from '../../../src/cluster/users/system.ts'
import { currentScope } from '../../../src/core/base/index.ts'
import { dialOverHttp } from '../../../src/core/client/http-connection.ts'
import {
  type Call,
  type ClientOptions,
  connectWith,
  createHandler,
  type HandlerOptions,
  type SettingsInput,
} from '../../../src/index.ts'
import { authenticate, tokenOf, until } from '../../cluster/users/users-world.ts'
import { collect } from '../../support/collect.ts'
import { createQuietNode, listen, OWN_GLOBALS, post, startNode } from './web-world.ts'

const ADA = { id: 'ada', call: ['app.*'], submit: ['workflow.import'] }
const BEARER = { Authorization: `Bearer ${tokenOf(ADA)}` }
const HEARTBEAT = { role: 'rpc', u: 'heartbeat-1', cmds: [{ name: 'a', fun: 'echo' }] }

const serve = (handler: (request: Request) => Promise<Response>) =>
  listen(createServer(getRequestListener(handler, OWN_GLOBALS)))

async function start(options: HandlerOptions = {}, settings: SettingsInput = {}) {
  const node = await startNode(settings)
  node.register('app.me', ({ caller }: Call) => caller.user?.id, { withCall: true })
  node.workflow('import', async (run) => {
    run.reportProgress({ done: 1 })
    await run.step('first', ({ output }) => output.write('one'))
    await run.waitFor('go')
    await run.step('second', ({ output }) => output.write('two'))
    return 'imported'
  })
  const handler = createHandler(node, { authenticate, ...options })
  const server = createServer(getRequestListener(handler, OWN_GLOBALS))
  const url = `http://${await listen(server)}/mpreg`
  async function logIn(token: ClientOptions['authToken'] = tokenOf(ADA), more = {}) {
    const client = await connectWith(dialOverHttp(token), { url, ...more })
    onTestFinished(() => client.close())
    return client
  }
  const run = await node.workflows.start('import', null, { user: 'ada' })
  await until(async () => (await run.status()).state === 'suspended')
  const get = (route: string, headers: object = BEARER) =>
    fetch(`${url}/${route}/workflow.import/${run.id}`, { headers: { ...headers } })
  const connections = () => node.system(usersSystem)?.snapshot().connections ?? 0
  return { connections, get, handler, logIn, node, run, server, url }
}

describe('a client over HTTP', () => {
  it('calls, follows a run with its progress and output, and cancels', async () => {
    const { logIn, run } = await start()
    const client = await logIn()
    expect(await client.call('app.me')).toBe('ada')
    const followed = client.workflows.get('import', run.id)
    const [result, events] = [followed.result(), collect(followed.output())]
    expect(await followed.status()).toMatchObject({ state: 'suspended', progress: { done: 1 } })
    await run.signal('go', null)
    expect(await result).toBe('imported')
    expect(await events).toMatchObject([{ value: 'one' }, { value: 'two' }, { state: 'completed' }])
    const other = await client.workflows.start('import', null)
    expect(await other.cancel()).toBe(true)
  })

  it('is redirected to a trailing slash only once', async () => {
    const { handler, logIn } = await start()
    let redirects = 0
    const host = await serve(async (request) => {
      if (request.url.endsWith('/')) return handler(Object.assign(request, { nextUrl: {} }))
      redirects += 1
      return new Response(null, { status: 308, headers: { location: `${request.url}/` } })
    })
    const client = await logIn(undefined, { url: `http://${host}/mpreg` })
    expect([await client.call('app.me'), await client.call('app.me')]).toEqual(['ada', 'ada'])
    expect(redirects).toBe(1)
  })

  it('says at once that a subscription needs a WebSocket, and stays usable', async () => {
    const client = await (await start()).logIn()
    await expect(client.subscribe('news', () => {})).rejects.toThrow('need a WebSocket')
    await expect(client.publish('news', 1)).rejects.toThrow('need a WebSocket')
    await expect(collect(client.stream('app.me'))).rejects.toThrow('need a WebSocket')
    expect(await client.call('app.me')).toBe('ada')
  })

  it('fetches a new token when the last has expired, and loses no call', async () => {
    const { logIn } = await start()
    let token = tokenOf(ADA)
    const client = await logIn(({ needsNew }) => (needsNew ? tokenOf(ADA) : token))
    token = tokenOf({ ...ADA, expiresAt: 1 })
    expect(await client.call('app.me')).toBe('ada')
    expect(client.stats().reconnects).toBe(0)
  })

  it('is refused with the reason, and names a wrong path', async () => {
    const { logIn, url } = await start()
    await expect(logIn('nonsense')).rejects.toMatchObject({
      name: 'AccessDeniedError',
      status: 401,
    })
    await expect(logIn(undefined, { url: `${url}/live` })).rejects.toThrow('set its option path')
  })

  it('goes on following after its connections were cut', async () => {
    const { connections, logIn, run, server } = await start()
    const result = (await logIn()).workflows.get('import', run.id).result()
    await until(() => connections() > 0)
    server.closeAllConnections()
    await until(() => connections() === 0)
    await run.signal('go', null)
    expect(await result).toBe('imported')
  })

  it('follows thirty runs and their output with one open request', async () => {
    const { connections, handler, logIn, node } = await start()
    let sizes: number[] = []
    const host = await serve(async (request) => {
      const { polls = [] } = (await request.clone().json()) as { polls?: unknown[] }
      sizes = [polls.length, ...sizes]
      return handler(request)
    })
    const client = await logIn(undefined, { url: `http://${host}/mpreg` })
    const runs = await Promise.all(
      Array.from({ length: 30 }, () => client.workflows.start('import', null)),
    )
    const outputs = runs.map((run) => collect(run.output()))
    const results = runs.map((run) => run.result())
    await until(() => sizes[0] === 31 && connections() === 1)
    for (const { id } of runs) await node.workflows.get('import', id).signal('go', null)
    expect((await Promise.all(outputs)).flat()).toHaveLength(90)
    expect(await Promise.all(results)).toEqual(runs.map(() => 'imported'))
  })

  it.for([200, 403, 413, 429, 500, 502, 504])(
    'loses only the call that a proxy answers with its own page and the status %i',
    async (status) => {
      const { handler, logIn, node } = await start()
      const saved = Promise.withResolvers<string>()
      node.register('app.save', () => saved.promise)
      const host = await serve(async (request) =>
        (await request.clone().text()).includes('app.me')
          ? new Response('<h1>No</h1>', { status })
          : handler(request),
      )
      const client = await logIn(undefined, { url: `http://${host}/mpreg` })
      const saving = client.call('app.save')
      await expect(client.call('app.me')).rejects.toMatchObject(
        status === 413 ? { rpcCode: 413 } : { code: 'connection_lost', mayHaveRun: true },
      )
      saved.resolve('saved')
      expect([await saving, client.state, client.stats().reconnects]).toEqual([
        'saved',
        'connected',
        0,
      ])
    },
  )

  it('is disconnected when the server is down, and says what to check', async () => {
    const { logIn, server } = await start()
    const client = await logIn()
    server.close().closeAllConnections()
    await expect(client.call('app.me')).rejects.toThrow('Check that the server is running')
    await until(() => client.state === 'disconnected')
  })

  it('gets a typed error for a call that is too large, and stays connected', async () => {
    const client = await (await start({}, { clientMessageBytesMax: 70_000 })).logIn()
    await expect(client.call('app.me', 'x'.repeat(80_000))).rejects.toMatchObject({ rpcCode: 413 })
    expect(client.state).toBe('connected')
  })
})

describe('the routes', () => {
  it('name the part of a request that is too long', async () => {
    const client = await (await start()).logIn()
    await expect(client.call('f'.repeat(4_000))).rejects.toThrow(
      'the name of the function must be at most 1024 characters',
    )
  })

  it('name the allowed methods when they refuse one', async () => {
    const { headers, status } = await fetch(`${(await start()).url}/rpc`)
    expect([status, headers.get('allow')]).toEqual([405, 'POST, OPTIONS'])
  })

  it.for(['/mpreg', '/shop/mpreg'])(
    'follow basePath and trailingSlash of Next.js at %s',
    async (path) => {
      const { handler, run } = await start({ path })
      async function statusAt(
        start: string,
        end = '',
        marks: object = { nextUrl: { basePath: '/shop' } },
      ) {
        const url = `http://127.0.0.1${start}/status/workflow.import/${run.id}${end}`
        return (await handler(Object.assign(new Request(url, { headers: BEARER }), marks))).status
      }
      for (const start of ['/mpreg', '/shop/mpreg'])
        expect([await statusAt(start), await statusAt(start, '/')]).toEqual([200, 200])
      expect(await statusAt('/mpreg/mpreg')).toBe(404)
      expect(await statusAt('/shop/public/mpreg')).toBe(404)
      expect(await statusAt('/other/mpreg', '', {})).toBe(404)
    },
  )

  it('give the status as JSON, and the output as events from any offset', async () => {
    const { get, run } = await start()
    const open = { state: 'suspended', progress: { done: 1 }, result: null, error: null }
    expect(await (await get('status')).json()).toMatchObject(open)
    const live = (await get('output')).text()
    await run.signal('go', null)
    const ids = [...(await live).matchAll(/^id: (\d+)/gm)].map(([, id]) => id)
    expect(await live).toMatch(/data: "one".*data: "two".*event: end/s)
    expect(
      await (await get('output', { ...BEARER, 'Last-Event-ID': ids[0] })).text(),
    ).not.toContain('one')
    expect((await get('output', { ...BEARER, 'Last-Event-ID': ids.at(-1) })).status).toBe(204)
    expect(await (await get('status')).json()).toMatchObject({ result: 'imported' })
  })

  it('end a stream and a poll when their user is disconnected', async () => {
    const { connections, get, node, run, url } = await start()
    const kwargs = { queue_name: run.queue, job_ids: [run.id], wait_seconds: 20 }
    const frame = { role: 'rpc', u: '1', cmds: [{ name: 'a', fun: 'queue_job_status', kwargs }] }
    const [stream, poll] = [await get('output'), post(`${url}/rpc`, frame, BEARER)]
    await until(() => connections() === 2)
    node.users.disconnect('ada')
    expect(await stream.text()).not.toContain('event: end')
    expect(await (await poll).json()).toMatchObject({ r: null, u: '1' })
    expect(connections()).toBe(0)
  })

  it('end a stream when the signal of its request aborts, and when its reader leaves', async () => {
    const { connections, handler, run, url } = await start()
    const stop = new AbortController()
    const open = (signal?: AbortSignal) =>
      new Request(`${url}/output/workflow.import/${run.id}`, {
        headers: BEARER,
        signal: signal ?? null,
      })
    const requests = [open(stop.signal), open()]
    const [aborted, left] = await Promise.all(requests.map(handler))
    expect(connections()).toBe(2)
    stop.abort()
    await aborted?.text()
    await left?.body?.cancel()
    expect([connections(), requests[0]?.signal.aborted]).toEqual([0, true])
  })

  it('refuse a call whose body arrives after its login was revoked', async () => {
    const isChecked = Promise.withResolvers<void>()
    const { handler, node } = await start({
      authenticate: (login) => {
        isChecked.resolve()
        return authenticate(login)
      },
    })
    const { readable: body, writable } = new TransformStream()
    const headers = { ...BEARER, 'Content-Type': 'application/json' }
    const init = { method: 'POST', headers, body, duplex: 'half' } as const
    const answer = handler(new Request('http://app.test/mpreg/rpc', init))
    await isChecked.promise
    await until(() => body.locked)
    node.users.disconnect('ada')
    const frame = { role: 'rpc', u: '1', cmds: [{ name: 'a', fun: 'app.me' }] }
    await new Blob([JSON.stringify(frame)]).stream().pipeTo(writable)
    expect((await answer).status).toBe(401)
  })

  it('end their streams and polls when the application begins to stop, but serve calls', async () => {
    const { get, logIn, node } = await start()
    const [stream, client] = [await get('output'), await logIn()]
    ;(node as never as { endPolls(): void }).endPolls()
    await stream.text()
    expect((await get('output')).status).toBe(503)
    expect(await client.call('app.me')).toBe('ada')
  })

  it('ask canFollow once for many requests', async () => {
    const canFollow = vi.fn(() => true)
    const { get } = await start({ canFollow })
    const as = (data: number) => ({
      Authorization: `Bearer ${tokenOf({ ...ADA, id: 'bob', data })}`,
    })
    const stream = await get('output', as(1))
    for (const team of [1, 1, 2]) expect((await get('status', as(team))).status).toBe(200)
    expect(canFollow).toHaveBeenCalledTimes(2)
    await stream.body?.cancel()
  })

  it('take cookies only from the own origin and from listed ones', async () => {
    const { url } = await start({}, { allowedOrigins: ['https://app.example.org'] })
    const from = (Origin: string) =>
      post(`${url}/rpc`, HEARTBEAT, { Origin, Cookie: `session=${tokenOf(ADA)}` })
    expect((await from(new URL(url).origin)).status).toBe(200)
    const [listed, foreign] = [
      await from('https://app.example.org'),
      await from('https://other.example'),
    ]
    expect([listed.status, listed.headers.get('access-control-allow-credentials')]).toEqual([
      200,
      'true',
    ])
    expect([foreign.status, foreign.headers.get('access-control-allow-origin')]).toEqual([
      403,
      null,
    ])
  })

  it.each([
    ['{', 400],
    ['[]', 400],
    [{ role: 'rpc' }, 400],
    [{ role: 'pubsub-publish' }, 400],
    [{ role: 'polls', wait_ms: 0, polls: [] }, 400],
    [{ role: 'polls', wait_ms: 0, polls: [HEARTBEAT] }, 400],
    [{ role: 'polls', wait_ms: 0, polls: [null] }, 400],
    [{ role: 'polls' }, 400],
  ])('answer the body %j with %i', async (body, status) => {
    expect((await post(`${(await start()).url}/rpc`, body, BEARER)).status).toBe(status)
  })

  it('answer 503 until the node runs, and after it has stopped', async () => {
    const node = await createQuietNode()
    const handler = createHandler(node, { authenticate })
    const headers = { ...BEARER, 'Content-Type': 'application/json' }
    const ask = async () =>
      (
        await handler(
          new Request('http://app.test/mpreg/rpc', {
            method: 'POST',
            headers,
            body: JSON.stringify(HEARTBEAT),
          }),
        )
      ).status
    expect([await ask(), await node.start().then(ask), await node.stop().then(ask)]).toEqual([
      503, 200, 503,
    ])
  })

  it('are not measured as routes of the application', async () => {
    const { handler, run } = await start({}, { monitoringEnabled: true, monitoringPort: 0 })
    const callers: unknown[] = []
    const host = await serve(async (request) => {
      callers.push(currentScope()?.site?.label)
      return handler(request).finally(() => callers.push(currentScope()?.site?.label))
    })
    await fetch(`http://${host}/mpreg/status/workflow.import/${run.id}`, { headers: BEARER })
    expect(callers).toEqual([expect.stringMatching(/^route@[\w.-]+:/), undefined])
  })

  it('cannot be created without a check of logins, or with a hook that they never ask', async () => {
    const node = await createQuietNode()
    expect(() => createHandler(node)).toThrow("needs 'authenticate' or 'jwt'")
    expect(() => createHandler(node, { authenticate, canSubscribe: () => true } as never)).toThrow(
      'canSubscribe',
    )
    expect(() => createHandler(Promise.resolve(node) as never)).toThrow('await')
  })
})
