/** Stores kept runs in a local queue. front/jobs/kept-runs.ts says what those are. */
import { JOB_PARTS, type JobPart, type JobRow } from '../../../../storage/index.ts'
import { forkFence, type JobState } from '../../../../wire/index.ts'
import { newRow } from '../../../front/jobs/job-entries.ts'
import { jobMessageIn } from '../../../front/jobs/job-parts.ts'
import { errorOfJob } from '../../../front/jobs/job-store.ts'
import { KeptRun } from '../../../front/jobs/kept-runs.ts'
import type { Keeping } from '../../../front/jobs/signal-store.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { JobTurns } from './job-turns.ts'

export interface KeptCopy {
  readonly row: JobRow
  readonly parts: readonly JobPart[]
}

/** Reads a failed run, and returns it as it is to be kept. Call it in the run's turn. */
export async function copyToKeep(
  state: LocalQueueState,
  turns: JobTurns,
  id: string,
  keeping: Keeping,
): Promise<KeptCopy | undefined> {
  const parts = await turns.allParts(id, '')
  const row = await turns.row(id)
  if (row === undefined) return undefined
  const run = new KeptRun(state.cipher, id, keeping)
  const error = errorOfJob(row.state as JobState, row.error)
  const isUnhandled = row.isUnhandled && !state.jobs.isLeased(id)
  return state.cipher.withKeys(() => ({
    row: { ...keptRow(state, run, row), error: error && run.errors(error), isUnhandled },
    parts: keptParts(state, run, parts),
  }))
}

export function keptRow({ jobs }: LocalQueueState, { id }: KeptRun, former: JobRow): JobRow {
  const { attempts, key, submittedMs, traceId } = former
  return { ...newRow(id, 'failed', jobs.nowMs()), attempts, key, submittedMs, traceId }
}

export function keptParts(
  { defaults }: LocalQueueState,
  run: KeptRun,
  parts: readonly JobPart[],
): JobPart[] {
  const messages = parts
    .filter(({ name }) => name === JOB_PARTS.message)
    .map(({ name, value }) => ({ name, value: run.message(jobMessageIn(value, defaults)) }))
  return [...run.parts(parts), ...messages]
}

/** Returns false if the run is being erased, because that erasure might not find the copy. */
export function storeKept(
  { jobs, tombstones }: LocalQueueState,
  formerId: string,
  { parts, row }: KeptCopy,
): boolean {
  const replaced = parts.find(({ name }) => name === JOB_PARTS.replaced)
  const beganMs = Number(replaced?.value ?? row.submittedMs)
  if (tombstones.has(forkFence({ id: formerId, beganMs }))) return false
  jobs.set({ ...row, submittedMs: beganMs }, parts)
  // Pruning must wait, because the caller has yet to replace the former row.
  jobs.archive.kept++
  return true
}
