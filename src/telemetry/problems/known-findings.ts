/**
 * The problems that one node knows, and what the facts of several nodes show besides.
 *
 * The problems come first, in the words, with the severity and in the order of the node: its
 * dashboard, its API and its alerts say the same. What the facts add to a problem becomes part of
 * its evidence; what no problem covers stands apart.
 */
import type { Problem } from '../../wire/index.ts'
import { type Conclusion, conclusions, findingOf } from '../doctor/conclusions.ts'
import { DETECTOR_CODES, type Finding, isFigure, type Suspicion } from '../doctor/finding.ts'
import { type Crowd, crowded } from './crowds.ts'
import { faultId } from './problem-id.ts'

export interface ComparedFindings {
  /** In the order of the node. */
  readonly known: readonly Finding[]
  /** Only the facts of several nodes show them. The worst first. */
  readonly others: readonly Finding[]
}

export interface CompareOptions {
  /**
   * Leave out problems that the facts do not show: whoever asks counts only the latest failures,
   * and the node counts older ones.
   */
  readonly onlyShown?: boolean
  /**
   * Whether the asked node has heard of the alerts of a node. It knows whether their cause is over,
   * which the facts of one moment do not show.
   */
  readonly hasHeardOf?: (nodeId: string) => boolean
}

/**
 * @param suspicions by the facts of all nodes that answered.
 * @param problems as the node lists them
 */
export function comparedFindings(
  suspicions: readonly Suspicion[],
  problems: readonly Problem[],
  { hasHeardOf = () => false, onlyShown = false }: CompareOptions = {},
): ComparedFindings {
  const found = crowded(conclusions(suspicions))
  const others = new Set<Conclusion>(found)
  const known: Finding[] = []
  for (const problem of problems) {
    const same = found.filter((one) => faultsOf(one).some((fault) => isAbout(problem, fault)))
    const causes = found.filter(
      (one) => !same.includes(one) && one.consequences.some((fault) => isAbout(problem, fault)),
    )
    const effects = found.filter(({ fault }) => isConsequence(problem, fault))
    for (const one of [...same, ...causes, ...effects]) others.delete(one)
    // Facts never show what the detectors find. That is listed only while it lasts.
    const isMeasured = DETECTOR_CODES.some((code) => code === problem.code)
    if (onlyShown && !isMeasured && same.length + causes.length === 0) continue
    known.push(knownFinding(problem, same[0]?.fault, causes))
  }
  const isNews = ({ fault }: Conclusion): boolean => !isFigure(fault) || !hasHeardOf(fault.node)
  return { known, others: [...others].filter(isNews).map(findingOf) }
}

/** One fault, or the same of many nodes. */
function faultsOf({ fault, members }: Crowd): readonly Suspicion[] {
  return [fault, ...members]
}

/** It may be the same fault of many nodes. */
function isAbout({ code, id, nodes, nodes_count }: Problem, fault: Suspicion): boolean {
  return (
    id.startsWith(`${faultId(fault)}-`) ||
    (code === fault.code && nodes_count > 1 && nodes.includes(fault.node))
  )
}

/** The node lists it below the problem. */
function isConsequence({ consequences }: Problem, fault: Suspicion): boolean {
  const ids = new Set(fault.subjects.map(({ id }) => id))
  return consequences.some(
    ({ code, subjects }) => code === fault.code && subjects.some(({ id }) => ids.has(id)),
  )
}

/**
 * @param fault the same by the facts.
 * @param causes what explains it by the facts of several nodes, and the node does not know
 */
function knownFinding(
  problem: Problem,
  fault: Suspicion | undefined,
  causes: readonly Conclusion[],
): Finding {
  const { acknowledged, code, command, id, machine, remedy, severity, silenced, since } = problem
  const { subject, subjects, summary } = problem
  const [node = subjects[0]?.id ?? ''] = problem.nodes
  return {
    id,
    since,
    severity,
    code,
    node: fault?.node ?? node,
    subject: subject ?? fault?.subject ?? subjects[0]?.text ?? node,
    ...(fault?.place !== undefined && { place: fault.place }),
    summary,
    subjects,
    evidence: [
      ...problem.evidence,
      ...causes.map(({ fault: cause }) => `the facts of several nodes add: ${cause.summary}`),
      ...problem.consequences.map((one) => `hence: ${one.summary}`),
    ],
    remedy,
    command,
    ...(machine !== undefined && { machine }),
    ...(acknowledged && { acknowledged }),
    ...(silenced && { silenced }),
  }
}
