/**
 * Tests a node on the port of a web server. Clients connect there, and everything else on that port
 * works as before.
 */
import { once } from 'node:events'
import { createServer as createHttpServer, type IncomingMessage, request } from 'node:http'
import { createServer as createHttpsServer, request as httpsRequest } from 'node:https'
import type { Server } from 'node:net'
import { text } from 'node:stream/consumers'
import { serve } from '@hono/node-server'
import express from 'express'
import { fastify } from 'fastify'
import { Hono } from 'hono'
import { Server as SocketIoServer } from 'socket.io'
import { io } from 'socket.io-client'
import { describe, expect, it, onTestFinished } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { connect, connectCluster } from '../../../src/client-node.ts'
import { type AttachOptions, createNode, type SettingsInput } from '../../../src/node/app/index.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { reachableBytes } from '../../support/reachable-bytes.ts'
import {
  connected,
  createQuietNode,
  listen,
  pagesServer,
  post,
  QUIET,
  served,
  startNode,
} from './web-world.ts'

const TOKENS = {
  authTokens: { pages: 'public', services: 'private' },
  tokenRights: { pages: { call: ['add', 'cluster_map'], subscribe: ['orders.public.#'] } },
}

async function attached(settings: SettingsInput = {}, options: AttachOptions = {}) {
  const node = await startNode(settings)
  node.register('add', (a: number, b: number) => a + b)
  const server = pagesServer()
  node.attach(server, options)
  const at = await listen(server)
  return { node, server, at, url: `ws://${at}/mpreg` }
}

/** Resolves with the HTTP status of a WebSocket handshake. */
function handshake(url: string, headers: Record<string, string> = {}): Promise<number | undefined> {
  const socket = new WebSocket(url, { headers })
  return new Promise<number | undefined>((resolve) => {
    socket.on('open', () => resolve(101))
    socket.on('unexpected-response', (_request, response) => resolve(response.statusCode))
    socket.on('error', () => {})
  }).finally(() => socket.terminate())
}

const SERVERS: Record<string, () => Promise<Server>> = {
  'node:http': async () => pagesServer().listen(0, '127.0.0.1'),
  Express: async () =>
    express()
      .use(express.json())
      .get('/home', (_request, response) => void response.send('page GET /home'))
      .listen(0, '127.0.0.1'),
  Hono: async () => {
    const app = new Hono().get('/home', (context) => context.text('page GET /home'))
    return serve({ fetch: app.fetch, port: 0, hostname: '127.0.0.1', overrideGlobalObjects: false })
  },
  Fastify: async () => {
    const app = fastify().get('/home', async () => 'page GET /home')
    await app.listen({ port: 0, host: '127.0.0.1' })
    return app.server
  },
}

describe('a node attached to a web server', () => {
  it.each(Object.entries(SERVERS))('shares the port of %s', async (_name, start) => {
    const node = await startNode()
    node.register('add', (a: number, b: number) => a + b)
    const server = await start()
    node.attach(server, { gateway: { functions: ['add'] } })
    if (!server.listening) await once(server, 'listening')
    const at = served(server)

    const page = await connected(`ws://${at}/mpreg`)
    const heard = Promise.withResolvers<unknown>()
    await page.subscribe('orders.#', ({ payload }) => heard.resolve(payload))
    node.publish('orders.created', { id: 1 })

    expect(await heard.promise).toEqual({ id: 1 })
    expect(await page.call('add', 1, 2)).toBe(3)
    expect(await (await post(`http://${at}/api/add`, { a: 3, b: 4 })).json()).toBe(7)
    expect(await (await fetch(`http://${at}/home`)).text()).toBe('page GET /home')
    expect(node.snapshot().connections_total).toBe(1)
  })

  it('shares the port of node:https', async () => {
    using directory = new CertificateDirectory()
    const certificate = mintCertificate({ name: 'localhost' })
    const { certFile: caFile } = directory.add('web', certificate)
    const { certPem: cert, keyPem: key } = certificate
    const node = await startNode()
    const server = createHttpsServer({ cert, key }, (_request, response) => response.end('page'))
    node.attach(server)
    const at = await listen(server)

    const client = await connected({ url: `wss://${at}/mpreg`, tls: { caFile } })
    const headers = { Connection: 'Upgrade', Upgrade: 'h2c' }
    const [page] = await once(
      httpsRequest(`https://${at}/`, { ca: cert, headers }).end(),
      'response',
    )

    expect(await client.call('echo', 1)).toBe(1)
    expect(String(await page.toArray())).toBe('page')
  })

  it('leaves the upgrades of other paths to Socket.IO', async () => {
    const { at, server, url } = await attached()
    const sockets = new SocketIoServer(server)
    sockets.on('connection', (socket) => socket.on('ask', (answer) => answer('from Socket.IO')))
    const visitor = io(`http://${at}`, { transports: ['websocket'], forceNew: true })
    onTestFinished(() => void visitor.close())

    expect(await visitor.emitWithAck('ask')).toBe('from Socket.IO')
    expect(await (await connected(url)).call('add', 1, 2)).toBe(3)
    await sockets.close()
  })

  it('keeps its path even if another WebSocket server accepts all paths', async () => {
    const { at, server, url } = await attached()
    const paths: unknown[] = []
    new WebSocketServer({ server }).on('connection', (_socket, { url }) => paths.push(url))

    expect(await (await connected(url)).call('add', 1, 2)).toBe(3)
    expect(await handshake(`ws://${at}/other`)).toBe(101)
    expect(paths).toEqual(['/other'])
  })

  it.for([
    ['h2c', 0],
    ['h2c', 20],
    ['h2c', 200_000],
    ['websocket', 200_000],
  ] as const)(
    'lets the server answer an upgrade request that no handler accepts (%s, %i bytes)',
    async ([Upgrade, bytes]) => {
      const { at } = await attached()
      const headers = { Connection: 'Upgrade, HTTP2-Settings', Upgrade }
      const body = 'x'.repeat(bytes)

      const asked = request(`http://${at}/orders`, { method: 'POST', headers }).end(body)
      const [answer] = (await once(asked, 'response')) as [IncomingMessage]

      expect((await text(answer)).trimEnd()).toBe(`page POST /orders ${body}`.trimEnd())
    },
  )

  it("leaves the choice of upgrades to the server's own shouldUpgradeCallback", async () => {
    const node = await startNode()
    const server = createHttpServer(
      { shouldUpgradeCallback: ({ url }) => url !== '/plain' },
      (_request, response) => response.writeHead(204).end(),
    )
    new WebSocketServer({ server }).on('connection', (socket) => socket.close())
    node.attach(server)
    const at = await listen(server)

    const statuses = ['mpreg', 'other', 'plain'].map((path) => handshake(`ws://${at}/${path}`))

    expect(await Promise.all(statuses)).toEqual([101, 101, 204])
  })

  it('answers 503 before the node starts and after it stops, while web pages keep working', async () => {
    const node = await createQuietNode()
    const server = pagesServer()
    node.attach(server, { path: '/live', gateway: { functions: ['echo'] } })
    const at = await listen(server)
    const statuses = async () => [
      await handshake(`ws://${at}/live`),
      (await post(`http://${at}/api/echo`, [1])).status,
      (await fetch(`http://${at}/api/mine`)).status,
    ]

    expect(await statuses()).toEqual([503, 503, 200])
    await node.start()
    expect(await statuses()).toEqual([101, 200, 200])
    await node.stop()
    expect(await statuses()).toEqual([503, 503, 200])
  })

  it('keeps no stopped node in memory, and serves through the one that runs', async () => {
    const server = pagesServer()
    const at = await listen(server)
    const stopped: WeakRef<object>[] = []
    async function attachVersion(version: number) {
      const program = { version }
      const node = await createNode(QUIET)
      node.register('version', () => program.version)
      await node.start()
      node.attach(server, { gateway: { functions: ['version'] } })
      return { node, program }
    }
    async function attachAndStop(version: number): Promise<void> {
      const { node, program } = await attachVersion(version)
      expect(await (await post(`http://${at}/api/version`, [])).json()).toBe(version)
      await node.stop()
      stopped.push(new WeakRef(program))
    }
    const { node: first } = await attachVersion(0)
    onTestFinished(() => first.stop())

    for (let version = 1; version <= 12; version++) await attachAndStop(version)

    expect(await (await post(`http://${at}/api/version`, [])).json()).toBe(0)
    const countKept = (): number => {
      reachableBytes()
      return stopped.filter((program) => program.deref() !== undefined).length
    }
    // The compiler's caches may still refer to the most recent ones.
    await expect.poll(countKept, { interval: 500, timeout: 30_000 }).toBeLessThanOrEqual(2)
  })

  it('explains the cause to a client that connects too early or without the path', async () => {
    const node = await createQuietNode()
    const server = createHttpServer((_request, response) => response.writeHead(404).end())
    node.attach(server)
    const at = await listen(server)

    await expect(connect(`ws://${at}/mpreg`)).rejects.toThrow('the node has not started')
    await expect(connect(`ws://${at}`)).rejects.toThrow('such as /mpreg')
  })

  it('lets the server close once the running calls of its clients have finished', async () => {
    const { node, server, url } = await attached()
    const [began, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
    node.register('slow', () => {
      began.resolve()
      return mayEnd.promise
    })
    const idle = new WebSocket(url)
    await once(idle, 'open')
    const result = (await connected(url)).call('slow')
    await began.promise

    const closed = new Promise((resolve) => server.close(resolve))
    expect((await once(idle, 'close'))[0]).toBe(1001)
    mayEnd.resolve('done')

    expect(await result).toBe('done')
    await closed
    expect(await node.call('add', 1, 2)).toBe(3)
  })

  it('gives a running call more time than a stream, and starts no other call meanwhile', async () => {
    const { node, server, url } = await attached()
    const [began, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
    node.register('slow', () => {
      began.resolve()
      return mayEnd.promise
    })
    node.register('endless', async function* () {
      yield 1
      await mayEnd.promise
    })
    const [caller, reader] = [await connect({ url, reconnect: false }), await connected(url)]
    onTestFinished(() => caller.close())
    const result = caller.call('slow')
    const parts = reader.stream('endless')[Symbol.asyncIterator]()
    await Promise.all([began.promise, parts.next()])

    const closed = new Promise((resolve) => server.close(resolve))
    await expect(caller.call('add', 1, 2)).rejects.toMatchObject({ isStopping: true })
    await expect(parts.next()).rejects.toThrow()
    mayEnd.resolve('done')

    expect(await result).toBe('done')
    await closed
  })

  it('serves again when the server listens again', async () => {
    const { server } = await attached()
    await new Promise((resolve) => server.close(resolve))

    const client = await connected(`ws://${await listen(server)}/mpreg`)

    expect(await client.call('add', 1, 2)).toBe(3)
  })

  it('rejects a value that is not a server, and invalid options', async () => {
    const node = await createQuietNode()
    const attach = (options: object) => () => node.attach(pagesServer(), options)

    expect(() => node.attach(express() as never)).toThrow('what app.listen() returns')
    expect(attach({ path: 'mpreg' })).toThrow('must be false or a path such as /mpreg')
    expect(attach({ dashboard: '/admin' })).toThrow('set monitoring_enabled')
    expect(attach({ gateway: {} })).toThrow('needs the names of its functions')
    expect(attach({ gateway: { functions: ['shop.*'] } })).toThrow('list each function')
  })
})

describe('a client that connects through a web server', () => {
  it('needs a token, and has the rights of that token', async () => {
    const { url } = await attached(TOKENS)
    const page = await connected({ url, authToken: 'public' })

    await expect(connect(url)).rejects.toThrow('401')
    expect(await page.call('add', 1, 2)).toBe(3)
    await expect(page.call('list_peers')).rejects.toMatchObject({ code: 'forbidden' })
    await expect(page.subscribe('orders.#', () => {})).rejects.toThrow('may not subscribe')
  })

  it("may come from the server's own origin if a token is required, and from other origins by allowed_origins", async () => {
    const guarded = await attached({ ...TOKENS, allowedOrigins: ['https://partner.example'] })
    const open = await attached()
    const from = (url: string, origin: string) =>
      handshake(`${url}?access_token=public`, { Host: 'shop.example', Origin: origin })

    expect(await from(guarded.url, 'https://shop.example')).toBe(101)
    expect(await from(guarded.url, 'https://partner.example')).toBe(101)
    expect(await from(guarded.url, 'https://other.example')).toBe(403)
    expect(await from(open.url, 'https://shop.example')).toBe(403)
    expect(await from(open.url, 'http://localhost:3000')).toBe(101)
  })

  it('is never admitted as a node', async () => {
    const open = await attached()
    const guarded = await attached({ peerAuthTokens: { nodes: 'of-nodes' } })
    const other = await startNode({ peers: [open.url] })

    await expect
      .poll(() => JSON.stringify(other.explainPeer(open.url)))
      .toContain('admits clients, not nodes')
    expect(open.node.listPeers()).toEqual([])
    expect(await handshake(guarded.url, { Authorization: 'Bearer of-nodes' })).toBe(401)
  })

  it('uses only its seeds if it is a cluster client, and fails over between them', async () => {
    const first = await attached()
    const second = await attached({ peers: [first.node.url] })
    await expect.poll(() => first.node.listPeers().length).toBe(1)
    const cluster = await connectCluster({ seeds: [first.url, second.url] })
    onTestFinished(() => cluster.close())

    await cluster.refresh()
    expect(cluster.explainEndpoints().map(({ url }) => url)).toEqual([first.url, second.url])
    await new Promise((resolve) => first.server.close(resolve))
    expect(await cluster.call('add', 1, 2)).toBe(3)
  })
})
