/**
 * Explains what failed between this node and another cluster, what has been tried, and what happens
 * next.
 */

import { THIS_NODE } from '../../cluster/contract/index.ts'
import { isSameNodeUrl } from '../../core/base/index.ts'
import {
  commands,
  type Evidence,
  type Explanation,
  nearestName,
} from '../../core/telemetry/index.ts'
import { REASONS } from './conditions.ts'
import { isUsable, type Judgement, type SeenNode, troubleOf } from './judgement.ts'
import type { Recovery } from './recovery.ts'
import type { Sightings } from './sightings.ts'

export interface RecoveryExplainerDeps {
  readonly slowMs: number
  readonly ownCluster: string
  readonly recoveries: ReadonlyMap<string, Recovery>
  readonly sightings: Pick<Sightings, 'read' | 'subjectOf'>
}

/**
 * Builds the explanation for one cluster.
 * @param asked A cluster id, or the URL of one of its nodes.
 */
export function explainRecovery(deps: RecoveryExplainerDeps, asked: string): Explanation {
  const { recoveries, sightings, slowMs } = deps
  const seen = sightings.read()
  const subject = subjectAsked(deps, seen, asked)
  const recovery = subject === undefined ? undefined : recoveries.get(subject)
  const sighted = subject === undefined ? [] : (seen.get(subject) ?? [])
  const nodes = sighted.map((node) => withMeasuredRoundTrip(node, recovery?.judgement))
  if (subject === undefined || (nodes.length === 0 && recovery === undefined))
    return unknown(deps, seen, asked)
  const { condition = 'healthy', doing = '', next = '' } = recovery?.judgement ?? {}
  const holds: Evidence[] = nodes.flatMap((node) => {
    const trouble = troubleOf(node, slowMs)
    return trouble === undefined
      ? []
      : [{ what: 'failed', at: null, text: `${node.nodeId}: ${trouble}` }]
  })
  if (doing !== '') holds.push({ what: 'now', at: null, text: doing })
  if (next !== '') holds.push({ what: 'next', at: null, text: next })
  const tried = (recovery?.steps ?? []).map(
    ({ at, strategy, text }): Evidence => ({
      what: 'tried',
      at,
      text: strategy === undefined ? text : `${strategy}: ${text}`,
    }),
  )
  return {
    kind: 'recovery',
    name: asked,
    verdict: condition,
    reason: nodes.length === 0 ? 'its nodes have left' : REASONS[condition],
    since: recovery?.since ?? null,
    evidence: [...holds, ...tried],
    candidates: nodes.map((node) => candidateOf(node, subject, slowMs)),
    next: condition === 'healthy' ? [] : nextCommands(nodes, subject),
  }
}

/**
 * A link's own estimate lags behind the measurement that made its cluster count as slow. That
 * measurement is of the fastest link, so no other link is faster.
 */
function withMeasuredRoundTrip(node: SeenNode, judgement: Judgement | undefined): SeenNode {
  if (judgement?.condition !== 'slow' || judgement.roundTripMs === null || !isUsable(node))
    return node
  return { ...node, roundTripMs: Math.max(node.roundTripMs ?? 0, judgement.roundTripMs) }
}

function candidateOf(node: SeenNode, subject: string, slowMs: number) {
  const trouble = troubleOf(node, slowMs)
  return {
    id: node.nodeId,
    cluster_id: subject === node.nodeId ? null : subject,
    qualifies: isUsable(node),
    chosen: isUsable(node),
    reasons: [
      {
        code: trouble === undefined ? 'well' : 'in_trouble',
        text: trouble ?? 'nothing is wrong with it',
      },
    ],
    facts: { round_trip_ms: node.roundTripMs, dials_failed: node.dial?.consecutive_failures ?? 0 },
  }
}

function nextCommands(nodes: readonly SeenNode[], subject: string): string[] {
  const first = nodes.find(({ isLinked }) => !isLinked) ?? nodes[0]
  const ofNode = first === undefined ? [] : [commands.explainPeer(first.nodeId)]
  return first?.nodeId === subject ? ofNode : [...ofNode, commands.explainRoute(subject)]
}

function subjectAsked(
  { recoveries, sightings }: RecoveryExplainerDeps,
  seen: ReadonlyMap<string, readonly SeenNode[]>,
  asked: string,
) {
  if (seen.has(asked) || recoveries.has(asked)) return asked
  const node = [...seen.values()].flat().find(({ nodeId }) => isSameNodeUrl(nodeId, asked))
  return node === undefined ? undefined : sightings.subjectOf(node.nodeId)
}

function unknown(
  { ownCluster, recoveries }: RecoveryExplainerDeps,
  seen: ReadonlyMap<string, unknown>,
  asked: string,
): Explanation {
  const known = [...new Set([...seen.keys(), ...recoveries.keys()])].sort()
  const nearest = nearestName(asked, known)
  const listed = known
    .map((subject) => `${subject} (${recoveries.get(subject)?.judgement.condition ?? 'healthy'})`)
    .join(', ')
  const reason =
    asked === ownCluster
      ? `${THIS_NODE} belongs to that cluster: mpreg doctor and mpreg explain peer show what is wrong in it`
      : `${THIS_NODE} has no link to a cluster or node of this name, and is not trying to connect to one${nearest === undefined ? '' : `. Did you mean '${nearest}'?`}`
  return {
    kind: 'recovery',
    name: asked,
    verdict: asked === ownCluster ? 'local' : 'unknown',
    reason:
      known.length === 0
        ? reason
        : `${reason}${reason.endsWith('?') ? '' : '.'} Other clusters: ${listed}`,
    since: null,
    candidates: [],
    next: ['mpreg doctor'],
  }
}
