/** Tests the tools that run tests, both as commands and with tests that do not exist. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { gatherEvidence } from '../../../src/tools/debug/suite/evidence-harness.ts'
import { evidenceMatrix } from '../../../src/tools/debug/suite/evidence-matrix.ts'
import { planOf } from '../../../src/tools/debug/suite/manifest.ts'
import { processTable, readOrNothing } from '../../../src/tools/debug/suite/process-table.ts'
import { endLeftovers, startMpreg } from '../../support/run-mpreg.ts'
import { quietly, useTool } from './tool-runs.ts'

const RUNS = 'test/tools/debug/runs'
const runnerArgs = [`--config=${RUNS}/vitest.config.ts`]
let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'mpreg-suite-'))
})
afterAll(() => {
  endLeftovers()
  rmSync(folder, { recursive: true, force: true })
})

describe('the evidence harness', () => {
  it('reports an unknown test, and counts it as failed', async () => {
    const test = `${RUNS}/mixed.case.ts::a suite::pases`
    const plan = planOf({ output_dir: folder, runner_args: runnerArgs, tests: [test] })
    const { exitCode, report } = await gatherEvidence(plan, quietly)
    expect({ exitCode, report }).toMatchObject({
      exitCode: 1,
      report: { runs: [{ short_failure_line: `unknown test: ${test}` }] },
    })
    // The matrix uses the verdict of a run, not the exit code of its test runner.
    const { output_dir: session } = (report as { config: { output_dir: string } }).config
    const { lines } = await useTool(evidenceMatrix, {
      report: [join(session, 'evidence_report.json')],
    })
    expect(lines).toContain(`${test},pass=0,fail=1,timeout=0`)
  })

  it('also stops the tests on Ctrl-C', async () => {
    // Other test runs may be active on the same machine.
    const mark = `TEST_MARK=${folder}/interrupted`
    const marked = () =>
      processTable().filter(({ pid }) => readOrNothing(`/proc/${pid}/environ`).includes(mark))
    const words = ['--test', `${RUNS}/sleeps.case.ts`, '--output-dir', folder, '--env', mark]
    const harness = startMpreg([
      'debug',
      'pytest-evidence-harness',
      ...words,
      '--pytest-arg',
      ...runnerArgs,
    ])
    await expect.poll(() => marked().length, { timeout: 60_000 }).toBeGreaterThan(1)
    harness.process.kill('SIGINT')
    expect(await harness.finished).toEqual({
      code: 2,
      stdout: '',
      stderr: 'Interrupted: there is no verdict.\n',
    })
    expect(marked()).toEqual([])
  })
})
