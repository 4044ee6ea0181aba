/**
 * Measures the start-up of a node from an installed package. The benchmark runs `npm pack`,
 * installs the result into an empty folder with `npm install`, and then times `mpreg server start`,
 * as a user would type it, until it prints its URL. It also times a program that starts a node and
 * runs one job. The baseline is a Node.js process that prints one line, which is the lower bound
 * for any Node.js program.
 */
import { spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { freePorts } from '../src/tools/testing/free-ports.ts'
import { installPackage, residentMb } from './installed.ts'
import { NODE_SETTINGS } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

const root = path.resolve(import.meta.dirname, '..')
/** A server that has not printed the expected line after this time has failed to start. */
const START_TIMEOUT_MS = 20_000

/** The output that marks two stages of the node's start-up. */
const MOMENTS = {
  /** The listener's log line, which shows that the node accepts connections. */
  startup: { sign: /\bwss?:\/\/\S+:\d+/, target: '<= 4' },
  /** The line printed for scripts, which shows that monitoring and all systems are running. */
  complete: { sign: /^MPREG_URL=/m, target: '' },
} as const

const BARE = ['-e', 'console.log("ready"); setInterval(() => {}, 1000)']

const JOB_PROGRAM = `import { createNode } from 'mpreg'

const node = await createNode(${JSON.stringify(NODE_SETTINGS)})
await node.start()
await node.declareQueue('pages')
node.consume('pages', ({ payload }) => payload.toUpperCase())
const job = await node.submit('pages', 'done')
console.log(await job.result())
`

/** A way to start a node, and the output at which its clock stops. */
interface Case {
  readonly command: string
  readonly args: readonly string[]
  readonly sign: RegExp
  readonly target: string
}

export async function benchStartup({ runs }: BenchOptions): Promise<void> {
  const report = new Report('startup')
  const folder = await mkdtemp(path.join(tmpdir(), 'mpreg-bench-'))
  try {
    await measure(report, await installPackage(root, folder), runs)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
  report.print()
}

/** @param installed The folder of the installed package. */
async function measure(report: Report, installed: string, runs: number): Promise<void> {
  const command = path.join(installed, '..', '.bin', 'mpreg')
  const [port] = await freePorts(1)
  const args = ['server', 'start', '--port', String(port)]
  // The first start fills the compile cache, as it does once on a user's machine.
  const first = await start(command, args, MOMENTS.complete.sign)
  report.result('first_start', 'ms', summarize([first.ms]))
  const program = path.join(installed, '..', '..', 'job.mjs')
  await writeFile(program, JOB_PROGRAM)
  const cases: Readonly<Record<string, Case>> = {
    startup: { command, args, ...MOMENTS.startup },
    complete: { command, args, ...MOMENTS.complete },
    // Unlike the command, a program has no compile cache unless it turns one on.
    job: { command: process.execPath, args: [program], sign: /^DONE$/m, target: '<= 7' },
  }
  for (const [name, { sign, target, ...started }] of Object.entries(cases)) {
    const memory = { mpreg: [] as number[], node: [] as number[] }
    const noted = (side: keyof typeof memory, { ms, rssMb }: Started): number => {
      memory[side].push(rssMb)
      return ms
    }
    const outcome = await measurePairs(
      runs,
      async () => noted('mpreg', await start(started.command, started.args, sign)),
      async () => noted('node', await start(process.execPath, BARE, /ready/)),
    )
    report.pair(`${name}_vs_node`, 'ms', [`${name}_mpreg`, `${name}_node`], outcome, target)
    for (const [side, sizes] of Object.entries(memory))
      report.result(`${name}_rss_${side}`, 'MB', summarize(sizes))
  }
}

interface Started {
  readonly ms: number
  readonly rssMb: number
}

/**
 * Runs a command until its output matches `sign`, reads its memory usage, and then terminates it.
 */
async function start(command: string, args: readonly string[], sign: RegExp): Promise<Started> {
  const began = performance.now()
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  const gone = new Promise<void>((resolve) => child.once('close', () => resolve()))
  let output = ''
  try {
    const ms = await new Promise<number>((resolve, reject) => {
      const timeout = setTimeout(
        () => reject(new Error(`no sign of a start in: ${output}`)),
        START_TIMEOUT_MS,
      )
      function look(chunk: Buffer): void {
        output += chunk
        if (!sign.test(output)) return
        clearTimeout(timeout)
        resolve(performance.now() - began)
      }
      child.stdout.on('data', look)
      child.stderr.on('data', look)
      child.once('error', reject)
      child.once('exit', (code) => reject(new Error(`${command} ended (${code}): ${output}`)))
    })
    return { ms, rssMb: await residentMb(child.pid as number) }
  } finally {
    child.kill('SIGTERM')
    await gone
  }
}
