/**
 * Decides how hard one dial tries: the number of attempts, their timeouts, and the pauses between
 * them. In a small fabric a dial keeps trying for longer. In a large one, where many dials wait for
 * their turn, it gives up early and is repeated later.
 */
import { FULL_MESH_CANDIDATES_MAX } from './constants.ts'
import type { Mesh } from './mesh-size.ts'

/** The purpose of a dial, as shown in diagnostic lines. */
export type DialContext =
  | 'startup_connect'
  | 'startup_seed'
  | 'bootstrap_seed'
  | 'peer_reconcile'
  | 'cluster_get_or_open'
  | 'rpc_remote_execute'
  | 'rpc_response_reply_to'

export interface DialPolicy {
  /** The number of attempts after the first one. */
  readonly retries: number
  /** The pause after the first attempt. It doubles with each further attempt. */
  readonly baseDelaySeconds: number
  /** The timeout of the first attempt. Later attempts have longer timeouts. */
  readonly timeoutSeconds: number
}

export type DialMode = 'fast' | 'steady'

/**
 * Returns the retries and timeouts for one dial.
 * @param failures The number of consecutive failed dials of the peer.
 */
export function dialPolicy(
  mode: DialMode,
  { targets: n, connectedRatio: c }: Mesh,
  failures: number,
): DialPolicy {
  const t = Math.sqrt(n)
  const fast = mode === 'fast'
  const large = n >= FULL_MESH_CANDIDATES_MAX
  const bonus = Math.min(4, Math.floor(failures / 2))
  const wanted = fast
    ? Math.min(6, Math.max(1, 1 + Math.floor(t / 2)) + bonus)
    : Math.min(8, Math.max(2, 1 + Math.floor(t)) + bonus)
  const baseDelaySeconds = fast
    ? Math.min(1.5, 0.08 + 0.035 * t + 0.04 * Math.min(failures, 6))
    : Math.min(2.2, 0.3 + 0.05 * t + 0.07 * Math.min(failures, 6))
  const timeout = fast
    ? Math.min(8, 1.1 + 0.16 * t + 0.18 * Math.min(failures, 8))
    : Math.min(10, 2.4 + 0.1 * t + 0.22 * Math.min(failures, 10))
  return {
    retries: Math.min(
      wanted,
      large ? largeFabricRetries(c) : smallFabricRetries(mode, t, c, failures),
    ),
    baseDelaySeconds,
    timeoutSeconds: Math.max(timeout, timeoutFloorSeconds(mode, large, c)),
  }
}

function largeFabricRetries(c: number): number {
  if (c < 0.15) return 0
  return c < 0.45 ? 1 : 2
}

function smallFabricRetries(mode: DialMode, t: number, c: number, failures: number): number {
  if (mode === 'steady')
    return Math.max(2, Math.floor(8 / t)) + Math.min(2, Math.floor(failures / 5))
  return Math.max(2, Math.floor(6 / t)) + (c < 0.5 ? 1 : 0) + Math.min(1, Math.floor(failures / 5))
}

/**
 * Returns the minimum timeout. A node with few links is probably busy, and so are its neighbours,
 * so it waits longer for a response.
 */
function timeoutFloorSeconds(mode: DialMode, large: boolean, c: number): number {
  const lack = Math.max(0, 0.45 - c) / 0.45
  if (mode === 'fast') return large ? 1.8 + 1.2 * lack : 1.4 + 1.4 * lack
  return large ? 2.4 + 1.6 * lack : 2 + 1.8 * lack
}

const STARTING: ReadonlySet<DialContext> = new Set<DialContext>([
  'startup_connect',
  'startup_seed',
  'bootstrap_seed',
])

/**
 * Adjusts a policy for its context. A starting node uses more retries and longer timeouts, because
 * the nodes that it dials may be starting too.
 */
export function policyFor(
  context: DialContext,
  policy: DialPolicy,
  connectedRatio: number,
  gossipIntervalSeconds: number,
): DialPolicy {
  if (!STARTING.has(context)) return policy
  return {
    ...policy,
    retries: Math.max(policy.retries, connectedRatio < 0.5 ? 3 : 2),
    timeoutSeconds: Math.max(policy.timeoutSeconds, 3, 3 * gossipIntervalSeconds),
  }
}

/**
 * Returns the timeout of an attempt, counted from 0. Timeouts grow linearly up to three times that
 * of the first attempt.
 */
export function attemptTimeoutSeconds(
  policy: Pick<DialPolicy, 'retries' | 'timeoutSeconds'>,
  attempt: number,
): number {
  const { retries, timeoutSeconds } = policy
  if (attempt === 0 || retries === 0) return timeoutSeconds
  return Math.min(4 * timeoutSeconds, timeoutSeconds * (1 + 2 * Math.min(attempt / retries, 1)))
}

/** Returns the pause after an attempt, counted from 0. */
export function attemptPauseSeconds(
  policy: Pick<DialPolicy, 'baseDelaySeconds'>,
  attempt: number,
): number {
  return policy.baseDelaySeconds * 2 ** attempt
}
