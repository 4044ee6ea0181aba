/** Reports a node that its peers can reach but whose monitoring service is unreachable. */

import type { Examination } from '../../../core/telemetry/index.ts'
import { commands, faults, isOnLoopback, rule, subjects } from '../../../core/telemetry/index.ts'

export const monitoringUnreachable = rule({
  code: 'monitoring_unreachable',
  find: (exam: Examination) =>
    exam.unreachable
      .filter(
        ({ node_id: nodeId, reason }) =>
          reason !== 'silent' && (nodeId === null || !exam.isDeparted(nodeId)),
      )
      .map((unanswered) => ({
        ...unanswered,
        node: unanswered.node_id ?? unanswered.monitoring_url,
        isAlone: unanswered.node_id === null || !exam.sightings.has(unanswered.node_id),
      })),
  severity: ({ isAlone }) => (isAlone ? 'critical' : 'warning'),
  summary: ({ monitoring_url: url, node, reason }) =>
    reason === 'bad_answer'
      ? `Node ${node} could not be examined: the service at ${url} gives no diagnosis.`
      : `Node ${node} could not be examined: its monitoring service at ${url} does not answer.`,
  subjects: ({ node_id: id }) => (id === null ? [] : [subjects.node(id)]),
  evidence: ({ error, monitoring_url: url }) => [`${url}: ${error}`],
  remedy: ({ monitoring_url: url }) =>
    isOnLoopback(url)
      ? 'Check that the node runs with monitoring on (monitoring_enabled). If it is on another machine, run the doctor there: its service answers that machine only.'
      : 'Check that the node runs with monitoring on (monitoring_enabled), and that its monitoring port can be reached from here.',
  command: ({ node_id: id }) => (id === null ? commands.health : commands.explainPeer(id)),
  effects: ({ node }) => [faults.nodeUnavailable(node)],
})
