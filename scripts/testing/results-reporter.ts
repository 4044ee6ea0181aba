/**
 * A Vitest reporter that appends the result of each test file, as a line of JSON, to the file named
 * by MPREG_TEST_RESULTS. Vitest's printed summary is meant for people, and its format may change.
 */
import { appendFileSync } from 'node:fs'
import path from 'node:path'
import type { Reporter, TestModule, Vitest } from 'vitest/node'
import { root } from '../bootstrap.mjs'
import type { Result } from './journal.ts'
import { LEFT_OUT } from './sample.ts'
import { recordTime } from './times.ts'

/** Quicker tests would only make the record of times long. */
const RECORDED_TEST_MS = 200

export default class ResultsReporter implements Reporter {
  #vitest: Vitest | undefined
  readonly #reportedErrors = new Set<unknown>()

  onInit(vitest: Vitest): void {
    this.#vitest = vitest
  }

  onTestModuleEnd(module: TestModule): void {
    this.#reportUnhandledErrors()
    const name = module.relativeModuleId
    const { collectDuration, duration } = module.diagnostic()
    const { processorMs = 0 } = module.meta()
    const times = { name, processorMs, clockMs: collectDuration + duration }
    recordTime({ kind: 'file', ...times })
    const counts = { passed: 0, failed: 0, skipped: 0 }
    for (const test of module.children.allTests()) {
      const result = test.result()
      // Only a missing program counts as a skip, because `--resume` runs such a file again.
      if (result.state === 'skipped' && result.note === LEFT_OUT) continue
      const { state } = result
      counts[state === 'pending' ? 'failed' : state]++
      const { processorMs = 0 } = test.meta()
      if (processorMs < RECORDED_TEST_MS) continue
      const clockMs = test.diagnostic()?.duration ?? 0
      recordTime({ kind: 'test', name: `${name} > ${test.fullName}`, processorMs, clockMs })
    }
    // A file that fails to load, or a hook that throws, does not produce a failed test.
    for (const suite of [module, ...module.children.allSuites()])
      counts.failed += suite.errors().length
    report({ ...times, ...counts })
  }

  onTestRunEnd(): void {
    this.#reportUnhandledErrors()
  }

  /** Vitest prints these only at the end, which an interrupted run never reaches. */
  #reportUnhandledErrors(): void {
    for (const error of this.#vitest?.state.getUnhandledErrors() ?? []) {
      const file: unknown = Object(error).VITEST_TEST_PATH
      if (typeof file !== 'string' || this.#reportedErrors.has(error)) continue
      this.#reportedErrors.add(error)
      const name = path.relative(root, file).replaceAll(path.sep, '/')
      report({ name, passed: 0, failed: 1, skipped: 0, processorMs: 0, clockMs: 0 })
    }
  }
}

function report(result: Result): void {
  const file = process.env.MPREG_TEST_RESULTS
  if (file) appendFileSync(file, `${JSON.stringify(result)}\n`)
}
