/** Says whether the starts of a release's nodes amount to a crash loop. */
import type { ReleaseCheck, ReleaseFinding } from '../../wire/index.ts'
import { CRASH_RESTARTS } from './thresholds.ts'

/**
 * The doctor's rule needs a node that watches the same address come and go. This function only
 * counts starts, because all nodes may be crashing, and each process may have a new address.
 * @param replicas The most nodes that have run at the same time.
 */
export function restartLoop(
  all: ReleaseCheck['starts'],
  replicas: number,
): ReleaseFinding | undefined {
  const starts = all.filter((start) => !start.has_stopped)
  const byNode = [...Map.groupBy(starts, ({ node }) => node)]
  // The latest processes still run, and an operator may kill every replica once.
  const isLoop =
    byNode.some(([, { length }]) => length > CRASH_RESTARTS) ||
    starts.length > Math.max(CRASH_RESTARTS, 2 * replicas)
  if (!isLoop) return undefined
  return {
    code: 'node_restarting',
    summary: `Its nodes keep restarting: they have started ${starts.length} times without a clean stop. Read the end of the log of ${starts.at(-1)?.node}.`,
    work: null,
    since: Math.min(...starts.map(({ at }) => at)),
  }
}
