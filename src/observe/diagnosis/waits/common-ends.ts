/**
 * Makes one problem of those whose chains of waits have the same end, although none of them is on
 * the path of another. Two functions that wait for one lock are an example.
 */
import { type Finding, rootOf, vagueness } from '../../../core/telemetry/index.ts'
import { isSignalWait } from '../../../core/wire/index.ts'

/**
 * @param causeOf The key of each explained finding's cause.
 * @returns The same, with the roots that share an end placed under one of them.
 */
export function withCommonEnds(
  findings: ReadonlyMap<string, Finding>,
  causeOf: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const ends = new Map<string, string>()
  for (const [key, finding] of findings) {
    const end = finding.minor ? undefined : endOf(finding)
    const root = rootOf(key, causeOf)
    if (end !== undefined && end === endOf(findings.get(root) as Finding)) ends.set(root, end)
  }
  const roots = [...findings].filter(([key]) => ends.has(key)).sort(leaderFirst)
  const joined = new Map(causeOf)
  for (const [leader, ...others] of Map.groupBy(roots, ([key]) => ends.get(key)).values())
    for (const [key] of others) joined.set(key, (leader as Keyed)[0])
  return joined
}

type Keyed = readonly [string, Finding]

/** The order does not depend on that of the reports, so all nodes list the same problem. */
function leaderFirst([aKey, a]: Keyed, [bKey, b]: Keyed): number {
  return (
    (a.waits?.links.length ?? 0) - (b.waits?.links.length ?? 0) ||
    vagueness(a) - vagueness(b) ||
    (a.since ?? Number.MAX_VALUE) - (b.since ?? Number.MAX_VALUE) ||
    (aKey < bKey ? -1 : 1)
  )
}

function endOf({ profile, waits }: Finding): string | undefined {
  if (!waits?.is_cause || profile !== undefined) return undefined
  // A host is the same for all work, but each workflow has its own signals.
  const isShared = waits.end === 'edge' && !isSignalWait(waits.subject)
  return JSON.stringify([waits.subject, waits.place, isShared ? undefined : waits.work])
}
