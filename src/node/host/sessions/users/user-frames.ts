/** Says what a frame from a user asks for, before the frame is served. */
import {
  decodeFollow,
  decodePresenceWatch,
  decodeSubscribe,
  type Frame,
} from '../../../../core/wire/index.ts'

const NO_PATTERNS: readonly string[] = []

/**
 * Returns the topics and patterns that a frame wants to read.
 * @throws {FrameError} If the frame is invalid.
 */
export function patternsReadBy(frame: Frame, text: string): readonly string[] {
  switch (frame.role) {
    case 'pubsub-subscribe':
    case 'presence-join': {
      const { patterns } = decodeSubscribe({ ...frame, role: 'pubsub-subscribe' }).subscription
      return patterns.map(({ pattern }) => pattern)
    }
    case 'presence-watch':
      return [decodePresenceWatch(frame).topic]
    case 'rpc-follow':
      return decodeFollow(frame, text).waits.flatMap(({ kind, subject }) =>
        kind === 'topic' ? [subject] : [],
      )
    default:
      return NO_PATTERNS
  }
}

/** Returns the id of the subscription or presence watch that a frame begins or ends, if any. */
export function subscriptionIdIn(frame: Frame): string | undefined {
  const { role, subscription } = frame
  const isNested = role === 'pubsub-subscribe' || role === 'presence-join'
  if (!isNested && role !== 'presence-watch' && role !== 'pubsub-unsubscribe') return undefined
  const { subscription_id: id } = isNested ? (subscription as Frame) : frame
  return typeof id === 'string' ? id : undefined
}

/** A larger frame is not kept waiting, and counts as an ordinary request. */
const READ_CHARACTERS_MAX = 4_000

export function readsOutput({ cmds, role }: Frame, text: string): boolean {
  const isSingle = role === 'rpc' && Array.isArray(cmds) && cmds.length === 1
  return isSingle && cmds[0]?.fun === 'queue_job_output' && text.length <= READ_CHARACTERS_MAX
}

/** Returns how many requests a frame counts as, for the user's rate limit. */
export function requestsIn({ cmds, role, rows }: Frame): number {
  // These frames only end or acknowledge earlier requests. Refusing them would free nothing.
  if (role === 'pubsub-unsubscribe' || role === 'rpc-taken' || role === 'rpc-cancel') return 0
  const parts = role === 'pubsub-publish-batch' ? rows : cmds
  return Array.isArray(parts) ? Math.max(1, parts.length) : 1
}
