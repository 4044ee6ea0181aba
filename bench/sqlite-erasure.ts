/**
 * Measures the starts of runs while ten erasures, one after another, clean a large SQLite file.
 * Usage: node bench/sqlite-erasure.ts [MEGABYTES]
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode } from '../src/index.ts'

const MARKER = 'a private text'
const megabytes = Number(process.argv[2] ?? 600)
const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-erasure-'))
process.once('exit', () => rmSync(dataDir, { recursive: true }))
const node = await createNode({
  host: '127.0.0.1',
  port: 0,
  logLevel: 'ERROR',
  monitoringEnabled: false,
  persistenceConfig: { mode: 'sqlite', dataDir },
})
node.workflow('order', (run) => run.step('note', () => 1))
await node.start()

/** Starts twenty runs a second during `work`. A start that fails ends the process. */
async function measure(title: string, work: () => Promise<void>): Promise<void> {
  async function start(): Promise<number> {
    const startMs = performance.now()
    await node.workflows.start('order', null)
    return Math.round(performance.now() - startMs)
  }
  const beganMs = performance.now()
  const starts = [start()]
  const timer = setInterval(() => starts.push(start()), 50)
  await work().finally(() => clearInterval(timer))
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  const times = (await Promise.all(starts)).sort((a, b) => a - b)
  const at = (share: number) => times[Math.floor(share * (times.length - 1))]
  console.log(
    `${title}: ${seconds} s, ${times.length} starts, median ${at(0.5)} ms, p99 ${at(0.99)} ms, slowest ${at(1)} ms`,
  )
}

const customers = [...'abcdefghij']
for (const [index, customer] of customers.entries()) {
  const queue = `documents-${customer}`
  await node.declareQueue(queue)
  const bytes = index % 2 === 0 ? 10_000 : 1_000_000
  const send = () => node.send(queue, 'x'.repeat(bytes))
  while (statSync(join(dataDir, 'mpreg.sqlite')).size < (index + 1) * megabytes * 1e5)
    await Promise.all(Array.from({ length: 1e6 / bytes }, send))
  await (await node.workflows.start('order', MARKER, { tags: { customer } })).result()
}
await measure('no erasure', () => sleep(10_000))
await measure('ten erasures', async () => {
  for (const customer of customers) await node.erase({ tags: { customer } })
})
const isClean = spawnSync('grep', ['-rqF', MARKER, dataDir]).status === 1
console.log(isClean ? 'The files are clean.' : 'The files still have erased data.')
await node.stop()
process.exitCode = isClean ? 0 : 1
