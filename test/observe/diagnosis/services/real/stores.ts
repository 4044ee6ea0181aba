/** A real PostgreSQL, a real Redis and a provider on loopback, and the ways in which they break. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { freePort } from '../../../../node/storage/postgres-server.ts'
import { TcpProxy } from '../../../../support/tcp-proxy.ts'
import { serve } from '../../../drivers/servers.ts'
import { startDatabase } from '../../incidents/harness/database.ts'
import type { Case } from '../draw-case.ts'
import { LOCK_HOLDER, type StoreFault } from '../steps.ts'
import { USUAL_MS } from '../system.ts'
import { HOST, type StoreUrls } from './assignment.ts'

export interface Stores {
  readonly urls: StoreUrls
  break(fault: StoreFault): Promise<unknown>
}

/** @param cleanup It gets all that must be stopped, also if a later start fails. */
export async function startStores(
  { steps, system }: Pick<Case, 'steps' | 'system'>,
  folder: string,
  cleanup: AsyncDisposableStack,
): Promise<Stores> {
  const tables = system.services.flatMap(({ table }) => table ?? [])
  const { keeper, ready } = startDatabase()
  const exited = once(keeper, 'exit')
  cleanup.defer(async () => void (keeper.kill() && (await exited)))
  const database = await ready
  const admin = new Client({ connectionString: database, application_name: LOCK_HOLDER })
  await admin.on('error', () => {}).connect()
  cleanup.defer(() => admin.end())
  for (const table of tables) {
    await admin.query(
      `CREATE TABLE ${table}_rows AS SELECT id, id % 7 AS amount FROM generate_series(1, 1000) id`,
    )
    await admin.query(viewOf(table, 0))
  }

  const port = String(await freePort())
  const words = ['--bind', HOST, '--port', port, '--dir', folder, '--save', '']
  const stopRedis = await serve('redis-server', 'Ready to accept connections', words)
  cleanup.defer(stopRedis)
  const wayToRedis = { delayMs: 0 }
  const isProxied = steps.some((step) => step.do === 'breakStore' && step.fault.is === 'slowRedis')
  const direct = `redis://${HOST}:${port}`
  const redis = isProxied ? cleanup.use(await TcpProxy.start(direct, wayToRedis)).url : direct

  const provider = { delayMs: 0, failingShare: 0 }
  const server = createServer(async (_, response) => {
    await sleep(USUAL_MS.provider + provider.delayMs)
    const isPaid = Math.random() >= provider.failingShare
    response.writeHead(isPaid ? 200 : 503, { 'content-type': 'application/json' })
    response.end(JSON.stringify({ isPaid }))
  })
  await once(server.listen(0, HOST), 'listening')
  cleanup.defer(() => server.close().closeAllConnections())

  return {
    urls: { database, redis, provider: `http://${HOST}:${(server.address() as AddressInfo).port}` },
    async break(fault) {
      switch (fault.is) {
        case 'slowTable':
          return admin.query(viewOf(fault.table, fault.ms))
        case 'slowDatabase':
          for (const table of tables) await admin.query(viewOf(table, fault.ms))
          return undefined
        case 'lockedTable':
          return admin.query(`BEGIN; LOCK TABLE ${fault.table}`)
        case 'droppedColumn':
          return admin.query(`ALTER VIEW ${fault.table} RENAME COLUMN amount TO total`)
        case 'slowRedis':
          return Object.assign(wayToRedis, { delayMs: fault.ms / 2 })
        case 'redisDown':
          return stopRedis()
        case 'slowProvider':
          return Object.assign(provider, { delayMs: fault.ms })
        case 'failingProvider':
          return Object.assign(provider, { failingShare: fault.share })
      }
    },
  }
}

/** Each table is a view, so that a statement can become slow without a change of its text. */
function viewOf(table: string, addedMs: number): string {
  const seconds = (USUAL_MS.database + addedMs) / 1000
  return `CREATE OR REPLACE VIEW ${table} AS
    WITH pause AS MATERIALIZED (SELECT pg_sleep(${seconds})) SELECT id, amount FROM ${table}_rows, pause`
}
