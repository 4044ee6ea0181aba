/**
 * The process of one instance: Express, `fetch`, `pg` and ioredis, as an application would use
 * them. A watched one imports nothing of MPREG.
 */
import { once } from 'node:events'
import type { Server } from 'node:http'
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Node } from '../../../../../src/node/app/index.ts'
import { askOnNode, serveOnNode } from '../nodes.ts'
import { POOL, PROVIDER_TIMEOUT_MS, Program, statusError } from '../program.ts'
import { DRAIN_MS, HEALTH } from '../stage.ts'
import type { Quirk } from '../steps.ts'
import { serviceNamed } from '../system.ts'
import { type Assignment, HOST, type ServiceMessage } from './assignment.ts'
import { fetchRoute } from './fetch-route.ts'

const TALLY_EVERY_MS = 500

process.once('disconnect', () => process.exit())
// The stage may have ended while this process was loading.
if (!process.connected) process.exit()

const { balancers, httpPort, instance, quirk, settings, stores, system } = JSON.parse(
  process.argv[2] ?? '',
) as Assignment
const service = serviceNamed(system, instance.service)
const node = await startNode()
const pool = service.table === undefined ? undefined : await openPool()
const redis = service.usesRedis ? await openRedis() : undefined

const program = new Program(system, service.name, {
  nowMs: () => performance.now(),
  random: () => Math.random(),
  sleep: (ms) => sleep(ms),
  compute: compress,
  ask: (callee, id, timeoutMs) =>
    callee.transport === 'http'
      ? readJson(
          fetchRoute(balancers[callee.name] as string, callee.work, id, timeoutMs, service.name),
        )
      : askOnNode(node as Node, callee, id, timeoutMs),
  async connect() {
    const client = await (pool as NonNullable<typeof pool>).connect()
    return {
      query: (statement, id) => client.query(statement, [id]),
      release: () => client.release(),
    }
  },
  readRedis: async (key) => redis?.get(key),
  askProvider: () =>
    readJson(fetchRoute(stores.provider, 'POST /payments', 0, PROVIDER_TIMEOUT_MS)),
})

if (quirk !== undefined) program.misbehave(quirk)
if (node !== undefined) await serveOnNode(node, program)
const server = service.transport === 'http' ? await listen() : undefined

process.on('message', (next: Quirk) => program.misbehave(next))
process.once('SIGTERM', async () => {
  if (server !== undefined) await Promise.race([once(server.close(), 'close'), sleep(DRAIN_MS)])
  await node?.stop()
  process.exit()
})
setInterval(() => tell(program.tally), TALLY_EVERY_MS)
// A process that is killed would otherwise leave nothing in the compile cache.
flushCompileCache()
tell('ready')

function tell(message: ServiceMessage): void {
  if (process.connected) process.send?.(message)
}

async function startNode(): Promise<Node | undefined> {
  if (settings === undefined) return undefined
  const { createNode } = await import('../../../../../src/index.ts')
  const created: Node = await createNode(settings)
  await created.start()
  return created
}

async function openPool() {
  const { Pool } = await import('pg')
  const limits = { max: POOL.size, connectionTimeoutMillis: POOL.timeoutMs }
  return new Pool({ connectionString: stores.database, ...limits }).on('error', () => {})
}

async function openRedis() {
  const { Redis } = await import('ioredis')
  const client = new Redis(stores.redis, { enableOfflineQueue: false })
  await once(client, 'ready')
  return client.on('error', () => {})
}

async function listen(): Promise<Server> {
  const { default: express } = await import('express')
  const app = express()
  const add = (route: string, answer: (id: number) => Promise<object>): void => {
    const [method, pattern = ''] = route.split(' ')
    app[method === 'GET' ? 'get' : 'post'](pattern, async (request, response) => {
      response.json(await answer(Number(request.params.id ?? request.query.id)))
    })
  }
  add(HEALTH.route, async () => ({}))
  add(service.work, (id) => program.serve(id))
  const listening = app.listen(httpPort, HOST)
  await once(listening, 'listening')
  return listening
}

async function readJson(answered: Promise<Response>): Promise<unknown> {
  const response = await answered
  if (response.ok) return response.json()
  await response.text()
  throw statusError(response.status)
}

function compress(ms: number): void {
  for (const endMs = performance.now() + ms; performance.now() < endMs;)
    JSON.stringify(Array.from({ length: 1_000 }, Math.random))
}
