import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTlsServer, request } from 'node:https'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { NestFactory } from '@nestjs/core'
import fastify from 'fastify'
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from 'jose'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { WebSocket } from 'ws'
import { connect as connectInBrowser } from '../../../src/client.ts'
import { fastifyMpreg } from '../../../src/fastify.ts'
import {
  type Call,
  connect,
  createNode,
  type JwtOptions,
  LoginRefusedError,
  type Node,
  topic,
} from '../../../src/index.ts'
import { MPREG_NODE, MpregModule } from '../../../src/nestjs.ts'
import { mintCertificate } from '../../core/transport/mint-certificate.ts'
import { connected, listen, pagesServer, post, QUIET, startNode } from '../../node/web/web-world.ts'
import {
  authenticate,
  linked,
  PEER_TOKENS,
  rawSocket,
  startSite,
  tokenOf,
  until,
} from './users-world.ts'

const ADA = { id: 'ada', call: ['whoami'] }

function offerWhoami(node: Node): void {
  node.register('whoami', ({ caller }: Call) => [caller.identity, caller.user ?? null], {
    withCall: true,
  })
}

describe('a login', () => {
  it('gives functions the user and their data, here and on another node', async () => {
    const worker = await startNode(PEER_TOKENS)
    const { logIn, node } = await startSite({}, { ...PEER_TOKENS, peers: [worker.url] })
    const data = { origin: 'a "quoted" text', caller: [] }
    const client = await logIn({ ...ADA, data })
    offerWhoami(worker)
    await linked(node, worker)
    expect(await client.call('whoami')).toEqual(['(user)', { id: 'ada', data }])
    expect(await node.call('whoami')).toEqual([null, null])
    offerWhoami(node)
    expect(await client.call('whoami')).toEqual(['(user)', { id: 'ada', data }])
  })

  it('is not believed by a node to which its entry node has not proved that it is a node', async () => {
    const shared = { authTokens: { all: 'secret' }, anonymousAccess: 'nodes' } as const
    const worker = await startNode(shared)
    worker.register('whoami', () => 'it ran')
    const { logIn, node } = await startSite({}, { ...shared, peers: [worker.url] })
    await linked(node, worker)
    await expect((await logIn(ADA)).call('whoami')).rejects.toThrow('set peer_auth_tokens')
  })

  it('never makes the caller an administrator or a tenant', async () => {
    const { logIn, node } = await startSite()
    node.register('whoami', ({ caller }) => [caller.isAdmin, caller.viewerTenant], {
      withCall: true,
    })
    expect(await (await logIn(ADA)).call('whoami')).toEqual([false, null])
  })

  it('does not replace the tokens in the settings', async () => {
    const { node, url } = await startSite({}, { authTokens: { services: 'secret' } })
    offerWhoami(node)
    const service = await connected({ url, authToken: 'secret' })
    expect(await service.call('whoami')).toEqual(['services', null])
  })

  it("works on the node's own port, where it cannot make a client a node", async () => {
    const node = await createNode({ ...QUIET, ...PEER_TOKENS }, { users: { authenticate } })
    onTestFinished(() => node.stop())
    offerWhoami(node)
    await node.start()
    await expect(connect(node.url)).rejects.toMatchObject({ status: 401 })
    const client = await connected({ url: node.url, authToken: tokenOf(ADA) })
    expect(await client.call('whoami')).toEqual(['(user)', { id: 'ada' }])
    const raw = await rawSocket(node.url, { authorization: `Bearer ${tokenOf(ADA)}` })
    raw.send({ role: 'server', u: 'hello', server: { what: 'STATUS' } })
    await until(() => raw.frames.length > 0)
    expect(JSON.stringify(raw.frames)).toContain('Invalid RPC request role')
    await linked(node, await startNode({ ...PEER_TOKENS, peers: [node.url] }))
  })

  it('works in Fastify', async () => {
    const app = fastify()
    onTestFinished(() => app.close())
    await app.register(fastifyMpreg, { settings: QUIET, authenticate })
    offerWhoami(app.mpreg as Node)
    const url = `${(await app.listen({ host: '127.0.0.1', port: 0 })).replace('http', 'ws')}/mpreg`
    await expect(connect(url)).rejects.toMatchObject({ status: 401 })
    const client = await connected({ url, authToken: tokenOf(ADA) })
    expect(await client.call('whoami')).toEqual(['(user)', { id: 'ada' }])
  })

  it('works in NestJS', async () => {
    const root = MpregModule.forRoot({ settings: QUIET, authenticate })
    const app = await NestFactory.create(root, { logger: false, abortOnError: false })
    onTestFinished(() => app.close())
    await app.listen(0, '127.0.0.1')
    offerWhoami(app.get<Node>(MPREG_NODE))
    const url = `${(await app.getUrl()).replace('http', 'ws')}/mpreg`
    await expect(connect(url)).rejects.toMatchObject({ status: 401 })
    const client = await connected({ url, authToken: tokenOf(ADA) })
    expect(await client.call('whoami')).toEqual(['(user)', { id: 'ada' }])
  })

  it('may name a built-in function in full, and learns nothing from a missing function', async () => {
    const { logIn, node } = await startSite()
    node.register('app.secret', () => 1)
    const client = await logIn({ id: 'ada', call: ['echo', 'app.secre'] })
    expect(await client.call('echo', 1)).toBe(1)
    const error = (await client.call('app.secre').catch((thrown) => thrown)) as Error
    expect(error.message).toContain('app.secre')
    expect(JSON.stringify([error.message, error])).not.toContain('app.secret')
  })

  it('keeps an idle connection alive without the right to call echo', async () => {
    const { url } = await startSite()
    const raw = await rawSocket(url, { authorization: `Bearer ${tokenOf(ADA)}` })
    raw.send({ role: 'rpc', u: 'heartbeat-1', cmds: [{ name: 'a', fun: 'echo', args: [7] }] })
    await until(() => raw.frames.length > 0)
    expect(raw.frames).toMatchObject([{ r: { a: null }, error: null }])
  })
})

describe.each([
  ['a client in Node.js', connect],
  ["a browser's client", connectInBrowser],
])('%s', (_name, open) => {
  it('learns the reason of a LoginRefusedError, and not that of another error', async () => {
    const { url } = await startSite({
      authenticate({ token }) {
        throw token === 'suspended'
          ? new LoginRefusedError('Grüße: suspended')
          : new Error('db password')
      },
    })
    const refusal = { name: 'AccessDeniedError', status: 401 }
    await expect(open({ url, authToken: 'suspended' })).rejects.toMatchObject({
      ...refusal,
      reason: 'Grüße: suspended',
    })
    await expect(open({ url, authToken: 'other' })).rejects.toMatchObject({
      ...refusal,
      status: 503,
      reason: 'the login cannot be checked right now',
    })
  })

  it('keeps its token out of the URL, whether it is admitted or refused', async () => {
    const node = await startNode()
    const server = pagesServer()
    const urls: unknown[] = []
    node.attach(server, { authenticate })
    server.on('connection', (socket) =>
      socket.prependOnceListener('data', (data) => urls.push(String(data).split(' ')[1])),
    )
    const url = `ws://${await listen(server)}/mpreg`
    await (await open({ url, authToken: tokenOf(ADA) })).close()
    await expect(open({ url, authToken: 'wrong' })).rejects.toMatchObject({ status: 401 })
    expect(urls).toEqual(['/mpreg', '/mpreg'])
  })
})

describe("a proxy's answer to a handshake", () => {
  it.each([
    [301, 'redirects'],
    [426, 'does not pass on the headers Upgrade'],
    [502, 'cannot reach the node'],
  ])('is explained if it is %i', async (status, explanation) => {
    const proxy = createServer((_request, response) => response.writeHead(status).end())
    await expect(connect(`ws://${await listen(proxy)}`)).rejects.toThrow(explanation)
  })
})

describe("a browser's failed handshake", () => {
  it.each([
    ['a fixed token', { authToken: 'a' }, ['/']],
    [
      'a token that may go into URLs',
      { authToken: 'a', tokenInUrl: true },
      ['/', '/?access_token=a'],
    ],
    ['no token', {}, ['/', '/']],
    ['the token of a function', { authToken: () => 'a' }, ['/']],
  ])(
    'is repeated in the way of Python nodes only if that is allowed: %s',
    async (_what, options, expected) => {
      const urls: unknown[] = []
      const proxy = createServer(({ url }, response) => {
        urls.push(url)
        response.writeHead(502).end()
      })
      const url = `ws://${await listen(proxy)}`
      await expect(connectInBrowser({ url, ...options })).rejects.toThrow('connection failed')
      expect(urls).toEqual(expected)
    },
  )
})

it.each(['two words', 'пароль'])(
  'the token "%s" of Node.js logs in, and is in no URL',
  async (token) => {
    const urls: unknown[] = []
    const { server, url } = await startSite({
      authenticate: (login) => (login.token === token ? { id: 'ada' } : undefined),
    })
    const spy = vi.spyOn(server, 'emit')
    await (await connect({ url, authToken: token })).close()
    for (const [event, request] of spy.mock.calls as unknown[][])
      if (event === 'upgrade') urls.push(Object(request).url)
    expect(urls).toEqual(['/mpreg'])
  },
)

describe('an invalid grant', () => {
  it.each([
    [{ id: '' }, "'id'"],
    [{ id: 7 }, "'id'"],
    [{ id: 'ada', expiresAt: Date.now() }, 'not milliseconds'],
    [{ id: 'ada', subscribes: ['#'] }, "no option 'subscribes'"],
    [{ id: 'ada', call: ['queue_receive'] }, 'would open every queue'],
    [{ id: '*', subscribe: ['user.*.#'] }, 'template tag topic'],
    [{ id: 'a.b', publish: ['user.a.b'] }, 'template tag topic'],
    [{ id: 'ada', data: 'x'.repeat(5000) }, '4096 characters'],
  ])('is refused, and explained in the log (%#)', async (grant, explanation) => {
    const lines: string[] = []
    const node = await createNode(
      { ...QUIET, logLevel: 'WARNING' },
      { users: { authenticate: () => grant as never }, logSink: (line) => void lines.push(line) },
    )
    onTestFinished(() => node.stop())
    await node.start()
    await expect(connect(node.url)).rejects.toMatchObject({ status: 401 })
    await until(() => lines.join().includes(explanation))
  })
})

describe('a cookie', () => {
  it.each([
    ['its own page', 'https://app.example', [], 200],
    ['a listed origin', 'https://www.example', ['https://www.example'], 200],
    ['another site', 'https://other.example', [], 403],
    ['another site that only * admits', 'https://other.example', ['*'], 401],
    ["a page on the visitor's own machine", 'http://localhost:5173', [], 401],
  ])(
    'from %s counts only if that origin is trusted',
    async (_what, origin, allowedOrigins, status) => {
      const { url } = await startSite({}, { allowedOrigins })
      const headers = { host: 'app.example', origin, cookie: `theme=dark; session=${tokenOf(ADA)}` }
      const outcome = await rawSocket(url, headers).then(
        () => '200',
        (error: Error) => error.message,
      )
      expect(outcome).toContain(String(status))
    },
  )

  it.each<[string, Record<string, string>, number]>([
    ['http://app.example', { 'x-forwarded-proto': 'https' }, 401],
    ['http://app.example', { forwarded: 'for=1.2.3.4;proto=https' }, 401],
    ['http://app.example', { 'x-forwarded-proto': 'http' }, 200],
    ['http://app.example', {}, 200],
    ['https://app.example', { 'x-forwarded-proto': 'https' }, 200],
  ])('of a page at %s, through a proxy that sends %j, gives %i', async (origin, more, status) => {
    const { url } = await startSite()
    const headers = { host: 'app.example', origin, ...more }
    const outcome = await rawSocket(url, { ...headers, cookie: `session=${tokenOf(ADA)}` }).then(
      () => '200',
      (error: Error) => error.message,
    )
    expect(outcome).toContain(String(status))
    await rawSocket(url, { ...headers, authorization: `Bearer ${tokenOf(ADA)}` })
  })

  it('of a page without TLS does not count at a server with TLS', async () => {
    const { certPem: cert, keyPem: key } = mintCertificate({ name: 'app.example' })
    const server = createTlsServer({ cert, key })
    const node = await startNode()
    offerWhoami(node)
    node.attach(server, { authenticate, gateway: { functions: ['whoami'] } })
    const host = await listen(server)
    async function statusesFor(origin: string) {
      const headers = { host: 'app.example', origin, cookie: `session=${tokenOf(ADA)}` }
      const options = { headers, rejectUnauthorized: false }
      const socket = new WebSocket(`wss://${host}/mpreg`, options)
      onTestFinished(() => socket.terminate())
      const opened = await once(socket, 'open').then(() => '200', String)
      const asked = request(`https://${host}/api/whoami`, { ...options, method: 'POST' })
      asked.setHeader('content-type', 'application/json').end('[]')
      const [response] = await once(asked, 'response')
      return [opened.slice(-3), response.resume().statusCode]
    }
    expect(await statusesFor('https://app.example')).toEqual(['200', 200])
    expect(await statusesFor('http://app.example')).toEqual(['401', 401])
  })

  it('counts without an origin, which only a browser sends', async () => {
    const { url } = await startSite()
    const headers = { host: 'app.example', cookie: `session=${tokenOf(ADA)}` }
    await expect(rawSocket(url, headers)).resolves.toBeDefined()
  })

  it('is among the headers of a login only if it counts', async () => {
    const seen: unknown[] = []
    const { url } = await startSite(
      { authenticate: ({ headers }) => (seen.push(headers.cookie) > 0 ? ADA : undefined) },
      { allowedOrigins: ['*'] },
    )
    for (const origin of ['https://app.example', 'https://other.example'])
      await rawSocket(url, { host: 'app.example', origin, cookie: 'a=1' })
    expect(seen).toEqual(['a=1', undefined])
  })

  it('logs in at the gateway, subject to the same check', async () => {
    const { host, node } = await startSite(
      { gateway: { functions: ['whoami'] } },
      { allowedOrigins: ['*'] },
    )
    offerWhoami(node)
    const ask = (origin: string) =>
      post(`http://${host}/api/whoami`, [], { origin, cookie: `session=${tokenOf(ADA)}` })
    expect(await (await ask(`http://${host}`)).json()).toEqual(['(user)', { id: 'ada' }])
    expect((await ask('https://other.example')).status).toBe(401)
  })
})

describe('the option jwt', () => {
  const secret = 'a-secret-of-at-least-thirty-two-bytes'
  const grant: JwtOptions['grant'] = ({ claims, id }) => ({
    call: ['whoami'],
    subscribe: [topic`user.${id}`],
    data: claims.plan,
  })
  const VALID = { sub: 'auth0|a.b', iss: 'https://id.example', aud: 'app', plan: 'pro', exp: 4e9 }
  const expected = { issuer: VALID.iss, audience: VALID.aud, grant }
  const signed = (claims: JWTPayload, key = secret) =>
    new SignJWT(claims).setProtectedHeader({ alg: 'HS256' }).sign(Buffer.from(key))

  it('admits the subject of a valid token, also from a cookie', async () => {
    const { node, url } = await startSite({ jwt: { secret, cookie: 'jwt', ...expected } })
    offerWhoami(node)
    const client = await connected({ url, authToken: await signed(VALID) })
    expect(await client.call('whoami')).toEqual(['(user)', { id: 'auth0|a.b', data: 'pro' }])
    await rawSocket(url, { cookie: `jwt=${await signed(VALID)}` })
  })

  it.each<[string, () => Promise<string> | undefined, string]>([
    ['none', () => undefined, 'a token is required'],
    ['another key', () => signed(VALID, `${secret}!`), 'signature'],
    ['another issuer', () => signed({ ...VALID, iss: 'other' }), '"iss"'],
    ['another audience', () => signed({ ...VALID, aud: 'billing' }), '"aud"'],
    ['no expiry', () => signed({ ...VALID, exp: undefined } as never), '"exp"'],
    ['a past expiry', () => signed({ ...VALID, exp: Date.now() / 1000 - 1 }), 'expired'],
    [
      'no signature',
      async () => `${tokenOf({ alg: 'none' } as never)}.${tokenOf(VALID as never)}.`,
      'alg',
    ],
  ])('refuses a token with %s', async (_what, make, reason) => {
    const { url } = await startSite({ jwt: { secret, ...expected } })
    await expect(connect({ url, authToken: await make() })).rejects.toThrow(reason)
  })

  it('admits a user at a node that also signs tokens for its operators', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-logins-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const key = path.join(folder, 'token.key')
    writeFileSync(key, 'ab'.repeat(32), { mode: 0o600 })
    const settings = { tokenKeyFiles: [key], authTokens: { services: 'secret' } }
    const { node, url } = await startSite({ jwt: { secret, ...expected } }, settings)
    offerWhoami(node)
    const client = await connected({ url, authToken: await signed(VALID) })
    expect(await client.call('whoami')).toMatchObject(['(user)', { id: VALID.sub }])
  })

  it('refuses a token for an audience if it expects none', async () => {
    const { url } = await startSite({ jwt: { secret, grant } })
    await expect(connect({ url, authToken: await signed(VALID) })).rejects.toThrow('audience')
  })

  it('reads public keys from a URL, and answers 503 while they are unavailable', async () => {
    const { privateKey, publicKey } = await generateKeyPair('ES256')
    const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] })
    let status = 500
    const issuer = createServer((_request, response) => response.writeHead(status).end(keys))
    const { url } = await startSite({
      jwt: { jwksUrl: `http://${await listen(issuer)}/`, ...expected },
    })
    const authToken = await new SignJWT(VALID).setProtectedHeader({ alg: 'ES256' }).sign(privateKey)
    await expect(connect({ url, authToken })).rejects.toMatchObject({ status: 503 })
    status = 200
    expect((await connected({ url, authToken })).state).toBe('connected')
    await expect(connect({ url, authToken: await signed(VALID) })).rejects.toThrow('alg')
  })

  it.each([
    [{ jwt: { secret: 'short', grant } }, 'at least 32 bytes'],
    [{ jwt: { jwksUrl: 'https://id.example/keys', grant } }, "needs 'issuer'"],
    [{ jwt: { secret, grant }, authenticate }, 'not both'],
    [{ canSubscribe: () => true }, "need the option 'authenticate'"],
  ])('is checked when it is given (%#)', async (options, message) => {
    const node = await startNode()
    expect(() => node.attach(pagesServer(), options)).toThrow(message)
  })
})
