/** Prisma is installed into a cache folder on the first run. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { expectForms, SECRET, TABLES, thrownBy } from './error-views.ts'

const VERSION = '7.10.1'
const cwd = join(homedir(), '.cache', `mpreg-test-prisma-${VERSION}`)
const SCHEMA = `
generator client {
  provider = "prisma-client-js"
  output   = "./client"
}
datasource db {
  provider = "postgresql"
}
model customers {
  name  String  @id
  age   Int?
  token String? @db.Uuid
}
`

async function install(): Promise<void> {
  if (existsSync(join(cwd, 'client'))) return
  const run = promisify(execFile)
  const dependencies = { '@prisma/adapter-pg': VERSION, '@prisma/client': VERSION, prisma: VERSION }
  mkdirSync(cwd, { recursive: true })
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ private: true, dependencies }))
  writeFileSync(join(cwd, 'schema.prisma'), SCHEMA)
  await run('npm', ['install', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd })
  // These keep Prisma from downloading an engine, and from checking for updates.
  const env = {
    ...process.env,
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    CHECKPOINT_DISABLE: '1',
  }
  await run(process.execPath, ['node_modules/prisma/build/index.js', 'generate'], { cwd, env })
}

it.runIf(isPostgresNeeded).each(['colorless', 'minimal', 'pretty'])(
  'says what has failed without the value, from Prisma with %s errors',
  async (errorFormat) => {
    await install()
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const load = createRequire(join(cwd, 'package.json'))
    const adapter = new (load('@prisma/adapter-pg').PrismaPg)({ connectionString: server.url })
    const prisma = new (load('./client').PrismaClient)({ adapter, errorFormat })
    onTestFinished(() => prisma.$disconnect())
    for (const statement of TABLES.split(';')) await prisma.$executeRawUnsafe(statement)
    const create = (more: object) =>
      thrownBy(() => prisma.customers.create({ data: { name: SECRET, ...more } }))
    expectForms(await create({}), 'Unique constraint failed on', 'P2002')
    expectForms(await create({ age: 4 }), 'check constraint "adult"', 'violates check constraint')
    expectForms(await create({ age: SECRET }), 'Argument `age`', 'PrismaClientValidationError')
    expectForms(
      await create({ town: SECRET }),
      'Unknown argument `town`',
      'PrismaClientValidationError',
    )
    expectForms(await create({ token: SECRET }), 'for type uuid', 'P2007')
    expectForms(
      await thrownBy(() => prisma.$queryRaw`SELECT ${SECRET}::uuid`),
      'for type uuid',
      'P2010',
    )
  },
  600_000,
)
