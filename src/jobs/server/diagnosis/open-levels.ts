/** The unfinished messages of each queue, and the unfinished runs of each workflow, as levels. */
import type { LevelReading, LevelSource } from '../../../core/telemetry/index.ts'
import { OPEN_WORK, workflowOfQueue } from '../../../core/wire/index.ts'
import { openWaits } from '../front/counts/open-work.ts'
import type { Queue } from '../front/queue.ts'
import type { BlockedRuns } from './blocked-runs.ts'
import type { StuckLines } from './stuck-lines.ts'
import type { WaitingSiblings } from './waiting-siblings.ts'

/** These collect the doctor's facts about runs from each look at open work. */
export interface RunWatchers {
  readonly blocked: BlockedRuns
  readonly lines: StuckLines
  readonly siblings: WaitingSiblings
}

/** A queue whose storage fails has no row, which means that its level is unknown. */
export function queueLevels(
  queues: { list(): readonly Queue[] },
  claims: LevelSource['claims'],
  watchers: RunWatchers,
): LevelSource {
  return {
    claims,
    isEmpty: () => queues.list().length === 0,
    async levels() {
      const found = await Promise.allSettled(
        queues.list().map((queue) => levelsOf(queue, watchers)),
      )
      return found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    },
  }
}

async function levelsOf(
  queue: Queue,
  { blocked, lines, siblings }: RunWatchers,
): Promise<LevelReading[]> {
  const workflow = workflowOfQueue(queue.name)
  const subject = { kind: workflow ? 'run' : 'message', name: workflow || queue.name } as const
  const waits = openWaits(queue, await queue.openGroups())
  if (workflow !== undefined) {
    blocked.note(workflow, waits)
    await lines.look(workflow, queue).catch(() => {})
    await siblings.look(workflow, queue, waits).catch(() => {})
  }
  if (waits.length === 0) return [{ ...subject, labels: { operation: OPEN_WORK }, level: 0 }]
  return waits.map(({ count, key, oldestMs, reason }) => ({
    ...subject,
    labels: { operation: OPEN_WORK, reason, key },
    level: count,
    oldestMs,
  }))
}
