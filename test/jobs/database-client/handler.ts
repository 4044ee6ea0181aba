/**
 * A serverless handler. It starts a run for each line of its input, prints the outcome, and never
 * closes its client.
 */
import { createInterface } from 'node:readline'
import { Pool } from 'pg'
import { connect } from '../../../src/postgres.ts'

const [databaseUrl = '', way] = process.argv.slice(2)
const config = { connectionString: databaseUrl, allowExitOnIdle: true, idleTimeoutMillis: 0 }
const client = await connect(
  way === 'a pool' ? { pool: new Pool(config).on('error', () => {}) } : { databaseUrl },
)
for await (const id of createInterface({ input: process.stdin })) {
  const run = await client.workflows.start('import', id, { id })
  for await (const { type } of run.output()) if (type === 'end') break
  const result = await run.result()
  await new Promise((resolve) => setImmediate(resolve))
  const held = process.getActiveResourcesInfo().filter((kind) => /Timeout|TCP/.test(kind))
  console.log(JSON.stringify({ result, held }))
}
