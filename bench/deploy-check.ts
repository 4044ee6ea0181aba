/**
 * Measures `mpreg workflow check` as a pipeline runs it: a fresh process that reads from
 * PostgreSQL. Each open run has 20 completed steps, and waits for a signal.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { mapConcurrently } from '../src/core/base/index.ts'
import type { Node, RunContext } from '../src/index.ts'
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import { createBenchNode, NODE_SETTINGS } from './node.ts'
import type { BenchOptions } from './options.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

const SIZES = [1_000, 10_000]
const MPREG = fileURLToPath(new URL('../bin/mpreg', import.meta.url))
/** The exit code that each version of the code must get. */
const VERSIONS = { same: 0, renamed: 1 }

async function order(run: RunContext, tenth: string): Promise<unknown> {
  for (let line = 1; line <= 20; line++)
    await run.step(line === 10 ? tenth : `line-${line}`, () => ({ line, text: 'x'.repeat(100) }))
  return run.waitFor('approval')
}

/** The program reports its largest heap after a collection, and its largest resident size. */
const workerWith = (tenth: string): string => `
import { writeSync } from 'node:fs'
import { createNode } from '${new URL('../src/index.ts', import.meta.url)}'
const node = await createNode(${JSON.stringify(NODE_SETTINGS)})
node.workflow('order', (run) => (${order})(run, '${tenth}'))
let heapBytes = 0
setInterval(() => {
  gc()
  heapBytes = Math.max(heapBytes, process.memoryUsage().heapUsed)
}, 1_000)
process.on('exit', () => writeSync(2, JSON.stringify({ heapBytes, rssKb: process.resourceUsage().maxRSS })))`

export async function benchDeployCheck({ runs }: BenchOptions): Promise<void> {
  const report = new Report('deploy-check')
  const folder = await mkdtemp(path.join(tmpdir(), 'mpreg-bench-'))
  const server = await createPostgresServer()
  let node: Node | undefined
  try {
    await server.start()
    node = await createBenchNode({ databaseUrl: server.url })
    await node.start()
    for (const [at, size] of SIZES.entries()) {
      await openRuns(node, size - (SIZES[at - 1] ?? 0))
      for (const [version, exitCode] of Object.entries(VERSIONS)) {
        const file = path.join(folder, `${version}.mjs`)
        await writeFile(file, workerWith(version === 'same' ? 'line-10' : 'tenth'))
        const all: Measured[] = []
        while (all.length < runs) all.push(await check(file, server.url, { exitCode, size }))
        for (const [name, unit] of Object.entries({ time: 's', heap: 'MB', rss: 'MB' } as const))
          report.result(
            `${name}_${version}_${size}`,
            unit,
            summarize(all.map((one) => one[name as keyof Measured])),
          )
      }
    }
  } finally {
    await node?.stop()
    await server.dispose()
    await rm(folder, { recursive: true })
  }
  report.print()
}

async function openRuns(node: Node, count: number): Promise<void> {
  const options = { concurrency: 200 }
  await using worker = node.workflow('order', (run) => order(run, 'line-10'), options)
  await worker.ready
  await mapConcurrently([...Array(count).keys()], 64, (n) => node.workflows.start('order', { n }))
  for (const state of ['waiting', 'running'] as const)
    while ((await node.jobs.list('workflow.order', { state, limit: 1 })).jobs.length > 0)
      await sleep(500)
}

type Measured = Readonly<Record<'heap' | 'rss' | 'time', number>>

async function check(
  file: string,
  databaseUrl: string,
  expected: { readonly exitCode: number; readonly size: number },
): Promise<Measured> {
  const beganMs = performance.now()
  const words = ['--expose-gc', MPREG, 'workflow', 'check', file, '--json']
  const child = spawn(process.execPath, words, {
    env: { ...process.env, MPREG_URL: '', MPREG_DATABASE_URL: databaseUrl },
  })
  const [output, log, [exitCode]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'exit'),
  ])
  const time = (performance.now() - beganMs) / 1000
  if (exitCode !== expected.exitCode || JSON.parse(output).workflows[0].openRuns !== expected.size)
    throw new Error(`the check has ended with ${exitCode}: ${output}${log}`)
  const { heapBytes, rssKb } = JSON.parse(log) as Record<'heapBytes' | 'rssKb', number>
  return { time, heap: heapBytes / 1e6, rss: rssKb / 1000 }
}
