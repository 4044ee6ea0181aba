/** Runs the cluster hierarchy test repeatedly and collects the metrics that it prints. */
import { join } from 'node:path'
import { eachLine } from '../logs/each-line.ts'
import { openSession, utc, writeReport, writeText } from '../report.ts'
import { countOption, defineTool, folderOption, secondsOption } from '../tool.ts'
import { type EvidenceRun, runOnce } from './evidence-harness.ts'
import { planOf } from './manifest.ts'

const figures = {
  load_balance_percent: /Load balancing: ([\d.]+)%/,
  propagation_success_percent: /Hierarchical propagation: .*\(([\d.]+)% success\)/,
  fault_tolerance_percent: /Fault tolerance: ([\d.]+)%/,
  hierarchy_efficiency_percent: /Hierarchy efficiency: ([\d.]+)%/,
} as const

type Figures = Readonly<Record<keyof typeof figures, number | null>>

/** The environment variables that turn on the control plane's diagnostics. */
const SWITCHES = ['RAFT', 'GOSSIP_SCHED', 'PEER_DIAL_POLICY', 'SUMMARY_INGRESS'].map(
  (name) => `MPREG_DEBUG_${name}=1`,
)

export const balanceProbe = defineTool({
  options: {
    nodeid: {
      kind: 'text',
      value: 'id',
      help: 'test to repeat',
      default: 'test/tools/debug/hierarchy.long.test.ts',
    },
    repeats: countOption('number of runs', 6, 1),
    timeoutSeconds: secondsOption('timeout for each run', 900, 30),
    runnerArg: { kind: 'list', value: 'arg', help: 'argument for Vitest; repeatable' },
    outputDir: folderOption(
      'directory for the logs and reports',
      'artifacts/debug/advanced_topology_load_balance_probe',
    ),
    enablePlatformDiag: {
      kind: 'switch',
      help: 'also write diagnostic lines of the control plane',
    },
  },
  async run(
    { enablePlatformDiag, nodeid, outputDir, repeats, runnerArg, timeoutSeconds },
    { say, signal },
  ) {
    const isLong = nodeid.includes('.long.test.')
    const plan = planOf({
      tests: [nodeid],
      repeat_count: repeats,
      timeout_seconds: timeoutSeconds,
      runner_args:
        isLong && runnerArg.length === 0 ? ['--config=vitest.long.config.ts'] : runnerArg,
      env_overrides: enablePlatformDiag ? SWITCHES : [],
    })
    const folder = openSession(outputDir)
    const runs: Awaited<ReturnType<typeof probeRun>>[] = []
    for (let index = 1; index <= repeats; index++) {
      const run = await runOnce(
        { run_index: index, cycle_index: index, label: nodeid, targets: plan.tests },
        plan,
        folder,
        signal,
      )
      const probed = await probeRun(run)
      runs.push(probed)
      say(
        `run=${index} passed=${probed.passed} load_balance_percent=${probed.metrics.load_balance_percent ?? 'none'} duration=${probed.duration_seconds}s`,
      )
    }
    const balances = runs.flatMap(({ metrics }) => metrics.load_balance_percent ?? [])
    const hasBalance = balances.length > 0
    const failed = runs.filter(({ passed }) => !passed).length
    const report = {
      generated_at_utc: utc(),
      config: {
        nodeid,
        repeats,
        timeout_seconds: timeoutSeconds,
        output_dir: folder,
        enable_platform_diag: enablePlatformDiag,
      },
      total_runs: runs.length,
      passed_runs: runs.length - failed,
      failed_runs: failed,
      timeout_runs: runs.filter(({ timed_out: timedOut }) => timedOut).length,
      min_load_balance_percent: hasBalance ? Math.min(...balances) : null,
      max_load_balance_percent: hasBalance ? Math.max(...balances) : null,
      avg_load_balance_percent: hasBalance
        ? balances.reduce((sum, one) => sum + one, 0) / balances.length
        : null,
      runs,
    }
    const { config: _config, runs: _runs, ...totals } = report
    const lines = [
      `report_json=${join(folder, 'probe_report.json')}`,
      ...Object.entries(totals).map(([name, value]) => `${name}=${value ?? 'none'}`),
    ]
    writeReport(join(folder, 'probe_report.json'), report)
    writeText(join(folder, 'probe_report.txt'), `${lines.join('\n')}\n`)
    return {
      exitCode: failed === 0 ? 0 : 1,
      report,
      lines: [...lines, failed === 0 ? 'all runs passed' : `${failed} of ${repeats} runs failed`],
    }
  },
})

async function probeRun(run: EvidenceRun) {
  const { balanceFailure, metrics } = await figuresIn(run.log_path)
  return {
    run_index: run.run_index,
    exit_code: run.exit_code,
    timed_out: run.timed_out,
    duration_seconds: run.duration_seconds,
    log_path: run.log_path,
    passed: run.passed,
    metrics,
    failure_line: run.passed ? null : (balanceFailure ?? run.short_failure_line),
  }
}

async function figuresIn(
  log: string,
): Promise<{ readonly metrics: Figures; readonly balanceFailure: string | null }> {
  const metrics: Record<string, number | null> = Object.fromEntries(
    Object.keys(figures).map((name) => [name, null]),
  )
  let failure: string | null = null
  await eachLine(log, (line) => {
    if (line.includes('Poor load balancing:')) failure ??= line.trim()
    for (const [name, pattern] of Object.entries(figures)) {
      const value = pattern.exec(line)?.[1]
      if (value !== undefined) metrics[name] = Number(value)
    }
  })
  return { metrics: metrics as Figures, balanceFailure: failure }
}
