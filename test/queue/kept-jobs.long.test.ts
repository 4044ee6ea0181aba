/**
 * Measures queues that keep many jobs, on SQLite and PostgreSQL, and prints the figures.
 *
 * `KEPT_JOBS` real jobs run through one queue in ten rounds, with 64 in flight. One in ten fails.
 * Each round prints its rate, processor time and heap. Then every kind of listing is timed
 * through the management API, as the dashboard and `mpreg job` use it.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it, onTestFinished } from 'vitest'
import { type Client, connect, type SettingsInput } from '../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../storage/postgres-server.ts'
import { start } from './job-nodes.ts'

const JOBS = Number(process.env.KEPT_JOBS ?? 20_000)
const ROUNDS = 10
const IN_FLIGHT = 64
const TIMEOUT_MS = 4 * 3_600_000

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

/** Runs one round, and describes what each step cost. The time of PostgreSQL is not included. */
async function timed(step: (number: number) => Promise<unknown>): Promise<string> {
  const count = JOBS / ROUNDS
  const [startedMs, before] = [performance.now(), process.cpuUsage()]
  let next = 0
  const loop = async () => {
    while (next < count) await step(next++)
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, loop))
  const { system, user } = process.cpuUsage(before)
  const rate = (count * 1000) / (performance.now() - startedMs)
  collectGarbage()
  const heap = (process.memoryUsage().heapUsed / 1e6).toFixed(0)
  return `${rate.toFixed(0)}/s, ${((system + user) / count).toFixed(0)} µs each, heap ${heap} MB`
}

/** Each send waits for its handler, as each job waits for its result. */
async function sendRate(client: Client): Promise<string> {
  await client.queues.create('messages')
  const waiting = new Map<number, () => void>()
  const handle = ({ payload }: { payload: number }) => waiting.get(payload)?.()
  await using _consumer = client.consume('messages', handle, { concurrency: IN_FLIGHT })
  const send = async (number: number) => {
    const handled = new Promise<void>((resolve) => waiting.set(number, resolve))
    await Promise.all([client.send('messages', number), handled])
    waiting.delete(number)
  }
  await timed(send)
  return await timed(send)
}

async function measure(settings: SettingsInput): Promise<void> {
  const node = await start('Ada', { ...settings, clusterId: 'shop' })
  await using _stopping = { [Symbol.asyncDispose]: () => node.stop() }
  await using client = await connect(node.url)
  const lines = [`send: ${await sendRate(client)}`]
  await client.queues.create('jobs', { keepJobsMax: JOBS, maxRetries: 0 })
  const handle = ({ payload }: { payload: number }) =>
    payload % 10 === 9 ? Promise.reject(new Error(`no paper for ${payload}`)) : payload
  const consumer = client.consume('jobs', handle, { concurrency: IN_FLIGHT, onError() {} })
  const first = await client.submit('jobs', 0, { orderKey: 'first' })
  const run = async (number: number) => (await client.submit('jobs', number)).result().catch(String)
  for (let round = 1; round <= ROUNDS; round++)
    lines.push(`submit, up to ${(round * JOBS) / ROUNDS} jobs: ${await timed(run)}`)
  const last = await client.submit('jobs', 9)
  await last.result().catch(String)
  await consumer.stop()
  const queries = [
    '?limit=500',
    '?state=failed',
    '?state=running',
    `?id=${first.id}`,
    '?key=first',
    '?error=matches+nothing',
    `?to=${Date.now() / 1000 - 1}`,
    `/${last.id}`,
  ]
  const url = `${node.monitoringUrl}/mgmt/v1/queues/shop/jobs/jobs`
  // The first request opens the connection and loads code.
  await (await fetch(`${node.monitoringUrl}/mgmt/v1/whoami`)).text()
  for (const query of queries) {
    const startedMs = performance.now()
    const response = await fetch(url + query)
    const { jobs } = (await response.json()) as { jobs?: unknown[] }
    const ms = (performance.now() - startedMs).toFixed(1)
    expect(response.status).toBe(200)
    lines.push(`GET jobs${query}: ${jobs?.length ?? 1} jobs in ${ms} ms`)
  }
  console.log(lines.join('\n'))
  const { jobs } = await client.jobs.list('jobs', { error: 'NO PAPER', limit: 20 })
  expect(jobs.map(({ state }) => state)).toEqual(Array(20).fill('failed'))
}

it('keeps and lists many jobs in SQLite', { timeout: TIMEOUT_MS }, async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-kept-jobs-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  await measure({ persistenceConfig: { mode: 'sqlite', dataDir } })
})

it.runIf(isPostgresNeeded)('does the same in PostgreSQL', { timeout: TIMEOUT_MS }, async () => {
  const server = await createPostgresServer()
  onTestFinished(() => server.dispose())
  await server.start()
  await measure({ persistenceConfig: { mode: 'postgres', postgresUrl: server.url } })
})
