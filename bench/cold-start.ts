/**
 * Measures what a serverless function pays in a fresh process: the time from the import of the
 * client until its first run is stored. Both packages are installed as a user would have them, and
 * both schemas exist already. No worker runs meanwhile.
 *
 * A second pair measures a cold worker: from the import until it has stored the first step of a run
 * that it has started itself.
 */
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import path from 'node:path'
import { promisify } from 'node:util'
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import { packCheckout } from '../test/tooling/packed.ts'
import { NODE_SETTINGS } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

const PREPARE = `
import { DBOS } from '@dbos-inc/dbos-sdk'
import { createNode } from 'mpreg'
const [databaseUrl] = process.argv.slice(2)
const node = await createNode({ ...${JSON.stringify(NODE_SETTINGS)}, databaseUrl })
const worker = node.workflow('import', () => {})
await node.start()
await worker.ready
await node.stop()
DBOS.setConfig({ name: 'bench', systemDatabaseUrl: databaseUrl, enableOTLP: false, logLevel: 'error' })
await DBOS.launch()
await DBOS.registerQueue('imports')
await DBOS.shutdown()
console.log('{}')
process.exit()`

const timed = (load: string, start: string, finish = ''): string => `
const [url] = process.argv.slice(2)
const beganMs = performance.now()
${load}
const importMs = performance.now() - beganMs
${start}
console.log(JSON.stringify({ importMs, totalMs: performance.now() - beganMs }))
${finish}
process.exit()`

const PROGRAMS = {
  prepare: PREPARE,
  mpreg: timed(
    `const { connect } = await import('mpreg/postgres')`,
    `const client = await connect({ databaseUrl: url })
await client.workflows.start('import', { file: 'a.csv' })`,
  ),
  dbos: timed(
    `const { DBOSClient } = await import('@dbos-inc/dbos-sdk')`,
    `const client = await DBOSClient.create({ systemDatabaseUrl: url })
await client.enqueue({ workflowName: 'import', queueName: 'imports' }, { file: 'a.csv' })`,
  ),
  mpregWorker: timed(
    `const { connect } = await import('mpreg/postgres')`,
    `const worker = await connect({ databaseUrl: url })
const stored = Promise.withResolvers()
worker.workflow('cold', (run) => run.step('first', () => 1).then(stored.resolve))
const working = worker.work({ forMs: 10_000 })
await worker.workflows.start('cold', null)
// The first call may find nothing to do, and end before the run is stored.
const again = worker.work({ forMs: 10_000 })
await stored.promise`,
    'await Promise.all([working, again])',
  ),
  dbosWorker: timed(
    `const { DBOS } = await import('@dbos-inc/dbos-sdk')`,
    `const stored = Promise.withResolvers()
const first = () => DBOS.runStep(async () => 1, { name: 'first' }).then(stored.resolve)
const cold = DBOS.registerWorkflow(first, { name: 'cold' })
DBOS.setConfig({ name: 'bench', systemDatabaseUrl: url, enableOTLP: false, logLevel: 'error', listenQueues: [] })
await DBOS.launch()
const working = cold()
await stored.promise`,
    'await working',
  ),
}

export async function benchColdStart({ runs }: BenchOptions): Promise<void> {
  const report = new Report('cold-start')
  const project = packCheckout()
  const server = await createPostgresServer({ fsync: true })
  const run = async (name: keyof typeof PROGRAMS) => {
    const file = path.join(project.folder, `${name}.mjs`)
    await writeFile(file, PROGRAMS[name])
    // A cold function has no compile cache from an earlier run.
    const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1', NODE_OPTIONS: '' }
    const { stdout } = await promisify(execFile)(process.execPath, [file, server.url], { env })
    return JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as Record<
      `${'import' | 'total'}Ms`,
      number
    >
  }
  const imports = { mpreg: [] as number[], dbos: [] as number[] }
  const measure = async (side: keyof typeof imports): Promise<number> => {
    const { importMs, totalMs } = await run(side)
    imports[side].push(importMs)
    return totalMs
  }
  try {
    await server.start()
    await run('prepare')
    const outcome = await measurePairs(
      runs,
      () => measure('mpreg'),
      () => measure('dbos'),
    )
    report.pair(
      'first_start_vs_dbos',
      'ms',
      ['first_start_mpreg', 'first_start_dbos'],
      outcome,
      '<= 1',
    )
    for (const [side, times] of Object.entries(imports))
      report.result(`import_${side}`, 'ms', summarize(times))
    const ofWorkers = await measurePairs(
      runs,
      async () => (await run('mpregWorker')).totalMs,
      async () => (await run('dbosWorker')).totalMs,
    )
    report.pair(
      'first_step_vs_dbos',
      'ms',
      ['first_step_mpreg', 'first_step_dbos'],
      ofWorkers,
      '<= 0.8',
    )
  } finally {
    await server.dispose()
    project.remove()
  }
  report.print()
}
