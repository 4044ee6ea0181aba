/** Many cold handlers that start runs at the same moment, through PgBouncer. */

import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { expect, onTestFinished } from 'vitest'
import { startPgBouncer } from '../../node/storage/pgbouncer.ts'
import { newName, type TestDatabase } from './database.ts'

interface Handlers {
  readonly child: ChildProcessByStdio<Writable, Readable, null>
  readonly lines: AsyncIterator<string>
  readonly closed: Promise<unknown>
}

const HANDLERS = 200

/**
 * Every other handler starts its run in a transaction on a pool of one connection. The transactions
 * outnumber the sessions of the pooler, so one that needed a second connection would never end.
 */
const PROGRAM = `
import { subscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { Pool } from 'pg'
import { connect } from ${JSON.stringify(new URL('../../../src/postgres.ts', import.meta.url))}
const [databaseUrl, workflow, first, count] = process.argv.slice(1)
const sockets = []
let peak = 0
subscribe('net.client.socket', ({ socket }) => {
  sockets.push(socket)
  peak = Math.max(peak, sockets.filter(({ destroyed }) => !destroyed).length)
})
async function handle(n) {
  if (n % 2 === 0) return (await connect({ databaseUrl })).workflows.start(workflow, n)
  const pool = new Pool({ connectionString: databaseUrl, max: 1, idleTimeoutMillis: 0, allowExitOnIdle: true })
  pool.on('error', () => {})
  const client = await connect({ pool })
  const transaction = await pool.connect()
  await transaction.query('BEGIN')
  const run = await client.workflows.start(workflow, n, { transaction })
  await transaction.query('COMMIT')
  transaction.release()
  return run
}
console.log('loaded')
await once(process.stdin, 'data')
await Promise.all(Array.from({ length: Number(count) }, async (_, n) => (await handle(Number(first) + n)).status()))
console.log('started with ' + peak + ' connections')
await once(process.stdin.resume(), 'end')`

/** @param processes The handlers are divided among this many, and each has a client of its own. */
export async function checkColdHandlers(database: TestDatabase, processes: number): Promise<void> {
  const [workflow, inputs] = [newName(), [] as number[]]
  const worker = database.node.workflow(workflow, (run, n: number) =>
    run.step('note', () => void inputs.push(n)),
  )
  onTestFinished(() => worker.stop())
  await worker.ready
  await using pooler = await startPgBouncer(database.url, { default_pool_size: 10 })
  const each = HANDLERS / processes
  const children: Handlers[] = []
  for (let at = 0; at < processes; at++) {
    const args = [
      '--input-type=module',
      '--eval',
      PROGRAM,
      pooler.url,
      workflow,
      `${at * each}`,
      `${each}`,
    ]
    const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    onTestFinished(() => void child.kill('SIGKILL'))
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    children.push({ child, lines, closed: once(child, 'close') })
    expect((await lines.next()).value).toBe('loaded')
  }
  for (const { child } of children) child.stdin.write('go')
  for (const { lines } of children)
    expect((await lines.next()).value).toBe(`started with ${each} connections`)
  for (const { child } of children) child.stdin.end()
  for (const { closed } of children) expect(await closed).toEqual([0, null])
  await expect.poll(() => inputs.length).toBe(HANDLERS)
  expect(inputs.toSorted((a, b) => a - b)).toEqual(Array.from({ length: HANDLERS }, (_, n) => n))
}
