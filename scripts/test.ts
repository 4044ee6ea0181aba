/**
 * Runs the project's checks and tests. Every part runs even when an earlier one fails.
 *
 *   npm test                  the static checks, and the tests that need only Node.js
 *   npm test -- PATTERN …     only the tests whose path matches; other options go to Vitest
 *   npm run check             types, lint, import rules and the tests beside the code
 *   npm run test:system       the tests that need servers, a browser or many processes
 *   npm run test:long         seed sweeps and soak runs
 *
 * The last line reads `N passed, N failed, N skipped`. A failed check counts as one failed test, so
 * that a red run never ends with "0 failed".
 */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, constants, setPriority, tmpdir } from 'node:os'
import path from 'node:path'
import { compileCache, root } from './bootstrap.mjs'
import { bundleSources } from './bundle-sources.ts'
import { killProcessGroup } from './process-group.ts'
import type { Totals } from './totals-reporter.ts'

interface Check {
  readonly title: string
  /** A script for this Node.js, and its arguments. */
  readonly script: readonly string[]
  /** Left to `npm test`. */
  readonly late?: boolean
}

interface Outcome {
  readonly ok: boolean
  readonly seconds: number
  readonly output: string
}

type OutputMode = 'collect' | 'show'

interface RunOptions {
  readonly mode: OutputMode
  readonly variables?: NodeJS.ProcessEnv
  readonly isLowPriority?: boolean
}

const SUITES = ['quick', 'system', 'long'] as const
type Suite = (typeof SUITES)[number]
/** Each system test starts processes of its own, so fewer of them run at once. */
const SYSTEM_WORKERS = Math.min(availableParallelism(), 4) + 1
const CONFIG = 'vitest.config.ts'

const colour = process.stdout.isTTY === true && !process.env.NO_COLOR

/**
 * Each checker of the compiler works out the shared types again, so it gets only the cores that the
 * tests leave.
 */
const checkers = Math.min(4, Math.max(1, availableParallelism() - 2))

/** What the compiler knows of files that have not changed since stays in `cache`. */
const types = (cache: string): string[] => [
  ...['node_modules/typescript/bin/tsc', '--noEmit', '--pretty', String(colour)],
  ...['--checkers', String(checkers)],
  ...['--incremental', '--tsBuildInfoFile', `node_modules/.cache/${cache}.json`],
]

/**
 * The compiler is a Go program that keeps nearly all it allocates, so it collects garbage only near
 * a limit.
 */
const RARE_COLLECTIONS = { GOGC: 'off', GOMEMLIMIT: `${1 + 2 * checkers}GiB` }

const checks: readonly Check[] = [
  { title: 'types', script: types('types') },
  { title: 'types of the dashboard', script: [...types('types-ui'), '-p', 'ui'] },
  {
    title: 'lint',
    script: [
      'node_modules/@biomejs/biome/bin/biome',
      'ci',
      '--error-on-warnings',
      `--colors=${colour ? 'force' : 'off'}`,
    ],
  },
  { title: 'width of comments', script: ['scripts/comment-width.ts'] },
  { title: 'import rules', script: ['scripts/import-rules.ts'] },
  { title: 'dead code', script: ['node_modules/knip/bin/knip.js', '--no-progress'], late: true },
  {
    title: 'code that only tests use',
    script: ['node_modules/knip/bin/knip.js', '--no-progress', '--production'],
    late: true,
  },
  { title: 'generated docs', script: ['scripts/gen-docs.ts', '--check'], late: true },
]

const running = new Set<ChildProcess>()

async function main(args: string[]): Promise<void> {
  stopChildrenOnSignal()
  const suite = SUITES.find((name) => args[0] === `--${name}`)
  const selection = suite === undefined ? args : args.slice(1)
  const isEverything = suite === undefined && selection.length === 0
  const wanted = checks.filter(({ late }) => isEverything || (suite === 'quick' && !late))
  // The checks run at low priority, so that they use the time in which tests wait.
  const outcomes = startChecks(wanted.filter(({ script }) => existsSync(script[0] ?? '')))
  heading(suite === undefined ? 'tests' : `${suite} tests`)
  if (isEverything || suite === 'system') await prepareSources()
  const tests = await (isEverything ? runDefaultTests() : runSuite(suite, selection))
  const failedChecks = await reportChecks(outcomes)

  console.log()
  if (failedChecks.length > 0) console.log(`Failed checks: ${failedChecks.join(', ')}`)
  const failed = tests.failed + failedChecks.length
  console.log(`${tests.passed} passed, ${failed} failed, ${tests.skipped} skipped`)
  process.exitCode = failed > 0 ? 1 : 0
}

/** Without a suite, the selection may name tests of `npm test` and system tests alike. */
function runSuite(suite: Suite | undefined, selection: readonly string[]): Promise<Totals> {
  if (suite === 'long') return runVitest('vitest.long.config.ts', selection)
  const projects = {
    quick: ['--project=unit'],
    system: ['--project=system', `--maxWorkers=${SYSTEM_WORKERS}`],
    any: [],
  }
  return runVitest(CONFIG, [...projects[suite ?? 'any'], ...selection])
}

/**
 * Both steps only save time. If one fails, as on a syntax error, each process compiles the sources
 * itself.
 */
async function prepareSources(): Promise<void> {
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

/** As many at a time as there are cores, and behind the tests. */
function startChecks(todo: readonly Check[]): RunningCheck[] {
  const waiting: (() => void)[] = []
  let free = availableParallelism()
  async function run(script: readonly string[]): Promise<Outcome> {
    if (free > 0) free--
    else await new Promise<void>((resolve) => waiting.push(resolve))
    const outcome = await runNode(script, {
      mode: 'collect',
      isLowPriority: true,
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
 * In their order.
 * @returns the titles of those that failed
 */
async function reportChecks(checks: readonly RunningCheck[]): Promise<string[]> {
  const failed: string[] = []
  for (const { outcome, title } of checks) {
    const { ok, output, seconds } = await outcome
    heading(title)
    if (!ok) failed.push(title)
    if (!ok && output) console.log(output.trimEnd())
    console.log(`${ok ? paint('ok', 32) : paint('FAILED', 31)} in ${seconds.toFixed(1)} s`)
  }
  return failed
}

/**
 * Tests with sockets and processes wait much, so they get more workers than there are cores. Tests
 * in virtual time only compute: each further worker would load and optimise the same code again.
 * They run beside the others, and fill the time in which those wait.
 */
async function runDefaultTests(): Promise<Totals> {
  const workers = Math.max(1, Math.min(availableParallelism(), 4) - 1)
  const [waiting, computing] = await Promise.all([
    runVitest(CONFIG, ['--project=alone', '--project=shared']),
    runVitest(
      CONFIG,
      ['--project=simulated', '--project=unit', `--maxWorkers=${workers}`],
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

/** A failure that left no totals behind, such as a broken configuration, still counts as one. */
async function runVitest(
  config: string,
  selection: readonly string[],
  mode: OutputMode = 'show',
): Promise<Totals & Pick<Outcome, 'output'>> {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-test-'))
  const report = path.join(folder, 'totals.json')
  try {
    const reporters = ['--reporter=default', '--reporter=./scripts/totals-reporter.ts']
    const args = [
      'node_modules/vitest/vitest.mjs',
      'run',
      `--config=${config}`,
      ...reporters,
      ...selection,
    ]
    const { ok, output } = await runNode(args, { mode, variables: { MPREG_TEST_TOTALS: report } })
    const totals: Totals = existsSync(report)
      ? JSON.parse(readFileSync(report, 'utf8'))
      : { passed: 0, failed: 0, skipped: 0 }
    return { ...totals, failed: Math.max(ok ? 0 : 1, totals.failed), output }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/**
 * Each child leads its own process group, because some tools are launchers that would leave the
 * real program behind.
 */
function runNode(
  args: readonly string[],
  { mode, variables = {}, isLowPriority = false }: RunOptions,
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
  let output = ''
  const collect = (chunk: Buffer): void => {
    output += chunk
  }
  child.stdout?.on('data', collect)
  child.stderr?.on('data', collect)
  return new Promise((resolve) => {
    const end = (ok: boolean): void => {
      running.delete(child)
      resolve({ ok, seconds: (performance.now() - began) / 1000, output })
    }
    child.on('error', (error) => {
      output += error.message
      end(false)
    })
    child.on('close', (code) => end(code === 0))
  })
}

/**
 * Linux may share the cores equally among sessions (autogroup, sched(7)). Each child has one, so
 * that gets the priority too.
 */
function lowerPriority(pid: number): void {
  const priority = constants.priority.PRIORITY_BELOW_NORMAL
  setPriority(pid, priority)
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(priority))
  } catch {
    // This system has no such groups, or refuses: the run only takes longer.
  }
}

function stopChildrenOnSignal(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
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
