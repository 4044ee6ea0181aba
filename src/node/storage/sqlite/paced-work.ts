/** Paces the work that reads the whole file, so that other calls run between its steps. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ScrubProgress } from '../../../core/storage/sqlite/scrub/scrub-pass.ts'
import type { Call } from '../../../jobs/storage/calls.ts'
import type { JobScan } from '../../../jobs/storage/job-table.ts'
import type { GroupCommit } from './group-commit.ts'

/** The log cannot be checkpointed during a scrub's pause, so a longer one would let it grow. */
const PAUSE_MS_MAX = 100
const BLOCKED_PAUSE_MS = 250
const INDEX_STEP_MS = 20

/**
 * The requests that arrive during one pass share the next. The running one is of no use to them,
 * because it may precede their deletions.
 */
export function sharedScrubs(group: GroupCommit): () => Promise<void> {
  let latest = Promise.resolve()
  let hasBegun = true
  const begin = (): Promise<void> => {
    hasBegun = true
    return pace(() => group.ask('scrub') as Promise<ScrubProgress>)
  }
  return () => {
    if (hasBegun) latest = latest.then(begin, begin)
    hasBegun = false
    return latest
  }
}

/**
 * Wraps `group.ask`. The first search by tags must check its table for stored rows that are not
 * indexed, so it waits until that has been done in steps.
 */
export function askAfterIndexing(group: GroupCommit): (call: Call) => Promise<unknown> {
  const tables = new Map<string, Promise<void> | 'indexed'>()
  async function index(table: string): Promise<void> {
    const step: Call = ['queues', 'indexTags', table, INDEX_STEP_MS]
    try {
      await pace(async () => ((await group.ask(step)) ? 'done' : 'more'))
      tables.set(table, 'indexed')
    } catch (error) {
      tables.delete(table)
      throw error
    }
  }
  return (call) => {
    const table = searchedByTags(call)
    if (table === undefined) return group.ask(call)
    const indexing = tables.get(table) ?? index(table)
    tables.set(table, indexing)
    return indexing === 'indexed' ? group.ask(call) : indexing.then(() => group.ask(call))
  }
}

function searchedByTags(call: Call): 'jobs' | 'messages' | undefined {
  if (call[1] === 'tagged') return 'messages'
  return call[1] === 'scanJobs' && (call[3] as JobScan).tags !== undefined ? 'jobs' : undefined
}

/** Each pause is as long as its step, which leaves half of the storage's time to other calls. */
async function pace(step: () => Promise<ScrubProgress>): Promise<void> {
  for (;;) {
    const beganMs = performance.now()
    const progress = await step()
    if (progress === 'done') return
    const pauseMs = Math.min(PAUSE_MS_MAX, performance.now() - beganMs)
    await sleep(progress === 'blocked' ? BLOCKED_PAUSE_MS : pauseMs)
  }
}
