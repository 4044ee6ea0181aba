/**
 * Runs tests and watches their log. If the log stops growing, the tool records what every process
 * of the run is doing, identifies the blocking function, and ends the run.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { eachLine } from '../logs/each-line.ts'
import { inSnakeCase, openSession, rounded, utc, writeReport, writeText } from '../report.ts'
import {
  defineTool,
  type Finding,
  type FlagsOf,
  folderOption,
  type OptionTable,
  secondsOption,
  type ToolRun,
} from '../tool.ts'
import { headerOf } from './evidence-harness.ts'
import { type Activity, inspectProcess } from './inspector.ts'
import { argumentError, type Plan, readManifest } from './manifest.ts'
import { ProcessGroup } from './process-group.ts'
import { type ProcessRow, processTable } from './process-table.ts'
import { vitestRun } from './vitest.ts'

const OUTPUT_DIR = 'artifacts/debug/pytest_stall_watchdog'

const options = {
  manifest: {
    kind: 'text',
    value: 'file',
    help: 'tests to run, in batch mode',
    isRequired: true,
  },
  outputDir: folderOption('directory for the logs and reports', OUTPUT_DIR),
  stallSeconds: secondsOption('time without output that counts as a stall', 90, 10),
  pollIntervalSeconds: secondsOption('time between checks of the log', 5, 0.5),
  sampleSeconds: secondsOption('length of the CPU profile', 5, 1),
  timeoutSeconds: secondsOption(
    'timeout for the whole run; 0 uses the timeout of the manifest',
    0,
    0,
  ),
} as const satisfies OptionTable

type StallFlags = FlagsOf<typeof options>

export const stallWatchdog = defineTool({
  options,
  async run(flags, run) {
    const { manifest } = flags
    const { plan, warnings } = await readManifest(manifest, {
      run_mode: 'batch',
      timeout_seconds: 0,
    })
    for (const warning of warnings) run.say(`warning: ${warning}`)
    if (plan.run_mode === 'single')
      throw argumentError(
        `${manifest}: the watchdog runs all tests at once: set run_mode to "batch"`,
      )
    return watchForStall(plan, flags, run)
  },
})

type End =
  | { readonly kind: 'ended'; readonly exitCode: number | null }
  | { readonly kind: 'stalled' | 'timed out' }

/** @internal */
export async function watchForStall(
  plan: Plan,
  limits: StallFlags,
  { say, signal }: ToolRun,
): Promise<Finding> {
  const folder = openSession(limits.outputDir)
  const log = join(folder, 'pytest_watchdog.log')
  const timeoutSeconds = limits.timeoutSeconds || plan.timeout_seconds
  // Give each worker's inspector its own port.
  const runnerArgs = [...plan.runner_args, '--execArgv=--inspect-port=0']
  const command = vitestRun({
    targets: plan.tests,
    runnerArgs,
    reportFile: join(folder, 'results.json'),
  })
  writeText(
    log,
    `${headerOf({ label: 'watchdog', targets: plan.tests }, plan, command, utc()).join('\n')}\n`,
  )

  const since = performance.now()
  const deadline = timeoutSeconds === 0 ? Number.POSITIVE_INFINITY : since + 1000 * timeoutSeconds
  let end: End = { kind: 'ended', exitCode: 0 }
  let capture: Awaited<ReturnType<typeof captureStall>> | null = null
  for (
    let cycle = 0;
    cycle < plan.repeat_count && end.kind === 'ended' && end.exitCode === 0;
    cycle++
  ) {
    const group = new ProcessGroup(
      command,
      log,
      Object.fromEntries(plan.env_overrides.map(({ key, value }) => [key, value])),
    )
    try {
      end = await watch(group, log, limits, deadline, { say, signal })
      if (end.kind === 'stalled') {
        say(`no output for ${limits.stallSeconds} s: examining ${group.members().length} processes`)
        capture = await captureStall(group, folder, log, limits)
      }
    } finally {
      await group.end()
    }
  }

  const exitCode = end.kind === 'ended' ? end.exitCode : null
  const { manifest, ...config } = limits
  const report = {
    generated_at_utc: utc(),
    config: inSnakeCase({
      ...config,
      manifestPath: manifest,
      timeoutSeconds: timeoutSeconds || null,
    }),
    command,
    log_path: log,
    exit_code: exitCode,
    timed_out: end.kind === 'timed out',
    stalled: end.kind === 'stalled',
    duration_seconds: rounded((performance.now() - since) / 1000),
    stall_capture: capture,
  }
  const file = join(folder, 'watchdog_report.json')
  writeReport(file, report)
  const ending = end.kind === 'ended' ? `exit_code=${exitCode}` : end.kind
  return {
    // A runner exit code other than 0 or 1 means that the tests could not run.
    exitCode: exitCode === 0 || exitCode === 1 ? exitCode : 2,
    report,
    lines: [
      `report_json=${file}`,
      ...(capture === null
        ? []
        : [`processes=${capture.ps_snapshot_path}`, `stack=${capture.sample_path ?? 'none'}`]),
      capture?.blocked_in != null ? `stalled in ${capture.blocked_in}` : ending,
    ],
  }
}

async function watch(
  group: ProcessGroup,
  log: string,
  limits: StallFlags,
  deadline: number,
  { signal }: ToolRun,
): Promise<End> {
  const ended = group.ended.then((exitCode): End => ({ kind: 'ended', exitCode }))
  let size = 0
  let grownAt = performance.now()
  for (;;) {
    const end = await Promise.race([
      ended,
      sleep(1000 * limits.pollIntervalSeconds, undefined, { signal }),
    ])
    if (end !== undefined) return end
    const now = performance.now()
    const length = statSync(log).size
    if (length > size) {
      size = length
      grownAt = now
    }
    if (now >= deadline) return { kind: 'timed out' }
    if (now - grownAt >= 1000 * limits.stallSeconds) return { kind: 'stalled' }
  }
}

const LOAD_SAMPLE_MS = 500
const INSPECTED_MAX = 8

async function captureStall(group: ProcessGroup, folder: string, log: string, limits: StallFlags) {
  const before = new Map(processTable().map(({ cpu_seconds: seconds, pid }) => [pid, seconds]))
  await sleep(LOAD_SAMPLE_MS)
  const table = processTable()
  const percentOf = ({ cpu_seconds: seconds, pid }: ProcessRow): number =>
    Math.round((100_000 * (seconds - (before.get(pid) ?? 0))) / LOAD_SAMPLE_MS)
  const psFile = join(folder, 'stall_ps_snapshot.txt')
  const rows = table.map((row) =>
    [
      row.pid,
      row.ppid,
      percentOf(row),
      row.memory_mb,
      row.state,
      row.cpu_seconds.toFixed(1),
      row.command,
    ].join('\t'),
  )
  writeText(
    psFile,
    `${['pid\tppid\t%cpu\tmemory_mb\tstate\tcpu_seconds\tcommand', ...rows].join('\n')}\n`,
  )

  // If the runner has no worker processes, inspect the runner itself, because it runs the tests.
  const members = group.members().filter(({ command }) => /(?:^|\/)node(?:\.exe)? /.test(command))
  const workers = members.length > 1 ? members.filter(({ pid }) => pid !== group.pid) : members
  const loads = workers
    .map((row) => ({
      pid: row.pid,
      ppid: row.ppid,
      cpu_percent: percentOf(row),
      command: row.command,
    }))
    .sort((a, b) => b.cpu_percent - a.cpu_percent)
  let hottest: Sample | undefined
  for (const { pid } of loads.slice(0, INSPECTED_MAX)) {
    const sample = await sampleProcess(
      pid,
      folder,
      log,
      hottest === undefined ? limits.sampleSeconds : 0.1,
    )
    hottest ??= sample
  }
  return {
    captured_at_utc: utc(),
    stalled_for_seconds: limits.stallSeconds,
    log_path: log,
    ps_snapshot_path: psFile,
    sample_path: hottest?.file ?? null,
    hottest_worker_pid: loads[0]?.pid ?? null,
    // The function that blocks the busiest worker, or null if that worker is idle.
    blocked_in: hottest?.activity?.stack[0] ?? null,
    worker_cpu_snapshots: loads,
  }
}

interface Sample {
  readonly file: string
  readonly activity: Activity | undefined
}

/**
 * Writes what a process is doing to a file. If the process cannot be inspected, writes the error
 * instead.
 */
async function sampleProcess(
  pid: number,
  folder: string,
  log: string,
  seconds: number,
): Promise<Sample> {
  const file = join(folder, `stall_sample_pid_${pid}.txt`)
  try {
    const activity = await inspectProcess(await openInspector(pid, log), seconds)
    writeText(file, `${activityLines(pid, activity).join('\n')}\n`)
    return { file, activity }
  } catch (error) {
    writeText(file, `pid ${pid} could not be examined: ${(error as Error).message}\n`)
    return { file, activity: undefined }
  }
}

function activityLines(pid: number, { hottest, resources, stack }: Activity): string[] {
  const what =
    stack.length > 0
      ? ['runs:', ...stack.map((where) => `  ${where}`)]
      : [`waits for: ${resources.join(', ') || 'nothing'}`]
  return [
    `pid ${pid}`,
    ...what,
    'processor time:',
    ...hottest.map(({ share, where }) => `  ${(100 * share).toFixed(1)} %  ${where}`),
  ]
}

const OPEN_MS = 3_000
const POLL_MS = 50

/**
 * Sends SIGUSR1, which makes a Node.js process open its inspector and print the URL to the log.
 * Returns that URL.
 */
async function openInspector(pid: number, log: string): Promise<string> {
  const { size } = statSync(log)
  process.kill(pid, 'SIGUSR1')
  const deadline = performance.now() + OPEN_MS
  for (;;) {
    const url = await inspectorUrl(log, size)
    if (url !== undefined) return url
    if (performance.now() > deadline) throw new Error('the process did not open its inspector')
    await sleep(POLL_MS)
  }
}

/** Returns the first inspector URL that appears in the log after byte offset `start`. */
async function inspectorUrl(log: string, start: number): Promise<string | undefined> {
  let url: string | undefined
  const take = (line: string): void => {
    url ??= /Debugger listening on (ws:\/\/127\.0\.0\.1:\d+\/[\w-]+)/.exec(line)?.[1]
  }
  await eachLine(log, take, start)
  return url
}
