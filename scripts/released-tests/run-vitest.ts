/** Runs test files in a copy of the repository. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import path from 'node:path'
import { RESULTS_FILE, type Result } from './results-reporter.ts'

/** From this number of system tests on, a bundle of the sources saves more time than it takes. */
const BUNDLING_FROM_FILES = 6
/** These variables would redirect the copy's imports to this checkout, or change what it runs. */
const OF_OUTER_RUN = [
  'NODE_OPTIONS',
  'SOURCES_BUNDLE',
  'MPREG_TEST_FILES',
  'MPREG_TEST_TIER',
  'MPREG_TEST_WATCH',
]

/** Lets the copy import 'mpreg' from its own sources. */
export function prepareSources(copy: string, files: readonly string[]): void {
  runNode(copy, '--eval', "import('./scripts/bootstrap.mjs').then((it) => it.importSources())")
  if (files.filter((file) => file.endsWith('.system.test.ts')).length >= BUNDLING_FROM_FILES)
    runNode(
      copy,
      '--eval',
      "import('./scripts/bundle-sources.ts').then((it) => it.bundleSources())",
    )
}

/** A file of which Vitest reports nothing counts as failed. */
export function runVitest(copy: string, files: readonly string[]): Result[] {
  runNode(
    copy,
    'node_modules/vitest/vitest.mjs',
    'run',
    '--config=vitest.config.ts',
    `--reporter=${path.join(import.meta.dirname, 'results-reporter.ts')}`,
    `--maxWorkers=${Math.min(availableParallelism(), 4) + 1}`,
    '--no-cache',
    ...files.map((file) => path.join(copy, file)),
  )
  const written = path.join(copy, RESULTS_FILE)
  if (!existsSync(written)) throw new Error('Vitest ended before it had run the released tests.')
  const results: Result[] = JSON.parse(readFileSync(written, 'utf8'))
  for (const file of files) {
    if (!results.some(({ test }) => test.startsWith(file)))
      results.push({ test: file, state: 'failed', details: 'Vitest did not run this file.' })
  }
  return results
}

function runNode(cwd: string, ...args: string[]): void {
  const env = { ...process.env }
  for (const name of OF_OUTER_RUN) delete env[name]
  spawnSync(process.execPath, args, { cwd, env, stdio: 'inherit' })
}
