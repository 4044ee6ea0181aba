/**
 * Tools that run the hierarchy probe (hierarchy.ts), either once or as a sweep over several
 * convergence times.
 */
import { join } from 'node:path'
import { openSession, pairs, rounded, utc, writeReport } from '../report.ts'
import {
  CannotJudgeError,
  countOption,
  defineTool,
  folderOption,
  numberOption,
  secondsOption,
} from '../tool.ts'
import { type HierarchyReport, probeHierarchy } from './hierarchy.ts'

const common = {
  sampleIntervalSeconds: secondsOption('time between samples', 0.5, 0.1),
  propagationDurationSeconds: secondsOption('timeout for an update to reach all nodes', 8, 0.1),
  postFaultDurationSeconds: secondsOption(
    'timeout for an update after the coordinators have failed',
    8,
    0.1,
  ),
  failureMode: {
    kind: 'choice',
    choices: ['disconnect', 'shutdown'],
    default: 'disconnect',
    help: 'how coordinators fail',
  },
  propagationThreshold: numberOption(
    'share',
    'share of the nodes that must know a new function',
    0.45,
    0,
  ),
  postFaultThreshold: numberOption(
    'share',
    'share of the surviving nodes that must know a function added after the failure',
    0.6,
    0,
  ),
} as const

export const hierarchyProbe = defineTool({
  options: {
    initialConvergenceSeconds: secondsOption('time allowed for convergence', 3, 0),
    ...common,
  },
  async run(flags, run) {
    const report = await probeHierarchy(flags, run)
    const isGood = hasSpread(report, flags)
    const { post_fault_peak, propagation_peak } = report
    return {
      exitCode: isGood ? 0 : 1,
      report: { generated_at_unix: Date.now() / 1000, config: flags, ...report },
      lines: [
        `failed_coordinators=${report.failed_coordinators.join(',')}`,
        `${isGood ? 'passed' : 'failed'}: ${pairs({ propagation_peak, post_fault_peak })}`,
      ],
    }
  },
})

/** The placeholder for the metrics of a failed run. */
const NONE = -1

export const hierarchySweep = defineTool({
  options: {
    convergenceSeconds: {
      kind: 'list',
      value: 'seconds',
      help: 'time allowed for convergence; repeatable',
      isRequired: true,
    },
    runsPerConvergence: countOption('number of runs for each convergence time', 4, 1),
    ...common,
    outputDir: folderOption(
      'directory for the reports',
      'artifacts/evidence/hierarchical_probe_sweep',
    ),
  },
  async run(flags, run) {
    const { convergenceSeconds, outputDir, runsPerConvergence } = flags
    const times = [...new Set(convergenceSeconds.map(Number))].sort((a, b) => a - b)
    if (times.some((time) => !(time >= 0)))
      throw new CannotJudgeError(
        `--convergence-seconds: expected numbers, and got ${convergenceSeconds.join(', ')}`,
      )
    const folder = openSession(outputDir)
    const scenarios: ReturnType<typeof scenarioOf>[] = []
    for (const time of times) {
      run.say(`scenario_start convergence_seconds=${time}`)
      const runs: ReturnType<typeof sweepRun>[] = []
      for (let index = 1; index <= runsPerConvergence; index++) {
        const name = `run_${String(index).padStart(3, '0')}.json`
        const file = join(folder, `convergence_${time}s`, name)
        const options = { ...flags, initialConvergenceSeconds: time }
        const report = await probeHierarchy(options, run).catch((error: unknown) => {
          run.signal.throwIfAborted()
          run.say(`run ${index} failed: ${(error as Error).message}`)
          return undefined
        })
        if (report !== undefined) writeReport(file, report)
        const swept = sweepRun(index, file, report, flags)
        const { post_fault_peak, propagation_peak } = swept
        runs.push(swept)
        run.say(`scenario_result ${pairs({ run: index, propagation_peak, post_fault_peak })}`)
      }
      const scenario = scenarioOf(time, runs, flags)
      scenarios.push(scenario)
      run.say(
        `scenario_summary convergence_seconds=${time} propagation_pass=${scenario.propagation_pass_count}/${runs.length} post_fault_pass=${scenario.post_fault_pass_count}/${runs.length}`,
      )
    }
    const report = {
      generated_at_unix: Date.now() / 1000,
      generated_at_utc: utc(),
      output_dir: folder,
      runs_per_convergence: runsPerConvergence,
      propagation_duration_seconds: flags.propagationDurationSeconds,
      post_fault_duration_seconds: flags.postFaultDurationSeconds,
      sample_interval_seconds: flags.sampleIntervalSeconds,
      failure_mode: flags.failureMode,
      scenarios,
    }
    const file = join(folder, 'sweep_report.json')
    writeReport(file, report)
    const bad = scenarios.filter(
      (one) =>
        one.propagation_pass_count < one.run_count || one.post_fault_pass_count < one.run_count,
    )
    const verdict =
      bad.length === 0
        ? 'all scenarios passed'
        : `failed with convergence times of ${bad.map((one) => `${one.initial_convergence_seconds}s`).join(', ')}`
    return { exitCode: bad.length === 0 ? 0 : 1, report, lines: [`report_json=${file}`, verdict] }
  },
})

interface Limits {
  readonly propagationThreshold: number
  readonly postFaultThreshold: number
}

/**
 * Returns whether a new function became known to the required share of nodes, both before and after
 * the fault.
 */
function hasSpread(report: HierarchyReport, limits: Limits): boolean {
  return (
    report.propagation_peak >= limits.propagationThreshold &&
    report.post_fault_peak >= limits.postFaultThreshold
  )
}

function sweepRun(
  index: number,
  file: string,
  report: HierarchyReport | undefined,
  limits: Limits,
) {
  const judged = report !== undefined && hasSpread(report, limits) ? 0 : 1
  return {
    run_index: index,
    report_path: file,
    exit_code: report === undefined ? 2 : judged,
    propagation_peak: report?.propagation_peak ?? NONE,
    post_fault_peak: report?.post_fault_peak ?? NONE,
    initial_unreachable_from_global: report?.initial_unreachable_from_global.length ?? NONE,
    post_fault_unreachable_from_global: report?.post_fault_unreachable_from_global.length ?? NONE,
    surviving_component_sizes: report?.surviving_component_sizes ?? [],
  }
}

function scenarioOf(time: number, runs: readonly ReturnType<typeof sweepRun>[], limits: Limits) {
  const good = runs.filter(({ propagation_peak: peak }) => peak !== NONE)
  const propagation = good.map((run) => run.propagation_peak)
  const postFault = good.map((run) => run.post_fault_peak)
  return {
    initial_convergence_seconds: time,
    propagation_threshold: limits.propagationThreshold,
    post_fault_threshold: limits.postFaultThreshold,
    run_count: runs.length,
    propagation_pass_count: propagation.filter((peak) => peak >= limits.propagationThreshold)
      .length,
    post_fault_pass_count: postFault.filter((peak) => peak >= limits.postFaultThreshold).length,
    ...spreadOf('propagation', propagation),
    ...spreadOf('post_fault', postFault),
    max_initial_unreachable: Math.max(...runs.map((run) => run.initial_unreachable_from_global)),
    max_post_fault_unreachable: Math.max(
      ...runs.map((run) => run.post_fault_unreachable_from_global),
    ),
    runs,
  }
}

function spreadOf(name: string, values: readonly number[]): object {
  if (values.length === 0)
    return { [`${name}_min`]: null, [`${name}_avg`]: null, [`${name}_max`]: null }
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length
  return {
    [`${name}_min`]: Math.min(...values),
    [`${name}_avg`]: rounded(mean),
    [`${name}_max`]: Math.max(...values),
  }
}
