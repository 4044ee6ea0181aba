/**
 * Determines what is wrong with another cluster, and what is being done about it. The actual
 * measures are taken by links, dialling, failure detection and routing. This file only describes
 * them and does not control them.
 */
import type { DialExplanation } from '../../cluster/fabric/index.ts'
import type { Condition } from './conditions.ts'

/** The recovery strategies, named as in the Python implementation. */
export const STRATEGIES = [
  'immediate_retry',
  'exponential_backoff',
  'circuit_breaker',
  'graceful_degradation',
  'failover',
] as const
export type Strategy = (typeof STRATEGIES)[number]

/** A node of the other cluster, as this node sees it. */
export interface SeenNode {
  readonly nodeId: string
  readonly isLinked: boolean
  /**
   * Whether the link is open but unused, because failure detection declared the node dead or the
   * link's circuit breaker is open.
   */
  readonly isSilent: boolean
  /** Whether the node missed the last probe but still has time to respond. */
  readonly isSuspect: boolean
  readonly roundTripMs: number | null
  /** The round-trip time of the node's most recent reply. */
  readonly lastRoundTripMs: number | null
  /** The state of dialling, or undefined if this node does not dial that node. */
  readonly dial:
    | Pick<DialExplanation, 'consecutive_failures' | 'detail' | 'next_attempt_at'>
    | undefined
  /** Whether the link is refused, either by the other node or by a rule. */
  readonly isRefused: boolean
  /** How the last link to the node ended. It is empty if the node is linked or never was. */
  readonly lostBy: string
}

export interface Judgement {
  readonly condition: Condition
  /** The strategy in use, or undefined if no action is needed or this node can take none. */
  readonly strategy: Strategy | undefined
  /** The current action, as a sentence without a subject. */
  readonly doing: string
  /** What happens next, and when. */
  readonly next: string
  /** The round-trip time of the best link, or null if there is none. */
  readonly roundTripMs: number | null
}

export interface Circumstances {
  /**
   * The clusters along an alternative route to this cluster, or undefined if there is no such
   * route.
   */
  readonly way: readonly string[] | undefined
  /** A round trip longer than this counts as slow. */
  readonly slowMs: number
  /** A freshly measured round-trip time. If it is undefined, the links' own estimates are used. */
  readonly measuredMs: number | undefined
  /** Whether the cluster was slow at the previous review. */
  readonly wasSlow: boolean
  /** The current time, in Unix seconds. */
  readonly now: number
}

/**
 * A slow cluster counts as slow until its round trip drops to this fraction of the limit, because
 * round-trip times fluctuate.
 */
const SLOW_ENDS_AT = 0.8

export function judge(
  nodes: readonly SeenNode[],
  { measuredMs, now, slowMs, wasSlow, way }: Circumstances,
): Judgement {
  const usable = nodes.filter(isUsable)
  const lost = nodes.filter(isLost)
  const roundTripMs =
    measuredMs ??
    usable.reduce<number | null>(
      (best, { roundTripMs: ms }) => (ms === null ? best : Math.min(ms, best ?? ms)),
      null,
    )
  const judged = (
    condition: Condition,
    strategy: Strategy | undefined,
    doing: string,
    next: string,
  ): Judgement => ({ condition, strategy, doing, next, roundTripMs })

  if (usable.length > 0) {
    const limitMs = slowMs * (wasSlow ? SLOW_ENDS_AT : 1)
    if (
      (roundTripMs !== null && roundTripMs > limitMs) ||
      (wasSlow && usable.every(({ isSuspect }) => isSuspect))
    )
      return judged(
        'slow',
        'graceful_degradation',
        'calls functions there only if no faster cluster has them',
        `calls it as before when a round trip takes less than ${Math.round(slowMs * SLOW_ENDS_AT)} ms`,
      )
    if (lost.length === 0) return { ...HEALTHY, roundTripMs }
    const reached = usable.length === 1 ? 'the one node' : `the ${usable.length} nodes`
    const doing = `sends only to ${reached} that can be reached`
    return judged('partial', 'failover', doing, nextDial(lost, now))
  }
  if (lost.length === 0) return HEALTHY
  if (way !== undefined) {
    const doing = `sends over another route: ${way.join(' > ')}`
    return judged('rerouted', 'failover', doing, nextDial(lost, now))
  }
  if (lost.some(({ isLinked }) => isLinked)) {
    const doing = 'sends nothing over the open link, and keeps probing'
    return judged('silent', 'circuit_breaker', doing, 'resumes sending when a probe is answered')
  }
  const dialed = lost.filter(({ dial }) => dial !== undefined)
  if (dialed.length === 0)
    return judged(
      'awaited',
      undefined,
      'waits: no bridge to that cluster is configured',
      'continues when one of its nodes dials this one; a bridge (explicit_bridges) lets this node dial, too',
    )
  const next = nextDial(dialed, now)
  if (dialed.every(({ isRefused }) => isRefused)) {
    const doing =
      'retries with increasing delays, because a refusal lasts until a setting changes on either side'
    return judged('refused', 'exponential_backoff', doing, next)
  }
  return dialed.every(({ dial }) => dial?.consecutive_failures === 0)
    ? judged('unreachable', 'immediate_retry', 'dials again at once', next)
    : judged('unreachable', 'exponential_backoff', 'retries with increasing delays', next)
}

export const HEALTHY: Judgement = {
  condition: 'healthy',
  strategy: undefined,
  doing: '',
  next: '',
  roundTripMs: null,
}

export function isUsable({ isLinked, isSilent }: SeenNode): boolean {
  return isLinked && !isSilent
}

/**
 * Whether the link to a node may have become slow, because its last reply was late or it missed a
 * probe.
 */
export function isDoubtful({ isSuspect, lastRoundTripMs: ms }: SeenNode, slowMs: number): boolean {
  return isSuspect || (ms !== null && ms > slowMs)
}

/**
 * Whether a node should be reachable but is not. A node that was never linked, and has no failed
 * dials, does not count.
 */
function isLost({ dial, isLinked, isSilent, lostBy }: SeenNode): boolean {
  return isSilent || (!isLinked && (lostBy !== '' || (dial?.consecutive_failures ?? 0) > 0))
}

function nextDial(nodes: readonly SeenNode[], now: number): string {
  let soonest: { readonly nodeId: string; readonly at: number } | undefined
  for (const { dial, nodeId } of nodes) {
    if (dial === undefined) continue
    const at = dial.next_attempt_at ?? now
    if (soonest === undefined || at < soonest.at) soonest = { nodeId, at }
  }
  if (soonest === undefined)
    return 'waits until they dial this node: no bridge to that cluster is configured'
  const seconds = soonest.at - now
  return `dials ${soonest.nodeId} ${seconds <= 0.05 ? 'now' : `in ${seconds < 10 ? seconds.toFixed(1) : Math.round(seconds)} s`}`
}

/** Describes what is wrong with a node, or returns undefined if nothing is. */
export function troubleOf(node: SeenNode, slowMs: number): string | undefined {
  const { dial, isLinked, isSilent, lostBy, roundTripMs } = node
  if (isLinked && !isSilent)
    return roundTripMs !== null && roundTripMs > slowMs
      ? `a round trip takes ${Math.round(roundTripMs)} ms`
      : undefined
  if (isSilent) return 'its link is open, but it does not answer'
  const failures = dial?.consecutive_failures ?? 0
  const parts = [
    lostBy === '' ? '' : `its link ended: ${lostBy}`,
    failures === 0
      ? ''
      : `${failures === 1 ? 'a dial' : `${failures} dials`} failed${dial?.detail ? `: ${dial.detail}` : ''}`,
  ].filter((part) => part !== '')
  return parts.length === 0 ? undefined : parts.join('; ')
}
