/** Says how the application's requests, runs and calls have fared in the last minute. */
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import type { WorkSummary } from '../../../src/core/wire/monitoring/management-work.ts'
import { UNKNOWN_OUTCOME } from '../../../src/core/wire/monitoring/work-kinds.ts'
import { counted, joined, named, whole } from '../words.ts'

type Row = Pick<
  WorkSummary,
  'answers' | 'count' | 'failures' | 'kind' | 'level' | 'name' | 'operation'
>

const NOUNS = new Map([
  ['route', 'request'],
  ['run', 'run'],
  ['call', 'call'],
])
/** Fewer failures may be one user who tries again. */
const FAILURES_MIN = 10

export function mostlyFails({ count, failures }: Row): boolean {
  return failures >= FAILURES_MIN && 2 * failures > count
}

/** Returns a headline about the route, workflow or function that fails most, if any mostly does. */
export function outageIn(work: readonly Row[]): string | undefined {
  const [worst] = work
    .filter((row) => NOUNS.has(row.kind) && row.operation === '' && mostlyFails(row))
    .sort((a, b) => b.failures - a.failures)
  return worst && `most ${NOUNS.get(worst.kind)}s of '${named(worst.name)}' have just failed`
}

/**
 * Returns a headline about a route whose failures may go unnoticed, if there is one. The doctor's
 * note comes later than the measurements, and outlasts them.
 */
export function doubtIn(
  work: readonly Row[],
  problems: readonly Pick<Problem, 'code' | 'silenced' | 'subject'>[],
): string | undefined {
  const [row] = work
    .filter(({ answers }) => answers?.some(({ kind }) => kind === UNKNOWN_OUTCOME))
    .sort((a, b) => b.count - a.count)
  const note = problems.find(({ code, silenced }) => code === 'route_unchecked' && !silenced)
  const name = row?.name ?? note?.subject
  return name && `no known problem, but failures of '${named(name)}' may go unnoticed`
}

/**
 * Returns a sentence about the work that failed or did not end, or an empty string.
 *
 * @param isWell Whether it may name successes too. Beside a problem, they would reassure.
 */
export function recentText(work: readonly Row[], isWell: boolean): string {
  const clauses = [...NOUNS].flatMap(([kind, noun]) => {
    const sum = (operation: string, member: 'count' | 'failures' | 'level') =>
      work
        .filter((row) => row.kind === kind && row.operation === operation)
        .reduce((total, row) => total + (row[member] ?? 0), 0)
    const [count, failures] = [sum('', 'count'), sum('', 'failures')]
    if (failures > 0) return `${whole(failures)} of ${counted(count, noun)} failed`
    if (count > 0) return isWell ? `${counted(count, noun)} ended` : []
    // It is normal for a run to stay open for days.
    const open = kind === 'run' ? 0 : Math.round(sum('open', 'level'))
    return open > 0 ? `${counted(open, noun)} did not end` : []
  })
  return clauses.length === 0 ? '' : `In the last minute, ${joined(clauses, 'and')}. `
}
