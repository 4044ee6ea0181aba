/** Rules for nodes that share a name or run different releases. */

import type { NodeFacts, Severity } from '../../../core/telemetry/index.ts'
import {
  commands,
  duration,
  type Examination,
  faults,
  NAME_SHARED_SECONDS,
  NAME_TOGETHER_SECONDS,
  RELEASES_LASTING_SECONDS,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'

interface SharedName {
  readonly by: NodeFacts
  readonly name: string
  readonly nodes: readonly string[]
  readonly since: number
}

const NAMED_MAX = 4

/** Formats a list of nodes as in `a, b and 3 more`. */
function listed(nodes: readonly string[]): string {
  if (nodes.length === 1) return nodes[0] ?? ''
  const named = nodes.slice(0, nodes.length > NAMED_MAX ? NAMED_MAX - 1 : nodes.length - 1)
  const rest = nodes.slice(named.length)
  return `${named.join(', ')} and ${rest.length === 1 ? rest[0] : `${rest.length} more`}`
}

function shown(nodes: readonly string[]): readonly string[] {
  return nodes.length > NAMED_MAX ? nodes.slice(0, NAMED_MAX - 1) : nodes
}

/**
 * Reports nodes that share a name. Pages and commands refer to nodes by name, so the name becomes
 * ambiguous.
 */
export const nameShared = rule({
  code: 'name_shared',
  find: ({ nodes }: Examination) =>
    nodes.flatMap((by): SharedName[] => {
      if (by.namesakes === undefined) return []
      const { answered_at: answeredAt = 0, name, nodes: others, since } = by.namesakes
      const areTogether = answeredAt - since >= NAME_TOGETHER_SECONDS
      if (!areTogether && by.wall_clock - since < NAME_SHARED_SECONDS) return []
      return [{ by, name, nodes: [by.node_id, ...others].sort(), since }]
    }),
  severity: 'warning',
  node: ({ nodes }) => nodes[0] ?? '',
  subject: ({ name }) => name,
  nodes: ({ nodes }) => nodes,
  summary: ({ name, nodes }) =>
    `${nodes.length === 2 ? 'Two' : nodes.length} nodes have the name '${name}': ${listed(nodes)}.`,
  subjects: ({ nodes }) => shown(nodes).map((id) => subjects.node(id)),
  evidence: ({ by, nodes, since }) => [
    `${by.node_id}: ${nodes.filter((id) => id !== by.node_id).join(', ')} have had its name for ${duration(by.wall_clock - since)}`,
  ],
  remedy:
    'Give each node a name of its own (setting name). A settings file may have been copied from one machine to the other.',
  command: ({ by }) => commands.listPeers(by.node_id),
  effects: ({ nodes }) => nodes.map(faults.nodeReplaced),
  since: ({ since }) => since,
})

export const releasesMixed = rule({
  code: 'releases_mixed',
  find: ({ nodes }: Examination) =>
    nodes.flatMap((by) => {
      const { nodes: byRelease = {}, since = by.wall_clock } = by.releases ?? {}
      const seconds = by.wall_clock - since
      const releases = Object.entries(byRelease).sort(([, a], [, b]) => a.length - b.length)
      return releases.length < 2 ? [] : [{ by, releases, seconds, since }]
    }),
  severity: ({ seconds }): Severity => (seconds < RELEASES_LASTING_SECONDS ? 'info' : 'warning'),
  node: ({ by }) => by.node_id,
  subject: 'releases',
  summary: ({ releases, seconds }) =>
    `Nodes have run different releases for ${duration(seconds)}: ${releases.map(([release, nodes]) => `${release} on ${listed(nodes)}`).join('; ')}.`,
  subjects: ({ releases }) =>
    releases.flatMap(([, nodes]) => shown(nodes).map((id) => subjects.node(id))),
  evidence: ({ by, releases }) =>
    releases.map(([release, nodes]) => `${by.node_id}: ${nodes.length} nodes have ${release}`),
  remedy:
    'Upgrade the remaining nodes. The releases work together, but new features work fully only once all nodes have them.',
  command: ({ by }) => commands.listPeers(by.node_id),
  since: ({ since }) => since,
})
