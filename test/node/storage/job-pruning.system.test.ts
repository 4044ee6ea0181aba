import { Pool } from 'pg'
import { it } from 'vitest'
import type { PostgresJobCounts } from '../../../src/jobs/storage/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { comparePruning, type PrunedTable } from './job-pruning.ts'
import { isPostgresNeeded } from './postgres-server.ts'
import { createDatabase } from './shared-postgres.ts'

const END = "INSERT INTO mpreg.job (queue, name, state, ended) VALUES ($1, $2, 'completed', now())"

it.runIf(isPostgresNeeded)(
  'pruning in PostgreSQL deletes the jobs beyond its limits, unless they are held',
  async ({ onTestFinished }) => {
    const database = await createDatabase()
    const storage = openPostgresStorage({ url: database.url, cluster: 'oak', node: 'ada' })
    const pool = new Pool({ connectionString: database.url })
    onTestFinished(() => Promise.all([pool.end(), storage.close()]).then(() => database.dispose()))
    await storage.opened
    const { shared } = storage

    async function open(): Promise<PrunedTable> {
      await shared.drop('q')
      await shared.define('q', '{}')
      const queue = (await shared.list())[0]?.number as number
      return {
        end: async (id) => void (await pool.query(END, [queue, id])),
        setPart: (id, name, value) =>
          value === null
            ? shared.jobs.removeParts(queue, [{ id, name }])
            : shared.jobs.addParts(queue, [{ id, name, value }]),
        async advance(seconds) {
          await pool.query('UPDATE mpreg.job SET ended = ended - $1::interval', [`${seconds} s`])
        },
        async prune(limits) {
          await shared.jobs.prune((await shared.jobs.count(queue))[0] as PostgresJobCounts, limits)
          const { rows } = await pool.query('SELECT name FROM mpreg.job WHERE queue = $1', [queue])
          return (rows as { name: string }[]).map(({ name }) => name)
        },
      }
    }
    await comparePruning(open, 150)
  },
  300_000,
)
