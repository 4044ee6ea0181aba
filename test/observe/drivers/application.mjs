/**
 * Runs every use of every driver, and prints what the application saw and what the node recorded.
 * The arguments are the servers' URLs, and the steps of its start in their order.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { createRequire } from 'node:module'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createNode } from '../../../src/index.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { ioredisUses, mysqlUses, nodeRedisUses, pgUses, postgresJsUses } from './uses.mjs'

const require = createRequire(import.meta.url)
const urls = JSON.parse(process.argv[2])
const report = { seen: {}, recorded: {}, spans: {}, loadedByNode: [] }
let node
let drivers
let spans = 0

async function loadDrivers(load) {
  drivers = {
    pg: [urls.postgres, pgUses(await load('pg'), await load('pg-cursor'))],
    postgres: [urls.postgres, postgresJsUses((await import('postgres')).default)],
    mysql2: [urls.mysql, mysqlUses(await load('mysql2'))],
    ioredis: [urls.redis, ioredisUses(await load('ioredis'))],
    'ioredis-5': [urls.redis, ioredisUses(await load('ioredis-5'))],
    redis: [urls.redis, nodeRedisUses(await load('redis'))],
  }
}

async function startNode(detectDependencies) {
  const before = new Set(Object.keys(require.cache))
  node = await createNode({ port: 0, logLevel: 'ERROR', detectDependencies })
  await node.start()
  report.loadedByNode = Object.keys(require.cache).filter(
    (file) => !before.has(file) && /node_modules.(pg|mysql2|ioredis|@redis)/.test(file),
  )
}

const STEPS = {
  require: () => loadDrivers(require),
  import: () => loadDrivers(async (name) => (await import(name)).default),
  measured: () => startNode(true),
  unmeasured: () => startNode(false),
  otel() {
    const { context, trace } = require('@opentelemetry/api')
    const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks')
    const { TracerProvider } = require('@opentelemetry/sdk-trace')
    const counter = { onStart() {}, onEnd: () => spans++ }
    trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [counter] }))
    context.setGlobalContextManager(new AsyncLocalStorageContextManager())
    ;new (require('@opentelemetry/instrumentation-pg').PgInstrumentation)()
    ;new (require('@opentelemetry/instrumentation-ioredis').IORedisInstrumentation)({
      requireParentSpan: false,
    })
    ;new (require('@opentelemetry/instrumentation-mysql2').MySQL2Instrumentation)()
    ;new (require('@opentelemetry/instrumentation-redis').RedisInstrumentation)()
  },
}
for (const step of process.argv.slice(3)) await STEPS[step]()

function described(_key, value) {
  if (!(value instanceof Error)) return value
  return {
    type: value.constructor.name,
    message: value.message.replace(/:\d+/, ''),
    code: value.code,
    leadsToApplication: /at (async )?application /.test(value.stack),
  }
}

let unhandled = []
process.on('unhandledRejection', (error) => unhandled.push(error))
const rows = []
node.debugWork().onInterval((interval) => rows.push(...interval.rows))
const storage = new AsyncLocalStorage()
for (const [driver, [url, uses]] of Object.entries(drivers)) {
  spans = 0
  for (const [name, use] of Object.entries(uses)) {
    const proxy = await TcpProxy.start(url)
    unhandled = []
    const outcome = await storage.run(name, () =>
      use(proxy).then(
        (result) => ({ result, context: storage.getStore() }),
        (error) => ({ error, context: storage.getStore() }),
      ),
    )
    await nextTurn()
    report.seen[`${driver}: ${name}`] = JSON.stringify({ ...outcome, unhandled }, described)
    await proxy[Symbol.asyncDispose]()
  }
  rows.push(...node.debugWork().takeUnfinished().rows)
  report.spans[driver] = spans
  report.recorded[driver] = rows
    .splice(0)
    .filter(({ kind, labels }) => kind === 'dependency' && labels.operation === undefined)
    .reduce((sum, { cell }) => sum + cell.count, 0)
}
await node.stop()
process.stdout.write(JSON.stringify(report), () => process.exit())
