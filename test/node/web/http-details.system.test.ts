/** What proxies, browsers and generated clients expect of the gateway and the dashboard. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectHttp2, type OutgoingHttpHeaders } from 'node:http2'
import { gzipSync } from 'node:zlib'
import { type as ark, scope } from 'arktype'
import { fastify } from 'fastify'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect } from '../../../src/client-node.ts'
import { fastifyMpreg } from '../../../src/fastify.ts'
import { createNode, type GatewayOptions, type Login } from '../../../src/node/app/index.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { connected, listen, pagesServer, post, QUIET, startNode } from './web-world.ts'

const token = '0123456789abcdef0123456789abcdef'
const MONITORED = { monitoringEnabled: true, monitoringPort: 0, monitoringToken: token }
const origin = 'https://app.example.org'

async function site(gateway: Partial<GatewayOptions> = {}) {
  const node = await startNode({ ...MONITORED, mgmtEnabled: true, allowedOrigins: [origin] })
  node.register('shop:add', (a: number, b: number) => a + b)
  const server = pagesServer()
  node.attach(server, {
    dashboard: '/admin',
    gateway: { functions: ['shop:add', 'f'], ...gateway },
  })
  return { node, url: `http://${await listen(server)}` }
}

const json = async (url: string, headers = {}) =>
  JSON.parse(await (await fetch(url, { headers })).text())

describe('a prefix that a proxy has removed', () => {
  it.each([
    ['/shop', '/shop'],
    ['/shop/', '/shop'],
    ['/eu, /shop', '/eu/shop'],
    ...[
      '//other.example',
      '/\\other.example',
      'https://other.example',
      '/a/../b',
      '/a"><b',
      '/a; Domain=x',
      '/a%2fb',
      '/$&',
      'shop',
      `/${'a'.repeat(300)}`,
    ].map((bad) => [bad, '']),
  ])('%s leads to "%s" in redirects, cookies and documents', async (header, prefix) => {
    const { node, url } = await site()
    const headers = { 'X-Forwarded-Prefix': header }
    const servers = prefix === '' ? undefined : [{ url: prefix }]

    for (const [base, root] of [
      [`${url}/admin`, `${prefix}/admin`],
      [node.monitoringUrl, prefix],
    ]) {
      const redirect = await fetch(`${base}/ui`, { headers, redirect: 'manual' })
      const session = await post(`${base}/mgmt/v1/session`, { token }, headers)
      const entered = await fetch(`${base}/mgmt/v1/session/enter?code=used`, { headers })
      expect(redirect.headers.get('Location')).toBe(`${root}/ui/`)
      expect(session.headers.get('Set-Cookie')).toContain(`; Path=${root}/mgmt;`)
      expect(await entered.text()).toContain(`href="${root}/ui/"`)
      expect((await json(`${base}/mgmt/v1/openapi.json`, headers)).servers).toEqual(servers)
    }
    expect((await json(`${url}/api/openapi.json`, headers)).servers).toEqual(servers)
    const withToken = { ...headers, Authorization: `Bearer ${token}` }
    expect((await json(`${node.monitoringUrl}/openapi.json`, withToken)).servers).toEqual(servers)
  })

  it('is not doubled if the proxy has left it in the path', async () => {
    const { url } = await site()
    const headers = { 'X-Forwarded-Prefix': '/admin' }
    const redirect = await fetch(`${url}/admin`, { headers, redirect: 'manual' })
    expect(redirect.headers.get('Location')).toBe('/admin/ui/')
  })
})

describe("a proxy's answer to a client", () => {
  it.each([
    [301, 'redirects'],
    [426, 'Upgrade'],
    [502, 'cannot reach the node'],
  ])('%i is explained', async (status, text) => {
    const at = await listen(createServer((_request, response) => response.writeHead(status).end()))
    await expect(connect(`ws://${at}/mpreg`)).rejects.toThrow(text)
  })
})

describe('the gateway', () => {
  it('lets pages send tracing headers and listed ones, and read Retry-After', async () => {
    const { url } = await site({ allowedHeaders: ['X-Tenant'], exposedHeaders: ['X-Served-By'] })
    const preflight = await fetch(`${url}/api/f`, { method: 'OPTIONS', headers: { origin } })
    const { headers } = await post(`${url}/api/f`, [], { origin })

    expect(preflight.headers.get('Access-Control-Allow-Headers')?.split(', ')).toEqual(
      expect.arrayContaining([
        'Authorization',
        'baggage',
        'sentry-trace',
        'X-Request-Id',
        'X-Tenant',
      ]),
    )
    expect(headers.get('Access-Control-Expose-Headers')).toBe('Retry-After, X-Served-By')
    await expect(site({ allowedHeaders: ['a\r\nb'] })).rejects.toThrow('a list of header names')
  })

  it('answers HEAD, finds a name with a bare colon, and refuses a compressed body', async () => {
    const { url } = await site()
    const headers = { 'Content-Type': 'application/json', 'Content-Encoding': 'gzip' }
    const body = gzipSync('[1,2]')

    expect((await fetch(`${url}/api/openapi.json`, { method: 'HEAD' })).status).toBe(200)
    for (const name of ['shop:add', 'shop%3Aadd'])
      expect(await (await post(`${url}/api/${name}`, [1, 2])).json()).toBe(3)
    expect((await fetch(`${url}/api/shop:add`, { method: 'POST', headers, body })).status).toBe(415)
  })
})

describe('OpenAPI documents', () => {
  it('make each definition of a recursive schema a component, and describe around a date', async () => {
    const { node, url } = await site()
    const { tree } = scope({ tree: { name: 'string', 'children?': 'tree[]' } }).export()
    const order = z.object({ item: z.string(), at: z.coerce.date() })
    const stay = ark({ room: 'string', at: 'Date' })
    node.register('f', () => 1, { params: { tree, order, stay } })

    const document = await json(`${url}/api/openapi.json`)
    const text = JSON.stringify(document)
    const { properties } =
      document.paths['/api/f'].post.requestBody.content['application/json'].schema

    expect(text).not.toContain('$defs')
    for (const [, name] of text.matchAll(/"\$ref":"#\/components\/schemas\/([^"]+)"/g))
      expect(document.components.schemas[name as string]).not.toEqual(undefined)
    expect(JSON.stringify(document.components)).toContain('"children"')
    expect(properties.order.properties).toEqual({ item: { type: 'string' }, at: {} })
    expect(properties.stay.properties.room).toEqual({ type: 'string' })
  })

  it('give management operations an id, a place for the token, and an idempotency key', async () => {
    const { node } = await site()
    for (const path of ['/openapi.json', '/mgmt/v1/openapi.json']) {
      const { components, paths } = await json(`${node.monitoringUrl}${path}`)
      const ids = Object.values<object>(paths)
        .flatMap(Object.values)
        .map(({ operationId }) => operationId)
      expect(new Set(ids.filter(Boolean)).size).toBe(ids.length)
      expect(components.securitySchemes.token).toEqual({ type: 'http', scheme: 'bearer' })
    }
    const { paths } = await json(`${node.monitoringUrl}/mgmt/v1/openapi.json`)
    expect(paths['/mgmt/v1/nodes/{id}'].get).toMatchObject({
      operationId: 'getNodesById',
      security: [{ token: [] }, { apiKey: [] }],
    })
    expect(JSON.stringify(paths)).toContain('"name":"Idempotency-Key"')
  })
})

describe('an asynchronous schema', () => {
  const isUnused = async (text: unknown) => text !== 'used'
  it.each([
    ['zod optional', z.string().optional().refine(isUnused), 'undefined', []],
    ['zod nullish', z.string().nullish().refine(isUnused), 'null', []],
    [
      'valibot optional',
      v.optionalAsync(v.pipeAsync(v.string(), v.checkAsync<string>(isUnused))),
      'undefined',
      [],
    ],
    [
      'valibot required',
      v.pipeAsync(v.string(), v.checkAsync<string>(isUnused)),
      'received null',
      ['coupon'],
    ],
  ])(
    '%s treats a missing argument as a synchronous one would',
    async (_, coupon, outcome, required) => {
      const { node, url } = await site()
      node.register('f', (given: unknown) => `got ${given}`, { params: { coupon } })
      const client = await connected(node.url)
      const { paths } = await json(`${url}/api/openapi.json`)

      expect(await client.call('f', undefined).catch(String)).toContain(outcome)
      await expect(client.call('f', 'used')).rejects.toThrow('invalid call')
      expect(paths['/api/f'].post.requestBody.content['application/json'].schema.required).toEqual(
        required,
      )
    },
  )
})

describe('Fastify', () => {
  it('serves the dashboard and users with cookies over HTTP/2, and WebSockets beside it', async () => {
    using directory = new CertificateDirectory()
    const certificate = mintCertificate({ name: 'localhost' })
    const { certFile: caFile } = directory.add('web', certificate)
    const { certPem: cert, keyPem: key } = certificate
    const app = fastify({ http2: true, https: { cert, key, allowHTTP1: true } })
    onTestFinished(() => app.close())
    const authenticate = ({ cookies, headers, token: shown }: Login) =>
      (cookies.user ?? shown) === 'ada' &&
      new Headers(headers as Record<string, string>).has('host')
        ? { id: 'ada', call: ['one'] }
        : undefined
    const settings = { ...QUIET, ...MONITORED }
    await app.register(fastifyMpreg, {
      settings,
      authenticate,
      dashboard: '/admin',
      gateway: { functions: ['one'] },
    })
    app.mpreg.register('one', () => 1)
    const { port } = new URL(await app.listen({ port: 0, host: '127.0.0.1' }))
    const own = `https://localhost:${port}`
    const session = connectHttp2(own, { ca: cert })
    onTestFinished(() => session.destroy())
    const statusOf = async (path: string, headers: OutgoingHttpHeaders, body: unknown = []) => {
      const stream = session.request({
        ':method': 'POST',
        ':path': path,
        'content-type': 'application/json',
        ...headers,
      })
      return (await once(stream.end(JSON.stringify(body)).resume(), 'response'))[0][':status']
    }

    expect(await statusOf('/admin/mgmt/v1/session', { origin: own }, { token })).toBe(200)
    expect(await statusOf('/admin/mgmt/v1/session', { origin }, { token })).toBe(403)
    expect(await statusOf('/api/one', { origin: own, cookie: 'user=ada' })).toBe(200)
    expect(await statusOf('/api/one', { origin, cookie: 'user=ada' })).toBe(403)
    const client = await connected({
      url: `wss://localhost:${port}/mpreg`,
      authToken: 'ada',
      tls: { caFile },
    })
    expect(await client.call('one')).toBe(1)
  })

  it.each([
    [false, 1],
    [true, 0],
  ])('with allowHTTP1 %s warns %i times that clients cannot connect', async (allowHTTP1, count) => {
    const { certPem: cert, keyPem: key } = mintCertificate({ name: 'localhost' })
    const lines: string[] = []
    const node = await createNode(
      { ...QUIET, logLevel: 'WARNING' },
      { logSink: (line) => void lines.push(line) },
    )
    const app = fastify({ http2: true, https: { cert, key, allowHTTP1 } })
    onTestFinished(() => app.close())
    await app.register(fastifyMpreg, { node })
    expect(lines.filter((line) => line.includes('speaks only HTTP/2'))).toHaveLength(count)
  })

  it('takes the options prefix and logLevel', async () => {
    const app = fastify()
    onTestFinished(() => app.close())
    const options = {
      settings: { port: 0, anonymousAccess: 'web' as const, ...MONITORED },
      dashboard: '/admin',
      gateway: { functions: ['one'] },
    }
    await app.register(fastifyMpreg, { ...options, prefix: '/v1/', logLevel: 'silent' })
    app.mpreg.register('one', () => 1)
    const url = await app.listen({ port: 0, host: '127.0.0.1' })

    expect(app.mpreg.settings.logLevel).toBe('CRITICAL')
    expect(await (await post(`${url}/v1/api/one`, [])).json()).toBe(1)
    expect((await app.inject('/v1/admin')).headers.location).toBe('/v1/admin/ui/')
    expect(await (await connected(`${url.replace('http', 'ws')}/v1/mpreg`)).call('one')).toBe(1)
  })
})
