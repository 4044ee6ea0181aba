import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, it, type TestContext, vi } from 'vitest'
import { uncheckedRouteText } from '../../../src/core/telemetry/index.ts'
import type { WorkSummary } from '../../../src/core/wire/index.ts'
import { installPackages, launch } from './instrumented.ts'

const ROOT = join(import.meta.dirname, '../../..')
const WAIT = { timeout: 60_000, interval: 500 }
const TOKEN = 'operators-only'.repeat(3)
const OPERATOR = { headers: { authorization: `Bearer ${TOKEN}` } }
const MARKER = 'Zebulon'
const { remedy } = uncheckedRouteText({ name: '', protocol: 'GraphQL', reason: 'not_instrumented' })
const ADVISED = /otel\.cjs is: "(.*?)"\./.exec(remedy)?.[1] as string
const INSTRUMENT = "new (require('@opentelemetry/instrumentation-graphql').GraphQLInstrumentation)"
const CONTEXT_MANAGER =
  "require('@opentelemetry/api').context.setGlobalContextManager(new (require('@opentelemetry/context-async-hooks').AsyncLocalStorageContextManager)().enable())"
const sdkWith = (options: string) =>
  `const sdk = require('@opentelemetry/sdk-trace'); require('@opentelemetry/api').trace.setGlobalTracerProvider(new sdk.TracerProvider(${options}));`
const CHECKOUT = `query Checkout { ${MARKER}: price(customer: "${MARKER}") }`
const MENU = 'query Menu { name }'
const THROWN = "TypeError: Cannot read properties of undefined (reading 'discount')"

async function startShop(context: TestContext, preload?: string, options?: object) {
  const shop = await launch<{ url: string; monitoring: string }>(context, 'shop.mjs', {
    preload,
    options: { ...options, token: TOKEN },
  })
  const { monitoring, url } = shop.first
  let sent = 0
  const get = async (path: string) =>
    (await fetch(`${monitoring}/mgmt/v1/${path}`, OPERATOR)).json() as Promise<
      Record<string, never[]>
    >
  async function send(path: string, init: RequestInit, times: number) {
    for (let n = 0; n < times; n++, sent++) await (await fetch(url + path, init)).text()
  }
  const post = (path: string, body: object, times = 6) =>
    send(
      path,
      {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      },
      times,
    )
  await get('work')
  return {
    ...shop,
    ...{ get, post, send },
    query: (path: string, query: string, times?: number) => post(path, { query }, times),
    /** Gives the paths their names, which takes three requests. */
    async open(...paths: string[]) {
      for (const path of paths) await post(path, { query: '{ name }' }, 3)
    },
    /** Resolves with the rows of the routes, when they have every request. */
    routes: () =>
      vi.waitFor(async () => {
        const rows: WorkSummary[] = (await get('work?kind=route')).work ?? []
        const ended = rows.filter(({ operation }) => operation === '')
        const total = ended.reduce((sum, row) => sum + row.count + (row.losses.refused ?? 0), 0)
        context.expect(total).toBe(sent)
        return Object.fromEntries(ended.map((row) => [row.name, row]))
      }, WAIT),
    async cli(...words: string[]): Promise<string> {
      const args = [join(ROOT, 'bin/mpreg'), ...words, '--url', monitoring]
      const env = { ...process.env, MPREG_MONITORING_TOKEN: TOKEN }
      return (await promisify(execFile)(process.execPath, args, { env }).catch((error) => error))
        .stdout
    },
  }
}

const errorsOf = (row: WorkSummary | undefined) => row?.errors.map(({ example }) => example)

describe.concurrent('requests whose status hides their errors', { timeout: 240_000 }, () => {
  beforeAll(() => void installPackages(), 300_000)

  it('names the operations of each server, and counts their errors', async (context) => {
    const { expect } = context
    const shop = await startShop(context, ADVISED)
    const paths = ['/direct', '/apollo', '/yoga', '/zipped']
    await shop.open(...paths)
    await shop.query('/direct', MENU, 2)
    await shop.query('/direct', CHECKOUT, 2)
    for (const path of paths) for (const query of [MENU, CHECKOUT]) await shop.query(path, query)
    await shop.query('/apollo', 'query Total { total }')
    await shop.query('/apollo', 'query Secret { secret }')
    await shop.query('/direct', '{ unknown }')
    await shop.post('/apollo', [{ query: MENU }, { query: CHECKOUT }])
    await shop.send('/page', {}, 5)
    const routes = await shop.routes()
    for (const path of paths) {
      expect(routes[`POST ${path} query Menu`]).toMatchObject({ count: 6, failed_percent: 0 })
      const checkout = routes[`POST ${path} query Checkout`]
      expect(checkout).toMatchObject({ count: 6, failures: 6 })
      expect(errorsOf(checkout)).toEqual([`GraphQL error in Query.price: ${THROWN}`])
    }
    // No resolver throws for a missing value.
    expect(routes['POST /apollo query Total']).toMatchObject({ count: 4, failures: 4 })
    expect(routes['POST /apollo query Secret']).toMatchObject({ count: 0, losses: { refused: 4 } })
    expect(routes['POST /direct']).toMatchObject({ count: 0, losses: { refused: 6 } })
    expect(routes['POST /apollo (batch)']).toMatchObject({ count: 6, failures: 6 })
    expect(routes['GET /page']).toMatchObject({ count: 3, failed_percent: 0 })
    expect(shop.log()).not.toContain('cannot tell')
  })

  it('leads from the doctor to the line of the resolver, and keeps no value', async (context) => {
    const { expect } = context
    const shop = await startShop(context, `${sdkWith('')} ${INSTRUMENT}({ allowValues: true })`)
    const route = 'POST /apollo query Checkout'
    await shop.open('/apollo')
    await shop.query('/apollo', `query ${MARKER} { name }`, 2)
    await shop.query('/apollo', `query Stock { stock(customer: "${MARKER}") }`)
    const query = 'query Checkout($who: String) { price(customer: $who) }'
    await shop.post('/apollo', { query, variables: { who: MARKER } })
    await vi.waitFor(async () => {
      await shop.query('/apollo', CHECKOUT, 1)
      expect(JSON.stringify(await shop.get('problems'))).toContain(route)
    }, WAIT)
    const doctor = await shop.cli('doctor')
    expect(doctor).toContain(route)
    expect(doctor).toContain(THROWN)

    const traces: { trace_id: string; name: string }[] =
      (await shop.get('traces?outcome=failed')).traces ?? []
    const shown = await Promise.all(
      traces.map((one) => shop.get(`timelines/${one.trace_id}?whole=true`)),
    )
    const trace = await shop.cli(
      'trace',
      'show',
      traces.find(({ name }) => name === route)?.trace_id ?? '',
    )
    const source = readFileSync(join(import.meta.dirname, 'shop.mjs'), 'utf8').split('\n')
    const line = 1 + source.findIndex((text) => text.includes('contract.discount'))
    for (const text of [THROWN, `shop.mjs:${line}:`, 'Query.price', 'charge', 'find cards'])
      expect(trace).toContain(text)

    const routes = await shop.routes()
    expect(errorsOf(routes['POST /apollo query Stock'])).toEqual([
      'GraphQL error in Query.stock: StockError',
    ])
    const mongo = await shop.get('work?kind=dependency&by=caller')
    expect(mongo.work).toContainEqual(
      expect.objectContaining({
        name: 'mongo.test:27017',
        label: `route:${route}`,
        count: routes[route]?.count,
      }),
    )
    const outputs = [
      routes,
      traces,
      shown,
      mongo,
      trace,
      doctor,
      shop.log(),
      await shop.cli('investigate', route),
    ]
    expect(JSON.stringify(outputs).match(new RegExp(`.{0,200}${MARKER}`))?.[0]).toBeUndefined()
  })

  it("keeps neither the message of an application's error nor a value in a code", async (context) => {
    const { expect } = context
    const shop = await startShop(context, ADVISED)
    await shop.open('/direct')
    await shop.query('/direct', `query Account { account(customer: "${MARKER}") }`)
    await shop.query('/direct', `query Greeting { greeting(customer: "${MARKER}") }`)
    await shop.query('/direct', `query Order { order(customer: "${MARKER}") }`)
    const routes = await shop.routes()
    expect(routes['POST /direct query Order']).toMatchObject({ losses: { refused: 4 } })
    expect
      .soft(errorsOf(routes['POST /direct query Account']))
      .toEqual(['GraphQL error in Query.account: Error'])
    expect
      .soft(errorsOf(routes['POST /direct query Greeting']))
      .toEqual(['GraphQL error in Query.greeting: TypeError'])
    const kept = JSON.stringify([routes, await shop.get('traces?outcome=refused')])
    expect(kept).toContain('GraphQL refusal')
    expect(kept).not.toContain(`${MARKER}_`)
  })

  it('judges a route that only uses GraphQL by its status', async (context) => {
    const shop = await startShop(context, ADVISED)
    await shop.post('/checkout', {}, 8)
    context.expect((await shop.routes())['POST /checkout']).toMatchObject({ count: 6, failures: 0 })
  })

  it('keeps the field and the class of an error whose message is withheld', async (context) => {
    const shop = await startShop(context, ADVISED, { settings: { withholdErrorMessages: true } })
    await shop.open('/direct')
    await shop.query('/direct', CHECKOUT)
    context
      .expect(errorsOf((await shop.routes())['POST /direct query Checkout']))
      .toEqual(['GraphQL error in Query.price: TypeError (message withheld)'])
  })

  it('blames a failure on no resolver that has only refused', async (context) => {
    const { expect } = context
    const shop = await startShop(context, ADVISED)
    await shop.open('/direct', '/zipped')
    await shop.query('/direct', 'query Both { login cost: price }')
    await shop.query('/direct', 'query Total { login total }')
    await shop.query('/zipped', 'query Both { secret login price }')
    await shop.query('/zipped', 'query Secret { secret }')
    const routes = await shop.routes()
    for (const path of ['/direct', '/zipped'])
      expect
        .soft(errorsOf(routes[`POST ${path} query Both`]))
        .toEqual([`GraphQL error in Query.price: ${THROWN}`])
    expect.soft(errorsOf(routes['POST /direct query Total'])).toEqual(['GraphQL error'])
    expect(routes['POST /zipped query Secret']).toMatchObject({
      failures: 0,
      answers: [{ kind: 'outcome unknown', count: 4 }],
    })
  })

  it.for([
    ['without', '/direct', ADVISED],
    ['with', '/zipped', `${ADVISED}; ${CONTEXT_MANAGER}`],
  ] as const)(
    'takes the operation of a resolver for no batch, %s a context manager',
    async ([, path, preload], context) => {
      const shop = await startShop(context, preload)
      await shop.open(path)
      await shop.query(path, 'query Outer { nested }')
      await shop.post('/apollo', [{ query: MENU }, { query: MENU }])
      const routes = await shop.routes()
      context.expect(routes[`POST ${path} query Outer`]).toMatchObject({ count: 4 })
      context.expect(routes['POST /apollo (batch)']).toMatchObject({ count: 4 })
    },
  )

  it('does not take a route for a protocol because of its request alone', async (context) => {
    const shop = await startShop(context)
    for (const path of ['/tags/graphql/follow', '/tags/graphql']) await shop.post(path, {})
    await shop.send('/health', { headers: { 'trpc-accept': 'application/jsonl' } }, 6)
    await shop.send('/health', { method: 'POST', headers: { accept: 'graphql-response' } }, 6)
    await shop.send('/catalog', { headers: { 'trpc-accept': 'application/jsonl' } }, 6)
    await shop.send('/home', { method: 'POST', headers: { accept: 'graphql-response' } }, 6)
    const routes = await shop.routes()
    context.expect(routes['GET /health']).toMatchObject({ failed_percent: 0 })
    context.expect(JSON.stringify(routes)).not.toContain('outcome unknown')
  })

  it.for([
    ['no instrumentation', '', '/apollo', 'npm install'],
    ['no SDK', `${INSTRUMENT}()`, '/direct', 'npm install'],
    [
      'unsampled spans',
      `${sdkWith('{ sampler: new sdk.AlwaysOffSampler() }')} ${INSTRUMENT}()`,
      '/direct',
      'sample',
    ],
    ['the executor of Yoga', ADVISED, '/graphql', 'Yoga'],
  ] as const)('does not vouch for a route with %s', async ([, preload, path, advice], context) => {
    const { expect } = context
    const shop = await startShop(context, preload)
    const route = `POST ${path}`
    await shop.query(path, MENU, 30)
    const answers = [{ kind: 'outcome unknown', count: 28 }]
    expect((await shop.routes())[route]).toMatchObject({ failed_percent: null, answers })
    const lines = shop
      .log()
      .split('\n')
      .filter((line) => line.includes('cannot tell'))
    expect(lines).toEqual([expect.stringContaining(advice)])
    await vi.waitFor(async () => {
      const doctor = await shop.cli('doctor')
      expect(doctor).toContain(`failures of '${route}' may go unnoticed`)
      expect(doctor).not.toContain('healthy')
    }, WAIT)
    expect(await shop.cli('investigate', route)).toMatch(
      /does not say whether they fail|too few measurements/,
    )
    await shop.query(path, CHECKOUT)
    expect((await shop.routes())[route]).toMatchObject({ failures: 6 })
  })

  it('reads the next request after an SDK has been registered', async (context) => {
    const shop = await startShop(context, `${INSTRUMENT}()`)
    await shop.open('/direct')
    await shop.ask('register')
    await shop.query('/direct', CHECKOUT)
    context
      .expect((await shop.routes())['POST /direct query Checkout'])
      .toMatchObject({ failures: 4 })
  })

  it('counts the errors of JSON-RPC and of the batches of tRPC', async (context) => {
    const { expect } = context
    const shop = await startShop(context)
    const call = (params: object) => ({ jsonrpc: '2.0', id: 1, method: 'price', params })
    const failing = (code: number) => call({ error: { code, message: MARKER } })
    await shop.post('/rpc', call({ result: { error: 'data' } }))
    await shop.post('/rpc', [call({ result: 1 }), failing(-32603)])
    await shop.post('/rpc', failing(-32602))
    for (const calls of ['name,name', 'name,price', 'name,secret'])
      await shop.send(`/trpc/${calls}?batch=1`, {}, 6)
    const routes = await shop.routes()
    for (const name of ['POST /rpc', 'GET /trpc/:id'])
      expect(routes[name]).toMatchObject({ count: 10, failures: 6, losses: { refused: 6 } })
    expect(errorsOf(routes['POST /rpc'])).toContain('JSON-RPC error -32603')
    expect(errorsOf(routes['GET /trpc/:id'])).toContain('tRPC error INTERNAL_SERVER_ERROR')
    await shop.send(
      '/trpc/name,price?batch=1',
      { headers: { 'trpc-accept': 'application/jsonl' } },
      2,
    )
    expect((await shop.routes())['GET /trpc/:id']?.answers).toEqual([
      { kind: 'outcome unknown', count: 2 },
    ])
  })
})
