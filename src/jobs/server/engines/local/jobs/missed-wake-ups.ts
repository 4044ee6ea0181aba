/**
 * Wakes the runs whose stored state says that they should be awake. A file that was written before
 * 0.8.0 can have a signal or a slot whose run was not resumed, because its node was stopping. A run
 * that is woken in vain is only replayed and suspended again.
 */
import { pause } from '../../../../../core/base/index.ts'
import type { JobScan } from '../../../../storage/index.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { JobTurns } from './job-turns.ts'

const EXAMINED_AT_ONCE = 1_000
const RETRY_MS = 1_000

type Position = JobScan['before']

/** Examines each suspended run once, in the background. It never rejects. */
export async function makeUpWakeUps(state: LocalQueueState, turns: JobTurns): Promise<void> {
  let before: Position | null = { submittedMs: Number.MAX_SAFE_INTEGER, id: '' }
  while (before !== null && !state.isClosed) {
    try {
      before = await wakePage(state, turns, before)
    } catch {
      // The journal reports a storage that fails.
      if (!state.isClosed) await pause(state.env.timers, RETRY_MS)
    }
  }
}

async function wakePage(
  { jobs, name }: LocalQueueState,
  turns: JobTurns,
  before: Position,
): Promise<Position | null> {
  const { ids, next } = await jobs.archive.table.missedWakeUps(name, before, EXAMINED_AT_ONCE)
  await Promise.all(
    ids.map((id) =>
      turns.withRow(id, (job) => {
        if (!turns.isMoving(job)) jobs.wake(job)
      }),
    ),
  )
  return next
}
