/**
 * Identifies the node that created a link-state update. Every node of a cluster announces its own
 * links on behalf of that cluster, and one node's update must not overwrite another's.
 */
import type { GossipMessage, LinkStateUpdate } from '../../../core/wire/index.ts'

/**
 * Returns the part of a message id that follows the node id. It need not contain the area, because
 * all areas share one sequence counter.
 */
export function messageIdSuffix({
  origin,
  sequence,
}: Pick<LinkStateUpdate, 'origin' | 'sequence'>): string {
  return `${origin}:${sequence}`
}

/**
 * Returns the node that created an update. That is the first node in the message's path, or else
 * the node that the message id begins with.
 */
export function creatorOf(
  message: Pick<GossipMessage, 'message_id' | 'propagation_path' | 'sender_id'>,
  update: Pick<LinkStateUpdate, 'origin' | 'sequence'>,
): string {
  const first = message.propagation_path[0]
  if (first !== undefined && first !== '') return first
  const suffix = `:${messageIdSuffix(update)}`
  const { message_id: id } = message
  return id.endsWith(suffix) && id.length > suffix.length
    ? id.slice(0, -suffix.length)
    : message.sender_id
}
