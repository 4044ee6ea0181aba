import { AsyncLocalStorage } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { hasSubscribers } from 'node:diagnostics_channel'
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { context, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { TracerProvider } from '@opentelemetry/sdk-trace'
import { build } from 'rolldown'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  createVirtualEnv,
  runInScope,
  type WorkScope,
  WorkSite,
} from '../../../src/core/base/index.ts'
import { groupRows, type WorkTable } from '../../../src/core/telemetry/index.ts'
import type { WorkRow } from '../../../src/core/wire/index.ts'
import { createNode, measureDriver, type SettingsInput } from '../../../src/index.ts'
import { DependencyMeters } from '../../../src/observe/recording/dependency-meters.ts'
import { watchDrivers } from '../../../src/observe/recording/drivers/watch-drivers.ts'
import { observedTable } from '../../support/observed-table.ts'
import { isWholeRun, sampleOf } from '../../support/sampled.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { lacksServers, startServers, type Urls } from './servers.ts'

const require = createRequire(import.meta.url)
const MODULES = join(import.meta.dirname, '../../../node_modules')
let urls: Urls

async function start(settings: SettingsInput = {}) {
  const node = await createNode({ port: 0, logLevel: 'ERROR', ...settings })
  await node.start()
  onTestFinished(() => node.stop())
  const table = node.debugWork() as WorkTable
  const all: WorkRow[] = []
  table.onInterval((interval) => all.push(...interval.rows))
  function rows(operation?: string, kind = 'dependency') {
    all.push(...table.takeUnfinished().rows)
    const chosen = all.filter((row) => row.kind === kind && row.labels.operation === operation)
    return groupRows(chosen, ['caller']).map(({ cell, labels, name }) => ({
      name,
      caller: labels.caller,
      ...cell,
    }))
  }
  function counts(operation?: string) {
    const sums: Record<string, number> = {}
    for (const { caller, count } of rows(operation))
      sums[String(caller)] = (sums[String(caller)] ?? 0) + count
    return sums
  }
  function reasons(operation?: string) {
    all.push(...table.takeUnfinished().rows)
    const chosen = all.filter(
      (row) => row.kind === 'dependency' && row.labels.operation === operation,
    )
    return Object.fromEntries(
      groupRows(chosen, ['reason']).map(({ cell, labels }) => [labels.reason, cell.count]),
    )
  }
  return { node, rows, counts, reasons }
}

const hostOf = (url: string) => new URL(url).host
const codesOf = (row: Pick<WorkRow['cell'], 'errors'> | undefined) =>
  Object.values(row?.errors ?? {}).map(({ example }) => example)

interface Database {
  readonly url: string
  query(sql: string): PromiseLike<unknown>
  /** Runs `work` while it holds the only connection. */
  hold(work: () => Promise<unknown>): Promise<unknown>
}

function pgPool(options = {}, pg = require('pg')) {
  const pool = new pg.Pool({ connectionString: urls.postgres, max: 1, ...options })
  onTestFinished(() => pool.end())
  return pool
}

function pooled(url: string, pool: Pick<Database, 'query'>, checkOut: () => Promise<never>) {
  return {
    url,
    query: (sql: string) => pool.query(sql),
    async hold(work: () => Promise<unknown>) {
      const connection: { release(): void } = await checkOut()
      await work().finally(() => connection.release())
    },
  }
}

const DATABASES: Record<string, () => Database> = {
  pg() {
    const pool = pgPool()
    const query = async (sql: string) => (await pool.query(sql)).rows
    return pooled(urls.postgres, { query }, () => pool.connect())
  },
  mysql2() {
    const pool = require('mysql2/promise').createPool({ uri: urls.mysql, connectionLimit: 1 })
    onTestFinished(() => pool.end())
    return pooled(urls.mysql, pool, () => pool.getConnection())
  },
  'Postgres.js'() {
    const sql = require('postgres').default(urls.postgres, { max: 1 })
    onTestFinished(() => sql.end())
    return {
      url: urls.postgres,
      query: (text) => sql.unsafe(text),
      hold: (work) => sql.begin(work),
    }
  },
}

function ioredis(name: string, options = {}) {
  const redis = new (require(name))(urls.redis, options)
  onTestFinished(() => redis.disconnect())
  return redis
}

const REDIS_CLIENTS = {
  'ioredis 5': async () => ioredis('ioredis-5'),
  'ioredis 6': async () => ioredis('ioredis'),
  'ioredis with automatic pipelines': async () =>
    ioredis('ioredis', { enableAutoPipelining: true }),
  async 'node-redis'() {
    const redis = await require('redis').createClient({ url: urls.redis }).connect()
    onTestFinished(() => redis.destroy())
    return redis
  },
}

const CALLERS = ['a', 'b', 'c', 'd', 'e']
const eachCaller = (count: number) =>
  Object.fromEntries(CALLERS.map((name) => [`call:${name}`, count]))

describe.skipIf(lacksServers)('drivers', () => {
  let stopServers: () => Promise<void>
  beforeAll(async () => {
    ;({ urls, stop: stopServers } = await startServers())
  }, 120_000)
  afterAll(() => stopServers())

  describe.each(Object.entries(DATABASES))('%s', (_name, open) => {
    it('charges five callers that share one connection with their own queries', async () => {
      const { counts, node, rows } = await start()
      const database = open()
      for (const name of CALLERS)
        node.register(name, async () => {
          await database.query('select 1')
          await database.query('select 2')
        })
      await Promise.all(CALLERS.map((name) => node.call(name)))
      expect(counts()).toEqual(eachCaller(2))
      expect(counts('acquire')).toEqual(eachCaller(2))
      const names = [...rows(), ...rows('acquire')].map(({ name }) => name)
      expect(new Set(names)).toEqual(new Set([hostOf(database.url)]))
    })

    it('charges a function that returns its query without awaiting it', async () => {
      const { counts, node } = await start()
      const database = open()
      node.register('list', () => database.query('select 1 where false'))
      await node.call('list')
      expect(counts()).toEqual({ 'call:list': 1 })
    })

    it('shows who holds the connection, and who waits for it', async () => {
      const { node, rows } = await start()
      const database = open()
      const holding = Promise.withResolvers<void>()
      const waiting = Promise.withResolvers<void>()
      node.register('holder', async () => {
        await database.hold(async () => {
          holding.resolve()
          await waiting.promise
          await sleep(110)
        })
      })
      node.register('victim', async () => {
        const answer = database.query('select 1').then(() => {})
        await nextTurn()
        waiting.resolve()
        await answer
      })
      await Promise.all([node.call('holder'), holding.promise.then(() => node.call('victim'))])
      const of = (caller: string, operation?: string) =>
        rows(operation).find((row) => row.caller === `call:${caller}`)?.total?.sum_ms ?? 0
      const call = (name: string) => rows(undefined, 'call').find((row) => row.name === name)
      expect(of('holder', 'hold')).toBeGreaterThan(100)
      expect(call('holder')?.own?.sum_ms).toBeGreaterThan(100)
      expect(of('victim', 'acquire')).toBeGreaterThan(100)
      const { own, total } = call('victim') ?? {}
      expect(of('victim') + of('victim', 'acquire')).toBeLessThanOrEqual(total?.sum_ms ?? 0)
      expect(own?.sum_ms).toBeLessThan((total?.sum_ms ?? 0) - 100)
    })

    it('counts a missing table as a failure, but not a duplicate, and stores only the code', async () => {
      const { rows } = await start()
      const database = open()
      await database.query('create temporary table secret (n int primary key)')
      await database.query('insert into secret values (1)')
      await expect(database.query('insert into secret values (1)')).rejects.toThrow(/duplicate/i)
      await expect(database.query('select * from secret_2')).rejects.toThrow('secret_2')
      expect(rows()).toMatchObject([{ count: 4, failures: 1 }])
      expect(codesOf(rows()[0])).toEqual([expect.stringMatching(/42P01|ER_NO_SUCH_TABLE/)])
      expect(JSON.stringify([rows(), rows('acquire'), rows('hold')])).not.toContain('secret')
    })

    it('counts the kinds of its answers, and those that their caller has survived', async () => {
      const { node, rows } = await start()
      const database = open()
      node.register('load', async () => {
        await database.query('create temporary table kinds (n int primary key)')
        await database.query('select * from kinds')
        await database.query('insert into kinds values (1)')
        await database.query('select * from kinds')
        await expect(database.query('insert into kinds values (1)')).rejects.toThrow()
      })
      await node.call('load')
      const isMysql = database.url === urls.mysql
      expect(rows()[0]?.answers).toEqual({
        done: { count: 2 },
        rows: { count: 1 },
        'no row': { count: 1, tolerated: 1 },
        [isMysql ? 'SQLSTATE 23000 (ER_DUP_ENTRY)' : 'SQLSTATE 23505']: { count: 1, tolerated: 1 },
      })
    })

    it('shows a wait for the pool as open work until it ends', async () => {
      const env = createVirtualEnv({ seed: 1 })
      const table = observedTable(env)
      onTestFinished(watchDrivers(new DependencyMeters(env, table, undefined)))
      let unfinished: unknown[] = []
      table.onInterval(({ rows }) => {
        unfinished = rows.filter(({ labels }) => labels.operation === 'open')
      })
      const database = open()
      let answer: unknown
      await database.hold(async () => {
        answer = database.query('select 1').then(() => {})
        await nextTurn()
        await env.advance(20_000)
      })
      expect(unfinished).toMatchObject([
        { name: hostOf(database.url), labels: { reason: 'a connection of the pool' } },
      ])
      await answer
      await env.advance(20_000)
      expect(unfinished).toEqual([])
    })

    it.each([
      [false, 'a connection of the pool'],
      [true, 'a pool whose holders all wait for a second connection'],
    ])('names who keeps the connection, when that holder waits too: %s', async (isSame, reason) => {
      const env = createVirtualEnv({ seed: 1 })
      const table = observedTable(env)
      onTestFinished(watchDrivers(new DependencyMeters(env, table, undefined)))
      let unfinished: unknown[] = []
      table.onInterval(({ rows }) => {
        unfinished = rows.filter(({ labels }) => labels.operation === 'open')
      })
      const inCall = <T>(name: string, work: () => T) => {
        const site = new WorkSite(`call:${name}`, env)
        return runInScope(
          { site, startedMs: 0, now: () => env.clock.monotonic() } as WorkScope,
          site,
          work,
        )
      }
      const database = open()
      const ask = () => database.query('select 1').then(() => {})
      let answer: unknown
      await inCall('order', () =>
        database.hold(async () => {
          answer = isSame ? ask() : inCall('list', ask)
          await nextTurn()
          await env.advance(20_000)
        }),
      )
      expect(unfinished).toMatchObject([{ labels: { reason, key: 'call:order' } }])
      await answer
    })

    it('takes the time of a query from its caller once, even inside node.measure', async () => {
      const { node, rows } = await start()
      const database = open()
      const slow = database.url === urls.mysql ? 'select sleep(0.1)' : 'select pg_sleep(0.1)'
      node.register('list', async () => {
        await sleep(60)
        await node.measure('db', () => database.query(slow))
      })
      await node.call('list')
      const [{ own, total } = {}] = rows(undefined, 'call')
      expect(own?.sum_ms).toBeGreaterThan(50)
      expect(own?.sum_ms).toBeLessThan((total?.sum_ms ?? 0) - 95)
    })
  })

  it('charges callbacks to their callers, and leaves them the context that they have unmeasured', async () => {
    async function contexts(detectDependencies: boolean) {
      const { counts, node } = await start({ detectDependencies })
      const mysql = require('mysql2').createPool({ uri: urls.mysql, connectionLimit: 1 })
      onTestFinished(() => mysql.promise().end())
      const storage = new AsyncLocalStorage<string>()
      const seen: unknown[] = []
      for (const pool of [pgPool(), mysql]) {
        const twice = (done: () => void) =>
          pool.query('select 1', () => {
            seen.push(storage.getStore())
            pool.query('select 2', done)
          })
        for (const name of CALLERS) {
          node.unregister(name)
          node.register(name, () =>
            storage.run(name, () => new Promise<void>((resolve) => twice(() => resolve()))),
          )
        }
        await Promise.all(CALLERS.map((name) => node.call(name)))
      }
      return { seen, counts: counts() }
    }
    const unmeasured = await contexts(false)
    expect(unmeasured.counts).toEqual({})
    expect(unmeasured.seen).toHaveLength(10)
    expect(await contexts(true)).toEqual({ seen: unmeasured.seen, counts: eachCaller(4) })
  })

  describe('Postgres.js', () => {
    function open(url: string) {
      const sql = require('postgres').default(url, { max: 1, connect_timeout: 1 })
      onTestFinished(() => sql.end({ timeout: 0 }))
      return sql
    }

    it('tells apart two servers whose databases have the same name', async () => {
      const { node, rows } = await start()
      const proxy = await TcpProxy.start(urls.postgres)
      onTestFinished(() => proxy[Symbol.asyncDispose]())
      const [primary, replica] = [open(urls.postgres), open(proxy.url)]
      await Promise.all([replica`select 1`, primary`select 1`])
      await primary`select 1`
      node.register('list', async () => {
        await replica`select pg_sleep(0.02)`
      })
      await node.call('list')
      const slowest = rows(undefined, 'call')[0]?.slowest?.id ?? ''
      const [span] = (node.debugWork() as WorkTable).examples.find([slowest])
      const host = hostOf(proxy.url)
      expect(span?.steps.map(({ name }) => name)).toEqual([`${host} (pool)`, host])
    })

    it('does not blame a healthy server for one that cannot be reached', async () => {
      const { rows } = await start()
      const proxy = await TcpProxy.start(urls.postgres)
      onTestFinished(() => proxy[Symbol.asyncDispose]())
      proxy.stall()
      const [primary, replica] = [open(urls.postgres), open(proxy.url)]
      const failure = replica`select 1`.catch((error: Error) => error)
      await nextTurn()
      await primary`select 1`
      expect(await failure).toMatchObject({ code: 'CONNECT_TIMEOUT' })
      const failed = rows('acquire').filter(({ failures }) => failures)
      expect(failed).toMatchObject([{ name: hostOf(proxy.url), failures: 1 }])
    })

    it('shows a slow query as open at its server, and not as a wait for the pool', async () => {
      const env = createVirtualEnv({ seed: 1 })
      const table = observedTable(env)
      onTestFinished(watchDrivers(new DependencyMeters(env, table, undefined)))
      const unfinished: WorkRow[] = []
      table.onInterval(({ rows }) => unfinished.push(...rows.filter(({ cell }) => cell.level)))
      const sql = open(urls.postgres)
      await sql`select 1`
      sql`select pg_sleep(5)`.catch(() => {})
      await nextTurn()
      await sleep(20)
      await env.advance(10_000)
      expect(unfinished.map(({ labels, name }) => [name, labels.reason])).toEqual([
        [hostOf(urls.postgres), undefined],
      ])
    })

    it('divides the time of an unobserved query between the pool and the server', async () => {
      const { rows } = await start()
      const sql = open(urls.postgres)
      await sql`select 1`
      const sumMs = (operation?: string) => rows(operation)[0]?.total?.sum_ms ?? 0
      const [waitedMs, usedMs] = [sumMs('acquire'), sumMs()]
      // The node's timer cannot fire, so it learns only at the end when the query was sent.
      vi.useFakeTimers({ toFake: ['setTimeout'] })
      onTestFinished(() => void vi.useRealTimers())
      await sleep(20)
      await sql`select pg_sleep(0.5)`
      expect(sumMs() - usedMs).toBeGreaterThan(499)
      expect(sumMs('acquire') - waitedMs).toBeLessThan(499)
    })

    it('counts one wait for each of several transactions that queue for a connection', async () => {
      const { counts } = await start()
      const sql = open(urls.postgres)
      await Promise.all(CALLERS.map(() => sql.begin((tx: typeof sql) => tx`select 1`)))
      expect([counts('acquire'), counts('hold')]).toEqual([{ undefined: 5 }, { undefined: 5 }])
    })
  })

  it("lets OpenTelemetry's instrumentation be disabled below the node's wrapper", async () => {
    const { PgInstrumentation } = require('@opentelemetry/instrumentation-pg')
    const folder = scratchFolder()
    cpSync(join(MODULES, 'pg'), join(folder, 'node_modules', 'pg'), { recursive: true })
    const instrumentation = new PgInstrumentation()
    const spans: unknown[] = []
    const spanProcessors = [{ onStart: (span: unknown) => spans.push(span), onEnd() {} }]
    instrumentation.setTracerProvider(new TracerProvider({ spanProcessors } as never))
    const client = new (createRequire(join(folder, 'main.js'))('pg').Client)(urls.postgres)
    await client.connect()
    onTestFinished(() => client.end())
    const { rows } = await start()
    await client.query('select 1')
    expect(spans.splice(0)).not.toEqual([])
    instrumentation.disable()
    await client.query('select 1')
    expect(spans).toHaveLength(0)
    expect(rows()).toMatchObject([{ count: 2 }])
  })

  it('counts each execution of a statement that mysql2 has prepared, once', async () => {
    const { rows } = await start()
    const connection = await require('mysql2/promise').createConnection(urls.mysql)
    onTestFinished(() => connection.end())
    const statement = await connection.prepare('select ? n')
    for (const n of ['a', 'b']) {
      expect((await statement.execute([n]))[0]).toEqual([{ n }])
      await connection.execute('select ? n', [n])
    }
    expect(rows()).toMatchObject([{ name: hostOf(urls.mysql), count: 4 }])
  })

  it.each(['pg', 'mysql2'])(
    'says which requests for a connection of %s opened one',
    async (name) => {
      const { reasons } = await start()
      const database = (DATABASES[name] as () => Database)()
      for (let queries = 0; queries < 3; queries++) await database.query('select 1')
      expect(reasons('acquire')).toEqual({ 'a new connection': 1, undefined: 2 })
    },
  )

  it('records a timeout of the pool as a failed wait', async () => {
    const { rows } = await start()
    const pool = pgPool()
    const client = await pool.connect()
    pool.options.connectionTimeoutMillis = 10
    await expect(pool.query('select 1')).rejects.toThrow('timeout')
    client.release()
    expect(rows('acquire')).toMatchObject([{ count: 2, failures: 1 }])
    expect(codesOf(rows('acquire')[0])).toEqual(['timeout'])
    expect(rows()).toEqual([])
  })

  it('counts a lock timeout as a failure, but not a lock that NOWAIT finds', async () => {
    const [holder, other] = [pgPool(), pgPool({ lock_timeout: 10 })]
    await holder.query('create table locked (); commit; begin; lock locked')
    const { rows } = await start()
    await expect(other.query('begin; lock locked nowait')).rejects.toMatchObject({ code: '55P03' })
    await expect(other.query('select from locked')).rejects.toMatchObject({ code: '55P03' })
    expect(rows()).toMatchObject([{ count: 2, failures: 1 }])
  })

  describe.each(Object.entries(REDIS_CLIENTS))('%s', (name, open) => {
    it('charges commands and transactions to their callers', async () => {
      const { counts, node } = await start()
      const redis = await open()
      for (const caller of CALLERS)
        node.register(caller, async () => {
          await redis.get('k')
          await redis.multi().get('k').exec()
        })
      await Promise.all(CALLERS.map((caller) => node.call(caller)))
      expect(counts()).toEqual(eachCaller(name === 'node-redis' ? 2 : 4))
    })

    it('counts the reads that find nothing, and takes no other nil for a miss', async () => {
      const { rows } = await start()
      const redis = await open()
      const send = (method: string, ...args: unknown[]) =>
        redis[name === 'node-redis' ? method : method.toLowerCase()](...args)
      await send('set', 'there', '')
      await send('hSet', 'there-hash', 'field', '1')
      await send('lPop', 'absent')
      for (const key of ['there', 'absent']) {
        await send('get', key)
        await send('mGet', ['there', key])
        await send('hGetAll', `${key}-hash`)
      }
      await redis.multi().get('absent').exec()
      await expect(send('evalSha', 'f'.repeat(40), 0)).rejects.toThrow()
      expect(rows()[0]?.answers).toMatchObject({
        value: { count: 3 },
        nil: { count: 3 },
        NOSCRIPT: { count: 1 },
      })
    })

    it('says whose blocking command another one has waited behind', async () => {
      const { node, reasons } = await start()
      const [shared, other] = [await open(), await open()]
      await Promise.all([shared.get('a'), other.get('a')])
      const sent = Promise.withResolvers<void>()
      node.register('poll', () => {
        const args = ['BLPOP', 'empty', '0.05']
        const popped = name === 'node-redis' ? shared.sendCommand(args) : shared.call(...args)
        sent.resolve()
        return popped
      })
      const behind = sent.promise.then(() => Promise.all([shared.get('a'), other.get('a')]))
      await Promise.all([node.call('poll'), behind])
      await shared.get('a')
      expect(reasons()).toEqual({
        "a blocking command of 'poll' on the same connection": 1,
        undefined: 4,
      })
    })

    it('counts the commands of a pipeline, omits those that wait, and stores only codes', async () => {
      const { rows } = await start()
      const redis = await open()
      const send = (...args: string[]) =>
        name === 'node-redis' ? redis.sendCommand(args) : redis.call(...args)
      await (name === 'node-redis'
        ? redis.multi().set('secret', 'secret').get('secret').execAsPipeline()
        : redis.pipeline().set('secret', 'secret').get('secret').exec())
      await send('BLPOP', 'list', '0.01')
      await send('XREAD', 'BLOCK', '10', 'STREAMS', 'events', '$')
      await send('XREAD', 'STREAMS', 'events', '0')
      await expect(send('EVALSHA', 'f'.repeat(40), '0')).rejects.toThrow('NOSCRIPT')
      await expect(send('LLEN', 'secret')).rejects.toThrow('WRONGTYPE')
      await expect(send('EVAL', 'return {err="SECRET x"}', '0')).rejects.toThrow('SECRET')
      await redis.subscribe('news', () => {})
      expect(rows()).toMatchObject([{ name: hostOf(urls.redis), count: 6, failures: 2 }])
      expect(codesOf(rows()[0])).toContain('WRONGTYPE')
      expect(JSON.stringify(rows())).not.toMatch(/secret/i)
    })
  })

  it('says that the commands of ioredis wait for a connection while it has none', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const table = observedTable(env)
    onTestFinished(watchDrivers(new DependencyMeters(env, table, undefined)))
    const rows: WorkRow[] = []
    table.onInterval((interval) => rows.push(...interval.rows))
    await using proxy = await TcpProxy.start(urls.redis)
    proxy.stall()
    const redis = new (require('ioredis'))(proxy.url).on('error', () => {})
    onTestFinished(() => redis.disconnect())
    redis.get('a').catch(() => {})
    await env.advance(20_000)
    expect(rows.at(-1)?.labels.reason).toBe('their client to connect')
  })

  it("leaves out the node's own statements", async () => {
    const { node, rows } = await start({ databaseUrl: urls.postgres, enableDefaultQueue: true })
    await node.declareQueue('mails')
    await node.send('mails', 1)
    await pgPool().query('select 1')
    expect(rows()).toMatchObject([{ count: 1 }])
  })

  it('records a query at the node whose function makes it, and any other at the first', async () => {
    const [first, second] = [await start(), await start()]
    const pool = pgPool()
    second.node.register('list', async () => void (await pool.query('select 1')))
    await second.node.call('list')
    await pool.query('select 1')
    expect([first.counts(), second.counts()]).toEqual([{ undefined: 1 }, { 'call:list': 1 }])
  })

  it('measures until the last node stops, and again when one starts', async () => {
    const methods = () => [
      require('pg').Client.prototype.query,
      require('ioredis').prototype.sendCommand,
    ]
    const originals = methods()
    const [first, second] = [await start(), await start()]
    const pool = pgPool()
    await first.node.stop()
    await pool.query('select 1')
    expect(second.rows()).toMatchObject([{ count: 1 }])
    await second.node.stop()
    expect(methods()).toEqual(originals)
    expect(hasSubscribers('tracing:postgres:query:start')).toBe(false)
    const third = await start()
    await pool.query('select 1')
    expect(third.rows()).toMatchObject([{ count: 1 }])
  })

  function scratchFolder(): string {
    mkdirSync(join(MODULES, '.cache'), { recursive: true })
    const folder = mkdtempSync(join(MODULES, '.cache', 'drivers-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    return folder
  }

  it("finds the application's own copy of pg", async () => {
    const { counts } = await start()
    const folder = scratchFolder()
    for (const name of ['pg', 'pg-pool'])
      cpSync(join(MODULES, name), join(folder, 'node_modules', name), { recursive: true })
    const copy = createRequire(join(folder, 'main.js'))('pg')
    expect(copy.Client).not.toBe(require('pg').Client)
    await pgPool({}, copy).query('select 1')
    expect([counts(), counts('hold')]).toEqual([{ undefined: 1 }, { undefined: 1 }])
  })

  it.each(['pg', 'mysql2/promise', 'ioredis'])(
    'measures a bundled %s after measureDriver',
    async (name) => {
      const file = join(scratchFolder(), 'bundle.cjs')
      await build({
        input: require.resolve(name),
        platform: 'node',
        external: ['pg-native'],
        logLevel: 'silent',
        output: { file, format: 'cjs', minify: true },
      })
      const { rows } = await start()
      const driver = require(file)
      const client =
        name === 'ioredis'
          ? ioredis(file)
          : name === 'pg'
            ? pgPool({}, driver)
            : driver.createPool(urls.mysql)
      if (name === 'mysql2/promise') onTestFinished(() => client.end())
      const ask = () => (name === 'ioredis' ? client.get('k') : client.query('select 1'))
      await ask()
      expect(rows()).toEqual([])
      measureDriver(client)
      await ask()
      expect(rows()).toMatchObject([{ count: 1 }])
      expect(() => measureDriver({})).toThrow('needs a pool, client or connection')
    },
    60_000,
  )

  it.each(Object.entries(REDIS_CLIENTS))('do not count the socket of %s too', async (_, open) => {
    const { counts, node } = await start()
    node.register('read', async () => (await open()).get('missing'))
    await node.call('read')
    expect(counts()).toEqual({ 'call:read': 1 })
  })

  it('records the client spans of other clients, and none that repeats a request', async () => {
    trace.setGlobalTracerProvider(new TracerProvider())
    onTestFinished(() => trace.disable())
    const { node, rows } = await start()
    const pool = pgPool()
    const begin = (url: string, attributes = {}, parent = context.active()) => {
      const { hostname, port } = new URL(url)
      return trace
        .getTracer('a-client')
        .startSpan('secret', { kind: SpanKind.CLIENT }, parent)
        .setAttributes({ 'server.address': hostname, 'server.port': Number(port), ...attributes })
    }
    node.register('list', async () => {
      const other = begin('mongodb://documents:27017', { 'error.type': 'MongoNetworkError' })
      const spans = [
        begin('mongodb://documents:27017', {}, trace.setSpan(context.active(), other)),
        begin('http://api:8080', { 'http.request.method': 'GET' }),
        begin(urls.postgres),
        other.setStatus({ code: SpanStatusCode.ERROR, message: 'secret' }),
      ]
      await pool.query('select 1')
      for (const span of spans) span.end()
    })
    await node.call('list')
    expect(rows()).toMatchObject([
      { name: hostOf(urls.postgres), caller: 'call:list', count: 1 },
      { name: 'documents:27017', caller: 'call:list', count: 1, failures: 1 },
    ])
    expect(codesOf(rows()[1])).toEqual(['MongoNetworkError'])
    expect(JSON.stringify(rows())).not.toContain('secret')
  })

  it('behave the same with and without measuring, in any order, also beside OpenTelemetry', async () => {
    async function run(steps: string) {
      const program = join(import.meta.dirname, 'application.mjs')
      const args = [program, JSON.stringify(urls), ...steps.split(' ')]
      return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
    }
    const plain = await run('unmeasured import')
    const seen = Object.values<string>(plain.seen)
    expect(seen.filter((one) => one.includes('"unhandled":[{')).length).toBeGreaterThan(12)
    expect(seen.filter((one) => one.includes('"leadsToApplication":true')).length).toBeGreaterThan(
      5,
    )
    expect(Object.values(plain.recorded)).toEqual(Array(6).fill(0))

    const measured = await run('measured import')
    expect(measured).toEqual({ ...plain, recorded: measured.recorded, loadedByNode: [] })
    expect(Math.min(...Object.values<number>(measured.recorded))).toBeGreaterThan(8)
    if (isWholeRun) expect(await run('import measured')).toEqual(measured)

    const traced = await run('otel require unmeasured')
    for (const driver of ['pg', 'mysql2', 'ioredis'])
      expect(traced.spans[driver], driver).toBeGreaterThan(0)
    for (const steps of sampleOf(['otel require measured', 'measured otel require']))
      expect(await run(steps), steps).toEqual({ ...traced, recorded: measured.recorded })
  }, 300_000)
})
