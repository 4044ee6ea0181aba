/**
 * Runs the project's checks and tests. Every part runs even when an earlier one fails.
 *
 *   npm test                  the quick checks, and most tests that need only Node.js
 *   npm test -- FEATURE       all such tests that belong to one folder of src/
 *   npm test -- PATTERN …     only the tests whose path matches; other options go to Vitest
 *   npm run check             types, lint, import rules and the tests beside the code
 *   npm run check:slow        the checks that `npm test` leaves out
 *   npm run test:more         the tests and the generated cases that `npm test` leaves out
 *   npm run test:system       the tests that need servers, a browser or many processes
 *   npm run test:long         seed sweeps and soak runs
 *   npm run test:sample       a hundredth of the seed sweeps, with a seed that it prints
 *
 * With `--list`, a command prints its checks and test files, and runs nothing.
 *
 * The last line reads `N passed, N failed, N skipped`. Each check counts as one test, so
 * that a red run never ends with "0 failed".
 */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, constants, setPriority, tmpdir } from 'node:os'
import path from 'node:path'
import { compileCache, root } from './bootstrap.mjs'
import { bundleSources } from './bundle-sources.ts'
import { features } from './modules.ts'
import { killProcessGroup } from './process-group.ts'
import { SAMPLED_TESTS, sampleVariables } from './test-sample.ts'
import { type Check, checks, colour, RARE_COLLECTIONS } from './testing/checks.ts'
import { HangWatch } from './testing/hang-watch.ts'
import { moreTests } from './testing/later-tests.ts'
import { endedChildrenMs, processorMs } from './testing/processor-time.ts'
import { recordTime } from './testing/times.ts'
import type { Totals } from './totals-reporter.ts'

interface Outcome {
  readonly ok: boolean
  readonly clockMs: number
  readonly processorMs: number
  readonly output: string
}

type OutputMode = 'collect' | 'show'

interface RunOptions {
  readonly mode: OutputMode
  readonly variables?: NodeJS.ProcessEnv
  readonly isLowPriority?: boolean
  /** Says, when the script has ended, whether to kill the processes that it has left behind. */
  readonly endsGroup?: () => boolean
}

const SUITES = ['quick', 'slow-checks', 'more', 'system', 'long', 'sample'] as const
type Suite = (typeof SUITES)[number] | 'default'
/** Each system test starts processes of its own, so fewer of them run at once. */
const SYSTEM_WORKERS = Math.min(availableParallelism(), 4) + 1
const CONFIG = 'vitest.config.ts'
/** How long a worker may be blocked, unless its test has a longer timeout. */
const HANG_SECONDS = 600

const isListing = process.argv.includes('--list')
const NO_TESTS: Totals = { passed: 0, failed: 0, skipped: 0 }

const running = new Set<ChildProcess>()
const watches = new Set<HangWatch>()
/** The processor time of the children whose end has been handled. */
let countedMs = 0

async function main(args: string[]): Promise<void> {
  stopChildrenOnSignal()
  // Only a plain `npm test` is short, even if this process has inherited the variable.
  delete process.env.MPREG_TEST_SHORT
  const named = SUITES.find((name) => args[0] === `--${name}`)
  const suite = named ?? 'default'
  const words = args.slice(named === undefined ? 0 : 1).filter((word) => word !== '--list')
  const isWhole = words.length === 0 || suite !== 'default'
  const wanted = checks.filter(({ suites }) => isWhole && suites.some((one) => one === suite))
  if (isListing) {
    for (const { title } of wanted) console.log(`check: ${title}`)
    await runSuite(suite, words)
    return
  }
  // At a low priority, checks use the time in which tests wait. But the one long check of
  // `npm test` would then be left running alone, after the tests have ended.
  const outcomes = startChecks(wanted, { isLowPriority: suite !== 'default' })
  const tests = await runSuite(suite, words)
  const failedChecks = await reportChecks(outcomes)

  const name = args.join(' ') || 'npm test'
  recordTime({ kind: 'run', name, processorMs: processorMs(), clockMs: performance.now() })
  console.log()
  if (failedChecks.length > 0) console.log(`Failed checks: ${failedChecks.join(', ')}`)
  const failed = tests.failed + failedChecks.length
  const passed = tests.passed + wanted.length - failedChecks.length
  console.log(`${passed} passed, ${failed} failed, ${tests.skipped} skipped`)
  process.exitCode = failed > 0 ? 1 : 0
}

/** The paths are absolute, because Vitest would find a relative one anywhere in a file's path. */
function foldersOf(feature: string): string[] {
  return ['src', 'test'].map((top) => path.join(root, top, feature, path.sep))
}

async function runSuite(suite: Suite, words: readonly string[]): Promise<Totals> {
  if (suite === 'slow-checks') return NO_TESTS
  heading(suite === 'default' ? 'tests' : `${suite} tests`)
  // Only the first word can name a feature, because a later one may be the value of an option.
  const [first = '', ...rest] = words
  const isFeature = Object.hasOwn(features, first)
  const selection = isFeature ? [...foldersOf(first), ...rest] : words
  switch (suite) {
    case 'default':
      if (isFeature) return runOrdinaryTests(selection)
      // A pattern may name ordinary tests and system tests alike.
      if (words.length > 0) return runVitest(CONFIG, words)
      process.env.MPREG_TEST_SHORT = '1'
      return runOrdinaryTests([])
    case 'more':
      return runOrdinaryTests(narrowed(moreTests(), words))
    case 'quick':
      return runVitest(CONFIG, ['--project=unit', ...selection])
    case 'system':
      await prepareSources()
      return runVitest(CONFIG, ['--project=system', ...withWorkers(SYSTEM_WORKERS, selection)])
    case 'long':
      return runVitest('vitest.long.config.ts', selection)
    case 'sample':
      return runSample(words)
  }
}

function withWorkers(workers: number, selection: readonly string[]): readonly string[] {
  const hasWorkers = selection.some((word) => word.startsWith('--maxWorkers'))
  return hasWorkers ? selection : [`--maxWorkers=${workers}`, ...selection]
}

/**
 * Returns the files that match the pattern in the first word, followed by the options. Vitest
 * itself would add the files that match a pattern to those that it is given.
 */
function narrowed(files: readonly string[], words: readonly string[]): string[] {
  const [first = '', ...rest] = words
  const hasPattern = first !== '' && !first.startsWith('-')
  const chosen = files.filter((file) => !hasPattern || file.includes(first))
  if (chosen.length === 0) throw new Error(`no test of this suite has '${first}' in its path`)
  return [...chosen, ...(hasPattern ? rest : words)]
}

function runSample(words: readonly string[]): Promise<Totals> {
  const variables = sampleVariables()
  console.log(`To repeat this sample: SWEEP_SEED=${variables.SWEEP_SEED} npm run test:sample`)
  Object.assign(process.env, variables)
  return runVitest('vitest.long.config.ts', [
    ...narrowed(SAMPLED_TESTS, words),
    '--fileParallelism',
  ])
}

/**
 * Warms the compile cache and bundles the sources. Both steps are only optimisations. If one fails,
 * for example on a syntax error, each process compiles the sources itself.
 */
async function prepareSources(): Promise<void> {
  if (isListing) return
  const variables = { NODE_COMPILE_CACHE: compileCache }
  await Promise.allSettled([
    runNode(['scripts/compile-sources.ts'], { mode: 'collect', variables }),
    bundleSources(),
  ])
}

interface RunningCheck {
  readonly title: string
  readonly outcome: Promise<Outcome>
}

/** Starts the checks, running at most one check per core at a time. */
function startChecks(
  todo: readonly Check[],
  { isLowPriority }: { readonly isLowPriority: boolean },
): RunningCheck[] {
  const waiting: (() => void)[] = []
  let free = availableParallelism()
  async function run(script: readonly string[]): Promise<Outcome> {
    if (free > 0) free--
    else await new Promise<void>((resolve) => waiting.push(resolve))
    const outcome = await runNode(script, {
      mode: 'collect',
      isLowPriority,
      variables: RARE_COLLECTIONS,
    })
    const next = waiting.shift()
    if (next) next()
    else free++
    return outcome
  }
  return todo.map(({ script, title }) => ({ title, outcome: run(script) }))
}

/**
 * Waits for the checks and prints their results in order.
 *
 * @returns The titles of the checks that failed.
 */
async function reportChecks(checks: readonly RunningCheck[]): Promise<string[]> {
  const failed: string[] = []
  for (const { outcome, title } of checks) {
    const { ok, output, ...times } = await outcome
    recordTime({ kind: 'check', name: title, ...times })
    heading(title)
    if (!ok) failed.push(title)
    if (!ok && output) console.log(output.trimEnd())
    console.log(
      `${ok ? paint('ok', 32) : paint('FAILED', 31)} in ${(times.clockMs / 1000).toFixed(1)} s`,
    )
  }
  return failed
}

/**
 * Runs two groups of tests in parallel. Tests with sockets and processes spend much of their time
 * waiting, so they get more workers than there are cores. Tests in virtual time are CPU-bound and
 * get fewer, because each extra worker would load and optimise the same code again. They use the
 * CPU while the first group is waiting.
 */
async function runOrdinaryTests(selection: readonly string[]): Promise<Totals> {
  await prepareSources()
  // A feature need not have tests in both groups.
  const chosen = ['--passWithNoTests', ...selection]
  const workers = Math.max(1, Math.min(availableParallelism(), 4) - 1)
  const [waiting, computing] = await Promise.all([
    runVitest(CONFIG, ['--project=alone', '--project=shared', ...chosen]),
    runVitest(
      CONFIG,
      ['--project=simulated', '--project=unit', ...withWorkers(workers, chosen)],
      'collect',
    ),
  ])
  heading('tests in virtual time')
  console.log(computing.output.trimEnd())
  return {
    passed: waiting.passed + computing.passed,
    failed: waiting.failed + computing.failed,
    skipped: waiting.skipped + computing.skipped,
  }
}

/**
 * Runs vitest and returns its totals. A run that fails without writing totals, for example because
 * of a broken configuration, counts as one failure.
 */
async function runVitest(
  config: string,
  selection: readonly string[],
  mode: OutputMode = 'show',
): Promise<Totals & Pick<Outcome, 'output'>> {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-test-'))
  const report = path.join(folder, 'totals.json')
  const states = path.join(folder, 'workers')
  mkdirSync(states)
  const watch = new HangWatch(states, Number(process.env.TEST_HANG_SECONDS ?? HANG_SECONDS))
  watches.add(watch)
  try {
    const reporters = ['--reporter=default', '--reporter=./scripts/totals-reporter.ts']
    const args = [
      'node_modules/vitest/vitest.mjs',
      ...(isListing ? ['list', '--filesOnly'] : ['run']),
      `--config=${config}`,
      ...reporters,
      ...selection,
    ]
    const { ok, output } = await runNode(args, {
      mode,
      variables: { MPREG_TEST_TOTALS: report, MPREG_TEST_WATCH: states },
      // A killed worker could not stop the servers that its tests had started.
      endsGroup: () => watch.hangs > 0,
    })
    const totals: Totals = existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')) : NO_TESTS
    return { ...totals, failed: Math.max(ok ? 0 : 1, totals.failed, watch.hangs), output }
  } finally {
    watch.stop()
    watches.delete(watch)
    rmSync(folder, { recursive: true, force: true })
  }
}

/**
 * Runs a script in a child process. Each child gets its own process group, because some tools are
 * launchers, and killing only the launcher would leave the real program running.
 */
function runNode(
  args: readonly string[],
  { mode, variables = {}, isLowPriority = false, endsGroup }: RunOptions,
): Promise<Outcome> {
  const began = performance.now()
  const env = {
    ...process.env,
    ...(colour ? { FORCE_COLOR: '1' } : { NO_COLOR: '1', FORCE_COLOR: undefined }),
    ...variables,
  }
  const stdio: StdioOptions = mode === 'show' ? 'inherit' : ['ignore', 'pipe', 'pipe']
  const child = spawn(process.execPath, [...process.execArgv, ...args], {
    cwd: root,
    env,
    stdio,
    detached: process.platform !== 'win32',
  })
  if (isLowPriority && child.pid !== undefined) lowerPriority(child.pid)
  running.add(child)
  let childMs = 0
  child.on('exit', () => {
    // The kernel adds a child's time to a total when the child ends.
    childMs = endedChildrenMs() - countedMs
    countedMs += childMs
    if (endsGroup?.()) killProcessGroup(child, 'SIGKILL')
  })
  let output = ''
  const collect = (chunk: Buffer): void => {
    output += chunk
  }
  child.stdout?.on('data', collect)
  child.stderr?.on('data', collect)
  return new Promise((resolve) => {
    const end = (ok: boolean): void => {
      running.delete(child)
      resolve({ ok, clockMs: performance.now() - began, processorMs: childMs, output })
    }
    child.on('error', (error) => {
      output += error.message
      end(false)
    })
    child.on('close', (code) => end(code === 0))
  })
}

/**
 * Lowers the priority of a child process. Linux may divide CPU time equally among sessions (see
 * autogroup in sched(7)). Each child has its own session, so the session's priority is lowered too.
 */
function lowerPriority(pid: number): void {
  const priority = constants.priority.PRIORITY_BELOW_NORMAL
  setPriority(pid, priority)
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(priority))
  } catch {
    // This system has no autogroups or denies the write. The run just takes longer.
  }
}

function stopChildrenOnSignal(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      for (const watch of watches)
        for (const activity of watch.activities()) console.log(`Interrupted: ${activity}`)
      for (const child of running) killProcessGroup(child, signal)
      process.kill(process.pid, signal)
    })
  }
}

function heading(title: string): void {
  console.log(`\n${paint(`── ${title} ${'─'.repeat(Math.max(0, 60 - title.length))}`, 36)}`)
}

function paint(text: string, code: number): string {
  return colour ? `\u001b[${code}m${text}\u001b[0m` : text
}

await main(process.argv.slice(2))
