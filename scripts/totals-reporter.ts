/**
 * A vitest reporter that writes the totals of a run as JSON to the file named by MPREG_TEST_TOTALS.
 * vitest's printed summary is meant for people, and its format may change. It also records the
 * processor time of each file, if `TEST_TIMES` asks for it.
 */
import { writeFileSync } from 'node:fs'
import type { Reporter, TestModule } from 'vitest/node'
import { recordTime } from './testing/times.ts'

/** Quicker tests would only make the record of times long. */
const RECORDED_TEST_MS = 200

export interface Totals {
  passed: number
  failed: number
  skipped: number
}

export default class TotalsReporter implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    const name = module.relativeModuleId
    const { collectDuration, duration } = module.diagnostic()
    const { processorMs = 0 } = module.meta()
    recordTime({ kind: 'file', name, processorMs, clockMs: collectDuration + duration })
    for (const test of module.children.allTests()) {
      const { processorMs = 0 } = test.meta()
      if (processorMs < RECORDED_TEST_MS) continue
      const clockMs = test.diagnostic()?.duration ?? 0
      recordTime({ kind: 'test', name: `${name} > ${test.fullName}`, processorMs, clockMs })
    }
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly unknown[]): void {
    const totals: Totals = { passed: 0, failed: errors.length, skipped: 0 }
    for (const module of modules) {
      for (const test of module.children.allTests()) {
        const { state } = test.result()
        if (state === 'passed') totals.passed++
        if (state === 'failed') totals.failed++
        if (state === 'skipped') totals.skipped++
      }
      // Count module and suite errors too, because a file that fails to load or a hook that throws
      // does not produce a failed test.
      totals.failed += module.errors().length
      for (const suite of module.children.allSuites()) totals.failed += suite.errors().length
    }
    const file = process.env.MPREG_TEST_TOTALS
    if (file) writeFileSync(file, JSON.stringify(totals))
  }
}
