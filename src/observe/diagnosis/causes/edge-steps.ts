/** The steps from work to a child. Where both ends of that edge are known, they cross it. */
import { callerLabel } from '../../../core/base/index.ts'
import { type Fault, type FindingPart, faults, workAt } from '../../../core/telemetry/index.ts'
import { type EdgePart, partsOfEdge } from '../accounts/edges.ts'
import type { Line } from '../accounts/entries.ts'
import type { Books } from '../accounts/sheet.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { type Places, part } from './node-steps.ts'

/** A step with what only its own judge knows about it. */
export interface WorkStep extends FindingPart {
  /** Set if it ends at a part of an edge. */
  readonly edge?: EdgePart
}

const PAST_CALLEE: Partial<Record<string, (work: { caller: string }) => Fault>> = {
  delayed: faults.childDelayed,
  failed: faults.childFailing,
}

/** @param line A child, or the dependency whose own books these are. */
export function stepsTo(
  books: Books,
  line: Line,
  harm: 'time' | 'failures',
  { of, share }: { readonly of: string; readonly share: number },
): WorkStep[] {
  const fault = (harm === 'time' ? faults.delayed : faults.failing)(line)
  const parts = partsOfEdge(books, line, harm)
  if (parts.length === 0) return line.isChild ? [part(of, fault, share)] : []
  const across = parts.flatMap((edge): WorkStep[] => {
    const { at, callee, isDelay } = edge
    const step = (effect: FindingPart['effect'], division = of) => ({
      ...part(division, effect, share * edge.share),
      // An address may stand for several routes, each of which has a fault of its own.
      ...(!line.isChild && { isJoint: true }),
    })
    // A rule may know why calls do not reach their function, such as a policy that forbids them.
    const isLost = !isDelay && at !== 'caller' && callee.kind === 'call'
    if (at !== 'callee' && at !== 'wait')
      return [
        { ...step(faults.onEdge(callee)), edge },
        ...(isLost ? [step(fault, 'unserved')] : []),
      ]
    if (isDelay) return [{ ...step(faults.delayed(callee)), edge }]
    return [{ ...step(faults.failing(callee)), edge }, step(faults.refusing(callee), 'refusals')]
  })
  // The detectors judge an address too, and its finding may come before that of the route.
  const toAddress = line.isChild && line.kind === 'dependency'
  return toAddress ? [...across, part(`${of} by address`, fault, share)] : across
}

/** Returns the steps to the callees' nodes, for the parts of edges that no callee has spent. */
export function stepsToCallees(
  steps: readonly WorkStep[],
  nodeIdOf: (name: string) => string | undefined,
): FindingPart[] {
  return steps.flatMap(({ edge, of, share }) => {
    if (edge === undefined || edge.at === 'callee' || edge.at === 'caller') return []
    const ids = edge.nodes.flatMap((name) => nodeIdOf(name) ?? [])
    return ids.flatMap((id) => [
      // The caller may see any kind of error, or only a delay, so its cases do not limit the cause.
      ...(edge.at === 'silence'
        ? [part(`${of} lost at ${id}`, faults.nodeUnavailable(id), share, {})]
        : []),
      part(`${of} stalled at ${id}`, faults.loopStalled(id), share, {}),
    ])
  })
}

/** Returns the steps to the way into another cluster, which all nodes of the caller share. */
export function stepsToClusters(
  steps: readonly WorkStep[],
  { scope }: Degradation,
  { clusterId, clusterOf }: Places,
): FindingPart[] {
  return steps.flatMap(({ edge, of, share }) => {
    if (edge?.at !== 'way' || !edge.isDelay || scope?.label === 'node') return []
    const clusters = new Set(edge.nodes.flatMap((name) => clusterOf?.(name) ?? []))
    const [far = clusterId] = clusters
    if (far === clusterId || clusters.size > 1) return []
    const way = faults.pathBroken(clusterId, far)
    return { ...part(`${of} between clusters`, way, share, {}), isJoint: true }
  })
}

/**
 * Returns the steps to whatever the callees call. A callee has no finding if its other callers hide
 * the harm, and would then be taken for the origin. These steps must be tried last.
 */
export function stepsPastCallees(
  steps: readonly WorkStep[],
  { affectedPerSecond = 0 }: Degradation,
): FindingPart[] {
  return steps.flatMap(({ edge, effect, of, share }) => {
    const callee = workAt(effect)
    const isAtCallee = edge ? edge.at === 'callee' : callee?.kind === 'call'
    if (of !== 'children' || !isAtCallee || callee === undefined) return []
    const fault = PAST_CALLEE[effect.fault]?.({ caller: callerLabel(callee) })
    return fault ? part('past callees', fault, share, { perSecond: share * affectedPerSecond }) : []
  })
}
