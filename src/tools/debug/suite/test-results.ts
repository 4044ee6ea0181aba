/** Reads the results of individual tests from Vitest's JSON report. */
import { readReport } from '../report.ts'
import { CannotJudgeError } from '../tool.ts'
import { covers, testIdOf } from './test-id.ts'

export interface TestResult {
  readonly id: string
  readonly status: 'passed' | 'failed'
  readonly duration_ms: number
  /** The first line of the error message, or null if the test passed. */
  readonly error: string | null
}

interface VitestReport {
  readonly testResults: readonly {
    readonly name: string
    readonly status: string
    readonly message: string
    readonly assertionResults: readonly {
      readonly ancestorTitles: readonly string[]
      readonly title: string
      readonly status: string
      readonly duration?: number
      readonly failureMessages: readonly string[]
    }[]
  }[]
}

/**
 * Returns the tests that ran and the files that could not be loaded. The list is empty if the run
 * ended before Vitest wrote its report.
 */
export async function readTestResults(file: string): Promise<TestResult[]> {
  let report: VitestReport
  try {
    report = (await readReport(file)) as VitestReport
  } catch (error) {
    if (error instanceof CannotJudgeError) return []
    throw error
  }
  return report.testResults.flatMap(({ assertionResults, message, name, status }) => {
    const tests = assertionResults.flatMap((one): TestResult[] => {
      if (one.status !== 'passed' && one.status !== 'failed') return []
      return [
        {
          id: testIdOf(name, [...one.ancestorTitles, one.title]),
          status: one.status,
          duration_ms: Math.round(one.duration ?? 0),
          error: one.status === 'failed' ? firstLine(one.failureMessages[0] ?? '') : null,
        },
      ]
    })
    if (status !== 'failed' || tests.some((one) => one.status === 'failed')) return tests
    const id = testIdOf(name, [])
    return [{ id, status, duration_ms: 0, error: firstLine(message) }, ...tests]
  })
}

/** Returns the targets that match no test. */
export function unknownTargets(
  targets: readonly string[],
  tests: readonly Pick<TestResult, 'id'>[],
): string[] {
  return targets.filter((target) => !tests.some(({ id }) => covers(target, id)))
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? ''
}
