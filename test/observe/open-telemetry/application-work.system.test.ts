/** What keeps MPREG's own work out of traces must leave the application's work in them. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { EventEmitter } from 'node:events'
import { context, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { type ReadableSpan, TracerProvider } from '@opentelemetry/sdk-trace'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { withoutSpans } from '../../../src/core/base/index.ts'
import { connect } from '../../../src/index.ts'
import * as postgres from '../../../src/postgres.ts'
import { newName, useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'

const WAIT = { timeout: 10_000 }
const names: string[] = []

beforeAll(() => {
  const onEnd = (span: ReadableSpan) => void names.push(span.name)
  const processor = { onStart() {}, onEnd, async forceFlush() {}, async shutdown() {} }
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }))
})
afterAll(() => {
  for (const api of [trace, context]) api.disable()
})

it('traces all that the application asks for, outside any span', { timeout: 60_000 }, async () => {
  const { node, stop } = await startMonitored({})
  onTestFinished(stop)
  const own = ['lock_doors', 'queue_length', 'kv_dump']
  for (const name of own) node.register(name, () => 1)
  await using client = await connect(node.url)
  for (const name of own) await client.call(name)
  await client.declareQueue('mails')
  await client.call('list_peers')
  await node.call('cluster_map')
  const expected = [...own, 'queue_declare', 'list_peers'].flatMap((name) => [
    `call ${name}`,
    `request ${name}`,
  ])
  expected.push('request cluster_map')
  await vi.waitFor(() => expect(expected.filter((name) => !names.includes(name))).toEqual([]), WAIT)
})

describe.runIf(isPostgresNeeded)('a pool that the application lends', { timeout: 60_000 }, () => {
  const database = useDatabase()
  /** Sentry keeps its active span in a storage like this one. */
  const request = new AsyncLocalStorage<string>()

  async function lend() {
    const seen: { text: string; isTraced: boolean; request: string | undefined }[] = []
    const hooks = { onCommit() {} }
    const pool = new pg.Pool({ connectionString: database.url, max: 1 })
    ;(pool as unknown as EventEmitter).on('connect', (client) => {
      const query = client.query.bind(client) as (...args: unknown[]) => never
      client.query = (...args: unknown[]) => {
        const text = Object(args[0]).text ?? args[0]
        const isTraced = trace.getTracer('pg').startSpan('query').isRecording()
        seen.push({ text, isTraced, request: request.getStore() })
        if (text === 'COMMIT') hooks.onCommit()
        return query(...args)
      }
    })
    const clusterId = newName()
    const owner = await postgres.connect({ databaseUrl: database.url, clusterId })
    await owner.declareQueue('mails')
    await owner.close()
    const sender = await postgres.connect({ pool, clusterId })
    onTestFinished(() => sender.close().then(() => pool.end()))
    await sender.send('mails', 0)
    seen.length = 0
    return { hooks, pool, seen, sender }
  }

  it.for([
    ['the application', <T>(work: () => T) => work()],
    ['background work', withoutSpans],
  ] as const)('traces a query that has waited for a statement of %s', async ([, run]) => {
    const { hooks, pool, seen, sender } = await lend()
    const committing = Promise.withResolvers<void>()
    hooks.onCommit = committing.resolve
    const waiting = committing.promise.then(() => pool.query('SELECT 42'))
    await Promise.all([run(() => sender.send('mails', 1)), waiting])
    expect(seen.filter(({ isTraced }) => isTraced).map(({ text }) => text)).toEqual(['SELECT 42'])
  })

  it("hides its statements from other tracers, unless they are in the application's transaction", async () => {
    const { pool, seen, sender } = await lend()
    const requests = () => [...new Set(seen.splice(0).map((one) => one.request))]
    await request.run('checkout', () => sender.send('mails', 1))
    expect(requests()).toEqual([undefined])
    const transaction = await pool.connect()
    await request.run('checkout', async () => {
      await transaction.query('BEGIN')
      await sender.send('mails', 2, { transaction })
      await transaction.query('COMMIT')
    })
    transaction.release()
    expect(seen.length).toBeGreaterThan(2)
    expect(requests()).toEqual(['checkout'])
  })
})
