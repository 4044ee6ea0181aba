/**
 * Remembers messages and which nodes have them: a message is passed on once, and never to a node
 * that has it.
 */
import type { Env } from '../../base/index.ts'
import type { GossipMessage } from '../../wire/index.ts'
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
    /** The nodes that have a message; undefined when it is new. */
    holders: (messageId: string) => messages.get(messageId)?.holders,
    /**
     * @param from the node it came from.
     * @returns the nodes that have it, for the sender to extend
     */
    add(message: GossipMessage, from: string): Set<string> {
      const passed = message.propagation_path
        .slice(0, HOLDERS_MAX)
        .filter(({ length }) => length <= HOLDER_CHARACTERS_MAX)
      const holders = new Set([from, message.sender_id, ...passed])
      // The creator's clock may be wrong: a message is remembered no longer than its own lifetime.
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
