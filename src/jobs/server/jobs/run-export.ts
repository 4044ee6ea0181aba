/** Reads what a replay needs of a run. It writes nothing, so a read-only connection is enough. */

import { RawJson } from '../../../core/wire/index.ts'
import {
  JOB_PLACE_MAX,
  JOB_RETRY_HEADER,
  type JobHistoryPage,
  RUN_FIRST_ID_HEADER,
  RUN_INSTANCE_HEADER,
  type RunHead,
  TAGS_HEADER,
} from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { messageOfRun } from './run-origin.ts'

/** The other headers are the application's, and may hold secrets that no replay needs. */
const HEADERS: readonly string[] = [
  JOB_RETRY_HEADER,
  RUN_FIRST_ID_HEADER,
  RUN_INSTANCE_HEADER,
  'schedule',
  'due_at',
]

/**
 * Returns the head of a run and the first page of its history, or undefined for an unknown run. The
 * history is read last, so it is complete if the head says that the run has ended.
 */
export async function beginExport(
  { config, encryption, jobs }: Queue,
  id: string,
): Promise<{ readonly head: RunHead<RawJson>; readonly page: JobHistoryPage } | undefined> {
  const [job, [report]] = await Promise.all([jobs.stored(id), jobs.reports([id])])
  if (job === undefined || report === undefined || report.state === 'unknown') return undefined
  const page = await jobs.steps.history(id, 0, 0)
  encryption.checkReadable(id, { ...page, message: job.message, result: report.result })
  // A page has the signals first, and may have had no room for a record.
  const lists = page.steps.length > 0 || page.is_complete ? page.steps : await firstLists()
  const { headers, payload } = messageOfRun(job, lists)
  const head = {
    state: report.state,
    unwinds: config.unwind_cancelled_jobs === true,
    headers: {
      ...Object.fromEntries(Object.entries(headers).filter(([name]) => HEADERS.includes(name))),
      ...(job.tags && { [TAGS_HEADER]: JSON.stringify(job.tags) }),
    },
    input: payload === undefined ? undefined : new RawJson(payload),
    result: report.result,
    error: report.error,
  }
  return { head, page }

  async function firstLists(): Promise<readonly string[]> {
    return (await jobs.steps.history(id, 0, JOB_PLACE_MAX)).steps
  }
}
