/**
 * Makes one problem of those whose accounts or chains of waits have the same end, although none of
 * them is on the path of another. Two functions that wait for one lock are an example, and so are
 * two callers behind one slow link.
 */
import { callerLabel } from '../../../core/base/index.ts'
import { type Finding, findingKey, vagueness } from '../../../core/telemetry/index.ts'
import { isSignalWait } from '../../../core/wire/index.ts'
import { type Causes, originOf } from './walk.ts'

const TOGETHER_SECONDS = 60

/** Returns the causes, with the origins that share an end placed under one of them. */
export function withCommonEnds(
  findings: readonly Finding[],
  causeOf: Causes<Finding>,
): Causes<Finding> {
  const roots = new Set<Finding>()
  for (const finding of findings) {
    const end = finding.minor ? undefined : endOf(finding)
    const root = originOf(finding, causeOf)
    if (end !== undefined && end === endOf(root)) roots.add(root)
  }
  const joined = new Map(causeOf)
  for (const [leader, ...others] of Map.groupBy([...roots].sort(leaderFirst), endOf).values())
    for (const other of others)
      if (isOfOneEvent(leader as Finding, other)) joined.set(other, leader as Finding)
  return joined
}

/**
 * A chain of waits has seen its end. An account knows only a service or an address, behind which
 * there may be several faults, so these must also have begun together.
 */
function isOfOneEvent(one: Finding, other: Finding): boolean {
  const apartSeconds = Math.abs((one.since ?? 0) - (other.since ?? 0))
  return one.waits?.is_cause === true || apartSeconds <= TOGETHER_SECONDS
}

/** The order does not depend on that of the reports, so all nodes list the same problem. */
function leaderFirst(a: Finding, b: Finding): number {
  return (
    (a.waits?.links.length ?? 0) - (b.waits?.links.length ?? 0) ||
    vagueness(a) - vagueness(b) ||
    (a.since ?? Number.MAX_VALUE) - (b.since ?? Number.MAX_VALUE) ||
    (findingKey(a) < findingKey(b) ? -1 : 1)
  )
}

function endOf({
  code,
  node,
  nodes = [],
  origin,
  profile,
  waits,
  work,
}: Finding): string | undefined {
  // A rule sees the long blocks of an event loop, and a detector sees the many short ones.
  if (work?.kind === 'resource' && work.name === 'event_loop' && nodes.length <= 1)
    return `event loop of ${node}`
  if (profile !== undefined) return undefined
  if (origin !== undefined && origin.is !== 'work' && origin.is !== 'undecided')
    return `${origin.is} ${origin.step.service ?? callerLabel(origin.step)}`
  if (!waits?.is_cause) {
    if (origin !== undefined) return origin.is === 'work' ? callerLabel(origin.step) : undefined
    // Each cluster judges the servers that it uses, and its own instances of a service.
    const isShared = work?.kind === 'dependency' || work?.service !== undefined
    return isShared ? `${code} ${work.operation} ${callerLabel(work)}` : undefined
  }
  // A host is the same for all work, but each workflow has its own signals.
  const isShared = waits.end === 'edge' && !isSignalWait(waits.subject)
  return JSON.stringify([waits.subject, waits.place, isShared ? undefined : waits.work])
}
