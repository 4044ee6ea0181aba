/**
 * Groups the same fault at many nodes into one problem with a count, because a list of hundreds
 * would hide other problems.
 */
import { type Conclusion, EVIDENCE_MAX } from '../doctor/conclusions.ts'
import type { Suspicion } from '../doctor/finding.ts'

/** Minimum size of a group. Fewer faults are listed individually. */
const GROUP_SIZE_MIN = 10
const NAMED = 3

/** A conclusion that replaces a group of similar ones, with the faults of that group. */
export interface Crowd extends Conclusion {
  /** The grouped faults. Empty for a conclusion that is not a group. */
  readonly members: readonly Suspicion[]
}

/**
 * Groups similar conclusions. The order is preserved, and each group takes the position of its
 * first member.
 */
export function crowded(conclusions: readonly Conclusion[]): Crowd[] {
  const alike = Map.groupBy(conclusions, ({ fault: { code, many } }) =>
    many === undefined ? undefined : code,
  )
  return conclusions.flatMap((one): Crowd[] => {
    const all = one.fault.many === undefined ? undefined : alike.get(one.fault.code)
    if (all === undefined || all.length < GROUP_SIZE_MIN) return [{ ...one, members: [] }]
    return all[0] === one ? [crowdOf(all)] : []
  })
}

function crowdOf(all: readonly Conclusion[]): Crowd {
  const members = all.map(({ fault }) => fault)
  const [{ acknowledged, ...first }] = members as [Suspicion]
  const named = members.slice(0, NAMED)
  const names = named.map(({ node }) => node).join(', ')
  const since = members.flatMap((member) => member.since ?? [])
  return {
    fault: {
      ...first,
      subject: '',
      place: '',
      summary: `${members.length} ${first.many}: ${names} and ${members.length - named.length} more.`,
      subjects: named.flatMap(({ node, subjects }) => subjects.filter(({ id }) => id === node)),
      nodes: members.map(({ node }) => node),
      evidence: members.flatMap(({ evidence }) => evidence.slice(0, 1)).slice(0, EVIDENCE_MAX),
      alerts: members.flatMap(({ alerts = [] }) => alerts),
      ...(since.length > 0 && { since: Math.min(...since) }),
      // A group counts as acknowledged only if each of its problems is.
      ...(acknowledged !== undefined &&
        members.every((member) => member.acknowledged !== undefined) && { acknowledged }),
    },
    consequences: all.flatMap(({ consequences }) => consequences),
    members,
  }
}
