import 'reflect-metadata'
import { Console } from 'node:console'
import { randomBytes } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { IncomingMessage, type Server, ServerResponse } from 'node:http'
import { createRequire } from 'node:module'
import { connect as dial, Socket } from 'node:net'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { createAdaptorServer } from '@hono/node-server'
import { Controller, Get, Module, NotFoundException } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExceptionsHandler } from '@nestjs/core/exceptions/exceptions-handler.js'
import express from 'express'
import { fastify } from 'fastify'
import { Hono } from 'hono'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import type { WorkRow } from '../../../src/core/wire/index.ts'
import { connect, type SettingsInput, setAttribute } from '../../../src/index.ts'
import { RouteMeters } from '../../../src/observe/recording/routes/route-meters.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { collectRows, observedTable } from '../../support/observed-table.ts'
import { reachableBytes } from '../../support/reachable-bytes.ts'

async function start(settings: SettingsInput = {}) {
  const monitored = await startMonitored({ release: 'r1', service: 'shop', ...settings })
  const { node } = monitored
  onTestFinished(() => node.stop())
  const rows = collectRows(node)
  const counts = () => {
    const sums: Record<string, number> = {}
    for (const { count, losses, name } of rows('route'))
      sums[name] = (sums[name] ?? 0) + count + (losses?.refused ?? 0)
    return sums
  }
  return { ...monitored, rows, counts }
}

/** Records real requests by a virtual clock. */
function startVirtual() {
  const env = createVirtualEnv({ seed: 1 })
  const table = observedTable(env)
  const meters = new RouteMeters(env, table, { callGraph: true, release: undefined })
  meters.watchProcess()
  onTestFinished(() => meters.close())
  const open: WorkRow[] = []
  table.onInterval(({ rows }) => {
    open.splice(0, open.length, ...rows.filter(({ labels }) => labels.operation === 'open'))
  })
  return { env, open, rows: collectRows({ debugWork: () => table }) }
}

async function ask(url: string, ...paths: string[]): Promise<number[]> {
  const statuses: number[] = []
  for (const path of paths) {
    const response = await fetch(url + path)
    await response.arrayBuffer()
    statuses.push(response.status)
  }
  return statuses
}

/** A word of a path becomes part of a name with its third request. */
const thrice = (...paths: string[]) => [...paths, ...paths, ...paths]
const word = (n: number) => n.toString(26).replace(/\d/g, (digit) => 'qrstuvwxyz'[+digit] ?? '')

interface Application {
  /** Runs in middleware, before the route. */
  logIn(): Promise<unknown>
  load(id: unknown): Promise<string>
}

/** Each serves `/shops/:shop/orders/:order` through its way of mounting. */
const FRAMEWORKS: Record<string, (app: Application) => Promise<Server>> = {
  async Express({ load, logIn }) {
    const orders = express.Router()
    orders.get('/:order', async ({ params }, response) => response.send(await load(params.order)))
    const shop = express().use('/orders', orders)
    const app = express().set('env', 'test')
    app.use((_request, _response, next) => void logIn().then(() => next()))
    return (await serve(app.use('/shops/:shop', shop))).server
  },
  async Fastify({ load, logIn }) {
    const app = fastify().addHook('onRequest', async () => void (await logIn()))
    app.register(
      async (shop) =>
        shop.get<{ Params: { order: string } }>('/orders/:order', ({ params }) =>
          load(params.order),
        ),
      { prefix: '/shops/:shop' },
    )
    await app.ready()
    return app.server
  },
  async Hono({ load, logIn }) {
    const shop = new Hono().get('/orders/:order', async (c) =>
      c.text(await load(c.req.param('order'))),
    )
    const app = new Hono().use((_context, next) => logIn().then(next)).route('/shops/:shop', shop)
    app.onError((_error, c) => c.text('sorry', 500))
    return createAdaptorServer({ fetch: app.fetch, overrideGlobalObjects: false }) as Server
  },
}

describe.each(Object.entries(FRAMEWORKS))('a route of %s', (_name, create) => {
  const NAME = 'GET /shops/:shop/orders/:order'

  async function startShop() {
    const started = await start()
    const { node } = started
    node.register('price', () => 7)
    const { url } = await serve(
      await create({
        logIn: () => node.measure('sessions', () => 1),
        async load(id) {
          await node.measure('db', () => new Promise((resolve) => setTimeout(resolve, 15)))
          if (id === 'broken') throw new RangeError('no such column')
          return String(await node.call('price'))
        },
      }),
    )
    return { ...started, url }
  }

  it('is named by its pattern, and a request without a route has no name', async () => {
    const { counts, rows, url } = await startShop()
    const paths = [
      '/shops/secret/orders/first?key=secret',
      '/shops/b/orders/2',
      '/.env',
      '/shops/x',
    ]
    expect(await ask(url, ...paths)).toEqual([200, 200, 404, 404])
    expect(counts()).toEqual({ [NAME]: 2 })
    expect(JSON.stringify([rows('route'), rows('dependency')])).not.toMatch(/secret|env/)
  })

  it('is the caller of its work, also of that in middleware once the route is known', async () => {
    const { rows, url } = await startShop()
    await ask(url, '/shops/a/orders/1', '/shops/b/orders/2', '/shops/c/orders/3')
    const linked = [...rows('dependency'), ...rows('call')]
      .filter(({ caller }) => caller === `route@shop:${NAME}`)
      .map(({ count, name }) => [name, count])
    expect(Object.fromEntries(linked)).toEqual({
      sessions: expect.toBeOneOf([2, 3]),
      db: 3,
      price: 3,
    })
    const [{ own, release, total } = {}] = rows('route')
    expect(release).toBe('r1')
    expect((total?.sum_ms ?? 0) - (own?.sum_ms ?? Number.NaN)).toBeGreaterThan(40)
  })

  it('fails with the error that it throws, and keeps the trace', async () => {
    const { node, rows, url } = await startShop()
    expect(await ask(url, '/shops/a/orders/broken')).toEqual([500])
    const [row] = rows('route')
    expect(row).toMatchObject({ name: NAME, count: 1, failures: 1 })
    const [span] = (node.debugWork() as WorkTable).examples.find([row?.failed_id ?? ''])
    expect(span).toMatchObject({ name: NAME, error: 'HTTP 500: RangeError: no such column' })
    expect(span?.steps.map(({ name }) => name)).toEqual(['sessions', 'db'])
  })
})

const errorsOf = (rows: readonly Pick<WorkRow['cell'], 'errors'>[]) =>
  rows.flatMap(({ errors = {} }) => Object.values(errors).map(({ example }) => example))

describe('a route of NestJS', () => {
  async function startUsers(one: () => unknown) {
    class Users {}
    const { prototype } = Users
    const method = { value: one }
    Object.defineProperty(prototype, 'one', method)
    Get(':name')(prototype, 'one', method)
    Controller('users')(Users)
    class App {}
    Module({ controllers: [Users] })(App)
    const started = await start()
    const app = await NestFactory.create(App, { logger: false })
    const { url } = await serve((await app.setGlobalPrefix('api').init()).getHttpServer() as Server)
    return { ...started, url }
  }

  it('is named by its pattern', async () => {
    const { counts, url } = await startUsers(() => 'ada')
    expect(await ask(url, '/api/users/ada', '/api/nothing', '/admin')).toEqual([200, 404, 404])
    expect(counts()).toEqual({ 'GET /api/users/:name': 1 })
  })

  it('fails with the error that it throws, until the node stops', async () => {
    const { next } = ExceptionsHandler.prototype
    const outcomes = [new NotFoundException(), 'ada', new RangeError('no such column')]
    const { node, rows, url } = await startUsers(async () => {
      const outcome = outcomes.shift()
      return outcome instanceof Error ? Promise.reject(outcome) : outcome
    })
    expect(await ask(url, ...thrice('/api/users/ada'))).toEqual([404, 200, 500])
    expect(errorsOf(rows('route'))).toEqual(['HTTP 404', 'HTTP 500: RangeError: no such column'])
    await node.stop()
    expect(ExceptionsHandler.prototype.next).toBe(next)
  })
})

it('learns the error from a router of Express that publishes nothing, as before 2.3', async () => {
  const modules = join(import.meta.dirname, '../../../node_modules')
  mkdirSync(join(modules, '.cache'), { recursive: true })
  const folder = mkdtempSync(join(modules, '.cache', 'routes-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const copy = join(folder, 'router')
  cpSync(join(modules, 'router'), copy, { recursive: true })
  renameSync(join(copy, 'lib/tracing.js'), join(copy, 'lib/silent.js'))
  for (const file of globSync(['index.js', 'lib/*.js'], { cwd: copy })) {
    const text = readFileSync(join(copy, file), 'utf8')
    const silent = text.replace("/tracing')", "/silent')").replace('express.router', 'silent')
    writeFileSync(join(copy, file), silent)
  }
  const router = createRequire(import.meta.url)(copy)()
  router.get('/:id', (_request: unknown, _response: unknown, next: (to: string) => void) =>
    next('route'),
  )
  router.get('/1', () => Promise.reject(new RangeError('no such column')))
  const { rows } = await start()
  const { url } = await serve((request, response) =>
    router(request, response, (error?: Error) => response.writeHead(error ? 500 : 503).end()),
  )
  expect(await ask(url, '/1', '/2')).toEqual([500, 503])
  expect(errorsOf(rows('route')).sort()).toEqual([
    'HTTP 500: RangeError: no such column',
    'HTTP 503',
  ])
})

describe('Express in a bundle, which is not among the loaded modules', () => {
  function bundledShop() {
    const { cache } = createRequire(import.meta.url)
    for (const [file, module] of Object.entries(cache).filter(([one]) => /layer\.js$/.test(one))) {
      delete cache[file]
      onTestFinished(() => void Object.assign(cache, { [file]: module }))
    }
    const orders = express
      .Router()
      .get(['/first', '/:order'], () => Promise.reject(new Error('no')))
    return express().set('env', 'test').use('/shops/:shop', orders)
  }
  const MEASURED = { name: 'GET /shops/:shop/:order', errors: expect.anything() }

  it("has patterns and errors from the first request, if it is the server's listener", async () => {
    const { rows } = await start()
    await ask((await serve(bundledShop())).url, '/shops/a/1')
    expect(rows('route')).toMatchObject([MEASURED])
    expect(errorsOf(rows('route'))).toEqual(['HTTP 500: Error: no'])
  })

  it('has them from the second request, if another function calls it', async () => {
    const { rows } = await start()
    const app = bundledShop()
    await ask((await serve((...args) => app(...args))).url, '/nothing', '/shops/a/1')
    expect(rows('route')).toMatchObject([MEASURED])
    expect(errorsOf(rows('route'))).toEqual(['HTTP 500: Error: no'])
  })
})

it("leaves Fastify's early status in place for another subscriber of its channel", async () => {
  const statuses: number[] = []
  const other = (event: unknown) => statuses.push(Object(event).reply.statusCode)
  const app = fastify().setErrorHandler((_error, _request, reply) => reply.redirect('/login'))
  app.get('/', () => Promise.reject(Object.assign(new Error('who?'), { statusCode: 401 })))
  await app.ready()
  const { url } = await serve(app.server)
  const status = async () => (await fetch(url, { redirect: 'manual' })).status
  await start()
  expect(await status()).toBe(302)
  subscribe('tracing:fastify.request.handler:error', other)
  onTestFinished(() => void unsubscribe('tracing:fastify.request.handler:error', other))
  expect([await status(), statuses]).toEqual([401, [401]])
})

describe('an error that is logged with console.error', () => {
  const log = new Console(new PassThrough().resume())

  it('explains the failure of its own request, and of no other', async () => {
    const { rows } = await start()
    const { promise: logged, resolve } = Promise.withResolvers<void>()
    const { url } = await serve(async ({ url }, response) => {
      await new Promise(setImmediate)
      if (url === '/1') await logged
      else log.error('Oops:', new RangeError(url === '/2' ? 'no such column' : 'handled'))
      if (url === '/2') resolve()
      response.writeHead(url === '/3' ? 200 : url === '/2' ? 500 : 503).end()
    })
    await Promise.all(['/1', '/2', '/3'].map((path) => ask(url, path)))
    expect(errorsOf(rows('route')).sort()).toEqual([
      'HTTP 500, after it logged RangeError: no such column',
      'HTTP 503',
    ])
  })

  it('does not replace the error that the framework reports', async () => {
    const { rows } = await start()
    const app = express().set('env', 'test')
    app.get('/', () => Promise.reject(new RangeError('no such column')))
    app.use((error: Error, _request: unknown, _response: unknown, next: (error: Error) => void) => {
      log.error(new Error('the error could not be reported'))
      next(error)
    })
    await ask((await serve(app)).url, '/')
    expect(errorsOf(rows('route'))).toEqual(['HTTP 500: RangeError: no such column'])
  })
})

it.each<[string, () => unknown, string]>([
  [
    'the password of a URL',
    () => new Request('https://ada:secret@api.example/secret'),
    'TypeError: Request cannot be constructed from a URL that includes credentials: https://api.example',
  ],
  [
    'the query of a path',
    () => new Request('/users?name=secret'),
    'TypeError: Failed to parse URL from /users',
  ],
  [
    'the path and the query of a URL',
    () => Promise.reject(new Error('request to https://api.example:8/secret?a=secret failed')),
    'Error: request to https://api.example:8 failed',
  ],
  [
    'an address in a query',
    () => Promise.reject(new Error('GET https://api.example/?to=ada@secret.org failed')),
    'Error: GET https:// failed',
  ],
  [
    'a header',
    () => new Headers({ authorization: 'Bearer\nsecret' }),
    'TypeError: Headers.append: … is an invalid header value.',
  ],
  ['a body', () => JSON.parse('{"a": secret}'), 'SyntaxError: … is not valid JSON'],
  [
    'an argument',
    () => Buffer.alloc('secret' as never),
    'TypeError: The "size" argument must be of type number.',
  ],
  [
    'a thrown object',
    () => Promise.reject({ code: 'DECLINED', headers: { cookie: 'secret' } }),
    'Error DECLINED',
  ],
])("stores a route's error without %s", async (_name, fail, text) => {
  const { node, rows } = await start()
  await ask((await serve(express().set('env', 'test').get('/', fail))).url, '/')
  const { cases, examples } = node.debugWork() as WorkTable
  const spans = examples.find([rows('route')[0]?.failed_id ?? ''])
  expect(spans).toMatchObject([{ error: `HTTP 500: ${text}` }])
  const samples = cases.of({ kind: 'route', name: 'GET /' })
  expect(JSON.stringify([rows('route'), samples])).not.toContain('secret')
})

it('reads the pattern that Next.js leaves on a request, unless it is that of its 404 page', async () => {
  const { counts } = await start()
  const { url } = await serve((request, response) => {
    const isFound = request.url?.startsWith('/users/')
    const match = { definition: { pathname: isFound ? '/users/[name]' : '/_not-found' } }
    Object.assign(request, { [Symbol.for('NextInternalRequestMeta')]: { match } })
    response.writeHead(isFound ? 200 : 404).end()
  })
  await ask(url, '/users/ada', '/wp-admin')
  expect(counts()).toEqual({ 'GET /users/[name]': 1 })
})

describe('a router of Express 4, which does not keep the pattern of its mount', () => {
  async function startRouters(routeOf: (path: string) => object) {
    const { counts } = await start()
    const { url } = await serve((request, response) => {
      Object.assign(request, { route: routeOf(request.url ?? '') })
      response.end()
    })
    return { counts, url }
  }

  it('is not named by the values in its mount', async () => {
    const route = { path: '/profile' }
    const { counts, url } = await startRouters(() => route)
    await ask(url, ...thrice(...Array.from({ length: 20 }, (_, n) => `/users/a${word(n)}/profile`)))
    await ask(url, `/users/a${word(0)}/profile`)
    expect(counts()).toEqual({ '(other paths)': 4, 'GET /users/:id/profile': 57 })
  })

  it('keeps its name beside many other routers', async () => {
    const routes = new Map(Array.from({ length: 20 }, (_, n) => [`/api/${word(n)}`, { path: '/' }]))
    const { counts, url } = await startRouters((path) => routes.get(path) ?? {})
    await ask(url, ...thrice(...routes.keys()))
    expect(Object.keys(counts())).toEqual(
      expect.arrayContaining([...routes.keys()].map((path) => `GET ${path}`)),
    )
  })
})

describe("a route that throws a database's error", () => {
  const failure = (members: object, message = 'near secret') =>
    Object.assign(new Error(message), members)
  const ofPg = failure({ severity: 'ERROR', code: '22P02' })
  const ofKnex = 'Error: secret\n    at compile (/app/node_modules/knex/lib/raw.js:1:1)'

  it.each([
    ['pg', ofPg, 'Error 22P02'],
    ['MySQL', failure({ sqlState: '23000', code: 'ER_DUP_ENTRY' }), 'Error ER_DUP_ENTRY'],
    ['SQLite', failure({ code: 'SQLITE_ERROR' }), 'Error SQLITE_ERROR'],
    ['Drizzle', failure({ query: 'secret', params: [], cause: ofPg }), 'Error 22P02'],
    ['Prisma', failure({ name: 'PrismaClientValidationError' }), 'PrismaClientValidationError'],
    ['Knex itself', failure({ stack: ofKnex }), 'Error'],
    ['Knex without a connection', failure({}, 'select "secret" from "a" - Timeout'), 'Error'],
    ['a wrapper', new TypeError('secret', { cause: failure({ cause: ofPg }) }), 'TypeError 22P02'],
    ['several attempts', new AggregateError([ofPg], 'secret'), 'AggregateError 22P02'],
  ])('keeps only the name and the code for %s', async (_name, error, text) => {
    const { node, rows } = await start()
    const app = express().set('env', 'test')
    app.get('/early', () => Promise.reject(error))
    app.get('/late', (_request, response) => {
      response.write('a')
      throw error
    })
    await ask((await serve(app)).url, '/early', '/late').catch(() => {})
    await vi.waitFor(() => expect(rows('route').map(({ failures }) => failures)).toEqual([1, 1]))
    const { cases, examples } = node.debugWork() as WorkTable
    const spans = examples.find(rows('route').map(({ failed_id: id }) => id ?? ''))
    expect(spans).toMatchObject([{ error: `HTTP 500: ${text}` }])
    const samples = cases.of({ kind: 'route', name: 'GET /early' })
    expect(JSON.stringify([rows('route'), spans, samples])).not.toContain('secret')
  })
})

describe('a server without a framework', () => {
  it('keeps tokens, names and rare words out of the names of its routes', async () => {
    const { counts } = await start()
    const { url } = await serve((_request, response) => response.end())
    const tokens = Array.from({ length: 40 }, () => randomBytes(16).toString('base64url'))
    await ask(url, ...thrice(...['QkXzPw', 'john.smith', ...tokens].map((one) => `/reset/${one}`)))
    await ask(url, '/reset/ada', '/reset/ada')
    expect(counts()).toEqual({ '(other paths)': 4, 'GET /reset/:id': 124 })
  })

  it('has routes named by their paths without ids, but only by paths that it serves', async () => {
    const { counts } = await start()
    const { url } = await serve(({ url = '' }, response) => {
      response.statusCode = Number(/status=(\d+)/.exec(url)?.[1] ?? 200)
      response.end()
    })
    await ask(url, ...thrice('/orders/export', '/mail/ada@example.org', '/pay?status=503'))
    await ask(url, '/orders/17', '/orders/9b2f6c1e-7d3a-4c58-9e21-0a1b2c3d4e5f')
    await ask(url, '/orders/18?status=404', '/?a=b')
    await ask(url, ...thrice('/wp-admin?status=404', '/.git/config?status=401', '/cgi?status=400'))
    expect(counts()).toEqual({
      '(other paths)': 6,
      'GET /': 1,
      'GET /orders/:id': 3,
      'GET /orders/export': 1,
      'GET /mail/:id': 1,
      'GET /pay': 1,
    })
  })

  it('links the work that follows the body of a request', async () => {
    const { node, rows } = await start()
    const { server, url } = await serve((request, response) => {
      request.resume().on('end', () => node.measure('db', () => 1).then(() => response.end()))
    })
    for (let round = 0; round < 4; round++) {
      const { readable, writable } = new TransformStream()
      const writer = writable.getWriter()
      void writer.write(Buffer.from('a'))
      server.once('request', () => setImmediate(() => writer.close()))
      await fetch(`${url}/orders`, { method: 'POST', body: readable, duplex: 'half' })
    }
    const callers = rows('dependency').flatMap(({ caller }) => caller ?? [])
    expect(callers).toEqual(['route@shop:(other paths)', 'route@shop:POST /orders'])
  })

  it('takes at most 20 MB for 100,000 different paths', async () => {
    const { rows } = await start()
    const { host } = await serve((request, response) => {
      response.statusCode = request.url?.endsWith('a') ? 500 : 200
      response.end()
    })
    const bytes = () => reachableBytes() + process.memoryUsage().arrayBuffers
    const before = bytes()
    for (let first = 0; first < 100_000; first += 1_000) {
      const lines = Array.from({ length: 1_000 }, (_, index) => {
        const n = first + index
        const last = index === 999 ? 'Connection: close\r\n' : ''
        return `GET /${word(n % 41)}/${word(n % 13)}/${word(n)} HTTP/1.1\r\nHost: a\r\n${last}\r\n`
      })
      const socket = dial(Number(host.split(':')[1]), '127.0.0.1').resume()
      socket.write(lines.join(''))
      await once(socket, 'close')
    }
    expect(bytes() - before).toBeLessThan(20e6)
    expect(rows('route').reduce((sum, { count }) => sum + count, 0)).toBe(100_000)
    expect(rows('route').length).toBeLessThan(310)
  }, 120_000)
})

describe('a long request', () => {
  it('is open until its client leaves, and is then abandoned', async () => {
    const { env, open, rows } = startVirtual()
    const { server, url } = await serve(({ url }, response) => url === '/reports' && response.end())
    await ask(url, '/reports', '/reports')
    const stop = new AbortController()
    fetch(`${url}/reports/7`, { signal: stop.signal }).catch(() => {})
    const [, response] = await once(server, 'request')
    await env.advance(20_000)
    expect(open).toMatchObject([{ kind: 'route', name: 'GET /reports/:id', cell: { level: 1 } }])
    stop.abort()
    await once(response, 'close')
    await env.advance(10_000)
    expect(open).toEqual([])
    expect(rows('route').map(({ failures, losses, name }) => [name, losses, failures])).toEqual([
      ['(other paths)', undefined, undefined],
      ['GET /reports/:id', { abandoned: 1 }, undefined],
    ])
  })

  it('counts once for the words of its path, however long it is open', async () => {
    const { env, open } = startVirtual()
    const { server, url } = await serve(() => {})
    fetch(`${url}/ada`).catch(() => {})
    await once(server, 'request')
    await env.advance(120_000)
    expect(open).toMatchObject([{ name: '(other paths)' }])
  })

  it('is neither slow, open nor abandoned if it is a stream of events', async () => {
    const { env, open, rows } = startVirtual()
    const { server, url } = await serve((_request, response) => {
      response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
    })
    const arrived = once(server, 'request')
    const stream = await fetch(`${url}/events`)
    await env.advance(600_000)
    expect(open).toEqual([])
    await Promise.all([once((await arrived)[1], 'close'), stream.body?.cancel()])
    const [row] = rows('route')
    expect([row?.count, row?.total?.sum_ms, row?.losses]).toEqual([1, 0, undefined])
  })

  it('fails if its stream throws', async () => {
    const { rows } = await start()
    const app = express().set('env', 'test')
    app.get('/export', (_request, response) => {
      response.write('a')
      throw new Error('the cursor is closed')
    })
    await expect(ask((await serve(app)).url, '/export')).rejects.toThrow()
    await vi.waitFor(() => expect(rows('route')).toMatchObject([{ count: 1, failures: 1 }]))
  })
})

it("leaves out the node's monitoring, gateway and WebSockets", async () => {
  const { counts, get, node, rows } = await start({ anonymousAccess: 'web' })
  node.register('price', () => 7)
  const { server, url } = await serve((_request, response) => response.end())
  node.attach(server, { gateway: { functions: ['price'] } })
  await (await get('/health')).text()
  await ask(node.url.replace('ws', 'http'), '/')
  const headers = { 'content-type': 'application/json' }
  const answer = await fetch(`${url}/api/price`, { method: 'POST', body: '[]', headers })
  expect(await answer.text()).toContain('7')
  await (await connect(`${url.replace('http', 'ws')}/mpreg`)).close()
  await ask(url, '/')
  expect(counts()).toEqual({ 'GET /': 1 })
  expect(rows('call').map(({ caller }) => caller)).toEqual([undefined])
})

it('leaves the application all its listeners, and restores what it has wrapped', async () => {
  const { node } = await start()
  const allowances: number[] = []
  const { url } = await serve((_request, response) => {
    allowances.push(response.getMaxListeners() - response.listenerCount('close'))
    response.end()
  })
  await ask(url, '/')
  await node.stop()
  await ask(url, '/')
  expect(allowances).toEqual([10, 10])
  expect(new ServerResponse(new IncomingMessage(new Socket())).end.name).toBe('end')
})

it('counts a status from 400 to 499 as a refusal, and not as a failure', async () => {
  const { rows } = await start()
  const app = express().get('/status/:code', ({ params }, answer) =>
    answer.sendStatus(+params.code),
  )
  await ask((await serve(app)).url, '/status/200', '/status/401', '/status/401')
  expect(rows('route')).toMatchObject([{ count: 1 }, { count: 0, losses: { refused: 2 } }])
  expect(errorsOf(rows('route'))).toEqual(['HTTP 401'])
})

it('measures no route if the setting is off', async () => {
  const { counts } = await start({ detectRoutes: false })
  await ask((await serve((_request, response) => response.end())).url, '/')
  expect(counts()).toEqual({})
})

it('keeps what a route says about itself after an await', async () => {
  const { node } = await start()
  const { url } = await serve(async (_request, response) => {
    await new Promise(setImmediate)
    setAttribute('plan', 'free')
    response.end()
  })
  await ask(url, ...thrice('/plans'))
  const samples = (node.debugWork() as WorkTable).cases.of({ kind: 'route', name: 'GET /plans' })
  expect(samples.flatMap(({ cases }) => cases.flatMap(({ attributes }) => attributes))).toEqual(
    expect.arrayContaining([{ source: 'application', name: 'plan', value: 'free' }]),
  )
})
