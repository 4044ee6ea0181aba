/**
 * Combines the problems that one node knows with the findings from the facts of several nodes.
 *
 * The node's problems come first and keep its wording, severity and order, so that they match its
 * dashboard, API and alerts. Whatever the facts add to a problem becomes part of its evidence.
 * Findings that no problem covers are listed separately.
 */
import type { Problem } from '../../wire/index.ts'
import { type Conclusion, conclusions, findingOf } from '../doctor/conclusions.ts'
import { DETECTOR_CODES, type Finding, isFigure, type Suspicion } from '../doctor/finding.ts'
import { type Crowd, crowded } from './crowds.ts'
import { faultId } from './problem-id.ts'

export interface ComparedFindings {
  /** The node's problems, in the node's order. */
  readonly known: readonly Finding[]
  /** Findings that only the facts of several nodes reveal, most severe first. */
  readonly others: readonly Finding[]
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
 * @param suspicions The raw findings from the facts of all nodes that responded.
 * @param problems The problems as the queried node lists them.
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
    // The facts never show what the detectors find. Such problems are kept, because they are listed
    // only while they last.
    const isMeasured = DETECTOR_CODES.some((code) => code === problem.code)
    if (onlyShown && !isMeasured && same.length + causes.length === 0) continue
    known.push(knownFinding(problem, same[0]?.fault, causes))
  }
  const isNews = ({ fault }: Conclusion): boolean => !isFigure(fault) || !hasHeardOf(fault.node)
  return { known, others: [...others].filter(isNews).map(findingOf) }
}

/** Returns a conclusion's fault and, for a group, the faults of all its members. */
function faultsOf({ fault, members }: Crowd): readonly Suspicion[] {
  return [fault, ...members]
}

/** Returns whether a problem describes this fault, either alone or as part of a group of nodes. */
function isAbout({ code, id, nodes, nodes_count }: Problem, fault: Suspicion): boolean {
  return (
    id.startsWith(`${faultId(fault)}-`) ||
    (code === fault.code && nodes_count > 1 && nodes.includes(fault.node))
  )
}

/** Returns whether the node lists this fault as a consequence of the problem. */
function isConsequence({ consequences }: Problem, fault: Suspicion): boolean {
  const ids = new Set(fault.subjects.map(({ id }) => id))
  return consequences.some(
    ({ code, subjects }) => code === fault.code && subjects.some(({ id }) => ids.has(id)),
  )
}

/**
 * @param fault The matching fault found in the facts.
 * @param causes Causes that the facts of several nodes reveal and the queried node does not know.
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
