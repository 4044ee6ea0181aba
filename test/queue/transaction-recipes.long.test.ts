/**
 * Runs the recipes that the manual gives for sending in the transactions of ORMs and query
 * builders. The libraries are installed into a cache folder on the first run.
 */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../src/client-node.ts'
import { createNode, type Node } from '../../src/node/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../storage/postgres-server.ts'

const run = promisify(execFile)
const root = join(import.meta.dirname, '../..')
const folder = join(root, 'node_modules/.cache/transaction-recipes')
const INSTALL_MS = 600_000

const dependencies = {
  '@prisma/adapter-pg': '7.10.1',
  '@prisma/client': '7.10.1',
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

function recipeOf(library: string): string | undefined {
  const manual = readFileSync(join(root, 'docs/build/jobs.md'), 'utf8').split('\n')
  return manual.find((line) => line.startsWith(`| ${library} |`))?.split('`')[1]
}

const programOf = (library: string): string => `
  import { connect } from ${JSON.stringify(new URL('../../src/client-node.ts', import.meta.url))}
  const [url, nodeUrl, queue] = process.argv.slice(2)
  ${LIBRARIES[library]}
  const client = await connect(nodeUrl)
  const send = (tx, payload) => client.send(queue, payload, { transaction: ${recipeOf(library)} })
  const outcomes = [
    await transact(async (tx) => {
      await send(tx, 'rolled back')
      throw new Error('rollback')
    }).catch((error) => error.message),
    await transact((tx) => send(tx, "committed? it's $1 ü")).then(() => 'commit'),
    await send(pool, 'pool').catch((error) => error.name),
  ]
  console.log(JSON.stringify(outcomes))
  process.exit()`

describe.runIf(isPostgresNeeded)('the recipe of the manual', () => {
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
      await node.declareQueue(queue)
      const program = join(folder, `${queue}.js`)
      writeFileSync(program, programOf(library))
      const { stdout } = await run(process.execPath, [program, server.url, node.url, queue])
      expect(JSON.parse(stdout)).toEqual(['rollback', 'commit', 'InvalidOptionError'])
      await using client = await connect(node.url)
      expect(await client.call('queue_peek', queue)).toMatchObject([
        { payload: "committed? it's $1 ü" },
      ])
    },
  )
})
