/**
 * Lists the candidates for a call or a message, and why each was chosen, passed over or ruled out.
 * Candidates with the same reasons share one row.
 */
import type { CandidateGroup } from '../../../src/core/wire/monitoring/management.ts'
import { isWell, nodeOf } from '../data/fabric.ts'
import { counted, named, whole } from '../words.ts'
import { Glyph, StatusGlyph } from './glyph.tsx'
import { Name, Sentence } from './links.tsx'
import { Heads } from './listing.tsx'

interface CandidatesProps {
  readonly groups: readonly CandidateGroup[]
  readonly title?: string
  /** Whether the chosen candidate is failing or degraded. */
  readonly isFailing?: boolean
}

export function Candidates({
  groups,
  isFailing = false,
  title = 'Who was considered',
}: CandidatesProps) {
  if (groups.length === 0) return null
  const versions = new Set(groups.map(({ facts }) => facts.version))
  return (
    <section>
      <h2>{title}</h2>
      <table>
        <Heads>{[['Node', 'w-nodes'], ['Cluster', 'w-short p2'], ['Why, or why not']]}</Heads>
        <tbody>
          {groups.map((group) => {
            const { chosen, count, nodes, reasons } = group
            const clusters = [...new Set(nodes.map(({ cluster_id: id }) => id))]
            return (
              <tr key={`${nodes[0]?.node_id} ${count} ${group.facts.version}`}>
                <td class={chosen ? 'strong' : undefined}>
                  <State group={group} isFailing={isFailing} />
                  {nodes[0] !== undefined && <Candidate node={nodes[0]} />}
                  {versions.size > 1 && typeof group.facts.version === 'string' && (
                    <span class="faint">{` ${named(group.facts.version)}`}</span>
                  )}
                  {count > 1 && ` and ${whole(count - 1)} more`}
                </td>
                <td class="p2">
                  {clusters.length > 2
                    ? counted(clusters.length, 'cluster')
                    : clusters.map(named).join(', ')}
                </td>
                <td class={`wrap ${chosen ? '' : 'quiet'}`}>
                  <Sentence text={reasons.map(({ text }) => text).join('; ')} />
                </td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </section>
  )
}

/**
 * Shows a candidate's name, as a link if it is a node. Not all candidates are nodes: a lock, for
 * example, is held by an application.
 */
function Candidate({
  node: { name, node_id: id },
}: {
  readonly node: CandidateGroup['nodes'][number]
}) {
  if (!id.includes('://') && nodeOf(id) === undefined) return <bdi>{named(name)}</bdi>
  return (
    <Name kind="node" id={id}>
      {name}
    </Name>
  )
}

/**
 * Shows a candidate's status icon. A candidate that was not chosen is only coloured if its node is
 * unhealthy, because not being chosen is not a fault.
 */
function State({
  group: { chosen, nodes, qualifies },
  isFailing,
}: {
  readonly group: CandidateGroup
  readonly isFailing: boolean
}) {
  if (chosen) return <Glyph mark={isFailing ? 'info' : 'ok'} word="chosen" />
  const status = nodeOf(nodes[0]?.node_id ?? '')?.value.status ?? 'healthy'
  if (!qualifies && !isWell(status)) return <StatusGlyph status={status} />
  return <Glyph mark="info" word={qualifies ? 'would do' : 'does not qualify'} />
}
