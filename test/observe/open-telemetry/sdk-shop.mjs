// A shop under a real SDK. Without a node it does the same work, by calling its functions directly.
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'

const { bank, collector, databaseUrl, first, marker, sdk, settings, storage } = JSON.parse(
  process.argv[2],
)
const require = createRequire(import.meta.url)

async function startSentry(enableOpenTelemetrySetup) {
  const Sentry = await import('@sentry/node')
  const dsn = `${collector.replace('//', '//key@')}/1`
  Sentry.init({ dsn, tracesSampleRate: 1, spotlight: false, enableOpenTelemetrySetup })
  return {
    inSpan: (name, attributes, work) => Sentry.startSpan({ name, attributes }, work),
    report: (error) => Sentry.captureException(error),
    flush: () => Sentry.flush(),
  }
}

function startOpenTelemetry() {
  const { trace } = require('@opentelemetry/api')
  const { NodeSDK } = require('@opentelemetry/sdk-node')
  const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http')
  const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http')
  const { PgInstrumentation } = require('@opentelemetry/instrumentation-pg')
  const started = new NodeSDK({
    traceExporter: new OTLPTraceExporter({ url: `${collector}/v1/traces` }),
    instrumentations: [new HttpInstrumentation(), new PgInstrumentation()],
    ...{ autoDetectResources: false, metricReaders: [], logRecordProcessors: [] },
  })
  started.start()
  const tracer = trace.getTracer('shop-tracer')
  const report = (error) => tracer.startSpan(`reported ${error.message}`).end()
  process.on('unhandledRejection', report)
  return {
    inSpan: (name, attributes, work) =>
      tracer.startActiveSpan(name, { attributes }, (span) => work(span).finally(() => span.end())),
    report,
    flush: () => started.shutdown(),
  }
}

async function startNode() {
  const { createNode } = await import('mpreg')
  const created = await createNode({
    ...settings,
    ...(storage === 'PostgreSQL' && { databaseUrl }),
  })
  await created.start()
  return created
}

let node = first === 'node' ? await startNode() : undefined
const telemetry =
  sdk === 'OpenTelemetry' ? startOpenTelemetry() : await startSentry(sdk !== 'Sentry')
if (first === 'SDK' && storage) node = await startNode()
const http = require('node:http')
const pool = new (require('pg').Pool)({
  connectionString: databaseUrl,
  max: 1,
  idleTimeoutMillis: 0,
})

/** Every part of this span that can hold a value does. */
function charge(place) {
  const values = { 'user.name': marker, 'url.full': `https://bank.test/${marker}` }
  const attributes = { ...values, 'db.query.text': marker, 'shop.place': place }
  return telemetry.inSpan(`charge ${marker}`, attributes, async (span) => {
    await pool.query('SELECT $1::text AS customer', [marker])
    const [answer] = await once(http.get(`${bank}/cards`), 'response')
    await once(answer.resume(), 'end')
    span.addEvent(marker, values)
    span.recordException(new Error(`no card of ${marker}`))
    span.setStatus({ code: 2, message: marker })
  })
}

const gates = { running: Promise.withResolvers(), stopped: Promise.withResolvers() }

async function work({ place, task }) {
  if (task === 'charge') return charge(place)
  if (task === 'fail') throw new Error(`${place} has failed`)
  for (const [when, { promise }] of Object.entries(gates))
    void promise.then(() => Promise.reject(new Error(`left by ${place}, ${when}`)))
}

const places = { route: work, call: work, job: work, step: work }
if (node !== undefined) {
  const { aroundWork } = await import('mpreg')
  if (sdk !== 'OpenTelemetry') aroundWork(node, (await import('./sentry-hook.js')).reportToSentry)
  const quiet = { onError() {} }
  const tags = { tenant: 'acme' }
  node.register('work', work)
  await node.declareQueue('chores', { maxRetries: 1, retryBackoffSeconds: 0 })
  node.consume('chores', ({ payload }) => work(payload), quiet)
  const define = async (run, input) => {
    await run
      .step('work', () => work(input), { retries: 1, retryDelayMs: 0 })
      .finally(
        // The replay after this sleep must report nothing again.
        () => run.sleep('pause', 300),
      )
  }
  await node.workflow('errand', define, quiet).ready
  places.call = (input) => node.call('work', input)
  places.job = async (input) => (await node.submit('chores', input, { tags })).result()
  places.step = async (input) => (await node.workflows.start('errand', input, { tags })).result()
}

async function serve(place, task) {
  try {
    await places[place]({ place, task })
  } catch {
    const isHooked = node && sdk !== 'OpenTelemetry' && (place === 'job' || place === 'step')
    if (!isHooked) telemetry.report(new Error(`${place} has failed`))
    return 500
  }
  return 200
}

const server = http.createServer(async (request, response) => {
  const [, place, task] = request.url.split('/')
  response.writeHead(await serve(place, task)).end()
})
await once(server.listen(0, '127.0.0.1'), 'listening')

const commands = {
  running: () => gates.running.resolve(),
  stop: () => node?.stop(),
  stopped: () => gates.stopped.resolve(),
  flush: telemetry.flush,
  crash: () =>
    void setTimeout(() => {
      throw new Error('the shop has crashed')
    }),
}
process.on('message', async (command) => {
  await commands[command]()
  // The rejections of a gate are reported before the next turn of the event loop.
  await sleep(0)
  process.send('done')
})
process.send({ url: `http://127.0.0.1:${server.address().port}`, monitoring: node?.monitoringUrl })
