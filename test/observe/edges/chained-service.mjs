// A service that asks the next one, and fails if that has failed. It may have a real SDK.
import { once } from 'node:events'
import { createRequire } from 'node:module'

const { client, collector, next, packages, sdk } = JSON.parse(process.argv[2])
const require = createRequire(`${packages}/`)

function startSentry() {
  const Sentry = require('@sentry/node')
  const dsn = `${collector.replace('//', '//key@')}/1`
  Sentry.init({ dsn, tracesSampleRate: 1, spotlight: false, propagateTraceparent: true })
  return () => Sentry.flush()
}

function startOpenTelemetry() {
  const { NodeSDK } = require('@opentelemetry/sdk-node')
  const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http')
  const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http')
  const { UndiciInstrumentation } = require('@opentelemetry/instrumentation-undici')
  const started = new NodeSDK({
    traceExporter: new OTLPTraceExporter({ url: `${collector}/v1/traces` }),
    instrumentations: [
      new HttpInstrumentation({ ignoreIncomingRequestHook: ({ url }) => url.startsWith('/mgmt') }),
      new UndiciInstrumentation(),
    ],
    ...{ autoDetectResources: false, metricReaders: [], logRecordProcessors: [] },
  })
  started.start()
  return () => started.shutdown()
}

const flush = { Sentry: startSentry, OpenTelemetry: startOpenTelemetry }[sdk]?.()
const http = require('node:http')

const CLIENTS = {
  async fetch() {
    const answer = await fetch(next)
    await answer.text()
    return answer.status
  },
  async http() {
    const [answer] = await once(http.get(next), 'response')
    await once(answer.resume(), 'end')
    return answer.statusCode
  },
}

const server = http.createServer(async (_, response) => {
  response.writeHead(await CLIENTS[client]()).end()
})
await once(server.listen(0, '127.0.0.1'), 'listening')

process.on('message', async () => {
  await flush()
  process.send('flushed')
})
process.send(`http://127.0.0.1:${server.address().port}`)
