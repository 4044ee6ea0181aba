/**
 * Tests exposing selected functions over HTTP: arguments, statuses, rights and the OpenAPI
 * document.
 */
import { createServer } from 'node:http'
import { Compile } from 'typebox/compile'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { defineContract } from '../../../src/client.ts'
import type { Call } from '../../../src/core/rpc/index.ts'
import { RpcError } from '../../../src/core/wire/index.ts'
import {
  createNode,
  type GatewayOptions,
  type Node,
  type SettingsInput,
} from '../../../src/node/app/index.ts'
import { stopNow } from '../../support/stop-now.ts'
import { listen, pagesServer, post, QUIET, startNode } from './web-world.ts'

const FUNCTIONS = ['prices.quote', 'fail', 'refuse', 'wait', 'who', 'echo', 'absent', 'miss']

function registerShop(node: Node): void {
  node.register('prices.quote', (item: string, count = 1) => ({ item, cents: 25 * count }), {
    params: { item: 'string', count: 'integer' },
    returns: 'object',
    doc: 'The price of an item',
  })
  node.register('fail', () => {
    throw new Error('password=secret')
  })
  node.register('refuse', (code: number) => {
    throw new RpcError({ code, message: 'sold out', details: { left: 0 } })
  })
  node.register('who', ({ caller }: Call) => caller.identity, { withCall: true })
  node.register('miss', () => node.call('absent'))
  node.register('hidden', () => 'not listed')
}

async function gateway(settings: SettingsInput = {}, options: Partial<GatewayOptions> = {}) {
  const node = await startNode(settings)
  const server = pagesServer()
  node.attach(server, { path: false, gateway: { functions: FUNCTIONS, ...options } })
  const api = `http://${await listen(server)}/api`
  const ask = async (fun: string, body: unknown, headers?: object) => {
    const response = await post(`${api}/${fun}`, body, headers)
    return [response.status, await response.json()]
  }
  return { node, api, ask }
}

/** Starts a gateway whose functions are either on its own node or on another one. */
async function shopGateway(place: string) {
  const made = await gateway()
  const owner = place === 'this node' ? made.node : await startNode({ peers: [made.node.url] })
  registerShop(owner)
  await expect.poll(() => made.node.call('hidden').catch(() => 'not yet')).toBe('not listed')
  return made
}

const failure = (status: number, code: string, message: unknown = expect.any(String)) => [
  status,
  { error: { code, message } },
]

describe.each(['this node', 'another node'])('the gateway to functions on %s', (place) => {
  it('takes named and positional arguments, and maps failures to statuses', async () => {
    const { ask } = await shopGateway(place)
    const soldOut = { message: 'sold out', details: { left: 0 } }

    expect(await ask('prices.quote', { item: 'fig' })).toEqual([200, { item: 'fig', cents: 25 }])
    expect(await ask('prices.quote', ['fig', 2])).toEqual([200, { item: 'fig', cents: 50 }])
    expect(await ask('prices.quote', { item: 7 })).toEqual(
      failure(400, 'invalid_arguments', expect.stringContaining("argument 'item' must be str")),
    )
    expect(await ask('fail', [])).toEqual(
      failure(500, 'execution_failed', expect.stringMatching(/^'fail' failed \(trace \w{32}\)$/)),
    )
    expect(await ask('refuse', [409])).toEqual([409, { error: { code: 'rpc_409', ...soldOut } }])
    expect(await ask('refuse', [7001])).toEqual([422, { error: { code: 'rpc_7001', ...soldOut } }])
    expect(await ask('absent', [])).toEqual(failure(503, 'command_not_found'))
    expect(await ask('miss', [])).toEqual(
      failure(500, 'execution_failed', expect.stringMatching(/^'miss' failed \(trace \w{32}\)$/)),
    )
  })

  it('describes the functions with schemas that accept what the functions accept', async () => {
    const { api } = await shopGateway(place)

    const { openapi, paths } = await documentAt(api)
    const quote = paths['/api/prices.quote']?.post
    const body = Compile(quote?.requestBody.content['application/json'].schema ?? {})

    expect(openapi).toBe('3.1.0')
    expect(Object.keys(paths)).toEqual(FUNCTIONS.map((fun) => `/api/${fun}`))
    expect(quote?.summary).toBe('The price of an item')
    const bodies = [{ item: 'fig' }, { item: 'fig', count: 1.5 }, {}, { item: 'fig', colour: 1 }]
    expect(bodies.map((one) => body.Check(one))).toEqual([true, false, false, false])
  })
})

interface Described {
  readonly summary: string
  readonly requestBody: {
    readonly content: { readonly 'application/json': { readonly schema: object } }
  }
}

async function documentAt(api: string, headers = {}) {
  const response = await fetch(`${api}/openapi.json`, { headers })
  return (await response.json()) as {
    openapi: string
    components: object
    paths: Record<string, { post: Described }>
  }
}

describe('the gateway', () => {
  it('leaves requests for unlisted functions to the web server', async () => {
    const { api } = await shopGateway('this node')

    expect(await (await post(`${api}/hidden`, [])).text()).toBe('page POST /api/hidden []')
  })

  it('rejects bodies that are too large or contain no arguments, and preserves long integers', async () => {
    const { api, ask } = await gateway({}, { bodyBytesMax: 5_000 })

    expect(await ask('echo', ['x'.repeat(500_000)])).toEqual(failure(413, 'body_too_large'))
    expect(await ask('echo', '[1],"fun":"hidden"')).toEqual(failure(400, 'invalid_body'))
    expect(await ask('echo', '7')).toEqual(failure(400, 'invalid_body'))
    expect(await ask('echo', '['.repeat(2_000) + ']'.repeat(2_000))).toEqual(
      failure(400, 'invalid_body'),
    )
    expect(await ask('echo', [1], { 'Content-Type': 'text/plain' })).toEqual(
      failure(415, 'unsupported_type'),
    )
    expect((await fetch(`${api}/echo`)).status).toBe(405)
    expect(await (await post(`${api}/echo`, '[9007199254740993]')).text()).toBe('9007199254740993')
  })

  it("calls with the caller's name and rights", async () => {
    const { api, ask, node } = await gateway({
      authTokens: { pages: 'public', services: 'private' },
      tokenRights: { pages: { call: ['who'] } },
    })
    registerShop(node)
    const page = { Authorization: 'Bearer public' }

    expect(await ask('who', [])).toEqual(failure(401, 'unauthorized'))
    expect(await ask('who?access_token=public', [])).toEqual(failure(401, 'unauthorized'))
    expect(await ask('who', [], page)).toEqual([200, 'pages'])
    expect(await ask('echo', [1], page)).toMatchObject(failure(403, 'forbidden'))
    expect(await ask('echo', [1], { Authorization: 'Bearer private' })).toEqual([200, 1])
    expect(Object.keys((await documentAt(api, page)).paths)).toEqual(['/api/who'])
  })

  it('answers browsers only from allowed origins', async () => {
    const { api, ask } = await gateway({ allowedOrigins: ['https://partner.example'] })
    const allowedFor = async (Origin: string) => {
      const { headers } = await fetch(`${api}/echo`, { method: 'OPTIONS', headers: { Origin } })
      return headers.get('Access-Control-Allow-Origin')
    }

    expect(await allowedFor('https://partner.example')).toBe('https://partner.example')
    expect(await allowedFor('https://other.example')).toBeNull()
    expect(await ask('echo', [1], { Origin: 'https://other.example' })).toEqual(
      failure(403, 'forbidden'),
    )
  })

  it('limits the number of running calls, and aborts a call whose caller has disconnected', async () => {
    const { api, ask, node } = await gateway({}, { callsMax: 1 })
    const began = Promise.withResolvers<AbortSignal>()
    const wait = ({ signal }: Call) => new Promise(() => began.resolve(signal))
    node.register('wait', wait, { withCall: true })
    const caller = new AbortController()
    const waiting = fetch(`${api}/wait`, { method: 'POST', signal: caller.signal }).catch(() => {})
    const signal = await began.promise

    expect(await ask('echo', [1])).toEqual(failure(503, 'overloaded'))
    caller.abort()
    await waiting
    await expect.poll(() => signal.aborted).toBe(true)
    expect(await ask('echo', [1])).toEqual([200, 1])
  })

  it('validates and describes arguments by their schemas, including recursive ones', async () => {
    const { api, ask, node } = await gateway({}, { functions: ['count'] })
    const Tree = z.object({
      name: z.string().min(2),
      get children() {
        return z.array(Tree)
      },
    })
    node.register('count', (tree: { children: unknown[] }) => tree.children.length, {
      params: { tree: Tree },
    })
    const withChild = (name: string) => ({
      tree: { name: 'oak', children: [{ name, children: [] }] },
    })

    const { components, paths } = await documentAt(api)
    const { schema } = paths['/api/count']?.post.requestBody.content['application/json'] ?? {}
    const body = Compile({ ...schema, components })

    expect([body.Check(withChild('elm')), body.Check(withChild('e'))]).toEqual([true, false])
    expect(await ask('count', withChild('elm'))).toEqual([200, 1])
    expect(await ask('count', withChild('e'))).toMatchObject(failure(422, 'schema_mismatch'))
  })

  it('validates and describes the arguments of a contract', async () => {
    const contract = defineContract({
      functions: { quote: { params: [z.string().min(2), z.int().default(1)] } },
    })
    const node = await createNode(QUIET, { contract })
    onTestFinished(() => node.stop())
    node.register('quote', (item, count) => item.length * count)
    await node.start()
    const server = pagesServer()
    node.attach(server, { gateway: { functions: ['quote'] } })
    const api = `http://${await listen(server)}/api`

    const { paths } = await documentAt(api)
    const body = Compile(
      paths['/api/quote']?.post.requestBody.content['application/json'].schema ?? {},
    )
    const bodies = [{ item: 'fig' }, { item: 'f' }, { item: 'fig', count: 1.5 }]
    const answers = await Promise.all(bodies.map((one) => post(`${api}/quote`, one)))

    expect(bodies.map((one) => body.Check(one))).toEqual([true, false, false])
    expect(answers.map(({ status }) => status)).toEqual([200, 422, 422])
  })

  it('calls no function if the application has already read the body', async () => {
    const node = await startNode()
    node.register('count', (...args: unknown[]) => args.length)
    const attachment = node.attach(pagesServer(), { gateway: { functions: ['count'] } })
    const parsing = createServer(async (request, response) => {
      await request.toArray()
      attachment.handle(request, response)
    })

    expect((await post(`http://${await listen(parsing)}/api/count`, [1])).status).toBe(500)
  })

  it('answers 502 when the node of a running function is lost', async () => {
    const { ask, node } = await gateway()
    const other = await startNode({ peers: [node.url] })
    other.register('wait', () => new Promise(() => void stopNow(other)))
    registerShop(other)
    await expect.poll(() => node.call('hidden').catch(() => 'not yet')).toBe('not listed')

    expect(await ask('wait', [])).toEqual(failure(502, 'bad_gateway'))
  })

  it('answers 504 for a function that does not finish', async () => {
    const { ask, node } = await gateway({ rpcRequestTimeoutSeconds: 0.05 })
    node.register('wait', () => new Promise(() => {}))

    expect(await ask('wait', [])).toEqual(failure(504, 'timed_out'))
  })
})

describe('the arguments of a request', () => {
  it('answers 400 to more arguments than a function can take', async () => {
    const node = await startNode()
    const server = pagesServer()
    node.register('count', (...all: unknown[]) => all.length)
    node.attach(server, { gateway: { functions: ['count'] } })
    const url = `http://${await listen(server)}/api/count`
    expect(await (await post(url, Array(50_000).fill(0))).json()).toBe(50_000)
    expect((await post(url, Array(500_000).fill(0))).status).toBe(400)
  })
})
