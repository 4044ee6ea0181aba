/** A Vitest reporter that writes the outcome of each test to a file in the working directory. */
import { writeFileSync } from 'node:fs'
import { stripVTControlCharacters } from 'node:util'
import type { Reporter, SerializedError, TestModule } from 'vitest/node'

export const RESULTS_FILE = 'released-results.json'

export interface Result {
  /**
   * The file, followed by the suites and the title. A failed import or hook has the name of its
   * file or suite.
   */
  readonly test: string
  readonly state: 'passed' | 'failed' | 'skipped'
  readonly details: string
}

export default class ResultsReporter implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    console.log(`ran ${module.relativeModuleId}`)
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    const unhandled = errors.flatMap((error) =>
      failure(`Unhandled error: ${error.message.split('\n')[0]}`, [error]),
    )
    writeFileSync(RESULTS_FILE, JSON.stringify([...modules.flatMap(resultsOf), ...unhandled]))
  }
}

function resultsOf(module: TestModule): Result[] {
  const file = module.relativeModuleId
  const results = failure(file, module.errors())
  for (const suite of module.children.allSuites())
    results.push(...failure(`${file} > ${suite.fullName}`, suite.errors()))
  const counts = new Map<string, number>()
  for (const one of module.children.allTests()) {
    // Tests with the same name are numbered, so that a judgement accepts only one of them.
    const count = (counts.get(one.fullName) ?? 0) + 1
    counts.set(one.fullName, count)
    const test = `${file} > ${one.fullName}${count > 1 ? ` (${count})` : ''}`
    const { state, errors = [] } = one.result()
    if (state === 'pending') results.push({ test, state: 'failed', details: 'It did not finish.' })
    else results.push({ test, state, details: detailsOf(errors) })
  }
  return results
}

function failure(test: string, errors: readonly SerializedError[]): Result[] {
  return errors.length === 0 ? [] : [{ test, state: 'failed', details: detailsOf(errors) }]
}

function detailsOf(errors: readonly SerializedError[]): string {
  const text = errors
    .map(({ message, stack = message, diff = '' }) => `${stack}\n${diff}`)
    .join('\n')
  return stripVTControlCharacters(text).replace(
    /^ +at .*(node_modules|node:|<anonymous>\)).*\n/gm,
    '',
  )
}
