/** The details of a tagged job from which the actions on tags decide whether to change it. */
import { workflowQueue } from '../../../core/wire/index.ts'
import { JOB_PARTS } from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  isOpenJob,
  JOB_RETRY_HEADER,
  type JobDetails,
  type JobReference,
  type SignalRecord,
  STARTER_HEADER,
} from '../../wire/index.ts'
import { isMessageId } from '../front/config.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import type { JobStore } from '../front/jobs/job-store.ts'

export interface TaggedDetails extends JobDetails {
  /** Any sender can write the header, so only the steps of that run confirm it. */
  readonly started_by?: JobReference & { readonly is_detached: boolean }
  /** Set for an open run that has been cancelled since its latest retry. */
  readonly is_cleaning_up?: true
}

export async function withTaggedDetails(
  store: JobStore,
  job: JobDetails | null,
): Promise<TaggedDetails | null> {
  if (job?.tags === undefined) return job
  const headers = (await store.stored(job.job_id))?.message?.options.headers ?? {}
  const starter = starterIn(headers[STARTER_HEADER])
  const isCleaningUp =
    job.cancel_asked_at !== undefined &&
    isOpenJob(job.state) &&
    (await isCancelled(store, job.job_id, headers[JOB_RETRY_HEADER]))
  return {
    ...job,
    ...(starter && { started_by: starter }),
    ...(isCleaningUp && { is_cleaning_up: true }),
  }
}

function starterIn(text = '[]'): TaggedDetails['started_by'] {
  try {
    const [workflow, id, isDetached] = JSON.parse(text) as unknown[]
    if (typeof workflow !== 'string' || !isMessageId(id)) return undefined
    return { queue_name: workflowQueue(workflow), job_id: id, is_detached: isDetached === true }
  } catch {
    return undefined
  }
}

async function isCancelled(
  store: JobStore,
  id: string,
  retry: string | undefined,
): Promise<boolean> {
  for await (const text of numberedParts(store, id, JOB_PARTS.signal)) {
    const { name, value } = JSON.parse(text) as SignalRecord
    if (name === CANCEL_SIGNAL && (value as CancelRequest | null)?.retry === retry) return true
  }
  return false
}
