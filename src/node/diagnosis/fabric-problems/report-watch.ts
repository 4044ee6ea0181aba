/**
 * Detects when the problems that neighbours report have changed. They send such a report
 * immediately, but it only names the problems. Waiting for the next regular check to fetch the
 * details would show a fault several seconds later.
 */
import type { Catalog } from '../../../cluster/fabric/index.ts'
import { reportedProblems, type SelfReport } from '../../../core/wire/index.ts'

interface Heard {
  readonly report: SelfReport | undefined
  readonly problems: string
}

/**
 * Returns a function that tells whether anything has changed since its last call. A neighbour whose
 * report is still the same object costs only one comparison.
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
