/**
 * Measures the cost of an idle node in a fabric of fifty nodes: the processor time and memory of a
 * process that runs one node of the installed package. If another checkout is given, each checkout
 * runs its own fabric at the same time, and their nodes are compared in pairs. In a shared fabric,
 * the older nodes would benefit from the messages that the newer ones no longer send.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { root } from '../scripts/bootstrap.mjs'
import { installPackage, residentMb } from './installed.ts'
import { outcomeOf } from './pairs.ts'
import { processorUs } from './processor-time.ts'
import type { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { InstalledNodeInput, InstalledNodes } from './roles/installed-node.ts'
import { summarize } from './statistics.ts'

const NODES = 50
const PAIRS = 3
/**
 * How long to wait before measuring. A new node keeps the JIT compiler busy at first, and V8 runs
 * two more garbage collections, 100 s and 200 s after it last ran short of heap space.
 */
const SETTLE_SECONDS = 240
const REST_SECONDS = 60

export async function benchQuiet(report: Report, beside: string | undefined): Promise<void> {
  const folder = await mkdtemp(path.join(tmpdir(), 'mpreg-quiet-'))
  const running: Role<InstalledNodes>[] = []
  const others: Role<InstalledNodes>[] = []
  try {
    const checkouts = beside === undefined ? [root] : [root, path.resolve(beside)]
    const modules: string[] = []
    for (const [at, checkout] of checkouts.entries()) {
      const installed = await installPackage(checkout, path.join(folder, String(at)))
      modules.push(pathToFileURL(path.join(installed, 'dist', 'index.js')).href)
    }
    const environment = { NODE_COMPILE_CACHE: path.join(folder, 'compiled') }
    const start = (input: InstalledNodeInput) =>
      startRole<InstalledNodes>(role('installed-node'), input, [], environment)
    // This first start fills the compile cache, which Node.js writes when a process exits.
    for (const module of modules) await (await start({ module, peers: [] })).stop()
    for (const module of modules)
      others.push(await start({ module, peers: [], more: NODES - 1 - PAIRS }))
    for (let pair = 0; pair < PAIRS; pair++) {
      for (const [at, module] of modules.entries()) {
        const url = await (others[at] as Role<InstalledNodes>).ask('url', undefined)
        running.push(await start({ module, peers: [url] }))
      }
    }

    await sleep(SETTLE_SECONDS * 1000)
    const before = running.map(({ pid }) => processorUs(pid))
    await sleep(REST_SECONDS * 1000)
    const percent = running.map(
      ({ pid }, at) => (processorUs(pid) - (before[at] as number)) / REST_SECONDS / 1e4,
    )
    const megabytes: number[] = []
    for (const { pid } of running) megabytes.push(await residentMb(pid))

    const ofContender = (values: readonly number[], contender: number) =>
      values.filter((_, at) => at % modules.length === contender)
    for (const [name, unit, values, target] of [
      ['quiet_node_cpu', '%', percent, '<= 0.6'],
      ['quiet_node_rss', 'MB', megabytes, '<= 0.85'],
    ] as const) {
      if (modules.length === 1) report.result(name, unit, summarize(values))
      else {
        const outcome = outcomeOf({ ours: ofContender(values, 0), theirs: ofContender(values, 1) })
        report.pair(`${name}_vs_other`, unit, [name, `${name}_other`], outcome, target)
      }
    }
  } finally {
    for (const each of [...running, ...others]) await each.stop()
    await rm(folder, { recursive: true, force: true })
  }
}

function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}
