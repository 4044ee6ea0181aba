/**
 * What is wrong with another cluster, and what is done about it. The measures are those of links,
 * dialling, failure detection and routing: this decides nothing for them, but names what they do.
 */
import type { DialExplanation } from '../../fabric/index.ts'

/** The names of the Python implementation. */
export const STRATEGIES = [
  'immediate_retry',
  'exponential_backoff',
  'circuit_breaker',
  'graceful_degradation',
  'failover',
] as const
export type Strategy = (typeof STRATEGIES)[number]

export const CONDITIONS = [
  'healthy',
  'slow',
  'partial',
  'rerouted',
  'refused',
  'silent',
  'unreachable',
  'awaited',
] as const
export type Condition = (typeof CONDITIONS)[number]

/** One of its nodes, as this one sees it. */
export interface SeenNode {
  readonly nodeId: string
  readonly isLinked: boolean
  /**
   * The link is open, and nothing is sent over it: failure detection found the node dead, or the
   * breaker of the link is open.
   */
  readonly isSilent: boolean
  /** It did not answer the last probe, and has time to do so. */
  readonly isSuspect: boolean
  readonly roundTripMs: number | null
  /** What its last answer took. */
  readonly lastRoundTripMs: number | null
  /** Undefined: this node does not dial it. */
  readonly dial:
    | Pick<DialExplanation, 'consecutive_failures' | 'detail' | 'next_attempt_at'>
    | undefined
  /** The node, or a rule, refuses the link. */
  readonly isRefused: boolean
  /** How its last link ended; empty: it has one, or never had. */
  readonly lostBy: string
}

export interface Judgement {
  readonly condition: Condition
  /** Undefined: there is nothing to do, or nothing that this node can do. */
  readonly strategy: Strategy | undefined
  /** What is done, as a sentence without its subject. */
  readonly doing: string
  /** What comes next, and when. */
  readonly next: string
  /** Of the best link, where there is one. */
  readonly roundTripMs: number | null
}

export interface Circumstances {
  /** Clusters that a message passes on another way to it; undefined: there is none. */
  readonly way: readonly string[] | undefined
  /** A round trip above this is slow. */
  readonly slowMs: number
  /**
   * What a round trip takes that was measured just now; undefined: the figures of the links hold.
   */
  readonly measuredMs: number | undefined
  /** It was slow when last looked at. */
  readonly wasSlow: boolean
  /** Unix seconds. */
  readonly now: number
}

/** A cluster that was slow is so until it is clearly faster: round trips wobble. */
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
    const doing = `sends to ${reached} of it that can be reached`
    return judged('partial', 'failover', doing, nextDial(lost, now))
  }
  if (lost.length === 0) return HEALTHY
  if (way !== undefined) {
    const doing = `sends by another way: ${way.join(' > ')}`
    return judged('rerouted', 'failover', doing, nextDial(lost, now))
  }
  if (lost.some(({ isLinked }) => isLinked)) {
    const doing = 'sends nothing over the open link, and goes on probing'
    return judged('silent', 'circuit_breaker', doing, 'sends again with the first answer')
  }
  const dialed = lost.filter(({ dial }) => dial !== undefined)
  if (dialed.length === 0)
    return judged(
      'awaited',
      undefined,
      'waits: no bridge leads there',
      'continues when one of its nodes dials this one; a bridge (explicit_bridges) lets this node dial, too',
    )
  const next = nextDial(dialed, now)
  if (dialed.every(({ isRefused }) => isRefused)) {
    const doing =
      'dials less and less often: a refusal lasts until a setting changes there, or here'
    return judged('refused', 'exponential_backoff', doing, next)
  }
  return dialed.every(({ dial }) => dial?.consecutive_failures === 0)
    ? judged('unreachable', 'immediate_retry', 'dials again at once', next)
    : judged(
        'unreachable',
        'exponential_backoff',
        'dials again and again, with growing pauses',
        next,
      )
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

/** A link to it may have become slow: it answers late, or not in time. */
export function isDoubtful({ isSuspect, lastRoundTripMs: ms }: SeenNode, slowMs: number): boolean {
  return isSuspect || (ms !== null && ms > slowMs)
}

/** Nodes that were never linked and need not be are not lost. */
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
  if (soonest === undefined) return 'waits until they dial this node: no bridge leads there'
  const seconds = soonest.at - now
  return `dials ${soonest.nodeId} ${seconds <= 0.05 ? 'now' : `in ${seconds < 10 ? seconds.toFixed(1) : Math.round(seconds)} s`}`
}

/** What is wrong with a node, in words; undefined: nothing. */
export function troubleOf(node: SeenNode, slowMs: number): string | undefined {
  const { dial, isLinked, isSilent, lostBy, roundTripMs } = node
  if (isLinked && !isSilent)
    return roundTripMs !== null && roundTripMs > slowMs
      ? `a round trip takes ${Math.round(roundTripMs)} ms`
      : undefined
  if (isSilent) return 'its link is open, and it does not answer'
  const failures = dial?.consecutive_failures ?? 0
  const parts = [
    lostBy === '' ? '' : `its link ended: ${lostBy}`,
    failures === 0
      ? ''
      : `${failures === 1 ? 'a dial' : `${failures} dials`} failed${dial?.detail ? `: ${dial.detail}` : ''}`,
  ].filter((part) => part !== '')
  return parts.length === 0 ? undefined : parts.join('; ')
}
