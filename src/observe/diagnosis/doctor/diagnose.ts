/**
 * The doctor uses the facts that nodes report to work out what is wrong with a fabric, at which
 * node, and what to do about it.
 *
 *     const findings = diagnose(await allFacts(), unreachable)
 *     findings.length === 0     // healthy
 *
 * It is pure: the same facts give the same findings. Each family of faults has a file of rules.
 * thresholds.ts defines when something counts as a fault, root-causes.ts merges the findings
 * of several nodes, and the walk decides which finding explains which.
 */

import type {
  Finding,
  ListedFinding,
  NodeFacts,
  Rule,
  SystemDoctor,
  UnreachableNode,
} from '../../../core/telemetry/index.ts'
import {
  type Examination,
  type ExamineOptions,
  examine,
  readSuspicion,
} from '../../../core/telemetry/index.ts'
import { listed, rootCauses } from '../causes/root-causes.ts'
import { callRules, shortDeadlines } from '../rules/calls.ts'
import { skewedClocks } from '../rules/clocks.ts'
import { crossedThresholds } from '../rules/crossed-thresholds.ts'
import {
  failingFunctions,
  functionsThatHung,
  hangingFunctions,
} from '../rules/failing-functions.ts'
import { linkFaults } from '../rules/links.ts'
import { alertUndelivered, logLost } from '../rules/log-and-alert-output.ts'
import { peerRules } from '../rules/peers.ts'
import { policyRules } from '../rules/policies.ts'
import { blockedLoops, memoryShort, starvedNodes } from '../rules/processes.ts'
import { restartLoops } from '../rules/restarts.ts'
import { routeFaults } from '../rules/routes.ts'
import { droppedReaders, slowReaders } from '../rules/slow-readers.ts'
import { uncheckedRoutes } from '../rules/unchecked-routes.ts'

/**
 * Returns the findings, most severe first. The list is empty for a healthy fabric.
 *
 * @param facts The facts of every node that responded.
 * @param unreachable The nodes that were queried and did not respond.
 * @param doctors The diagnostic rules of the systems.
 * @internal
 */
export function diagnose(
  facts: readonly NodeFacts[],
  unreachable: readonly UnreachableNode[] = [],
  options: ExamineOptions = {},
  doctors: readonly SystemDoctor[] = [],
): ListedFinding[] {
  return rootCauses(findingsOf(examine(facts, unreachable, options), doctors)).map(listed)
}

const PROCESS_RULES: readonly Rule[] = [
  blockedLoops,
  starvedNodes,
  memoryShort,
  slowReaders,
  droppedReaders,
  skewedClocks,
]
const CALL_RULES: readonly Rule[] = [
  ...callRules,
  failingFunctions,
  hangingFunctions,
  functionsThatHung,
  shortDeadlines,
  logLost,
  alertUndelivered,
  uncheckedRoutes,
]

/** Runs all rules and returns their findings, before root-cause analysis. */
export function findingsOf(exam: Examination, doctors: readonly SystemDoctor[]): Finding[] {
  const examined = (rules: readonly Rule[]): Finding[] => rules.flatMap((one) => one.examine(exam))
  return [
    ...examined(PROCESS_RULES),
    ...restartLoops(exam),
    ...examined(peerRules),
    ...linkFaults(exam),
    ...routeFaults(exam),
    ...examined(policyRules),
    ...examined(CALL_RULES),
    ...doctors.flatMap((doctor) => doctor.examine(exam).map(readSuspicion)),
    ...crossedThresholds.examine(exam),
  ]
}

/**
 * Returns the nodes to query next: peers of the known nodes that have a monitoring URL and have not
 * been queried yet.
 */
export function nodesToAsk(
  facts: readonly NodeFacts[],
  asked: ReadonlySet<string>,
): { readonly node_id: string; readonly monitoring_url: string }[] {
  const urls = new Map<string, string>()
  for (const { peers } of facts) {
    for (const { departed, monitoring_url, node_id } of peers) {
      if (
        departed ||
        monitoring_url === null ||
        asked.has(monitoring_url) ||
        facts.some((node) => node.node_id === node_id)
      )
        continue
      urls.set(node_id, monitoring_url)
    }
  }
  return [...urls].map(([node_id, monitoring_url]) => ({ node_id, monitoring_url }))
}
