/** The operations with which workers write the output of a job, and readers follow it. */

import {
  OUTPUT_BATCH_CHARACTERS,
  OUTPUT_CHUNK_CHARACTERS_MAX,
  type OutputChange,
  unknownOutput,
} from '../../wire/index.ts'
import { isMessageId } from '../front/config.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import type { Queue } from '../front/queue.ts'
import { checkCount, checkSeconds } from '../front/request-checks.ts'
import { failureOfJob } from '../jobs/job-reports.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { checkPlaces, claimOf, waitMsOf, whyMissing } from './job-requests.ts'
import type { JobServiceDeps, Operation } from './operation.ts'
import { operation, operationAtQueue } from './operation.ts'

const PAGE_CHARACTERS = 100_000
/** Escapes and UTF-8 make a page several times as large as its characters. */
const BYTES_PER_CHARACTER = 4
const LINES_CHARACTERS_MAX = OUTPUT_CHUNK_CHARACTERS_MAX + OUTPUT_BATCH_CHARACTERS
const BATCH = `[job_id, after, lines], with 1 to ${LINES_CHARACTERS_MAX} characters in its lines`

export function outputOperations(
  access: QueueAccess,
  jobs: NodeJobs,
  deps: JobServiceDeps,
): Operation[] {
  const { outputs } = jobs
  return [
    readOperation(access, jobs, deps),
    operationAtQueue(access, 'queue_job_output_mark', async (queue, input) => {
      checkPlaces(queue.name, input.job_id, { attempt: input.attempt })
      const claim = claimOf(input)
      const mark = () =>
        outputs.change(queue, claim, changeIn(queue.name, input.job_id, input.change))
      return (await queue.encryption.keys.orGiveBack(claim, mark)) ?? { is_held: false as const }
    }),
    operationAtQueue(access, 'queue_job_output_store', async (queue, input) => {
      const { after, attempt, job_id: id, lines } = input
      checkPlaces(queue.name, id, { attempt })
      if (!isBatch([id, after, lines])) throw new JobArgumentError(queue.name, 'a batch', BATCH)
      return { stored: await outputs.store(queue, claimOf(input), after, lines) }
    }),
    operationAtQueue(access, 'queue_job_output_publish', (queue, { batches }) => {
      if (!batches.every(isBatch)) throw new JobArgumentError(queue.name, 'each batch', BATCH)
      outputs.publish(queue, batches)
      return {}
    }),
  ]
}

function readOperation(access: QueueAccess, jobs: NodeJobs, { queues }: JobServiceDeps): Operation {
  return operation('queue_job_output', async (input, call) => {
    const { after, job_id: id, max_bytes: bytes, queue_name: name, revision } = input
    if (!isOffset(after)) throw new JobArgumentError(name, 'after', '0 or the offset of an event')
    checkPlaces(name, id, { revision })
    checkSeconds(name, 'wait_seconds', input.wait_seconds)
    checkCount(name, 'max_bytes', bytes)
    const waitMs = waitMsOf(call, input.wait_seconds)
    const bytesMax = access.bytesFor(call, bytes)
    const charactersMax = Math.min(PAGE_CHARACTERS, Math.ceil(bytesMax / BYTES_PER_CHARACTER))
    const read = async (queue: Queue) => {
      const request = { after, revision, waitMs, charactersMax }
      const page = await jobs.outputs.read(queue, id, request, call.signal)
      if (page.end?.state !== 'failed') return page
      return { ...page, end: { ...page.end, ...(await failureOfJob(queue.jobs, id, 'forUsers')) } }
    }
    const own = queues.get(name)
    if (own !== undefined && jobs.outputs.isRunning(own, id)) return read(own)
    try {
      const kwargs = { after, revision, wait_seconds: waitMs / 1000, max_bytes: bytesMax }
      return await jobs.at(input, call, kwargs, read)
    } catch (error) {
      const why = await whyMissing(error, { access, jobs }, input, call)
      if (why !== undefined) return unknownOutput(why)
      return { rewind: null, chunks: [], after, revision, end: null }
    }
  })
}

/** @throws JobArgumentError */
function changeIn(queue: string, id: string, given: OutputChange): OutputChange {
  const { begin, discard, key, offset } = given
  if (!isMessageId(key) || !isOffset(offset))
    throw new JobArgumentError(queue, 'change', '{key, offset, begin, discard}')
  const steps = begin?.steps ?? undefined
  checkPlaces(queue, id, { discard: discard ?? 0, steps: steps ?? 0 })
  return { key, offset, begin: begin ? { steps } : undefined, discard: discard ?? undefined }
}

function isBatch(given: unknown): boolean {
  const [id, after, lines] = Array.isArray(given) ? given : []
  const fits = typeof lines === 'string' && lines !== '' && lines.length <= LINES_CHARACTERS_MAX
  return fits && !lines.includes('\0') && isMessageId(id) && isOffset(after)
}

function isOffset(given: unknown): boolean {
  return Number.isSafeInteger(given) && (given as number) >= 0
}
