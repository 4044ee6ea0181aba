/**
 * Recognises that unrelated work became slower together on the same nodes, as it does on a starved
 * machine. That is one problem. Each subject may have another judge, so this runs where all
 * findings meet. A fault of those nodes explains each subject by itself, and never the group.
 */

import type { Finding } from '../../../core/telemetry/index.ts'
import { commands, faults, slowNodesIn, subjects } from '../../../core/telemetry/index.ts'
import { listed } from '../detectors/amounts.ts'
import { DELAYS_PER_OPERATION } from './node-steps.ts'

const SUBJECTS_MIN = 3
/** The onsets must lie within this time of the middle one. */
const TOGETHER_SECONDS = 30

export function slowNodes(findings: readonly Finding[]): Finding[] {
  const byNodes = Map.groupBy(
    findings.filter(({ code, minor }) => code === 'work_slower' && !minor),
    ({ parts }) => slowNodesIn(parts).join(),
  )
  return [...byNodes].flatMap(([nodeIds, slower]): Finding | [] => {
    if (nodeIds === '') return []
    const onsets = slower.map(({ since = 0 }) => since).sort((a, b) => a - b)
    const middle = onsets[onsets.length >> 1] ?? 0
    const timely = slower.filter(({ since = 0 }) => Math.abs(since - middle) <= TOGETHER_SECONDS)
    const delays = timely.flatMap(({ delayMs }) => delayMs ?? []).sort((a, b) => a - b)
    const explainsMs = DELAYS_PER_OPERATION * (delays[delays.length >> 1] ?? 0)
    const together = timely.filter(({ delayMs = 0 }) => delayMs <= explainsMs)
    const names = [...new Set(together.map(({ subject }) => subject))].sort()
    const [first] = together
    if (first === undefined || names.length < SUBJECTS_MIN) return []
    const nodes = slowNodesIn(first.parts)
    const named = together.flatMap((one) => one.subjects).find(({ id }) => id === nodes[0])
    const where =
      nodes.length === 1 ? (named?.text ?? 'one node') : `the same ${nodes.length} nodes`
    const change = together.every((one) => one.afterChange) ? first.afterChange : undefined
    return {
      code: 'node_slower',
      severity: 'warning',
      minor: true,
      node: first.node,
      nodes,
      subject: nodes.join(' '),
      since: Math.min(...together.map(({ since = middle }) => since)),
      seenAt: first.seenAt ?? [],
      summary: `Unrelated work became slower at the same time on ${where}: ${listed(names)}.${change === undefined ? '' : ` ${change}`}`,
      ...(change === undefined && { unexplained: 'The cause is unknown.' }),
      subjects: nodes.length === 1 && named ? [named] : nodes.map((id) => subjects.node(id)),
      evidence: [],
      remedy:
        'Check the processors and the memory of the machines, their latest deploy, and any database or service that all of this work uses.',
      command: commands.workList,
      causes: [faults.nodesSlow(nodes)],
      explainsMs,
    }
  })
}
