/**
 * Decides whether a message is forwarded. The decision is made once per message, before any copy is
 * sent.
 *
 * Message ids detect ordinary duplicates. Digests detect the same message under another id. The
 * path and `seen_by` detect messages that have looped back.
 */
import { copiedText } from '../../../core/base/index.ts'
import type { GossipMessage } from '../../../core/wire/index.ts'
import { FORWARDED_IDS_MAX, RECENT_DIGESTS_MAX } from './constants.ts'
import { canTravel } from './message.ts'

export type ForwardDecision =
  'forward' | 'expired' | 'forwarded_before' | 'seen_by_self' | 'digest_seen' | 'path_loop'

/**
 * The limit on the length of a remembered digest. Real digests have at most 16 digits, so a longer
 * text cannot match one.
 */
const DIGEST_CHARACTERS_MAX = 64

export type ForwardFilter = ReturnType<typeof createForwardFilter>

export function createForwardFilter(self: string) {
  const ids = new Set<string>()
  const digests = new Set<string>()
  let offered = 0
  let expired = 0
  let duplicates = 0

  function judge(message: GossipMessage, now: number): ForwardDecision {
    if (!canTravel(message, now)) return 'expired'
    if (ids.has(message.message_id)) return 'forwarded_before'
    if (message.seen_by.includes(self)) return 'seen_by_self'
    if (message.digest !== '' && digests.has(message.digest)) return 'digest_seen'
    if (message.propagation_path.includes(self)) return 'path_loop'
    return 'forward'
  }

  return {
    /**
     * Decides whether to forward a message. If the decision is `forward`, the message is remembered
     * as forwarded.
     * @param now The current time in Unix seconds.
     */
    decide(message: GossipMessage, now: number): ForwardDecision {
      offered++
      const decision = judge(message, now)
      if (decision === 'expired') expired++
      else if (decision !== 'forward') duplicates++
      else {
        ids.add(message.message_id)
        if (ids.size > FORWARDED_IDS_MAX) forgetOldest(ids, FORWARDED_IDS_MAX / 10)
        digests.add(copiedText(message.digest, DIGEST_CHARACTERS_MAX))
        if (digests.size > RECENT_DIGESTS_MAX) forgetOldest(digests, 1)
      }
      return decision
    },
    snapshot: () => ({
      seen_messages: ids.size,
      recent_digests: digests.size,
      filtered_count: expired + duplicates,
      duplicate_count: duplicates,
      expired_count: expired,
      /** The fraction of the checked messages that were filtered out, from 0 to 1. */
      filter_ratio: offered === 0 ? 0 : (expired + duplicates) / offered,
    }),
  }
}

/** Deletes the `count` oldest members, relying on a set's insertion order. */
function forgetOldest(set: Set<string>, count: number): void {
  for (const member of set) {
    if (count-- <= 0) return
    set.delete(member)
  }
}
