/**
 * The transactions of libraries, as they are. `transaction-recipes.long.test.ts` has further ones.
 */
import { drizzle as onPg } from 'drizzle-orm/node-postgres'
import { drizzle as onPostgresJs } from 'drizzle-orm/postgres-js'
import { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect } from 'kysely'
import postgres from 'postgres'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, InvalidOptionError, type SendOptions } from '../../../src/client-node.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { clientOf, newName, poolOf, useDatabase } from './database.ts'

type Transaction = NonNullable<SendOptions['transaction']>

interface Library {
  /** The types must not accept it as a transaction. */
  readonly pool: unknown
  transact<T>(work: (transaction: Transaction) => Promise<T>): Promise<T>
}

function notTransaction<T>(pool: T extends Transaction ? never : T): unknown {
  return pool
}

function postgresJs(url: string) {
  const sql = postgres(url, { max: 1, transform: postgres.camel })
  onTestFinished(() => sql.end())
  return sql
}

const LIBRARIES: Readonly<Record<string, (url: string) => Library>> = {
  'Postgres.js'(url) {
    const sql = postgresJs(url)
    return { pool: notTransaction(sql), transact: (work) => sql.begin((tx) => work(tx)) as never }
  },
  'Drizzle on pg'(url) {
    const db = onPg({ client: poolOf(url) as never })
    return { pool: notTransaction(db), transact: (work) => db.transaction((tx) => work(tx)) }
  },
  'Drizzle on Postgres.js, in a savepoint'(url) {
    const db = onPostgresJs({ client: postgresJs(url) })
    return {
      pool: notTransaction(db),
      transact: (work) => db.transaction((outer) => outer.transaction((tx) => work(tx))),
    }
  },
  'Kysely with plugins that change results'(url) {
    const db = new Kysely<object>({
      dialect: new PostgresDialect({ pool: poolOf(url) as never }),
      plugins: [new CamelCasePlugin(), new ParseJSONResultsPlugin()],
    })
    return { pool: notTransaction(db), transact: (work) => db.transaction().execute(work) }
  },
}

describe.runIf(isPostgresNeeded)('the option transaction', () => {
  const database = useDatabase()

  it.each(Object.entries(LIBRARIES))('takes that of %s, and refuses its pool', async (_, open) => {
    const { pool, transact } = open(database.url)
    await using remote = await connect(database.node.url)
    const name = newName()
    const queue = { maxOpenPerKey: 5, maxSizePerKey: 5 }
    await remote.workflow(name, async (run, input) => [input, await run.waitFor('go')], { queue })
      .ready
    const text = `it's "$1" ? \\ ü`
    const senders = [database.node, remote, await clientOf(database.url)]
    for (const { workflows } of senders) {
      const start = (transaction: Transaction, id?: string) =>
        workflows.start(name, text, { transaction, id, fairKey: text })
      const failing = transact(async (transaction) => {
        await start(transaction, 'undone')
        throw new Error('roll back')
      })
      await expect(failing).rejects.toThrow('roll back')
      const run = await transact(async (transaction) => {
        await expect(start(pool as Transaction, 'undone')).rejects.toThrow(InvalidOptionError)
        const started = await start(transaction)
        await started.signal('go', text, { transaction })
        return started
      })
      expect(await run.result()).toEqual([text, text])
    }
    expect((await remote.jobs.list(`workflow.${name}`)).jobs).toHaveLength(senders.length)
  })
})
