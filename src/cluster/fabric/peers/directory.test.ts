import { describe, expect, it } from 'vitest'
import { silentLog } from '../../../core/base/index.ts'
import type { NodeEntry } from '../../../core/wire/index.ts'
import { Directory } from './directory.ts'

const entry = (node_id: string, cluster_id = 'c', more: Partial<NodeEntry> = {}): NodeEntry => ({
  node_id,
  cluster_id,
  scope: 'zone',
  resources: [],
  capabilities: ['rpc'],
  transport_endpoints: [],
  tags: [],
  advertised_at: 100,
  ttl_seconds: 120,
  ...more,
})

const change = (
  nodes: NodeEntry[],
  removals: [string, string][] = [],
  kind = 'gossip',
  now = 100,
) => ({
  delta: {
    nodes,
    node_removals: removals.map(([node_id, cluster_id]) => ({ node_id, cluster_id })),
  },
  source: { kind },
  now,
})

describe('the peer directory', () => {
  it('applies removals before additions, and tracks clusters', () => {
    const directory = new Directory({
      log: silentLog,
      nodeId: 'self',
      isConnected: (id) => id === 'b',
    })
    directory.apply(change([entry('self'), entry('b'), entry('a'), entry('x', 'other')]))
    expect(directory.size).toBe(4)
    expect(directory.neighbours()).toEqual([
      { cluster_id: 'c', node_id: 'a' },
      { cluster_id: 'c', node_id: 'b' },
      { cluster_id: 'other', node_id: 'x' },
    ])
    directory.apply(change([entry('a', 'c', { region: 'r' })], [['a', 'c']]))
    expect(directory.node('a')?.region).toBe('r')
  })

  it('replaces the entry of a node that moves to another cluster, and ignores a removal under the old cluster', () => {
    const directory = new Directory({ log: silentLog, nodeId: 'self', isConnected: () => false })
    directory.apply(change([entry('a', 'old')]))
    directory.apply(change([entry('a', 'new')]))
    directory.apply(change([], [['a', 'old']]))
    expect(directory.clusterOf('a')).toBe('new')
    expect(directory.snapshot()).toMatchObject({ nodes: 1, clusters: 1 })
  })

  it('ignores expired descriptors, except synced ones, which expire by their lease', () => {
    const directory = new Directory({ log: silentLog, nodeId: 'self', isConnected: () => false })
    directory.apply(change([entry('a')], [], 'gossip', 220.001))
    directory.apply(change([entry('b')], [], 'gossip', 220))
    directory.apply(change([entry('c')], [], 'sync', 999))
    expect([...directory.nodes()].map(({ node_id }) => node_id)).toEqual(['b', 'c'])
  })

  it('keeps a linked node with an expired descriptor until its link closes', () => {
    let connected = true
    const directory = new Directory({
      log: silentLog,
      nodeId: 'self',
      isConnected: () => connected,
    })
    const removed: string[] = []
    directory.onRemoved((nodeId) => removed.push(nodeId))
    directory.apply(change([entry('a'), entry('b')]))
    directory.apply(change([], [['a', 'c']], 'expiry'))
    expect(directory.has('a')).toBe(true)
    connected = false
    expect(directory.dropLapsed('b')).toBe(false)
    expect(directory.dropLapsed('a')).toBe(true)
    expect(removed).toEqual(['a'])
  })
})
