/**
 * Finds out whether a former peer is back, and is kept out by the settings of either node. Failure
 * detection hears nothing from such a peer, and goes on saying that it has left or is dead.
 */
import type { DialExplanation } from '../../../cluster/fabric/index.ts'
import { RECENT_SECONDS, type Refusal } from '../../../core/telemetry/index.ts'
import { NODE_STOPPING_TEXT } from '../../../core/wire/index.ts'
import type { NodeHost, PeerExplanation } from '../../host/index.ts'

/** These refusals pass without a change of settings. */
const PASSING: ReadonlySet<string> = new Set(['departed', 'stopping', 'self'])

/** Returns the text of a refusal that is newer than the peer's last link, if there is one. */
export function linkRefusalOf(
  { env, refusals }: NodeHost,
  peer: Pick<PeerExplanation, 'dialing' | 'link' | 'node_id' | 'reconnects'>,
): string | undefined {
  const { dialing, link, node_id: id, reconnects } = peer
  const lostAt = reconnects?.last_lost_at
  if (link !== undefined || lostAt == null) return undefined
  const dialedAt = dialing?.last_attempt_at ?? 0
  if (dialing !== undefined && dialedAt >= lostAt && isRefused(dialing)) return dialing.detail
  // A peer that no longer dials in may have stopped after all.
  const recently = env.clock.wall() - RECENT_SECONDS
  if (reconnects?.last_reason === 'refused_by_federation' && lostAt > recently)
    return 'it closes the link, because its own settings forbid it'
  const since = Math.max(lostAt, recently)
  return refusals.list().find((one) => one.last_at > since && keepsOut(one, id))?.detail
}

function isRefused({ detail, failure, refused }: DialExplanation): boolean {
  if (failure?.code === 'credential' || failure?.code === 'certificate') return true
  return refused === true && !detail.includes(NODE_STOPPING_TEXT)
}

function keepsOut(refusal: Refusal, nodeId: string): boolean {
  const { kind, reason } = refusal
  const isLasting = kind === 'connection' || (kind === 'peer' && !PASSING.has(reason))
  return isLasting && refusal.particulars?.node === nodeId
}
