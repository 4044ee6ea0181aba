/**
 * The same fault at many nodes is one problem with a count: a list of hundreds hides the others.
 */
import { type Conclusion, EVIDENCE_MAX } from '../doctor/conclusions.ts'
import type { Suspicion } from '../doctor/finding.ts'

/** Fewer stand one by one. */
const MANY = 10
const NAMED = 3

/** What stands in the place of several conclusions, and which those were. */
export interface Crowd extends Conclusion {
  /** Empty: it is no crowd. */
  readonly members: readonly Suspicion[]
}

/** Keeps the order, with a crowd in the place of the first of its members. */
export function crowded(conclusions: readonly Conclusion[]): Crowd[] {
  const alike = Map.groupBy(conclusions, ({ fault: { code, many } }) =>
    many === undefined ? undefined : code,
  )
  return conclusions.flatMap((one): Crowd[] => {
    const all = one.fault.many === undefined ? undefined : alike.get(one.fault.code)
    if (all === undefined || all.length < MANY) return [{ ...one, members: [] }]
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
