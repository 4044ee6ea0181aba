// A shop with a node, which serves one schema with three GraphQL servers, and also JSON-RPC and
// tRPC.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { ApolloServer, HeaderMap } from '@apollo/server'
import { SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { TracerProvider } from '@opentelemetry/sdk-trace'
import { initTRPC, TRPCError } from '@trpc/server'
import { createHTTPHandler } from '@trpc/server/adapters/standalone'
import { execute, GraphQLError, graphql } from 'graphql'
import { createSchema, createYoga } from 'graphql-yoga'

const { settings, sources, token } = JSON.parse(process.argv[2])
const { createNode } = await import(`${sources}index.ts`)
const node = await createNode({
  ...{ host: '127.0.0.1', port: 0 },
  ...{ logLevel: 'WARNING', monitoringToken: token },
  ...settings,
})
await node.start()

/** Every part of these spans that can hold a value does. */
async function charge(customer) {
  const tracer = trace.getTracer('payments')
  const values = { 'user.name': customer, 'url.full': `https://bank.test/${customer}` }
  const attributes = { ...values, 'code.function.name': 'charge', 'db.query.text': customer }
  const span = tracer.startSpan(`charge ${customer}`, { attributes })
  const query = tracer.startSpan(`find ${customer}`, {
    kind: SpanKind.CLIENT,
    attributes: {
      ...{ 'server.address': 'mongo.test', 'server.port': 27017, 'db.system.name': 'mongodb' },
      ...{ 'db.operation.name': 'find', 'db.collection.name': 'cards', ...attributes },
    },
  })
  await sleep(15)
  query.end()
  span.addEvent(customer, values)
  span.recordException(new Error(`no card of ${customer}\n    at ${customer} (${customer}:1:1)`))
  span.setStatus({ code: SpanStatusCode.ERROR, message: customer }).end()
}

class StockError extends Error {
  name = 'StockError'
}

class AccountError extends Error {}

const Query = {
  name: () => 'tea',
  async price(_, { contract, customer }) {
    await charge(customer)
    return contract.discount
  },
  stock(_, { customer }) {
    throw new StockError(`nothing is left for ${customer}`)
  },
  secret() {
    throw new GraphQLError('log in first', { extensions: { code: 'FORBIDDEN' } })
  },
  total: () => null,
  account(_, { customer }) {
    throw new AccountError(`no account for ${customer}`)
  },
  order(_, { customer }) {
    throw new GraphQLError('no order', { extensions: { code: `${customer}_NOT_FOUND` } })
  },
  login() {
    throw Object.assign(new Error('wrong password'), { extensions: { code: 'UNAUTHENTICATED' } })
  },
  greeting(_, { customer }) {
    throw new TypeError(`Invalid name ${customer}`)
  },
  nested: async () => (await graphql({ schema, source: 'query Inner { name }' })).data.name,
}
const typeDefs =
  'type Query { name: String, price(customer: String): Int, stock(customer: String): Int, secret: Int, total: Int!, account(customer: String): Int, order(customer: String): Int, login: Int, nested: String, greeting(customer: String): String }'
const schema = createSchema({ typeDefs, resolvers: { Query } })
const apollo = new ApolloServer({ schema, allowBatchedHttpRequests: true })
await apollo.start()
const plugins = [{ onExecute: ({ setExecuteFn }) => setExecuteFn(execute) }]
const t = initTRPC.create()
const router = t.router({
  name: t.procedure.query(Query.name),
  price: t.procedure.query(({ input }) => input.discount),
  secret: t.procedure.query(() => Promise.reject(new TRPCError({ code: 'FORBIDDEN' }))),
})

async function direct(request) {
  request.body = await json(request)
  const { query, variables } = request.body
  return JSON.stringify(await graphql({ schema, source: query, variableValues: variables }))
}

const handlers = {
  direct: async (request, response) => response.end(await direct(request)),
  zipped: async (request, response) =>
    response.setHeader('content-encoding', 'gzip').end(gzipSync(await direct(request))),
  async apollo(request, response) {
    request.body = await json(request)
    const headers = new HeaderMap(Object.entries(request.headers))
    const httpGraphQLRequest = { method: 'POST', search: '', body: request.body, headers }
    const { body, status = 200 } = await apollo.executeHTTPGraphQLRequest({
      httpGraphQLRequest,
      context: async () => ({}),
    })
    response.writeHead(status).end(body.string)
  },
  yoga: createYoga({ schema, logging: false, graphqlEndpoint: '/yoga', plugins }),
  graphql: createYoga({ schema, logging: false }),
  page: async (_, response) =>
    response.end(`<p>${(await graphql({ schema, source: '{ total }' })).data}`),
  async rpc(request, response) {
    const answer = ({ id, params }) => ({ jsonrpc: '2.0', id, ...params })
    const body = await json(request)
    response.end(JSON.stringify(Array.isArray(body) ? body.map(answer) : answer(body)))
  },
  async checkout(_, response) {
    await graphql({ schema, source: 'query Discount { price }' })
    response.end('OK')
  },
  catalog: (_, response) =>
    response
      .writeHead(200, { 'content-encoding': 'gzip', 'content-type': 'application/json' })
      .end(gzipSync('[]')),
  home: (_, response) =>
    response
      .writeHead(200, { 'content-encoding': 'gzip', 'content-type': 'text/html' })
      .end(gzipSync('<p>')),
  tags: (_, response) => response.end('{"ok":true}'),
  health: (_, response) => response.end('ok'),
  trpc: createHTTPHandler({ router, basePath: '/trpc/' }),
}
const server = createServer((request, response) =>
  handlers[request.url.split('/')[1]](request, response),
).listen(0, '127.0.0.1')
await once(server, 'listening')

process.on('message', () => {
  // The instrumentation has taken its tracer from the CommonJS copy of the API.
  createRequire(import.meta.url)('@opentelemetry/api').trace.setGlobalTracerProvider(
    new TracerProvider(),
  )
  process.send('registered')
})
process.send({ url: `http://127.0.0.1:${server.address().port}`, monitoring: node.monitoringUrl })
