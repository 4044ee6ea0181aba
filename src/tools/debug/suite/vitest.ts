/** Builds command lines for the Vitest that is installed in the project in which the tool runs. */
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { CannotJudgeError } from '../tool.ts'
import { namePattern, parseTestId } from './test-id.ts'

/**
 * Returns the folder of the project's Vitest package.
 *
 * @throws {CannotJudgeError} If Vitest is not installed in the project.
 */
export function vitestFolder(): string {
  try {
    return dirname(
      createRequire(join(process.cwd(), 'package.json')).resolve('vitest/package.json'),
    )
  } catch (error) {
    throw new CannotJudgeError(
      `There is no Vitest in ${process.cwd()}: run this in the folder of a project that has it.`,
      { cause: error },
    )
  }
}

export interface VitestRun {
  /** The ids of the tests to run. An empty list runs all tests. */
  readonly targets: readonly string[]
  readonly runnerArgs: readonly string[]
  /** The file to which Vitest writes its JSON report. */
  readonly reportFile: string
}

export function vitestRun({ reportFile, runnerArgs, targets }: VitestRun): string[] {
  const pattern = targets.length === 0 ? undefined : namePattern(targets)
  return [
    process.execPath,
    join(vitestFolder(), 'vitest.mjs'),
    'run',
    ...new Set(targets.map((id) => parseTestId(id).file)),
    ...(pattern === undefined ? [] : ['-t', pattern]),
    '--reporter=verbose',
    '--disableConsoleIntercept',
    '--reporter=json',
    `--outputFile.json=${reportFile}`,
    ...runnerArgs,
  ]
}
