/** A request of every driver leads to its line, and shows the connection that it has waited for. */

import dns from 'node:dns'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { TraceRow } from '../../../src/core/wire/index.ts'
import { mintCertificate } from '../../core/transport/mint-certificate.ts'
import { createPostgresServer } from '../../node/storage/postgres-server.ts'
import { requestsIn, startExplaining } from '../monitoring/explained-work.ts'
import { host, ignore } from '../sockets/peers.ts'
import { lacksServers, startServers, type Urls } from './servers.ts'

const require = createRequire(import.meta.url)
const SOURCE = readFileSync(import.meta.filename, 'utf8').split('\n')
const SLOW_SCRIPT = `local function now() local t = redis.call('time') return t[1] * 1e6 + t[2] end
  local start = now() while now() - start < 30000 do end`
const LOOKUP_MS = 60
const PLAIN = ['lookup_ms', 'connect_ms']
let urls: Urls

/** Returns the comment at the end of each calling line. */
function marksOf(requests: readonly TraceRow[], summaries: RegExp): (string | undefined)[] {
  return requests
    .filter(({ summary = '' }) => summaries.test(summary))
    .map(({ line = '' }) => SOURCE[Number(/requests\.system\.test\.ts:(\d+)/.exec(line)?.[1]) - 1])
    .map((source) => source?.split('// ')[1])
}

const phasesOf = (requests: readonly TraceRow[]) =>
  requests.flatMap(({ connection }) => (connection ? [Object.keys(connection)] : []))

/** With {@link delayLookups}, the default name resolves late, and `hangs.test` never does. */
function named(url: string, name = 'db.test'): string {
  return url.replace(host, name)
}

function delayLookups(): void {
  const original = dns.lookup
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation((...args: unknown[]) => {
    const done = args.at(-1) as (error: null, addresses: object[]) => void
    if (args[0] === 'db.test') setTimeout(done, LOOKUP_MS, null, [{ address: host, family: 4 }])
    else if (args[0] !== 'hangs.test') Reflect.apply(original, dns, args)
  })
  onTestFinished(() => lookup.mockRestore())
}

function openPg(url: string, options = {}) {
  const pool = new (require('pg').Pool)({ connectionString: url, max: 1, ...options })
  onTestFinished(() => pool.end())
  return pool
}

function openPostgresJs(url: string, options = {}) {
  const sql = require('postgres').default(url, { max: 1, ...options })
  onTestFinished(() => sql.end({ timeout: 0 }))
  return sql
}

function openMysql(url: string) {
  const pool = require('mysql2/promise').createPool({ uri: url, connectionLimit: 1 })
  onTestFinished(() => pool.end())
  return pool
}

function openIoredis(url: string, options = {}, name = 'ioredis') {
  const redis = new (require(name))(url, options).on('error', ignore)
  onTestFinished(() => redis.disconnect())
  return redis
}

/** For its maintenance notifications, the client would look up its host a second time. */
function openNodeRedis(url: string) {
  const redis = require('redis')
    .createClient({ url, maintNotifications: 'disabled' })
    .on('error', ignore)
  onTestFinished(() => redis.destroy())
  return redis
}

describe.skipIf(lacksServers)('a request of a driver', { timeout: 120_000 }, () => {
  beforeAll(async () => {
    const servers = await startServers()
    urls = servers.urls
    return servers.stop
  }, 180_000)

  it('is told from the other queries of a slow route by its table and its line', async () => {
    const pool = openPg(urls.postgres, { max: 10 })
    const { ask, spansOf } = await startExplaining()
    const server = createServer(async (_, response) => {
      await pool.query('select 1')
      await pool.query('select pg_sleep(1) from pg_am limit 1') // slow
      await pool.query('select 2')
      response.end()
    }).listen(0, host)
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    const url = `http://${host}:${Object(server.address()).port}/report`
    await Promise.all(Array.from({ length: 10 }, () => fetch(url)))
    const series = () => ask(`/work/series?kind=route&name=${encodeURIComponent('GET /report')}`)
    // A request from a watched process has the id that its caller has given it.
    const example = async () =>
      /"([0-9A-Z]{26}|[0-9a-f]{16})"/.exec(JSON.stringify(await series()))?.[1]
    const id = await vi.waitUntil(example, { timeout: 60_000, interval: 500 })
    expect(marksOf(requestsIn(await spansOf(id)), /^SELECT pg_am$/)).toEqual(['slow'])
  })

  describe('has its calling line', () => {
    it('with Postgres.js, the first time that it fails', async () => {
      const sql = openPostgresJs(urls.postgres)
      const { traceOf } = await startExplaining()
      const { requests } = await traceOf(async () => {
        try {
          await sql`select from missing` // failed
        } catch {}
        await sql`select from absent`.catch(ignore) // caught
        await sql
          .begin(async (inner: typeof sql) => {
            await inner`select from gone` // in a transaction
          })
          .catch(ignore)
      })
      expect(marksOf(requests, /^SELECT/)).toEqual(['failed', 'caught', 'in a transaction'])
    })

    it("with Postgres.js, and never a part of its error's message", async () => {
      const sql = openPostgresJs(urls.postgres)
      const { traceOf } = await startExplaining()
      const { requests } = await traceOf(async () => {
        await sql.unsafe('select from "\n    at secret (/secret.js:1:1)\n"') // failed
      })
      expect(marksOf(requests, /^SELECT/)).toEqual(['failed'])
    })

    it.each([
      ['ioredis', false],
      ['ioredis', true],
      ['ioredis-5', true],
    ])('with %s, if enableAutoPipelining is %s', async (name, enableAutoPipelining) => {
      const redis = openIoredis(urls.redis, { enableAutoPipelining }, name)
      await redis.set('text', 'a')
      const { traceOf } = await startExplaining()
      const { requests } = await traceOf(async () => {
        await Promise.allSettled([
          redis.eval(SLOW_SCRIPT, 0), // slow
          redis.incr('text'), // failed
        ])
        await redis.pipeline().lpop('text').exec() // in a pipeline
      })
      expect(marksOf(requests, /./)).toEqual(['slow', 'failed', 'in a pipeline'])
    })

    it('with node-redis, also in a pipeline or a transaction', async () => {
      const redis = await openNodeRedis(urls.redis).connect()
      await redis.set('text', 'a')
      const { traceOf } = await startExplaining()
      const { requests } = await traceOf(async () => {
        await Promise.allSettled([
          redis.eval(SLOW_SCRIPT), // slow
          redis.incr('text'), // failed
        ])
        await redis.multi().lPop('text').execAsPipeline().catch(ignore) // in a pipeline
        await redis.multi().eval(SLOW_SCRIPT).exec() // in a transaction
      })
      expect(marksOf(requests, /./)).toEqual([
        'slow',
        'failed',
        'in a pipeline',
        'in a transaction',
      ])
    })

    it('with node-redis, the first time that it fails on a busy node', async () => {
      const redis = await openNodeRedis(urls.redis).connect()
      const other = openIoredis(urls.redis)
      await other.set('text', 'a')
      const { traceOf } = await startExplaining()
      const { requests } = await traceOf(async () => {
        // These commands use up the stacks that are taken at the start of a request.
        const flood = Array.from({ length: 300 }, () => other.get('text'))
        try {
          await redis.incr('text') // failed
        } finally {
          await Promise.all(flood)
        }
      })
      expect(marksOf(requests, /INCR/)).toEqual(['failed'])
    })

    it('with mysql2, also if it has waited for the connection of a pool', async () => {
      const pool = openMysql(urls.mysql)
      const { traceOf } = await startExplaining()
      const { requests } = await traceOf(async () => {
        await Promise.allSettled([
          pool.query('select sleep(0.03)'), // slow
          pool.query('select 1 from missing'), // failed
          pool.execute('select ? from absent', [1]), // prepared
        ])
        const connection = await pool.getConnection()
        await connection.query('select 1 from gone').catch(ignore) // held
        connection.release()
      })
      expect(marksOf(requests, /^SELECT/)).toEqual(['slow', 'failed', 'prepared', 'held'])
    })
  })

  describe('that waits for a new connection', () => {
    const CLIENTS: Record<string, () => () => PromiseLike<unknown>> = {
      'a pool of pg'() {
        const pool = openPg(named(urls.postgres))
        return () => pool.query('select 1')
      },
      'a client of pg'() {
        const client = new (require('pg').Client)(named(urls.postgres))
        onTestFinished(() => client.end())
        let connected: unknown
        return () => {
          connected ??= client.connect()
          return Promise.all([connected, client.query('select 1')])
        }
      },
      'Postgres.js'() {
        const sql = openPostgresJs(named(urls.postgres))
        return () => sql`select 1`
      },
      'a transaction of Postgres.js'() {
        const sql = openPostgresJs(named(urls.postgres))
        return () => sql.begin(ignore)
      },
      'a pool of mysql2'() {
        const pool = openMysql(named(urls.mysql))
        return () => pool.query('select 1')
      },
      'a connection of mysql2'() {
        const { createConnection } = require('mysql2')
        let connection: ReturnType<typeof createConnection>
        onTestFinished(() => connection.end())
        return () => {
          connection ??= createConnection(named(urls.mysql)).promise()
          return connection.query('select 1')
        }
      },
      ioredis() {
        const redis = openIoredis(named(urls.redis), { lazyConnect: true })
        return () => redis.get('text')
      },
      'node-redis'() {
        const redis = openNodeRedis(named(urls.redis))
        return () => Promise.all([redis.isOpen || redis.connect(), redis.get('text')])
      },
    }

    it.each(Object.entries(CLIENTS))('has its phases with %s, unlike the next', async (_, open) => {
      delayLookups()
      const { traceOf } = await startExplaining()
      const request = open()
      const { requests } = await traceOf(request)
      expect(phasesOf(requests)).toEqual([PLAIN])
      expect(phasesOf((await traceOf(request)).requests)).toEqual([])
    })

    it('has the time of TLS, which PostgreSQL begins on an open connection', async () => {
      const certificate = mintCertificate({ name: 'db.test', dnsNames: ['db.test'] })
      const server = await createPostgresServer({ certificate })
      onTestFinished(() => server.dispose())
      await server.start()
      const { traceOf } = await startExplaining()
      const ssl = { rejectUnauthorized: false }
      const pool = openPg(server.url, { ssl })
      const sql = openPostgresJs(server.url, { ssl })
      const { requests } = await traceOf(() => Promise.all([pool.query('select 1'), sql`select 1`]))
      expect(phasesOf(requests)).toEqual(Array(2).fill(['connect_ms', 'tls_ms']))
    })

    it('has the phases when Redis clients reconnect, unlike that of a connected client', async () => {
      delayLookups()
      const { traceOf } = await startExplaining()
      const other = openIoredis(named(urls.redis))
      const ioredis = openIoredis(named(urls.redis))
      const redis = await openNodeRedis(named(urls.redis)).connect()
      await Promise.all([other.ping(), ioredis.ping()])
      for (const client of [ioredis, redis]) {
        const id = await (client === redis ? redis.clientId() : ioredis.client('ID'))
        const lost = new Promise((resolve) => client.once('reconnecting', resolve))
        const { requests } = await traceOf(async () => {
          other.client('KILL', 'ID', id)
          await lost
          await Promise.all([client.get('text'), other.eval(SLOW_SCRIPT, 0)])
        })
        expect(requests.map((row) => [row.summary, ...phasesOf([row])])).toEqual([
          ['GET', PLAIN],
          ['EVAL'],
        ])
      }
    })

    it('shows the phase in which it has failed, or is still waiting', async () => {
      delayLookups()
      const { traceOf } = await startExplaining()
      const pool = openPg(named(urls.postgres, 'hangs.test'), { connectionTimeoutMillis: 100 })
      const redis = openIoredis(named(urls.redis, 'hangs.test'))
      const { requests } = await traceOf(() => {
        redis.get('text').catch(ignore)
        return pool.query('select 1')
      })
      expect(phasesOf(requests)).toEqual([['lookup_ms'], ['lookup_ms']])
    })
  })
})
