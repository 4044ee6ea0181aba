import { describe, expect, it } from 'vitest'
import type { ClusterEdge, NodeDetail, NodeRow } from '../../../core/wire/index.ts'
import { type NeededNodeFacts, neededBecause, reportedRows } from './needed-node.ts'

const row = (node_id: string, cluster_id = 'emea', status: NodeRow['status'] = 'healthy') =>
  ({ node_id, cluster_id, status }) as NodeRow
const edge = (source_cluster: string, target_cluster: string, known_by = 'link') =>
  ({ source_cluster, target_cluster, status: 'up', known_by }) as ClusterEdge
const link = (cluster_id: string) => ({ cluster_id, status: 'up' }) as NodeDetail['links'][number]

const FACTS: NeededNodeFacts = {
  nodeId: 'ws://a:1',
  clusterId: 'emea',
  nodes: [row('ws://a:1'), row('ws://b:1'), row('ws://c:1'), row('ws://x:1', 'apac')],
  majorities: [],
  edges: [],
  siblingLinks: [],
}
const GROUP = { what: 'the group', members: ['ws://a:1', 'ws://b:1', 'ws://c:1'], missing: [] }

describe('whether others need a node', () => {
  it('is so for the last healthy one of its cluster', () => {
    expect(neededBecause(FACTS)).toBeUndefined()
    const nodes = [row('ws://a:1'), row('ws://b:1', 'emea', 'drained'), row('ws://x:1', 'apac')]
    expect(neededBecause({ ...FACTS, nodes })).toContain('last healthy node of cluster emea')
  })

  it('goes by what nodes report themselves, before gossip has told of it', () => {
    const report = (nodeId: string, drain: object | null) =>
      ({ nodeId, answer: { status: 'healthy', drain, links: [] } }) as never
    const late = [row('ws://a:1'), row('ws://b:1'), row('ws://x:1', 'apac')]
    const drained = reportedRows(late, [report('ws://b:1', { left: [] })])
    expect(neededBecause({ ...FACTS, nodes: drained })).toContain('last healthy node')
    const takenBack = reportedRows(
      [row('ws://a:1'), row('ws://b:1', 'emea', 'drained')],
      [report('ws://b:1', null)],
    )
    expect(neededBecause({ ...FACTS, nodes: takenBack })).toBeUndefined()
  })

  it('is so for one without which a group has no majority', () => {
    expect(neededBecause({ ...FACTS, majorities: [GROUP] })).toBeUndefined()
    const missing = { ...GROUP, missing: ['ws://c:1'] }
    expect(neededBecause({ ...FACTS, majorities: [missing] })).toContain('no majority of its 3')
    // Without a majority there is none to lose.
    const broken = { ...GROUP, missing: ['ws://b:1', 'ws://c:1'] }
    expect(neededBecause({ ...FACTS, majorities: [broken] })).toBeUndefined()
  })

  it('counts drained members as missing', () => {
    const nodes = [row('ws://a:1'), row('ws://b:1'), row('ws://c:1', 'emea', 'drained')]
    expect(neededBecause({ ...FACTS, nodes, majorities: [GROUP] })).toContain('no majority')
  })

  it('is so for the only way to another cluster', () => {
    const edges = [edge('apac', 'emea')]
    expect(neededBecause({ ...FACTS, edges })).toContain('only link to cluster apac')
    expect(neededBecause({ ...FACTS, edges, siblingLinks: [link('apac')] })).toBeUndefined()
    // By way of a third cluster.
    const around = [...edges, edge('apac', 'latam', 'route')]
    expect(
      neededBecause({ ...FACTS, edges: around, siblingLinks: [link('latam')] }),
    ).toBeUndefined()
    // A node that does not answer may have a link.
    expect(neededBecause({ ...FACTS, edges, siblingLinks: undefined })).toBeUndefined()
  })
})
