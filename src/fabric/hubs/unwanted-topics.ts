/**
 * Topics that nobody outside the cluster subscribes to, as a hub said. For a second after that,
 * publications on them stay in the cluster, so a topic that only the cluster uses costs one message
 * a second. A new subscriber elsewhere gets everything after a second at the latest.
 */
import { type Clock, copiedText } from '../../base/index.ts'

const STANDS_MS = 1_000
/** When there are more, all are forgotten, and the hub says it again. */
const TOPICS_MAX = 10_000

export function createUnwantedTopics(clock: Pick<Clock, 'monotonic'>) {
  const untilMs = new Map<string, number>()
  return {
    note(topic: string): void {
      if (untilMs.size >= TOPICS_MAX) untilMs.clear()
      untilMs.set(copiedText(topic), clock.monotonic() + STANDS_MS)
    },
    has(topic: string): boolean {
      const until = untilMs.get(topic)
      if (until === undefined) return false
      if (clock.monotonic() < until) return true
      untilMs.delete(topic)
      return false
    },
  }
}
