/**
 * Tests the tools that run tests, using the small tests in runs/. Each run starts its own Vitest.
 * suite.long.test.ts has more such tests.
 */

import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { reportText } from '../../../src/tools/debug/report.ts'
import { evidenceHarness, gatherEvidence } from '../../../src/tools/debug/suite/evidence-harness.ts'
import { evidenceMatrix } from '../../../src/tools/debug/suite/evidence-matrix.ts'
import { logDigest } from '../../../src/tools/debug/suite/log-digest.ts'
import { planOf, readManifest } from '../../../src/tools/debug/suite/manifest.ts'
import { manifestCheck } from '../../../src/tools/debug/suite/manifest-check.ts'
import { orderAudit } from '../../../src/tools/debug/suite/order-audit.ts'
import { ProcessGroup } from '../../../src/tools/debug/suite/process-group.ts'
import { processTable, readOrNothing } from '../../../src/tools/debug/suite/process-table.ts'
import { stallWatchdog, watchForStall } from '../../../src/tools/debug/suite/stall-watchdog.ts'
import type { DebugTool } from '../../../src/tools/debug/tool.ts'
import { quietly, useTool } from './tool-runs.ts'

const RUNS = 'test/tools/debug/runs'
const runnerArgs = [`--config=${RUNS}/vitest.config.ts`]
const MIXED = `${RUNS}/mixed.case.ts::a suite`
let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'mpreg-suite-'))
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const use = (tool: DebugTool, flags: Readonly<Record<string, unknown>>) =>
  useTool(tool, { outputDir: folder, runnerArg: runnerArgs, ...flags })

const gather = (plan: Parameters<typeof planOf>[0]) =>
  gatherEvidence(planOf({ output_dir: folder, runner_args: runnerArgs, ...plan }), quietly)

let manifests = 0
function manifest(content: unknown): string {
  const file = join(folder, `manifest-${++manifests}.json`)
  writeFileSync(file, JSON.stringify(content))
  return file
}

/**
 * An environment variable that marks the processes of this run, because other test runs may be
 * active on the same machine.
 */
const mark = (name: string): string => `TEST_MARK=${folder}/${name}`
/** Linux shows the environment of a process in /proc; BSD and macOS show it with `ps -E`. */
const environmentOf = (pid: number): string =>
  process.platform === 'linux'
    ? readOrNothing(`/proc/${pid}/environ`)
    : spawnSync('ps', ['-Eww', '-p', String(pid)], { encoding: 'utf8' }).stdout
/** Returns the processes that have the variable, no matter which process started them. */
const marked = (name: string) =>
  processTable().filter(({ pid }) => environmentOf(pid).includes(mark(name)))

describe('the evidence harness', { concurrent: true }, () => {
  it('repeats each test in its own process, and keeps a log of each run', async () => {
    const { exitCode, report } = await gather({ tests: [`./${MIXED}::passes`], repeat_count: 2 })
    expect(exitCode).toBe(0)
    expect(report).toMatchObject({
      totals: { total_runs: 2, passed_runs: 2, failed_runs: 0, timed_out_runs: 0 },
      failed_nodeids: [],
      tests: [{ id: `${MIXED}::passes`, runs: 2, pass_rate: 1 }],
      runs: [{ passed: true }, { passed: true }],
    })
    const { runs } = report as { runs: { log_path: string }[] }
    const logs = runs.map(({ log_path: log }) => basename(log).slice(0, 8))
    expect(logs).toEqual(['run_001_', 'run_002_'])
    expect(readFileSync(runs[0]?.log_path ?? '', 'utf8')).toMatch(
      /^# started_at_utc: .*\n# run_index: 1\n/,
    )
    expect(readFileSync(runs[0]?.log_path ?? '', 'utf8')).toMatch(/\n# exit_code: 0\n$/)
  })

  it('kills a run that takes too long, with all its processes', async () => {
    const { exitCode, report } = await gather({
      tests: [`${RUNS}/sleeps.case.ts`],
      timeout_seconds: 2,
      env_overrides: [mark('slow')],
    })
    expect({ exitCode, report }).toMatchObject({
      exitCode: 1,
      report: { totals: { timed_out_runs: 1 }, runs: [{ timed_out: true }] },
    })
    expect(
      (report as { runs: { duration_seconds: number }[] }).runs[0]?.duration_seconds,
    ).toBeGreaterThanOrEqual(2)
    expect(marked('slow')).toEqual([])
  })

  it('explains what is wrong with its arguments', async () => {
    const harness = (flags: Readonly<Record<string, unknown>>) => useTool(evidenceHarness, flags)
    const good = manifest({ tests: ['a.test.ts'] })
    await expect(harness({ manifest: good, repeat: 2 })).rejects.toThrow(
      /^Argument error: .*repeat/,
    )
    for (const [content, problem] of [
      [{ tests: ['a'], run_mode: 'x' }, 'run_mode must be "single" or "batch"'],
      [{ tests: 'a' }, 'tests must be a list'],
      [{ tests: ['a'], env: ['KEY'] }, "'KEY' is not KEY=VALUE"],
      [{}, 'names no test'],
    ] as const) {
      await expect(harness({ manifest: manifest(content) })).rejects.toThrow(problem)
    }
    expect(planOf({ tests: ['a'], repeat_count: -1, timeout_seconds: 0.1 })).toMatchObject({
      repeat_count: 1,
      timeout_seconds: 1,
    })
  })

  it('writes to --output-dir, whichever directory the manifest names', async () => {
    const [named, given] = [join(folder, 'named'), join(folder, 'given')]
    const file = manifest({
      tests: [`${MIXED}::passes`],
      runner_args: runnerArgs,
      output_dir: named,
    })
    const { exitCode } = await useTool(evidenceHarness, { manifest: file, outputDir: given })
    expect([exitCode, existsSync(named), existsSync(given)]).toEqual([0, false, true])
  })

  it.for(
    Object.entries({
      test: ['a.test.ts'],
      preset: 'auto20-only',
      repeat: 2,
      runMode: 'batch',
      timeout: 5,
      runnerArg: ['--bail=1'],
      env: ['A=1'],
      stopOnFailure: true,
      findLeaks: true,
    }),
  )('names the key that takes the place of an option in a manifest: %s', async ([name, value]) => {
    const flags = { manifest: manifest({ tests: ['a.test.ts'] }), [name]: value }
    const refusal = String(await useTool(evidenceHarness, flags).catch((error: unknown) => error))
    const [, key = ''] = /set "(\w+)" in the manifest/.exec(refusal) ?? []
    const { warnings } = await readManifest(manifest({ tests: ['a.test.ts'], [key]: value }))
    expect(warnings).toEqual([])
  })

  it('has every key of a manifest in the table of the manual', () => {
    const page = readFileSync('docs/advanced/debug-tools.md', 'utf8')
    const keys = Object.keys(planOf({ tests: ['a'] }))
    expect(keys.filter((key) => !page.includes(`\n| \`${key}\` |`))).toEqual([])
  })

  it('names the failed test of a batch and stops there, and the matrix counts only that test as failed', async () => {
    // A manifest for the Python project has these keys.
    const ofPython = { repeat: 2, timeout: 100, pytest_args: runnerArgs }
    const file = manifest({
      tests: [MIXED],
      run_mode: 'batch',
      stop_on_failure: true,
      output_dir: folder,
      ...ofPython,
    })
    const { report } = await useTool(evidenceHarness, { manifest: file })
    expect(report).toMatchObject({
      config: { repeat_count: 2, timeout_seconds: 100, stop_on_failure: true },
      totals: { total_runs: 1 },
      failed_nodeids: [`${MIXED}::fails`],
      tests: [{ pass_rate: 1 }, { pass_rate: 0 }, { pass_rate: 1 }],
      runs: [{ short_failure_line: expect.stringMatching(/^AssertionError/) }],
    })
    const { output_dir: session } = (report as { config: { output_dir: string } }).config
    const { exitCode, lines } = await useTool(evidenceMatrix, {
      report: [join(session, 'evidence_report.json')],
    })
    expect(exitCode).toBe(0)
    expect(lines.filter((line) => line.endsWith('timeout=0'))).toEqual([
      `${MIXED}::fails,pass=0,fail=1,timeout=0`,
      `${MIXED}::passes,pass=1,fail=0,timeout=0`,
      `${MIXED}::passes (too),pass=1,fail=0,timeout=0`,
    ])
  })

  it('finds a port that a test leaves open, and the process that holds it', async () => {
    const tests = [`${RUNS}/leak.case.ts`, `${RUNS}/orphan.case.ts`]
    const { report } = await gather({ tests, run_mode: 'batch', find_leaks: true })
    expect(report).toMatchObject({
      totals: { failed_runs: 1 },
      runs: [{ exit_code: 0, left_behind: [{ ports: [expect.any(Number)] }] }],
    })
    const { leaks } = (report as { runs: { leaks: object[] }[] }).runs[0] ?? {}
    expect(leaks).toContainEqual({ resource: 'TCPSERVERWRAP', file: 'leak.case.ts' })
    const { output_dir: session } = (report as { config: { output_dir: string } }).config
    const matrix = await useTool(evidenceMatrix, {
      report: [join(session, 'evidence_report.json')],
    })
    for (const test of tests) expect(matrix.lines).toContain(`${test},pass=0,fail=1,timeout=0`)
  })

  it('kills the processes left behind by a tool that ran inside a test', async () => {
    const tool = `import { ProcessGroup } from '${import.meta.resolve('../../../src/tools/debug/suite/process-group.ts')}'
      new ProcessGroup([process.execPath, '-e', 'setInterval(() => {}, 1000)'], '${join(folder, 'inner.log')}')
      process.exit()`
    const run = new ProcessGroup(
      [process.execPath, '--input-type=module', '-e', tool],
      join(folder, 'outer.log'),
    )
    expect(await run.ended).toBe(0)
    expect(run.survivors()).toHaveLength(1)
    await run.end()
    expect(run.survivors()).toEqual([])
  })
})

describe('the stall watchdog', { concurrent: true }, () => {
  const limits = { manifest: '', pollIntervalSeconds: 0.2, sampleSeconds: 0.2, timeoutSeconds: 0 }
  function watch(test: string, stallSeconds: number) {
    const env = [mark(test)]
    const plan = planOf({
      tests: [`${RUNS}/${test}`],
      run_mode: 'batch',
      timeout_seconds: 0,
      runner_args: runnerArgs,
      env_overrides: env,
    })
    return watchForStall(plan, { ...limits, outputDir: folder, stallSeconds }, quietly)
  }

  it('names the blocking function, and ends the run', async () => {
    // Until the test has begun, any silence comes from Vitest, which can be slow to start.
    let found = await watch('blocked.case.ts', 2)
    for (const seconds of [10, 60])
      if (!JSON.stringify(found.report).includes('spinForever'))
        found = await watch('blocked.case.ts', seconds)
    expect(found).toMatchObject({ exitCode: 2, report: { stalled: true, exit_code: null } })
    const { stall_capture: capture } = found.report as {
      stall_capture: { sample_path: string; ps_snapshot_path: string; blocked_in: string }
    }
    expect(capture.blocked_in).toMatch(/^spinForever .*blocked\.case\.ts:\d+$/)
    expect(readFileSync(capture.sample_path, 'utf8')).toContain('spinForever')
    expect(existsSync(capture.ps_snapshot_path)).toBe(true)
    expect(marked('blocked.case.ts')).toEqual([])
  })

  it('exits with the verdict of the tests if they finish', async () => {
    expect(await watch('mixed.case.ts', 60)).toMatchObject({
      exitCode: 1,
      report: { stalled: false, exit_code: 1, stall_capture: null },
    })
  })

  it('supports only the batch run mode', async () => {
    const file = manifest({ tests: ['a'], run_mode: 'single' })
    await expect(use(stallWatchdog, { manifest: file })).rejects.toThrow('"batch"')
  })
})

describe('the digest of a log', { concurrent: true }, () => {
  it('lists failures, errors and the summary, and is deterministic', async () => {
    const log = join(folder, 'vitest.log')
    const lines = [
      '\u001b[31m FAIL \u001b[39m |unit| test/a.test.ts > a suite > one',
      ' FAIL  |unit| test/a.test.ts > a suite > two',
      'AssertionError: expected 1 to be 2',
      ' FAIL  test/b.test.ts [ test/b.test.ts ]',
      'Error: cannot be loaded',
      '⎯⎯⎯⎯ Unhandled Rejection ⎯⎯⎯⎯⎯',
      'Error: nobody waits for this',
      '      Tests  2 failed | 88 passed (90)',
    ]
    writeFileSync(log, lines.join('\n'))
    const digest = async () => reportText((await useTool(logDigest, { log })).report)
    const text = await digest()
    expect(JSON.parse(text)).toMatchObject({
      failed_count: 2,
      summary_line: 'Tests  2 failed | 88 passed (90)',
      failures: [
        { nodeid: 'test/a.test.ts::a suite::one', detail: 'AssertionError: expected 1 to be 2' },
        { nodeid: 'test/a.test.ts::a suite::two', detail: 'AssertionError: expected 1 to be 2' },
      ],
      errors: [
        { nodeid: 'test/b.test.ts', detail: 'Error: cannot be loaded' },
        { nodeid: 'Unhandled Rejection', detail: 'Error: nobody waits for this' },
      ],
    })
    expect(await digest()).toBe(text)
  })

  it('also reads pytest output', async () => {
    const log = join(folder, 'pytest.log')
    writeFileSync(
      log,
      'FAILED tests/test_a.py::test_one - AssertionError: No leader elected\n==== 1 failed, 3 passed in 4.20s ====\n',
    )
    const { lines } = await useTool(logDigest, { log })
    expect(lines).toContain('  tests/test_a.py::test_one :: AssertionError: No leader elected')
    expect(lines).toContain('  raft_no_leader=1')
    expect(lines.at(-1)).toMatch(/^summary_line=.*1 failed, 3 passed in 4\.20s/)
  })
})

describe('the test order audit', { concurrent: true }, () => {
  const files = (...names: string[]) => names.map((name) => `${RUNS}/${name}.case.ts`)

  it('lists tests that exist or pass in only one order', async () => {
    const { exitCode, report } = await use(orderAudit, {
      file: files('first', 'second'),
      execute: 0,
    })
    expect({ exitCode, report }).toMatchObject({
      exitCode: 1,
      report: {
        diff: {
          only_in_forward: [`${RUNS}/second.case.ts::is there only after the first file`],
          only_in_reverse: [],
          shared_count: 2,
          verdicts: [
            {
              id: `${RUNS}/second.case.ts::wants to be alone`,
              verdicts: { forward: 'failed', reverse: 'passed' },
            },
          ],
        },
      },
    })
  })

  it('says that it has run no test without --execute', async () => {
    const { lines } = await use(orderAudit, { file: files('first', 'mixed') })
    expect(lines.at(-1)).toContain('none was run')
  })

  it('gives no verdict for a file that cannot be loaded', async () => {
    await expect(use(orderAudit, { file: files('mixed', 'broken') })).rejects.toThrow(
      /broken\.case\.ts: this file cannot be loaded/,
    )
  })
})

it('a misspelt test in a manifest is reported', { concurrent: true }, async () => {
  const file = manifest({ tests: [`${MIXED}::passes`, `${MIXED}::pases`], runner_args: runnerArgs })
  const { exitCode, lines, report } = await use(manifestCheck, { manifest: file })
  expect({ exitCode, report }).toMatchObject({
    exitCode: 1,
    report: { total_tests: 2, invalid_tests: 1 },
  })
  expect(lines[0]).toContain(`unknown test: ${MIXED}::pases`)
})
