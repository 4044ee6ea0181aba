/** The committed judgements of failures and edits. test/releases/README.md explains them. */
import type { Edit } from './edits.ts'
import type { Result } from './results-reporter.ts'
import { type TestedEdit, testsOf } from './selection.ts'

export const JUDGEMENTS_FILE = 'test/releases/judgements.json'

/** There is no verdict for a break, because a break has to be repaired. */
const VERDICTS = ['corrected', 'wording', 'internal']

export interface Judgements {
  readonly release: string
  readonly failures: readonly {
    readonly test: string
    readonly verdict: string
    readonly reason: string
  }[]
  readonly harmlessEdits: readonly (Edit & { readonly reason: string })[]
}

export function parseJudgements(text: string): Judgements {
  const judgements: Judgements = JSON.parse(text)
  for (const { test, verdict } of judgements.failures) {
    if (!VERDICTS.includes(verdict))
      throw new Error(`The verdict on '${test}' must be one of: ${VERDICTS.join(', ')}.`)
  }
  for (const one of [...judgements.failures, ...judgements.harmlessEdits])
    if (!one.reason?.trim())
      throw new Error(`This judgement needs a reason: ${JSON.stringify(one)}`)
  return judgements
}

const isSame = (a: Edit, b: Edit) => a.file === b.file && a.hash === b.hash

export function isHarmless({ harmlessEdits }: Judgements, edit: Edit): boolean {
  return harmlessEdits.some((one) => isSame(one, edit))
}

export function withHarmless(
  judgements: Judgements,
  edits: readonly Edit[],
  reason: string,
): Judgements {
  const harmlessEdits = [
    ...judgements.harmlessEdits.filter((one) => !edits.some(({ file }) => file === one.file)),
    ...edits.map(({ file, hash }) => ({ file, hash, reason })),
  ].sort((a, b) => a.file.localeCompare(b.file, 'en'))
  return { ...judgements, harmlessEdits }
}

export function newFailures({ failures }: Judgements, results: readonly Result[]): Result[] {
  return results.filter(
    ({ test, state }) => state === 'failed' && !failures.some((one) => one.test === test),
  )
}

/**
 * Describes the judgements that no longer apply. A test that was skipped or spared may still fail.
 */
export function staleJudgements(
  judgements: Judgements,
  edits: readonly TestedEdit[],
  results: readonly Result[],
): string[] {
  const spared = testsOf(edits).filter((file) => !results.some(({ test }) => test.startsWith(file)))
  const mayFail = (test: string) =>
    spared.some((file) => test.startsWith(file)) ||
    results.some((one) => one.test === test && one.state !== 'passed')
  return [
    ...judgements.failures
      .filter(({ test }) => !mayFail(test))
      .map(({ test }) => `${test} no longer fails.`),
    ...judgements.harmlessEdits
      .filter((one) => !edits.some((edit) => isSame(one, edit)))
      .map(({ file }) => `${file} has changed since its edit was judged.`),
  ]
}
