/**
 * Marks the findings that are covered by the queried node's silences (planned work). This lets
 * silences also apply to faults that only the combined facts of several nodes reveal.
 */

import type { ListedFinding } from '../../../core/telemetry/index.ts'
import { silenceOf } from '../../../observe/diagnosis/index.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt } from '../output/json-value.ts'
import type { FabricWalk } from './fabric-walk.ts'

export async function withSilences(
  findings: readonly ListedFinding[],
  client: MonitorClient,
  { nodes }: FabricWalk,
): Promise<readonly ListedFinding[]> {
  if (findings.length === 0) return findings
  const silences = listAt(await bodyIfAny(client, '/mgmt/v1/silences'), 'silences')
  const clusters = new Map(
    nodes
      .flatMap(({ facts }) => [facts, ...facts.peers])
      .map((one) => [one.node_id, one.cluster_id]),
  )
  return findings.map((finding) => {
    const { code, node, subject, subjects } = finding
    const silenced = silenceOf(
      { code, subjects, nodes: subject === node ? [node] : [] },
      silences as Parameters<typeof silenceOf>[1],
      (id) => clusters.get(id) ?? undefined,
    )
    return silenced === undefined ? finding : { ...finding, silenced }
  })
}
