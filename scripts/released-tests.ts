/**
 * Runs the tests and guides of the last release against the work tree, where they have been edited
 * since. A change that breaks programs usually edits the test or the sample that described the old
 * behaviour, and so passes today's tests. test/releases/README.md describes the options.
 */
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'
import { commitOf, LAST_RELEASE } from '../test/releases/releases.ts'
import { root } from './bootstrap.mjs'
import {
  isHarmless,
  JUDGEMENTS_FILE,
  type Judgements,
  newFailures,
  parseJudgements,
  staleJudgements,
  withHarmless,
} from './released-tests/judgements.ts'
import { copyAsReleased, dropUneditedGuides } from './released-tests/released-copy.ts'
import type { Result } from './released-tests/results-reporter.ts'
import { prepareSources, runVitest } from './released-tests/run-vitest.ts'
import { type TestedEdit, testedEdits, testsOf } from './released-tests/selection.ts'
import { compileTypeTests } from './released-tests/type-tests.ts'

function judgementsOf(release: string): Judgements {
  const judgements = parseJudgements(readFileSync(path.join(root, JUDGEMENTS_FILE), 'utf8'))
  if (judgements.release === release) return judgements
  console.log(`${JUDGEMENTS_FILE} is about release ${judgements.release}, so it is ignored.`)
  return { release, failures: [], harmlessEdits: [] }
}

function recordHarmless(files: readonly string[], reason: string): void {
  if (files.length === 0 || reason.trim() === '')
    throw new Error('--harmless needs a reason and at least one file.')
  const edits = testedEdits(root, commitOf(LAST_RELEASE)).filter(({ file }) => files.includes(file))
  for (const file of files)
    if (!edits.some((edit) => edit.file === file)) console.log(`${file} has no edit to judge.`)
  const judgements = withHarmless(judgementsOf(LAST_RELEASE), edits, reason)
  writeFileSync(path.join(root, JUDGEMENTS_FILE), `${JSON.stringify(judgements, null, 2)}\n`)
}

function runAsReleased(commit: string, edits: readonly TestedEdit[]): Result[] {
  const files = testsOf(edits)
  if (files.length === 0) return []
  const copy = realpathSync(mkdtempSync(path.join(tmpdir(), 'mpreg-released-tests-')))
  // Ctrl-C also reaches Vitest. This process outlives it, to remove the copy.
  process.once('SIGINT', () => {})
  try {
    copyAsReleased(root, commit, copy)
    dropUneditedGuides(copy, edits)
    prepareSources(copy, files)
    return [...compileTypeTests(copy, edits), ...runVitest(copy, files)]
  } finally {
    rmSync(copy, { recursive: true, force: true })
  }
}

function report(
  judgements: Judgements,
  edits: readonly TestedEdit[],
  results: readonly Result[],
): void {
  const failures = newFailures(judgements, results)
  for (const { test, details } of failures) console.log(`\nFAIL ${test}\n${details}`)
  for (const stale of staleJudgements(judgements, edits, results))
    console.log(`Stale judgement: ${stale}`)
  const count = (wanted: Result['state']) => results.filter(({ state }) => state === wanted).length
  const judged = count('failed') - failures.length
  if (judged > 0) console.log(`Failures that ${JUDGEMENTS_FILE} accepts: ${judged}`)
  if (failures.length > 0) {
    console.log(
      `Each failure is a change since release ${judgements.release}. test/releases/README.md says how to judge it.`,
    )
    process.exitCode = 1
  }
  console.log(`${count('passed')} passed, ${failures.length} failed, ${count('skipped')} skipped`)
}

function check(release: string, { all = false, list = false }): void {
  const judgements = judgementsOf(release)
  const edits = testedEdits(root, commitOf(release))
  const chosen = edits.filter((edit) => all || !isHarmless(judgements, edit))
  console.log(`Test files to run as of release ${release}: ${testsOf(chosen).length}`)
  for (const { file, tests } of chosen) {
    console.log(`  ${tests.length} for the edit of ${file}`)
    if (list) for (const test of tests.filter((one) => one !== file)) console.log(`      ${test}`)
  }
  if (!list) report(judgements, edits, runAsReleased(commitOf(release), chosen))
}

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { all: { type: 'boolean' }, list: { type: 'boolean' }, harmless: { type: 'string' } },
})
if (values.harmless === undefined) check(positionals[0] ?? LAST_RELEASE, values)
else recordHarmless(positionals, values.harmless)
