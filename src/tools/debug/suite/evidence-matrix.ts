/**
 * Counts how often each test passed, failed and timed out across several reports of the evidence
 * harness.
 */
import { basename, dirname, resolve } from 'node:path'
import { readReport } from '../report.ts'
import { CannotJudgeError, defineTool } from '../tool.ts'
import { unknownTargets } from './test-results.ts'

type Outcome = 'pass' | 'fail' | 'timeout'

interface Counted {
  readonly session: string
  readonly run_mode: string
  readonly run_index: number
  readonly status: Outcome
  readonly nodeid: string
}

/**
 * The fields of a run that this tool reads. Reports from the Python tools have neither `passed` nor
 * `tests`.
 */
interface ReportedRun {
  readonly run_index?: number
  readonly targets?: readonly string[]
  readonly exit_code?: number | null
  readonly timed_out?: boolean
  readonly passed?: boolean
  readonly pytest_failed_lines?: readonly string[]
  readonly tests?: readonly { readonly id: string; readonly status: string }[]
}

export const evidenceMatrix = defineTool({
  options: {
    report: {
      kind: 'list',
      value: 'file',
      help: 'evidence_report.json of the harness; repeatable',
      isRequired: true,
    },
    detailed: { kind: 'switch', help: 'also list each outcome' },
  },
  async run({ detailed, report: files }) {
    const outcomes: Counted[] = []
    for (const file of files) outcomes.push(...outcomesOf(file, await readReport(file)))
    if (outcomes.length === 0)
      throw new CannotJudgeError(
        `no outcomes in ${files.join(', ')}: is it a report of the evidence harness?`,
      )
    const tests = new Map<string, Record<Outcome, number>>()
    for (const { nodeid, status } of outcomes) {
      const counts = tests.get(nodeid) ?? { pass: 0, fail: 0, timeout: 0 }
      tests.set(nodeid, counts)
      counts[status]++
    }
    const rows = [...tests]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([nodeid, counts]) => ({ nodeid, ...counts }))
    return {
      exitCode: 0,
      report: { reports: files, tests: rows, ...(detailed && { outcomes }) },
      lines: [
        'Evidence matrix summary',
        `reports=${files.length}`,
        `outcomes=${outcomes.length}`,
        ...(detailed
          ? [
              'session,run_mode,run_index,status,nodeid',
              ...outcomes.map(
                (one) =>
                  `${one.session},${one.run_mode},${one.run_index},${one.status.toUpperCase()},${one.nodeid}`,
              ),
            ]
          : []),
        'nodeid,status_counts',
        ...rows.map(
          ({ fail, nodeid, pass, timeout }) =>
            `${nodeid},pass=${pass},fail=${fail},timeout=${timeout}`,
        ),
      ],
    }
  },
})

function outcomesOf(file: string, document: unknown): Counted[] {
  const { config, runs } = (document ?? {}) as {
    readonly config?: { readonly run_mode?: string }
    readonly runs?: readonly ReportedRun[]
  }
  if (!Array.isArray(runs))
    throw new CannotJudgeError(`${file} has no runs: is it a report of the evidence harness?`)
  const session = basename(dirname(resolve(file)))
  const mode = config?.run_mode ?? 'single'
  return (runs as readonly ReportedRun[]).flatMap((run) =>
    (mode === 'batch' ? batchRunOutcomes(run) : singleRunOutcomes(run)).map(([nodeid, status]) => ({
      session,
      run_mode: mode,
      run_index: run.run_index ?? 0,
      status,
      nodeid,
    })),
  )
}

/**
 * Returns the outcome of a whole run. A run can fail even though its tests pass, if a requested
 * test does not exist or a test leaks a resource.
 */
function outcomeOf({ exit_code: code, passed = code === 0, timed_out: timedOut }: ReportedRun) {
  if (timedOut === true) return 'timeout'
  return passed ? 'pass' : 'fail'
}

function singleRunOutcomes(run: ReportedRun): (readonly [string, Outcome])[] {
  const outcome = outcomeOf(run)
  return (run.targets ?? []).map((target) => [target, outcome] as const)
}

/**
 * Returns the outcome of each test in a batch run. A failure that names no test counts as a failure
 * of all of them.
 */
function batchRunOutcomes(run: ReportedRun): (readonly [string, Outcome])[] {
  const { pytest_failed_lines: lines = [], targets = [], tests = [] } = run
  if (tests.length > 0) {
    const ended = tests.flatMap(({ id, status }) => {
      if (status !== 'passed' && status !== 'failed') return []
      return [[id, status === 'passed' ? 'pass' : 'fail'] as const]
    })
    const unknown = unknownTargets(targets, tests).map((target) => [target, 'fail'] as const)
    const outcomes = [...ended, ...unknown]
    if (outcomeOf(run) === 'pass' || outcomes.some(([, outcome]) => outcome === 'fail'))
      return outcomes
  }
  const isNamed = (target: string): boolean => lines.some((line) => line.includes(target))
  if (targets.some(isNamed))
    return targets.map((target) => [target, isNamed(target) ? 'fail' : 'pass'] as const)
  return singleRunOutcomes(run)
}
