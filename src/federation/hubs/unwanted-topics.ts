/**
 * Tracks the topics that, according to a hub, have no subscribers outside this cluster. For one
 * second after the hub's report, publications on such a topic stay within the cluster. A topic that
 * only this cluster uses therefore costs one message to the hub per second, and a new subscriber
 * elsewhere receives every publication after at most one second.
 */
import { type Clock, copiedText } from '../../core/base/index.ts'

const SUPPRESSION_MS = 1_000
/**
 * The maximum number of topics tracked. At the limit, all are forgotten, and the hub reports them
 * again.
 */
const TOPICS_MAX = 10_000

export function createUnwantedTopics(clock: Pick<Clock, 'monotonic'>) {
  const untilMs = new Map<string, number>()
  return {
    note(topic: string): void {
      if (untilMs.size >= TOPICS_MAX) untilMs.clear()
      untilMs.set(copiedText(topic), clock.monotonic() + SUPPRESSION_MS)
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
