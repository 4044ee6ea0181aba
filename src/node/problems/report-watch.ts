/**
 * Notices that neighbours report other problems than before. They send such a report at once, and
 * it names the problems only: who waits for his next look to ask for the rest shows a fault seconds
 * later.
 */
import type { Catalog } from '../../fabric/index.ts'
import { reportedProblems, type SelfReport } from '../../wire/index.ts'

interface Heard {
  readonly report: SelfReport | undefined
  readonly problems: string
}

/**
 * Returns whether something has changed since the last call. A neighbour whose report is the same
 * object costs a comparison.
 */
export function watchReports(
  catalog: Pick<Catalog, 'reportOf'>,
  neighbours: () => readonly string[],
): () => boolean {
  let heard: ReadonlyMap<string, Heard> = new Map()
  return () => {
    let hasChanged = false
    const now = new Map<string, Heard>()
    for (const id of neighbours()) {
      const before = heard.get(id)
      const report = catalog.reportOf(id)?.report
      const isSame = before !== undefined && before.report === report
      const one = isSame ? before : { report, problems: problemsIn(report) }
      if (one.problems !== (before?.problems ?? '')) hasChanged = true
      now.set(id, one)
    }
    heard = now
    return hasChanged
  }
}

function problemsIn(report: SelfReport | undefined): string {
  const problems = report === undefined ? [] : reportedProblems(report)
  return problems.length === 0 ? '' : JSON.stringify(problems)
}
