/**
 * Remembers the newest dropped message of each topic that has left the backlog. A subscriber that
 * has received that message has not missed the older ones either.
 */
import { copiedText } from '../base/index.ts'

/** Stands for a dropped message whose id is not known. No subscriber has seen it. */
export const UNKNOWN_ID = ''
const ID_CHARACTERS_MAX = 64
const TOPICS_MAX = 10_000

export interface LastDrop {
  droppedId: string
  /** When the dropped message had arrived, in monotonic milliseconds. */
  droppedMs: number
}

/**
 * Returns the id under which a dropped message is reported. Publishers choose ids of any length.
 */
export function reportedId(messageId: string): string {
  return messageId.length > ID_CHARACTERS_MAX ? UNKNOWN_ID : messageId
}

export class DroppedTopics {
  readonly topics = new Map<string, LastDrop>()
  /** Any topic may have lost messages that arrived up to this time, because the map was full. */
  forgottenMs = Number.NEGATIVE_INFINITY
  #newestMs = Number.NEGATIVE_INFINITY

  add(topic: string, { droppedId, droppedMs }: LastDrop): void {
    if ((this.topics.get(topic)?.droppedMs ?? droppedMs) > droppedMs) return
    if (this.topics.size >= TOPICS_MAX) {
      this.topics.clear()
      this.forgottenMs = this.#newestMs
    }
    this.#newestMs = Math.max(this.#newestMs, droppedMs)
    // The strings are copied, because a slice would keep its whole frame in memory.
    this.topics.set(copiedText(topic), { droppedId: copiedText(droppedId), droppedMs })
  }
}
