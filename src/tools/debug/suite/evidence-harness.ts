/**
 * Runs tests repeatedly and saves the evidence: a log of each run, the result of each test, and the
 * log messages that hint at causes. A run that times out is killed together with all of its
 * processes.
 */
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { openSession, pairs, rounded, utc, writeReport, writeText } from '../report.ts'
import {
  countOption,
  defineTool,
  type Finding,
  flagsWith,
  nameOnLine,
  type OptionTable,
  secondsOption,
  type ToolRun,
} from '../tool.ts'
import { argumentError, type Plan, planOf, readManifest } from './manifest.ts'
import { ProcessGroup, type Survivor } from './process-group.ts'
import { type RunnerLog, readRunnerLog } from './runner-log.ts'
import type { SignatureCount } from './signatures.ts'
import { readTestResults, type TestResult, unknownTargets } from './test-results.ts'
import { vitestFolder, vitestRun } from './vitest.ts'

const OUTPUT_DIR = 'artifacts/debug/pytest_evidence'
const SLUG_CHARACTERS_MAX = 110
/**
 * The longest delay that Node.js timers support, about 24 days. A timer with a longer delay fires
 * immediately.
 */
const TIMER_MS_MAX = 2 ** 31 - 1

const options = {
  manifest: {
    kind: 'text',
    value: 'file',
    help: 'manifest that lists the tests to run; of the other run options, it allows only --output-dir',
  },
  test: {
    kind: 'list',
    value: 'id',
    help: 'test as FILE::SUITE::TEST, a suite or a file; repeatable',
  },
  preset: { kind: 'text', value: 'name', help: 'list of tests: auto20-only, auto20-chain' },
  repeat: countOption('number of times to run the tests', 1, 1),
  runMode: {
    kind: 'choice',
    choices: ['single', 'batch'],
    default: 'single',
    help: 'one process for each test, or one for all',
  },
  timeout: secondsOption('timeout for each run', 120, 1),
  outputDir: {
    kind: 'text',
    value: 'folder',
    help: `directory for the logs and reports; default: the manifest's, or ${OUTPUT_DIR}`,
  },
  runnerArg: {
    kind: 'list',
    value: 'arg',
    help: 'argument for Vitest; repeatable',
    alias: 'pytest-arg',
  },
  env: { kind: 'list', value: 'key=value', help: 'environment variable; repeatable' },
  stopOnFailure: { kind: 'switch', help: 'stop after the first run that fails' },
  findLeaks: {
    kind: 'switch',
    help: 'also fail a run if its tests leave ports, timers or processes open',
  },
} as const satisfies OptionTable

/**
 * The key of a manifest for each option that defines the experiment. A manifest does not allow
 * these options, so that it stays a complete record of what was run.
 */
const MANIFEST_KEYS = {
  test: 'tests',
  preset: 'preset',
  repeat: 'repeat_count',
  runMode: 'run_mode',
  timeout: 'timeout_seconds',
  runnerArg: 'runner_args',
  env: 'env_overrides',
  stopOnFailure: 'stop_on_failure',
  findLeaks: 'find_leaks',
} as const satisfies Record<Exclude<keyof typeof options, 'manifest' | 'outputDir'>, keyof Plan>

export const evidenceHarness = defineTool({
  options,
  async run(flags, run) {
    const { manifest, outputDir } = flags
    const given: Readonly<Record<string, unknown>> = flags
    const entries = Object.entries(MANIFEST_KEYS)
    if (manifest === undefined) {
      const input = Object.fromEntries(entries.map(([name, key]) => [key, given[name]]))
      return gatherEvidence(planOf({ ...input, output_dir: outputDir ?? OUTPUT_DIR }), run)
    }
    const defaults = flagsWith(options, {})
    for (const [name, key] of entries)
      if (String(given[name]) !== String(defaults[name]))
        throw argumentError(
          `--manifest cannot be combined with --${nameOnLine(name)}: set "${key}" in the manifest`,
        )
    const { plan, warnings } = await readManifest(manifest, { output_dir: OUTPUT_DIR })
    for (const warning of warnings) run.say(`warning: ${warning}`)
    return gatherEvidence({ ...plan, output_dir: outputDir ?? plan.output_dir }, run)
  },
})

interface Spec {
  readonly run_index: number
  readonly cycle_index: number
  readonly label: string
  readonly targets: readonly string[]
}

export interface EvidenceRun extends Spec {
  readonly command: readonly string[]
  readonly exit_code: number | null
  readonly timed_out: boolean
  readonly duration_seconds: number
  readonly started_at_utc: string
  readonly log_path: string
  readonly short_failure_line: string | null
  readonly pytest_failed_lines: readonly string[]
  readonly pattern_hits: readonly SignatureCount[]
  /** The result of every test that ran. */
  readonly tests: readonly TestResult[]
  readonly leaks: RunnerLog['leaks']
  /**
   * The processes that were still running after the test runner exited. The harness has killed
   * them.
   */
  readonly left_behind: readonly Survivor[]
  readonly passed: boolean
}

/** @internal */
export async function gatherEvidence(plan: Plan, { say, signal }: ToolRun): Promise<Finding> {
  vitestFolder()
  const folder = openSession(plan.output_dir)
  const runs: EvidenceRun[] = []
  for (const spec of specsOf(plan)) {
    const run = await runOnce(spec, plan, folder, signal)
    runs.push(run)
    say(lineOf(run))
    if (plan.stop_on_failure && !run.passed) break
  }
  const report = reportOf(plan, folder, runs)
  const files = {
    json: join(folder, 'evidence_report.json'),
    text: join(folder, 'evidence_report.txt'),
  }
  writeReport(files.json, report)
  writeText(files.text, `${textOf(report).join('\n')}\n`)
  return {
    exitCode: report.totals.failed_runs === 0 ? 0 : 1,
    report,
    lines: [
      `report_json=${files.json}`,
      `report_text=${files.text}`,
      `totals: ${totalsText(report.totals)}`,
    ],
  }
}

function specsOf({ repeat_count: cycles, tests, ...plan }: Plan): Spec[] {
  const isBatch = plan.run_mode === 'batch' || plan.run_full_suite
  const groups = isBatch ? [tests] : tests.map((test) => [test])
  return Array.from({ length: cycles }, (_, index) => index + 1)
    .flatMap((cycle) =>
      groups.map((targets) => ({
        cycle_index: cycle,
        label: isBatch ? `batch_cycle_${cycle}` : targets.join(' '),
        targets,
      })),
    )
    .map((spec, index) => ({ run_index: index + 1, ...spec }))
}

export async function runOnce(
  spec: Spec,
  plan: Plan,
  folder: string,
  signal: AbortSignal,
): Promise<EvidenceRun> {
  signal.throwIfAborted()
  const name = `run_${String(spec.run_index).padStart(3, '0')}_${slugOf(spec.label)}`
  const log = join(folder, `${name}.log`)
  const results = join(folder, `${name}.json`)
  const runnerArgs = plan.find_leaks
    ? [...plan.runner_args, '--detectAsyncLeaks']
    : plan.runner_args
  const command = vitestRun({ targets: spec.targets, runnerArgs, reportFile: results })
  const startedAt = utc()
  writeText(log, `${headerOf(spec, plan, command, startedAt).join('\n')}\n`)

  const since = performance.now()
  const group = new ProcessGroup(
    command,
    log,
    Object.fromEntries(plan.env_overrides.map(({ key, value }) => [key, value])),
  )
  const { exitCode, timedOut } = await endOf(group.ended, plan.timeout_seconds, signal)
  const seconds = (performance.now() - since) / 1000
  const leftBehind = timedOut || signal.aborted ? [] : group.survivors()
  await group.end()
  signal.throwIfAborted()
  appendFileSync(log, `# timed_out: ${timedOut}\n# exit_code: ${exitCode}\n`)

  const found = await readRunnerLog(log)
  const tests = await readTestResults(results)
  const unknown = timedOut ? [] : unknownTargets(spec.targets, tests)
  const leakLine = plan.find_leaks ? leakIn(found.leaks, leftBehind) : null
  return {
    ...spec,
    command,
    exit_code: exitCode,
    timed_out: timedOut,
    duration_seconds: rounded(seconds),
    started_at_utc: startedAt,
    log_path: log,
    short_failure_line:
      unknown.length > 0
        ? `unknown test: ${unknown.join(', ')}`
        : (found.short_failure_line ?? leakLine),
    pytest_failed_lines: found.failed_lines,
    pattern_hits: found.pattern_hits,
    tests,
    leaks: found.leaks,
    left_behind: leftBehind,
    passed: !timedOut && exitCode === 0 && unknown.length === 0 && leakLine === null,
  }
}

function leakIn([leak]: RunnerLog['leaks'], [survivor]: readonly Survivor[]): string | null {
  if (leak !== undefined) return `${leak.resource} leaking in ${leak.file}`
  return survivor === undefined ? null : `process ${survivor.pid} left behind: ${survivor.command}`
}

/**
 * Waits until the command exits, the timeout expires, or the caller aborts through `signal`. A
 * timeout of 0 means no limit.
 */
export async function endOf(
  ended: Promise<number | null>,
  timeoutSeconds: number,
  signal: AbortSignal,
): Promise<{ readonly exitCode: number | null; readonly timedOut: boolean }> {
  const over = new AbortController()
  const stop = AbortSignal.any([over.signal, signal])
  const patienceMs = Math.min(
    timeoutSeconds === 0 ? TIMER_MS_MAX : 1000 * timeoutSeconds,
    TIMER_MS_MAX,
  )
  const waiting = sleep(patienceMs, 'timeout' as const, { signal: stop }).catch(
    () => 'stopped' as const,
  )
  const first = await Promise.race([ended.then((exitCode) => ({ exitCode })), waiting])
  over.abort()
  return typeof first === 'string'
    ? { exitCode: null, timedOut: first === 'timeout' }
    : { ...first, timedOut: false }
}

/** Returns the header lines of a log, which show how to repeat the run. */
export function headerOf(
  spec: Omit<Spec, 'run_index' | 'cycle_index'> & Partial<Spec>,
  plan: Plan,
  command: readonly string[],
  startedAt: string,
): string[] {
  return [
    `# started_at_utc: ${startedAt}`,
    ...(spec.run_index === undefined
      ? []
      : [`# run_index: ${spec.run_index}`, `# cycle_index: ${spec.cycle_index}`]),
    `# label: ${spec.label}`,
    `# targets: ${spec.targets.join(' ')}`,
    `# timeout_seconds: ${plan.timeout_seconds}`,
    `# command: ${command.join(' ')}`,
    ...plan.env_overrides.map(({ key, value }) => `# env_override: ${key}=${value}`),
  ]
}

function slugOf(label: string): string {
  return label.replace(/[^A-Za-z0-9._-]/g, '_').slice(0, SLUG_CHARACTERS_MAX) || 'run'
}

type EvidenceReport = ReturnType<typeof reportOf>

function reportOf(plan: Plan, folder: string, runs: readonly EvidenceRun[]) {
  const { runner_args: runnerArgs, ...config } = plan
  const failed = runs.filter(({ passed }) => !passed)
  const patterns = new Map<string, number>()
  for (const { pattern_hits: hits } of runs)
    for (const { count, label } of hits) patterns.set(label, (patterns.get(label) ?? 0) + count)
  const totals = {
    total_runs: runs.length,
    passed_runs: runs.length - failed.length,
    failed_runs: failed.length,
    timed_out_runs: runs.filter(({ timed_out: timedOut }) => timedOut).length,
  }
  return {
    generated_at_utc: utc(),
    config: { ...config, output_dir: folder, pytest_args: runnerArgs, runner_args: runnerArgs },
    totals,
    pattern_totals: [...patterns].map(([label, count]) => ({ label, total_count: count })),
    failed_nodeids: [...new Set(failed.flatMap(failedIds))],
    tests: passRates(runs),
    runs,
  }
}

/**
 * Returns the ids of the failed tests, or all targets of the run if no individual test is reported
 * as failed.
 */
function failedIds({ targets, tests }: EvidenceRun): readonly string[] {
  const named = tests.filter(({ status }) => status === 'failed').map(({ id }) => id)
  return named.length > 0 ? named : targets
}

function passRates(runs: readonly EvidenceRun[]) {
  const counts = new Map<string, { runs: number; passed: number }>()
  for (const { id, status } of runs.flatMap(({ tests }) => tests)) {
    const count = counts.get(id) ?? { runs: 0, passed: 0 }
    counts.set(id, count)
    count.runs++
    if (status === 'passed') count.passed++
  }
  return [...counts].map(([id, count]) => ({
    id,
    ...count,
    pass_rate: rounded(count.passed / count.runs),
  }))
}

function totalsText(totals: EvidenceReport['totals']): string {
  return pairs({
    total: totals.total_runs,
    passed: totals.passed_runs,
    failed: totals.failed_runs,
    timed_out: totals.timed_out_runs,
  })
}

function lineOf(run: EvidenceRun): string {
  const verdict = run.passed ? 'PASS' : 'FAIL'
  return `run=${run.run_index} cycle=${run.cycle_index} status=${run.timed_out ? 'TIMEOUT' : verdict} duration=${run.duration_seconds.toFixed(1)}s label=${run.label}`
}

function textOf({ config, runs, ...report }: EvidenceReport): string[] {
  const patterns = report.pattern_totals.map(({ label, total_count: count }) => `${label}=${count}`)
  return [
    'Evidence of repeated tests',
    `generated_at_utc: ${report.generated_at_utc}`,
    `output_dir: ${config.output_dir}`,
    `run_mode: ${config.run_mode}`,
    `env_overrides: ${config.env_overrides.map(({ key, value }) => `${key}=${value}`).join(' ') || 'none'}`,
    `totals: ${totalsText(report.totals)}`,
    `pattern_totals: ${patterns.join(' ') || 'none'}`,
    '',
    ...report.tests
      .filter(({ pass_rate: rate }) => rate < 1)
      .map(({ id, passed, runs: times }) => `passed ${passed} of ${times}: ${id}`),
    ...runs.flatMap((run) => [
      lineOf(run),
      `  targets: ${run.targets.join(' ')}`,
      `  log: ${run.log_path}`,
      ...(run.short_failure_line === null ? [] : [`  failure: ${run.short_failure_line}`]),
      ...run.left_behind.map(
        ({ command, pid, ports }) =>
          `  left behind: pid=${pid} ports=${ports.join(',') || 'none'} ${command}`,
      ),
    ]),
  ]
}
