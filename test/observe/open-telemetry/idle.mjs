// Starts every kind of MPREG's background work inside a span that never ends, and reports all
// spans.

import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { mkdtempSync, readFileSync } from 'node:fs'
import { createServer, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { trace } from '@opentelemetry/api'
import pg from 'pg'

const { databaseUrl, sources } = JSON.parse(process.argv[2])
const { connect, createNode } = await import(`${sources}index.ts`)
const postgres = await import(`${sources}postgres.ts`)
const tracer = trace.getTracer('shop')
const pool = new pg.Pool({ connectionString: databaseUrl, idleTimeoutMillis: 0 })
const clusterId = 'shared'
const common = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' }

async function started(settings) {
  const node = await createNode({ ...common, ...settings })
  await node.start()
  return node
}

function serve(worker, name) {
  const ask = async () => void (await pool.query(`select 42 as ${name}`))
  worker.consume(`${name}-mails`, () => {}, { onFailed() {} })
  return worker.workflow(name, (run) => run.step('ask', ask), { on: name }).ready
}

const gone = createServer().listen(0, '127.0.0.1')
await once(gone, 'listening')
const deadPeer = `ws://localhost:${gone.address().port}`
gone.close()

const all = await tracer.startActiveSpan('request', async () => {
  const node = await started({ databaseUrl, clusterId })
  const peer = await started({ databaseUrl, clusterId, peers: [node.url] })
  const local = await started({
    persistenceConfig: { mode: 'sqlite', dataDir: mkdtempSync('data-') },
    peers: [deadPeer],
  })
  const client = await connect(local.url)
  const worker = await postgres.connect({
    databaseUrl,
    clusterId: 'serverless',
  })
  const sender = await postgres.connect({ pool, clusterId })
  for (const [name, one] of Object.entries({ node, local, client, worker })) {
    await one.declareQueue(`${name}-mails`)
    const ready = serve(one, name)
    if (one !== worker) await ready
  }
  void worker.work()
  node.register('ask', async () => void (await pool.query('select 42 as called')))
  await client.subscribe('prices.*', () => {})
  return { client, local, node, peer, sender, worker }
})
await all.node.coordination.lock('nightly')

const steps = {
  async work() {
    for (const name of ['node', 'local', 'client', 'worker'])
      await (await all[name].workflows.start(name, null)).result()
    await all.node.call('ask')
    // The socket of this link was opened by the node's own work.
    await all.peer.call('ask')
    await tracer.startActiveSpan('checkout', async (span) => {
      readFileSync('otel.cjs')
      await lookup('localhost')
      await once(get(deadPeer.replace('ws', 'http')), 'error')
      await all.sender.send('node-mails', 1)
      const transaction = await pool.connect()
      await transaction.query('BEGIN')
      await all.sender.send('node-mails', 2, { transaction })
      await transaction.query('COMMIT')
      transaction.release()
      span.end()
    })
  },
  settle: () => sleep(3_000),
  // This covers two renewals of a worker's lease, and two intervals of measurements.
  idle: () => sleep(22_000),
}
process.on('message', async (step) => {
  await steps[step]()
  process.send(globalThis.spans.splice(0))
})
process.send('started')
