/**
 * A program that runs one simulated load with faults, and prints what the monitoring routes,
 * metrics, alerts and commands answer at several moments. It is also copied into the sources of an
 * earlier release, so it may use only what that release has.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { type Client, connectWith } from '../../src/client.ts'
import { createRealEnv, isThenable, silentLog } from '../../src/core/base/index.ts'
import { NodeMonitoring } from '../../src/node/management/monitoring/node-monitoring.ts'
import { createMonitorService } from '../../src/observe/http-api/index.ts'
import { createFabric } from '../../src/tools/sim/index.ts'

const CALLS = 'calls_per_second,failed_percent,p95_ms,messages_waiting,cpu_percent,memory_bytes'
const MESSAGES = 'messages_waiting,sent_per_second,acknowledged_per_second,dead_letters'
const PATHS = `/alerts /alerts/history /health /health/clusters /health/clusters/shop /health/ready
  /health/summary /metrics /metrics/cache /metrics/connections /metrics/federation /metrics/performance
  /metrics/pubsub /metrics/queue /metrics/rpc /metrics/transport /metrics/unified /metrics/prometheus
  /metrics/timeseries?metric=requests_per_second /metrics/timeseries?metric=error_rate_percent
  /performance /performance/bottlenecks /performance/clusters/shop /performance/trends /topology
  /topology/analysis /transport/endpoints /mgmt/v1/health /mgmt/v1/nodes /mgmt/v1/problems /mgmt/v1/catalog
  /mgmt/v1/calls?limit=12 /mgmt/v1/events/history /mgmt/v1/queues/shop/mails
  /mgmt/v1/metrics/timeline?step=60&metric=${CALLS}
  /mgmt/v1/metrics/timeline?step=60&scope=node:ws://n0:7000&metric=${CALLS}
  /mgmt/v1/metrics/timeline?step=60&scope=node:ws://n2:7000&metric=${CALLS}
  /mgmt/v1/metrics/timeline?step=60&scope=queue:shop/mails&metric=${MESSAGES}`.split(/\s+/)
const COMMANDS = ['alerts', 'alerts --history', 'health', 'metrics', 'status', 'topology']

const monitors: NodeMonitoring[] = []
const { start } = NodeMonitoring.prototype
NodeMonitoring.prototype.start = function (this: NodeMonitoring) {
  monitors.push(this)
  return start.call(this)
}

const fabric = await createFabric<Client>(
  { connect: connectWith },
  {
    nodes: 3,
    seed: 1,
    monitored: true,
    network: { conditions: { latency: 1 } },
    settings: (index) => ({
      name: `n${index}`,
      clusterId: 'shop',
      enableDefaultCache: index === 0,
      enableDefaultQueue: index === 0,
    }),
  },
)
const sleep = (index: number, ms: number) =>
  new Promise<void>((resolve) => void fabric.env(index).timers.after(ms, resolve))
let isFaulty = false

/**
 * Gives a node's ids a random sequence for each moment. Otherwise one further request of a later
 * release would change all later ids and delays, and the releases would run different loads.
 */
function separateIds(index: number): void {
  let moment = { atMs: -1, ids: fabric.random('') }
  function ulid(): string {
    const atMs = fabric.nowMs
    if (atMs !== moment.atMs) moment = { atMs, ids: fabric.random(`ids ${index} ${atMs}`) }
    return moment.ids.ulid()
  }
  Object.assign(fabric.env(index).random, { ulid })
}
for (const index of [0, 1, 2]) separateIds(index)

fabric.register(0, 'price', async (item: number) => {
  await sleep(0, isFaulty ? 1_500 : 20)
  return item
})
fabric.register(0, 'stock', (item: number) => {
  if (isFaulty) throw new Error(`no row for item ${item}`)
  return item
})
fabric.register(1, 'tax', async (item: number) => {
  await sleep(1, 5)
  if (isFaulty && item % 2 === 0) throw new Error('the tax service is down')
  return item
})
await fabric.until(() => fabric.converged(), 30_000)

const client = await fabric.client(0)
await fabric.settle(client.subscribe('orders.#', () => {}))
await fabric.settle(client.declareQueue('mails', { maxRetries: 1 }))
client.consume('mails', async ({ payload }) => {
  await sleep(0, 30)
  if (isFaulty && Number(payload) % 4 === 0) throw new Error('the mailbox is full')
})

/** One second of the application's work. Its failures are part of the load. */
function work(item: number): void {
  const requests: Promise<unknown>[] = [
    client.call('price', item),
    client.call('stock', item),
    client.call('tax', item),
    client.call('echo', item),
    client.cache.put(`prices:item-${item % 5}`, item),
    client.cache.get(`prices:item-${item % 7}`),
    client.publish(`orders.${item}`, item),
    client.send('mails', item),
    ...(isFaulty && item % 5 === 0 ? [client.call('missing')] : []),
  ]
  for (const request of requests) request.catch(() => {})
}

/** Works until a second of the run. Each round of work begins 200 ms after a full second. */
async function workUntil(second: number): Promise<void> {
  for (let next = Math.ceil(fabric.nowMs / 1000); next < second; next++) {
    await fabric.advance(next * 1000 + 200 - fabric.nowMs)
    if (next >= 20) work(next)
  }
  await fabric.advance(second * 1000 - 100 - fabric.nowMs)
}

/** Returns views that advance the simulation for as long as they wait for other nodes. */
function driven<T extends object>(views: T): T {
  return new Proxy(views, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      return (...args: unknown[]) => {
        const answer: unknown = member.apply(target, args)
        return isThenable(answer) ? fabric.settle(Promise.resolve(answer)) : answer
      }
    },
  })
}

const { views, managementViews } = monitors[0] as NodeMonitoring
const service = createMonitorService(views(), {
  env: { ...createRealEnv({ log: silentLog }), clock: fabric.env(0).clock },
  host: '127.0.0.1',
  port: 0,
  cors: false,
  token: null,
  tokenRequired: false,
  allowedOrigins: [],
  management: {
    views: driven(managementViews),
    pageFolder: () => Promise.reject(new Error('the dashboard is not part of this load')),
    changesEnabled: false,
    allowInsecure: false,
  },
})
await service.start()
const url = `http://127.0.0.1:${service.port}`

async function answers(): Promise<Record<string, unknown>> {
  const all: Record<string, unknown> = {}
  for (const path of PATHS) {
    const response = await fetch(url + path)
    const isJson = response.headers.get('content-type')?.includes('json')
    all[path] = {
      status: response.status,
      body: await (isJson ? response.json() : response.text()),
    }
  }
  return all
}

async function outputs(): Promise<Record<string, string>> {
  const main = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url))
  const all: Record<string, string> = {}
  for (const command of process.argv.includes('--no-commands') ? [] : COMMANDS) {
    const args = [main, 'monitor', ...command.split(' '), '--url', url]
    all[command] = await new Promise((resolve) =>
      execFile(process.execPath, args, (_error, stdout, stderr) => resolve(stdout + stderr)),
    )
  }
  return all
}

await workUntil(143)
const healthy = await answers()
await workUntil(150)
isFaulty = true
await workUntil(200)
fabric.crash(2)
await workUntil(283)
const faulty = await answers()
const commands = await outputs()
await workUntil(300)
isFaulty = false
await fabric.start(2)
separateIds(2)
await workUntil(783)
const repaired = await answers()
await service.stop()
fabric.close()
process.stdout.write(JSON.stringify({ healthy, faulty, commands, repaired }))
