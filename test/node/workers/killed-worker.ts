/** One call of a worker whose step never ends. Its arguments are the database and the cluster. */
import { connect } from '../../../src/postgres.ts'

const [databaseUrl, clusterId] = process.argv.slice(2)
const worker = await connect({ databaseUrl, clusterId })
worker.workflow('invoice', (run) => run.step('render', () => new Promise(() => {})), {
  queue: { defaultVisibilityTimeoutSeconds: 2, maxRetries: 0 },
})
for (let run = 0; run < 3; run++) await worker.workflows.start('invoice', null)
await worker.work({ forMs: 50_000, scheduled: true })
