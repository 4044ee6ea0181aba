/** Paces the steps that rid the files of deleted rows, so that other calls run between them. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ScrubProgress } from '../../../core/storage/sqlite/scrub/scrub-pass.ts'
import type { GroupCommit } from './group-commit.ts'

/** The log cannot be checkpointed during a pause, so a longer one would let it grow. */
const PAUSE_MS_MAX = 100
const BLOCKED_PAUSE_MS = 250

/**
 * The requests that arrive during one pass share the next. The running one is of no use to them,
 * because it may precede their deletions.
 */
export function sharedScrubs(group: GroupCommit): () => Promise<void> {
  let latest = Promise.resolve()
  let hasBegun = true
  const begin = (): Promise<void> => {
    hasBegun = true
    return scrub(group)
  }
  return () => {
    if (hasBegun) latest = latest.then(begin, begin)
    hasBegun = false
    return latest
  }
}

/** Each pause is as long as its step, which leaves half of the storage's time to other calls. */
async function scrub(group: GroupCommit): Promise<void> {
  for (;;) {
    const beganMs = performance.now()
    const progress = (await group.ask('scrub')) as ScrubProgress
    if (progress === 'done') return
    const pauseMs = Math.min(PAUSE_MS_MAX, performance.now() - beganMs)
    await sleep(progress === 'blocked' ? BLOCKED_PAUSE_MS : pauseMs)
  }
}
