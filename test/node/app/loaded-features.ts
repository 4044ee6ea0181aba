/** Lists the code that a program loads. */
import { execFile } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { root } from '../../../scripts/bootstrap.mjs'

const run = promisify(execFile)

/** The files that a node loads from the optional features whatever it does. */
const ALWAYS_LOADED = [
  // What systems declare, and the parts that load the rest on first use.
  /\/(system|doctor|metrics|page|on-demand|function-names)\.ts$/,
  /^cache\/server\/monitoring\/(columns|commands)\.ts$/,
  /^coordination\/server\/(functions\/changes|raft\/count-metrics)\.ts$/,
  /^extras\/recovery\/conditions\.ts$/,
  /^federation\/(autodiscovery\/outcome|dns\/names|routing\/statistics)\.ts$/,
  /^federation\/discovery\/(discovery-actions|queries\/query-function)\.ts$/,
  // The errors and formulas that the package exports.
  /\/(index|errors)\.ts$/,
  /^coordination\/server\/election-strategies\.ts$/,
  /^extras\/proposals\/node-proposals\.ts$/,
  /^federation\/dns\/client\.ts$/,
  /^federation\/hubs\/formulas\//,
  // The methods with which the node's client reaches other nodes.
  /^(cache|coordination)\/(client|wire)\//,
]

/**
 * Runs a job on a node in a new process, scrapes its metrics, and runs the statements in `use`. The
 * node's periodic work runs too, because its timers are a hundred times as fast.
 * @returns The source files that the process has loaded.
 */
export async function loadedFiles(settings: object, use = ''): Promise<string[]> {
  const sources = `${pathToFileURL(root).href}/src`
  const program = `
import { registerHooks } from 'node:module'
const loaded = new Set()
registerHooks({ load(url, context, next) { loaded.add(url); return next(url, context) } })
const { createNode } = await import('${sources}/index.ts')
const { createRealEnv } = await import('${sources}/core/base/index.ts')
const real = createRealEnv({})
const { timers } = real
const every = (ms, task, ...rest) => timers.every(Math.max(20, ms / 100), task, ...rest)
const env = { ...real, timers: Object.create(timers, { every: { value: every } }) }
const settings = { host: '127.0.0.1', port: 0, monitoringPort: 0, logLevel: 'CRITICAL', ...${JSON.stringify(settings)} }
const node = await createNode(settings, { env })
await node.start()
await node.declareQueue('pages')
node.consume('pages', ({ payload }) => payload.toUpperCase())
await (await node.submit('pages', 'one')).result()
if (!(await fetch(node.monitoringUrl + '/metrics/prometheus')).ok) throw new Error('no metrics')
${use}
await new Promise((resolve) => timers.after(700, resolve))
await node.stop()
console.log(JSON.stringify([...loaded].flatMap((url) => url.split('${sources}/')[1] ?? [])))
`
  const { stdout } = await run(process.execPath, ['--input-type=module', '--eval', program])
  return JSON.parse(stdout)
}

/**
 * Returns the folders of the queue engines, and of their tables, from which a node has loaded code.
 */
export function enginesIn(files: readonly string[]): string[] {
  const folders = files.flatMap(
    (file) => /^jobs\/(?:server\/engines\/\w+|storage\/postgres)(?=\/)/.exec(file) ?? [],
  )
  return [...new Set(folders)].sort()
}

/**
 * Returns the further files that a node loads of the cache, coordination, federation and extras.
 */
export function runningCodeIn(files: readonly string[]): string[] {
  return files
    .filter((file) => /^(cache|coordination|federation|extras)\//.test(file))
    .filter((file) => !ALWAYS_LOADED.some((pattern) => pattern.test(file)))
}

export async function runningCode(settings: object, use = ''): Promise<string[]> {
  return runningCodeIn(await loadedFiles(settings, use))
}
