/**
 * Sends in the transactions of ORMs and query builders, as they are and through adapters. The
 * libraries are installed into a cache folder on the first run.
 */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'

const run = promisify(execFile)
const root = join(import.meta.dirname, '../../..')
const folder = join(root, 'node_modules/.cache/transaction-recipes')
const INSTALL_MS = 600_000

const dependencies = {
  '@prisma/adapter-pg': '7.10.1',
  '@prisma/client': '7.10.1',
  '@types/pg': '8.15.5',
  'drizzle-orm': '0.45.4',
  knex: '3.3.0',
  kysely: '0.29.10',
  pg: '8.23.1',
  postgres: '4.3.0',
  prisma: '7.10.1',
  typeorm: '1.1.4',
}

/**
 * Each text defines `pool`, and a function `transact` that passes a transaction to its callback.
 */
const LIBRARIES: Readonly<Record<string, string>> = {
  'Prisma 7.10': `
    import { PrismaPg } from '@prisma/adapter-pg'
    import { PrismaClient } from './prisma-client/index.js'
    const pool = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) })
    const transact = (work) => pool.$transaction(work, { maxWait: 60_000, timeout: 60_000 })`,
  'Drizzle 0.45': `
    import { sql } from 'drizzle-orm'
    import { drizzle } from 'drizzle-orm/node-postgres'
    const pool = drizzle(url)
    const transact = (work) => pool.transaction(work)`,
  'Kysely 0.29': `
    import { Kysely, PostgresDialect, sql } from 'kysely'
    import { Pool } from 'pg'
    const dialect = new PostgresDialect({ pool: new Pool({ connectionString: url }) })
    const pool = new Kysely({ dialect })
    const transact = (work) => pool.transaction().execute(work)`,
  'Knex 3.3': `
    import knex from 'knex'
    const pool = knex({ client: 'pg', connection: url })
    const transact = (work) => pool.transaction(work)`,
  'TypeORM 1.1': `
    import { DataSource } from 'typeorm'
    const pool = await new DataSource({ type: 'postgres', url }).initialize()
    const transact = (work) => pool.transaction(work)`,
  'postgres.js 4.3': `
    import postgres from 'postgres'
    const pool = postgres(url)
    const transact = (work) => pool.begin(work)`,
}

const PRISMA_SCHEMA = `
generator client {
  provider = "prisma-client-js"
  output   = "./prisma-client"
}
datasource db {
  provider = "postgresql"
}
model Order {
  id Int @id
}
`

async function install(): Promise<void> {
  const manifest = JSON.stringify({ private: true, type: 'module', dependencies })
  const stamp = join(folder, 'installed.json')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === manifest) return
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), manifest)
  writeFileSync(join(folder, 'schema.prisma'), PRISMA_SCHEMA)
  await run('npm', ['install', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: folder })
  // Generating a client does not use the native schema engine. Naming a file for it keeps Prisma
  // from downloading one, and the second variable turns off its check for updates.
  const env = {
    ...process.env,
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    CHECKPOINT_DISABLE: '1',
  }
  const generate = ['node_modules/prisma/build/index.js', 'generate', '--schema', 'schema.prisma']
  await run(process.execPath, generate, { cwd: folder, env })
  writeFileSync(stamp, manifest)
}

/** Applications wrote these before the transactions were accepted as they are. */
const ADAPTERS: Readonly<Record<string, string>> = {
  'Prisma 7.10': '{ sql: (parts, ...values) => tx.$queryRaw(parts, ...values) }',
  'Drizzle 0.45': '{ sql: (parts, ...values) => tx.execute(sql(parts, ...values)) }',
  'Kysely 0.29': '{ sql: (parts, ...values) => sql(parts, ...values).execute(tx) }',
  'Knex 3.3': "{ sql: (parts, ...values) => tx.raw(parts.join('?'), values) }",
  'TypeORM 1.1': '{ query: (text, values) => tx.query(text, values) }',
  'postgres.js 4.3': '{ sql: tx }',
}

const entry = (name: string) => JSON.stringify(new URL(`../../../src/${name}.ts`, import.meta.url))

const programOf = (library: string): string => `
  import { connect } from ${entry('client-node')}
  import { connect as connectToDatabase } from ${entry('postgres')}
  const [url, nodeUrl, queue] = process.argv.slice(2)
  ${LIBRARIES[library]}
  const outcomes = []
  for (const client of [await connect(nodeUrl), await connectToDatabase(url)])
    for (const wrap of [(tx) => tx, (tx) => (${ADAPTERS[library]})]) {
      const send = (tx, payload) => client.send(queue, payload, { transaction: wrap(tx), fairKey: '"?' })
      outcomes.push([
        await transact(async (tx) => {
          await send(tx, 'rolled back')
          throw new Error('rollback')
        }).catch((error) => error.message),
        await transact((tx) => send(tx, "committed? it's $1 ü")).then(() => 'commit'),
        await send(pool, 'pool').catch((error) => error.name),
      ])
    }
  console.log(JSON.stringify(outcomes))
  process.exit()`

const TYPES = `
  import type { Knex } from 'knex'
  import type { PoolClient } from 'pg'
  import type { EntityManager } from 'typeorm'
  import type { LibraryTransaction, SqlTransaction } from '../../../src/jobs/client/transaction-forms.ts'
  import type { PrismaClient } from './prisma-client/index.js'
  declare function take(transaction: LibraryTransaction | SqlTransaction): Promise<void>
  declare const [prisma, knex, manager, client]: [PrismaClient, Knex, EntityManager, PoolClient]
  await prisma.$transaction((tx) => take(tx))
  await prisma.$extends({}).$transaction((tx) => take(tx))
  await knex.transaction((tx) => take(tx))
  await take(manager)
  await take(client)`

describe.runIf(isPostgresNeeded)('the option transaction', () => {
  let server: PostgresServer
  let node: Node

  beforeAll(async () => {
    await install()
    server = await createPostgresServer()
    await server.start()
    node = await createNode({
      port: 0,
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
      enableDefaultQueue: true,
      persistenceConfig: { mode: 'postgres', postgresUrl: server.url },
    })
    await node.start()
  }, INSTALL_MS)
  afterAll(async () => {
    await node?.stop()
    await server?.dispose()
  })

  it.each(Object.keys(LIBRARIES))(
    'sends only on commit with %s, and its pool is refused',
    async (library) => {
      const queue = library.replace(/\W/g, '')
      await node.declareQueue(queue, { maxSizePerKey: 10 })
      const program = join(folder, `${queue}.js`)
      writeFileSync(program, programOf(library))
      const { stdout } = await run(process.execPath, [program, server.url, node.url, queue])
      expect(JSON.parse(stdout)).toEqual(
        Array(4).fill(['rollback', 'commit', 'InvalidOptionError']),
      )
      await using client = await connect(node.url)
      expect(await client.call('queue_peek', queue)).toMatchObject(
        Array(4).fill({ payload: "committed? it's $1 ü" }),
      )
    },
  )

  it('has a type that accepts the transactions of the libraries', async () => {
    writeFileSync(join(folder, 'types.ts'), TYPES)
    const compilerOptions = { noEmit: true, skipLibCheck: true }
    const config = {
      extends: join(root, 'tsconfig.json'),
      compilerOptions,
      include: [],
      files: ['types.ts'],
    }
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config))
    const tsc = join(root, 'node_modules/typescript/bin/tsc')
    const { stdout } = await run(process.execPath, [tsc, '-p', folder]).catch((error) => error)
    expect(stdout).toBe('')
  })
})
