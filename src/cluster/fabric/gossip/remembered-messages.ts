/**
 * Remembers messages and the nodes that have them, so that a message is forwarded only once and
 * never to a node that already has it.
 */
import type { Env } from '../../../core/base/index.ts'
import type { GossipMessage } from '../../../core/wire/index.ts'
import {
  HOLDER_CHARACTERS_MAX,
  HOLDERS_MAX,
  MAINTENANCE_INTERVAL_MS,
  MESSAGES_REMEMBERED_MAX,
} from './constants.ts'

interface Remembered {
  readonly untilMs: number
  readonly holders: Set<string>
}

export type RememberedMessages = ReturnType<typeof createRememberedMessages>

export function createRememberedMessages(clock: Env['clock']) {
  const messages = new Map<string, Remembered>()
  return {
    /** Returns the nodes that have a message, or undefined if the message is new. */
    holders: (messageId: string) => messages.get(messageId)?.holders,
    /**
     * Remembers a new message.
     * @param from The node that the message came from.
     * @returns The set of nodes that have the message. The caller adds each peer that it sends the
     *   message to.
     */
    add(message: GossipMessage, from: string): Set<string> {
      const passed = message.propagation_path
        .slice(0, HOLDERS_MAX)
        .filter(({ length }) => length <= HOLDER_CHARACTERS_MAX)
      const holders = new Set([from, message.sender_id, ...passed])
      // The creator's clock may be wrong, so cap the remaining time at the message's total
      // lifetime.
      const lifeSeconds = Math.min(
        message.expires_at - message.created_at,
        message.expires_at - clock.wall(),
      )
      const untilMs =
        clock.monotonic() + Math.max(lifeSeconds, MAINTENANCE_INTERVAL_MS / 1000) * 1000
      if (messages.size >= MESSAGES_REMEMBERED_MAX)
        messages.delete(messages.keys().next().value as string)
      messages.set(message.message_id, { untilMs, holders })
      return holders
    },
    forgetExpired(): void {
      const nowMs = clock.monotonic()
      for (const [id, { untilMs }] of messages) if (nowMs > untilMs) messages.delete(id)
    },
    get size(): number {
      return messages.size
    },
  }
}
