/** Rules for links that keep breaking and reconnecting. */

import type { Examination, Finding } from '../../../core/telemetry/index.ts'
import {
  commands,
  FLAPS,
  faults,
  pair,
  plainError,
  subjects,
} from '../../../core/telemetry/index.ts'
import { type LinkBreak, linkBreakWords } from './link-breaks.ts'
import { refusesLinks } from './lost-nodes.ts'
import { causesOfLinks, effectsOfWay } from './reachability.ts'

interface Flapping {
  readonly ends: readonly [string, string]
  readonly reconnects: number
  readonly lines: readonly string[]
  /** When each end last saw the link break, in Unix seconds. */
  readonly brokeAt: readonly number[]
  readonly breaks: readonly LinkBreak[]
}

/**
 * Reports flapping links. Both ends count the same breaks. If a node's links to several peers flap,
 * that node is the suspect, and they become one finding.
 */
export function linkFaults(exam: Examination): Finding[] {
  const flapping = flappingLinks(exam)
  const counts = new Map<string, number>()
  for (const { ends } of flapping)
    for (const end of ends) counts.set(end, (counts.get(end) ?? 0) + 1)
  const byNode = new Map<string, Flapping[]>()
  for (const link of flapping) {
    const [a, b] = link.ends
    const node = (counts.get(b) ?? 0) > (counts.get(a) ?? 0) ? b : a
    byNode.set(node, [...(byNode.get(node) ?? []), link])
  }
  return [...byNode].map(([node, links]): Finding => {
    const others = links.map(({ ends }) => (ends[0] === node ? ends[1] : ends[0]))
    const most = Math.max(...links.map(({ reconnects }) => reconnects))
    const { cause, isOwnDoing, remedy } = linkBreakWords(links.flatMap(({ breaks }) => breaks))
    const summary = `The ${others.length === 1 ? 'link' : 'links'} between ${node} and ${others.join(', ')} keep${others.length === 1 ? 's' : ''} breaking: restored ${most} times in 10 minutes.`
    return {
      severity: 'warning',
      code: 'link_flapping',
      node,
      subject: others.length === 1 ? pair(node, others[0] as string) : node,
      summary: cause === undefined ? summary : `${summary} ${cause}`,
      subjects: [node, ...others].map((id) => subjects.node(id)),
      evidence: links.flatMap(({ lines }) => lines),
      remedy,
      command: commands.explainPeer(others[0] as string),
      causes: [
        ...causesOfLinks(exam, [node, ...others]),
        ...others.flatMap((other) => [faults.nodeUnavailable(other)]),
        // Each peer sees only its own link flapping, and this finding explains those reports.
        ...(others.length > 1 ? others.map((other) => faults.linkBroken(node, other)) : []),
      ],
      seenAt: links.flatMap(({ brokeAt }) => brokeAt),
      effects: isOwnDoing
        ? others.map((other) => faults.linkBroken(node, other))
        : [
            faults.linksBreaking(node),
            ...others.flatMap((other) => [
              faults.linksBreaking(other),
              faults.linkBroken(node, other),
              ...effectsOfWay(exam, node, other),
            ]),
          ],
    }
  })
}

/**
 * Returns the flapping links, ignoring those that have been stable for a while and those to nodes
 * that have left.
 */
function flappingLinks(exam: Examination): Flapping[] {
  const links = new Map<string, Flapping>()
  for (const node of exam.nodes) {
    const by = node.node_id
    for (const peer of node.peers) {
      const { departed, link, node_id: nodeId } = peer
      if (
        departed ||
        refusesLinks(peer) ||
        link === null ||
        link.reconnects_10m < FLAPS ||
        !exam.isRecent(node, link.last_disconnect_at ?? node.wall_clock)
      )
        continue
      const last = link.last_disconnect_reason
        ? `; the last time: ${plainError(link.last_disconnect_reason)}`
        : ''
      const line = `${by}: link to ${nodeId} broke unexpectedly and was restored ${link.reconnects_10m} times in 10 minutes${last}`
      const key = pair(by, nodeId)
      const known = links.get(key)
      links.set(key, {
        ends: known?.ends ?? [by, nodeId],
        reconnects: Math.max(known?.reconnects ?? 0, link.reconnects_10m),
        lines: [...(known?.lines ?? []), line],
        breaks: [...(known?.breaks ?? []), { by: node, peer: nodeId, link }],
        brokeAt: [...(known?.brokeAt ?? []), link.last_disconnect_at ?? node.wall_clock],
      })
    }
  }
  return [...links.values()]
}
