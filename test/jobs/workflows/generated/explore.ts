/**
 * Runs generated workflow programs, and shrinks a case that fails. As a command, it runs them in
 * the simulator and goes on after a failure:
 *
 *   node test/jobs/workflows/generated/explore.ts --seeds 1-200 [OPTIONS]
 *
 *   --features A,B   Each case has exactly these features of features.ts, or `none`.
 *   --mix A,B        These features take turns as they do in the tests.
 *   --storage NAME   The cases run in real time, on `sqlite` or `postgres`. With `failing-disk`,
 *                    they are those of failing-writes.ts, which choose their own features.
 *   --browser        The workers run the bundle for browsers, without an async context.
 *   --rule TEXT      Only the first violation of this rule is shrunk, and not that of each rule.
 *   --no-shrink      Nothing is shrunk.
 */
import { parseArgs } from 'node:util'
import { withBrowserWorkers } from './browser-workers.ts'
import { type Case, generateCase, printCase, smallerCases } from './cases.ts'
import { generateDiskCase, onFailingDisk } from './failing-writes.ts'
import { FEATURES, type Feature, featuresOf } from './features.ts'
import { runCase } from './trial.ts'
import type { Violation } from './violation.ts'
import { inPostgres, inSqlite, type OpenWorld, simulated } from './worlds.ts'

/** The number of programs that share one fabric and its faults. */
export const CASE_SIZE = 20
const SHRINK_TRIES = 300

export function checkSeed(open: OpenWorld, seed: number, programs = CASE_SIZE): Promise<void> {
  return checkCase(open, generateCase(seed, programs, { features: featuresOf(seed) }))
}

/** @throws {Error} With the smallest program that it can find for the first violation. */
export async function checkCase(open: OpenWorld, given: Case): Promise<void> {
  const [violation] = await runCase(open, given)
  if (violation === undefined) return
  // On a real storage, shrinking takes minutes, and may outlast the test's time limit.
  console.log(`Shrinking the case of seed ${given.seed}, which has failed: ${violation.message}`)
  throw new Error(await shrink(open, given, violation))
}

async function shrink(open: OpenWorld, given: Case, first: Violation): Promise<string> {
  // A try on a real storage may take minutes, and need not go the same way twice.
  const tries = (open.base ?? open) === simulated ? SHRINK_TRIES : 10
  let [smallest, violation] = [given, first]
  for (let [left, isSmaller] = [tries, true]; isSmaller;) {
    isSmaller = false
    for (const smaller of smallerCases(smallest)) {
      if (left-- <= 0) break
      const found = (await runCase(open, smaller)).find(({ rule }) => rule === first.rule)
      if (found === undefined) continue
      ;[smallest, violation, isSmaller] = [smaller, found, true]
      break
    }
  }
  return `${violation.message}\n${printCase(smallest)}`
}

function parseFeatures(text: string): readonly Feature[] {
  const names = text === 'none' ? [] : (text.split(',') as Feature[])
  const unknown = names.find((name) => !FEATURES.includes(name))
  if (unknown === undefined) return names
  throw new Error(`there is no feature '${unknown}': choose among ${FEATURES.join(', ')}`)
}

async function openStorage(storage: string): Promise<{ open: OpenWorld } & AsyncDisposable> {
  const open = new Map(
    Object.entries({ simulated, sqlite: inSqlite, 'failing-disk': onFailingDisk }),
  ).get(storage)
  if (open !== undefined) return { open, async [Symbol.asyncDispose]() {} }
  if (storage !== 'postgres')
    throw new Error(
      `there is no storage '${storage}': choose simulated, sqlite, failing-disk or postgres`,
    )
  const { createPostgresServer } = await import('../../../node/storage/postgres-server.ts')
  const server = await createPostgresServer()
  await server.start()
  return { open: inPostgres(server.url), [Symbol.asyncDispose]: () => server.dispose() }
}

if (import.meta.main) {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      seeds: { type: 'string', default: '1-50' },
      features: { type: 'string' },
      mix: { type: 'string' },
      storage: { type: 'string', default: 'simulated' },
      browser: { type: 'boolean', default: false },
      shrink: { type: 'boolean', default: true },
      rule: { type: 'string' },
    },
  })
  const [from = 1, to = from] = values.seeds.split('-').map(Number)
  const mix = values.mix === undefined ? FEATURES : parseFeatures(values.mix)
  const exact = values.features === undefined ? undefined : parseFeatures(values.features)
  await using storage = await openStorage(values.storage)
  const open = values.browser ? await withBrowserWorkers(storage.open) : storage.open
  const counts = new Map<string, number>()
  let [programs, failed] = [0, 0]
  for (let seed = from; seed <= to; seed++) {
    const features = exact ?? featuresOf(seed, mix)
    const given =
      open === onFailingDisk ? generateDiskCase(seed) : generateCase(seed, CASE_SIZE, { features })
    const violations = await runCase(open, given)
    programs += given.programs.length
    failed += Number(violations.length > 0)
    for (const violation of violations) {
      const { message, rule } = violation
      const count = (counts.get(rule) ?? 0) + 1
      counts.set(rule, count)
      const kinds = new Set(given.faults.map(({ kind }) => kind))
      if (count === 1 && values.shrink && rule === (values.rule ?? rule))
        console.log(`\n${await shrink(open, given, violation)}\n`)
      else console.log(`seed ${seed} (${given.features}; ${[...kinds]}): ${message}`)
    }
  }
  console.log(
    `${programs} programs, and ${failed} of ${to - from + 1} cases failed`,
    Object.fromEntries(counts),
  )
  process.exitCode = Number(counts.size > 0)
}
