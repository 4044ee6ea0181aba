/**
 * Combines the problems that one node knows with the findings from the facts of several nodes.
 *
 * The node's problems come first and keep its wording, severity and order, so that they match its
 * dashboard, API and alerts. Whatever the facts add to a problem becomes part of its evidence.
 * Findings that no problem covers are listed separately.
 */

import {
  DETECTOR_CODES,
  type Finding,
  type ListedFinding,
  WORKER_CODES,
} from '../../../core/telemetry/index.ts'
import type { Problem } from '../../../core/wire/index.ts'
import { isFigure } from '../../../core/wire/index.ts'
import { ALSO_AFFECTS, listed, type RootCause, rootCauses } from '../causes/root-causes.ts'
import { type Crowd, crowded } from './crowds.ts'
import { findingId } from './problem-id.ts'

const CODES_WITHOUT_FACTS: readonly string[] = [...DETECTOR_CODES, ...WORKER_CODES]

export interface ComparedFindings {
  /** The node's problems, in the node's order. */
  readonly known: readonly ListedFinding[]
  /** Findings that only the facts of several nodes reveal, most severe first. */
  readonly others: readonly ListedFinding[]
}

export interface CompareOptions {
  /**
   * Whether to omit problems that the facts do not confirm. Use it when the caller considers only
   * the latest failures, because the node also counts older ones.
   */
  readonly onlyShown?: boolean
  /**
   * Returns whether the queried node has received another node's alerts. If so, it knows whether
   * their cause is over, which a snapshot of facts does not show.
   */
  readonly hasHeardOf?: (nodeId: string) => boolean
}

/**
 * @param findings The findings from the facts of all nodes that responded.
 * @param problems The problems as the queried node lists them.
 */
export function comparedFindings(
  findings: readonly Finding[],
  problems: readonly Problem[],
  { hasHeardOf = () => false, onlyShown = false }: CompareOptions = {},
): ComparedFindings {
  const found = crowded(rootCauses(findings))
  const others = new Set<RootCause>(found)
  const known: ListedFinding[] = []
  for (const problem of problems) {
    const same = found.filter((one) => findingsOf(one).some((finding) => isAbout(problem, finding)))
    const causes = found.filter(
      (one) => !same.includes(one) && one.consequences.some((finding) => isAbout(problem, finding)),
    )
    const effects = found.filter(({ finding }) => isConsequence(problem, finding))
    for (const one of [...same, ...causes, ...effects]) others.delete(one)
    // The facts never show what the detectors or the judge of workers find. Such problems are kept,
    // because they are listed only while they last.
    const isMeasured = CODES_WITHOUT_FACTS.includes(problem.code)
    if (onlyShown && !isMeasured && same.length + causes.length === 0) continue
    known.push(knownFinding(problem, same[0]?.finding, causes))
  }
  const isNews = ({ finding }: RootCause): boolean =>
    !isFigure(finding) || !hasHeardOf(finding.node)
  return { known, others: [...others].filter(isNews).map(listed) }
}

/** Returns a root cause's finding and, for a group, the findings of all its members. */
function findingsOf({ finding, members }: Crowd): readonly Finding[] {
  return [finding, ...members]
}

/**
 * Returns whether a problem describes this finding, either alone or as part of a group of nodes.
 */
function isAbout({ code, id, nodes, nodes_count }: Problem, finding: Finding): boolean {
  return (
    id.startsWith(`${findingId(finding)}-`) ||
    (code === finding.code && nodes_count > 1 && nodes.includes(finding.node))
  )
}

/** Returns whether the node lists this finding as a consequence of the problem. */
function isConsequence({ consequences }: Problem, finding: Finding): boolean {
  const ids = new Set(finding.subjects.map(({ id }) => id))
  return consequences.some(
    ({ code, subjects }) => code === finding.code && subjects.some(({ id }) => ids.has(id)),
  )
}

/**
 * @param finding The matching finding found in the facts.
 * @param causes Causes that the facts of several nodes reveal and the queried node does not know.
 */
function knownFinding(
  problem: Problem,
  finding: Finding | undefined,
  causes: readonly RootCause[],
): ListedFinding {
  const { acknowledged, code, command, id, machine, remedy, severity, silenced, since } = problem
  const { subject, subjects, summary } = problem
  const [node = subjects[0]?.id ?? ''] = problem.nodes
  return {
    id,
    since,
    severity,
    code,
    node: finding?.node ?? node,
    subject: subject ?? finding?.subject ?? subjects[0]?.text ?? node,
    ...(finding?.place !== undefined && { place: finding.place }),
    ...(problem.impact && { impact: problem.impact }),
    summary,
    subjects,
    evidence: [
      ...problem.evidence,
      ...causes.map(({ finding: cause }) => `the facts of several nodes add: ${cause.summary}`),
      ...problem.consequences.map((one) => `${ALSO_AFFECTS}: ${one.summary}`),
    ],
    ...(problem.path && { path: problem.path, origin: problem.origin }),
    ...(problem.waits && { waits: problem.waits }),
    remedy,
    command,
    ...(problem.investigate_command && { investigate_command: problem.investigate_command }),
    ...(machine !== undefined && { machine }),
    ...(acknowledged && { acknowledged }),
    ...(silenced && { silenced }),
  }
}
