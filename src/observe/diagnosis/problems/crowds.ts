/**
 * Groups the same fault at many nodes into one problem with a count, because a list of hundreds
 * would hide other problems.
 */

import type { Finding } from '../../../core/telemetry/index.ts'
import { EVIDENCE_MAX, type RootCause } from '../causes/root-causes.ts'

/** Minimum size of a group. Fewer findings are listed individually. */
const GROUP_SIZE_MIN = 10
const NAMED = 3

/** A root cause that replaces a group of similar ones, with the findings of that group. */
export interface Crowd extends RootCause {
  /** The grouped findings. Empty for a root cause that is not a group. */
  readonly members: readonly Finding[]
}

/**
 * Groups similar root causes. The order is preserved, and each group takes the position of its
 * first member.
 */
export function crowded(roots: readonly RootCause[]): Crowd[] {
  const alike = Map.groupBy(roots, ({ finding: { code, many } }) =>
    many === undefined ? undefined : code,
  )
  return roots.flatMap((one): Crowd[] => {
    const all = one.finding.many === undefined ? undefined : alike.get(one.finding.code)
    if (all === undefined || all.length < GROUP_SIZE_MIN) return [{ ...one, members: [] }]
    return all[0] === one ? [crowdOf(all)] : []
  })
}

function crowdOf(all: readonly RootCause[]): Crowd {
  const members = all.map(({ finding }) => finding)
  const [{ acknowledged, ...first }] = members as [Finding]
  const named = members.slice(0, NAMED)
  const names = named.map(({ node }) => node).join(', ')
  const since = members.flatMap((member) => member.since ?? [])
  return {
    finding: {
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
