/**
 * Ways in which applications use the drivers. Each returns or throws what the application sees.
 * They reach their server through a proxy, which some of them stall or cut.
 */
import { once } from 'node:events'

const viaCallback = (start) =>
  new Promise((resolve, reject) =>
    start((error, result) => (error ? reject(error) : resolve(result))),
  )
const rowsOf = ({ rows }) => rows

export function pgUses({ Client, Pool, Query }, Cursor) {
  const use = (work, options) => async (proxy) => {
    const pool = new Pool({ connectionString: proxy.url, max: 1, ...options })
    pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}))
    try {
      return await work(pool, proxy)
    } finally {
      await pool.end()
    }
  }
  const held = (work, options) =>
    use(async (pool, proxy) => {
      const client = await pool.connect()
      try {
        return await work(client, proxy, pool)
      } finally {
        client.release(true)
      }
    }, options)
  const uses = {}
  for (const [kind, text] of Object.entries({ good: 'select $1::int n', bad: 'select $1 from no' }))
    for (const [owner, run] of Object.entries({ pool: use, client: held }))
      Object.assign(uses, {
        [`${kind} ${owner} promise`]: run(async function application(db) {
          return rowsOf(await db.query(text, [1]))
        }),
        [`${kind} ${owner} config`]: run((db) =>
          db.query(Object.freeze({ text, values: [1], rowMode: 'array' })).then(rowsOf),
        ),
        [`${kind} ${owner} callback`]: run((db) =>
          viaCallback((done) => db.query(text, [1], done)).then(rowsOf),
        ),
        [`${kind} ${owner} forgotten`]: run(async (db) => {
          db.query(text, [1])
          await db.query('select 1')
        }),
      })
  return {
    ...uses,
    'callback in the config': held((db) =>
      viaCallback((callback) => db.query({ text: 'select 1 n', callback })).then(rowsOf),
    ),
    'no query': held((db) => db.query(null)),
    'no function as the callback': held((db) => db.query('select 1', [], 'x')),
    submittable: held(async (db) => {
      const query = new Query('select 1 n')
      return [db.query(query) === query, (await once(query, 'row'))[0]]
    }),
    cursor: held(async (db) => {
      const cursor = db.query(new Cursor('select generate_series(1, 3) n'))
      return [await cursor.read(2), await cursor.read(2), await cursor.close()]
    }),
    transaction: held(async (db) => {
      await db.query('begin; create temp table t (n int primary key); insert into t values (1)')
      await db.query('insert into t values (1)').catch(() => {})
      await db.query('select 1')
    }),
    pipeline: held(
      async (db) => (await Promise.all([db.query('select 1'), db.query('select 2')])).map(rowsOf),
      { pipeline: true },
    ),
    'checkout with a callback': use(
      (pool) =>
        new Promise((resolve) =>
          pool.connect((error, client, done) => resolve([error, done === client.release, done()])),
        ),
    ),
    'second release': use(async (pool) => {
      const client = await pool.connect()
      client.release()
      client.release()
    }),
    'pool timeout': held(async function application(_db, _proxy, pool) {
      pool.options.connectionTimeoutMillis = 5
      await pool.connect()
    }),
    'query timeout': held((db, proxy) => {
      proxy.stall()
      return db.query({ text: 'select 1', query_timeout: 5 })
    }),
    'lost connection': held((db, proxy) => {
      proxy.stall()
      const answer = db.query('select 1')
      db.connection.stream.destroy()
      return answer
    }),
    'ended pool': async ({ url }) => {
      const pool = new Pool({ connectionString: url })
      await pool.end()
      await pool.query('select 1')
    },
    'ended client': async ({ url }) => {
      const client = new Client({ connectionString: url })
      await client.connect()
      await client.end()
      await client.query('select 1')
    },
  }
}

export function postgresJsUses(postgres) {
  const use = (work, options) => async (proxy) => {
    const sql = postgres(proxy.url, { max: 1, ...options })
    try {
      return await work(sql, proxy)
    } finally {
      await sql.end({ timeout: 0 })
    }
  }
  return {
    values: use((sql) => sql`select ${[1, 2]}::int[] a, ${sql.json({ b: 1 })} b, ${new Date(0)} c`),
    error: use(async function application(sql) {
      await sql`select * from no`
    }),
    'undefined value': use((sql) => sql`select ${undefined}`),
    forgotten: use(async (sql) => {
      sql`select * from no`.execute()
      await sql`select 1`
    }),
    cursor: use((sql) => Array.fromAsync(sql`select generate_series(1, 3) n`.cursor(2))),
    transaction: use((sql) => sql.begin((tx) => [tx`select 1 n`, tx`select 2 n`])),
    rollback: use(async function application(sql) {
      await sql.begin((tx) => tx`select 1 / 0`)
    }),
    'forgotten transaction': use(async (sql) => {
      sql.begin((tx) => tx`select 1 / 0`)
      await sql.begin((tx) => tx`select 1`)
    }),
    reserved: use(async (sql) => {
      const one = await sql.reserve()
      return one`select 1 n`.finally(one.release)
    }),
    timeout: use((sql) => sql`select pg_sleep(5)`, { connection: { statement_timeout: 200 } }),
    'lost connection': use((sql) => sql`select pg_terminate_backend(pg_backend_pid())`),
  }
}

export function mysqlUses(mysql) {
  const use = (work, options) => async (proxy) => {
    const pool = mysql.createPool({ uri: proxy.url, connectionLimit: 1, ...options })
    try {
      return await work(pool, proxy)
    } finally {
      await viaCallback((done) => pool.end(done)).catch(() => {})
    }
  }
  const held = (work, options) =>
    use(async (pool, proxy) => {
      const connection = await viaCallback((done) => pool.getConnection(done))
      try {
        return await work(connection, proxy, pool)
      } finally {
        connection.destroy()
      }
    }, options)
  const uses = {}
  for (const [kind, sql] of Object.entries({ good: 'select ? n', bad: 'select ? from no' }))
    for (const [owner, run] of Object.entries({ pool: use, connection: held }))
      for (const method of ['query', 'execute'])
        Object.assign(uses, {
          [`${kind} ${owner} ${method} promise`]: run(async function application(db) {
            return (await db.promise()[method](sql, [1]))[0]
          }),
          [`${kind} ${owner} ${method} callback`]: run((db) =>
            viaCallback((done) => db[method]({ sql, values: [1] }, done)),
          ),
          [`${kind} ${owner} ${method} forgotten`]: run(async (db) => {
            db.promise()[method](sql, [1])
            await db.promise().query('select 1')
          }),
        })
  return {
    ...uses,
    stream: use((pool) => pool.query('select 1 n union select 2').stream().toArray()),
    'failing stream': held((db) => db.query('select * from no').stream().toArray()),
    'undefined value': held((db) => db.execute('select ?', [undefined], () => {})),
    transaction: held(async (db) => {
      await db.promise().beginTransaction()
      await db.promise().rollback()
    }),
    'full pool': held((_db, _proxy, pool) => pool.promise().query('select 1'), {
      waitForConnections: false,
    }),
    timeout: held((db, proxy) => {
      proxy.stall()
      return db.promise().query({ sql: 'select 1', timeout: 5 })
    }),
    'lost connection with a waiting caller': held(async (db, _proxy, pool) => {
      const waiting = pool.promise().query('select 1 n')
      db.destroy()
      return (await waiting)[0]
    }),
    'closed connection': held((db) => {
      db.destroy()
      return db.promise().query('select 1')
    }),
  }
}

export function ioredisUses(Redis) {
  const use = (work, options) => async (proxy) => {
    const redis = new Redis(proxy.url, { retryStrategy: null, ...options }).on('error', () => {})
    try {
      await redis.set('text', 'a')
      return await work(redis, proxy)
    } finally {
      redis.disconnect()
    }
  }
  const uses = {}
  for (const command of ['get', 'incr'])
    for (const enableAutoPipelining of [false, true]) {
      const run = (work) => use(work, { enableAutoPipelining, showFriendlyErrorStack: true })
      const name = `${command}${enableAutoPipelining ? ' with automatic pipelines' : ''}`
      Object.assign(uses, {
        [`${name}: promise`]: run((redis) => redis[command]('text')),
        [`${name}: callback`]: run((redis) => viaCallback((done) => redis[command]('text', done))),
        [`${name}: pipeline`]: run((redis) => redis.pipeline()[command]('text').ping().exec()),
        [`${name}: transaction`]: run((redis) => redis.multi()[command]('text').ping().exec()),
        [`${name}: forgotten`]: run(async (redis) => {
          redis[command]('text')
          await redis.ping()
        }),
      })
    }
  return {
    ...uses,
    'friendly stack': use(
      async function application(redis) {
        await redis.incr('text')
      },
      { showFriendlyErrorStack: true },
    ),
    'flushed script': use(async (redis) => {
      redis.defineCommand('one', { numberOfKeys: 0, lua: 'return 1' })
      return [await redis.one(), await redis.script('FLUSH'), await redis.one()]
    }),
    blocking: use((redis) => redis.blpop('list', 0.01)),
    timeout: use((redis, proxy) => {
      proxy.stall()
      redis.options.commandTimeout = 5
      return redis.get('text')
    }),
    'lost connection': use((redis, proxy) => {
      proxy.stall()
      const answer = redis.get('text')
      redis.stream.destroy()
      return answer
    }),
    reconnection: use(
      (redis) => {
        const answer = redis.get('text')
        redis.stream.destroy()
        return answer
      },
      { retryStrategy: () => 1 },
    ),
  }
}

export function nodeRedisUses({ createClient }) {
  const use = (work) => async (proxy) => {
    const redis = createClient({ url: proxy.url, socket: { reconnectStrategy: false } })
    await redis.on('error', () => {}).connect()
    try {
      await redis.set('text', 'a')
      return await work(redis, proxy)
    } finally {
      if (redis.isOpen) redis.destroy()
    }
  }
  const uses = {}
  for (const command of ['get', 'incr'])
    for (const [form, send] of Object.entries({
      command: (redis) => redis[command]('text'),
      pipeline: (redis) => redis.multi()[command]('text').ping().execAsPipeline(),
      transaction: (redis) => redis.multi()[command]('text').ping().exec(),
    }))
      Object.assign(uses, {
        [`${command} ${form}`]: use(send),
        [`${command} ${form} forgotten`]: use(async (redis) => {
          send(redis)
          await redis.ping()
        }),
      })
  return {
    ...uses,
    'changed key': use(async (redis) => {
      await redis.watch('text')
      await redis.set('text', 'a')
      await redis.multi().get('text').exec()
    }),
    aborted: use((redis) => redis.withAbortSignal(AbortSignal.abort()).get('text')),
    'lost connection': use((redis, proxy) => {
      proxy.stall()
      const answer = redis.get('text')
      redis.destroy()
      return answer
    }),
  }
}
