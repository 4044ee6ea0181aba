import { createRequire } from 'node:module'
import { expect, it, onTestFinished } from 'vitest'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { lacksServers, startServers } from './servers.ts'

const require = createRequire(import.meta.url)
const SQL = 'select 1 from information_schema.tables where table_name ='

it.skipIf(lacksServers)('every driver says what it did', { timeout: 180_000 }, async () => {
  const { stop, urls } = await startServers()
  onTestFinished(stop)
  const pg = new (require('pg').Pool)({ connectionString: urls.postgres })
  const sql = require('postgres').default(urls.postgres, { max: 1 })
  const mysql = require('mysql2/promise').createPool(urls.mysql)
  const ioredis = new (require('ioredis'))(urls.redis)
  const redis = await require('redis').createClient({ url: urls.redis }).connect()
  onTestFinished(async () => {
    await Promise.all([pg.end(), sql.end(), mysql.end(), ioredis.quit(), redis.close()])
  })
  await Promise.all([sql`select 1`, ioredis.ping()])
  const { node } = await startMonitored()
  onTestFinished(() => node.stop())
  node.register('report', async () => {
    await pg.query(`${SQL} 'secret'`)
    await pg.query({ text: `${SQL} $1`, values: ['secret'] })
    await sql`select 1 from ${sql('information_schema.tables')} where table_name = ${'secret'}`
    await sql.unsafe(`${SQL} $$secret$$`)
    await mysql.query(`${SQL} ?`, ['secret'])
    await mysql.execute(`${SQL} ?`, ['secret'])
    const connection = await mysql.getConnection()
    await connection.query(`${SQL} "secret"`)
    await (await connection.prepare(`${SQL} ?`)).execute(['secret'])
    connection.release()
    await ioredis.get('secret')
    await redis.hGetAll('secret')
    await redis.multi().set('secret', 'secret').exec()
    throw new Error('no report')
  })
  await expect(node.call('report')).rejects.toThrow('no report')
  const steps = (node.debugWork() as WorkTable).examples.listed()[0]?.span.steps ?? []
  expect(steps.flatMap(({ answer, summary }) => (answer ? `${summary}: ${answer}` : []))).toEqual([
    ...Array(8).fill('SELECT tables: no row'),
    ...['GET: nil', 'HGETALL: nil', 'MULTI: done'],
  ])
  expect(JSON.stringify(steps)).not.toContain('secret')
})
