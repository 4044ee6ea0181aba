/** The operations with which workers store the steps of jobs. */

import { encodeJson } from '../../../core/wire/index.ts'
import {
  CHECKPOINT_CHARACTERS_MAX,
  type JobHistoryPage,
  type StepRecord,
} from '../../wire/index.ts'
import type { MessageMeters } from '../front/counts/message-meters.ts'
import { plannedParts } from '../front/jobs/descendant-parts.ts'
import { JobArgumentError, JobMovingError } from '../front/jobs/job-errors.ts'
import { LATEST_SECONDS, storedWaitOf } from '../front/jobs/run-waits.ts'
import { checkCount } from '../front/request-checks.ts'
import { deleteCheckpoint, readCheckpoint, writeCheckpoint } from '../jobs/checkpoints.ts'
import { PRUNING_INTERVAL } from '../jobs/descendant-pruning.ts'
import { checkedLenders, lendSlots } from '../jobs/lend-slots.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import { answersIn, pruneAnswers } from '../jobs/run-answers.ts'
import { beginExport } from '../jobs/run-export.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { checkPlaces, claimOf } from './job-requests.ts'
import type { Operation } from './operation.ts'
import { operation, operationAtQueue } from './operation.ts'

export function stepOperations(
  access: QueueAccess,
  jobs: NodeJobs,
  meters: MessageMeters | undefined,
): Operation[] {
  return [
    historyOperation(access, jobs),
    exportOperation(access, jobs),
    operationAtQueue(access, 'queue_job_read', async (queue, input) => {
      const { attempt, job_id: id, signals, steps } = input
      checkPlaces(queue.name, id, { attempt, steps, signals })
      const page = await queue.jobs.steps.history(id, steps, signals, claimOf(input))
      const refusal = queue.encryption.refusalOf(id, page)
      if (refusal === undefined) return fitting(page, input.max_bytes as number)
      await queue.encryption.keys.giveBack(claimOf(input), refusal)
      return { steps: [], signals: [], is_complete: true, now: page.now, is_held: false }
    }),
    appendOperation(access, 'queue_job_step', meters),
    appendOperation(access, 'queue_job_answer', meters),
    checkpointOperation(access),
    suspendOperation(access),
    operationAtQueue(access, 'queue_job_restart', async (queue, input) => {
      const { attempt, dropped, job_id: id, records } = input
      checkPlaces(queue.name, id, { attempt })
      for (const place of dropped) checkPlaces(queue.name, id, { dropped: place })
      const [start] = recordsIn(queue.name, records)
      const claim = claimOf(input)
      await queue.encryption.keys.orGiveBack(claim, () =>
        jobs.outputs.settleBeforeRestart(queue, claim),
      )
      if (start?.answered) await pruneAnswers(queue.jobs, id, Number(start.answered))
      const stored = await queue.jobs.steps.restart(claim, records, dropped)
      if (stored && Number(start?.generation) % PRUNING_INTERVAL === 0)
        jobs.pruneDescendants(queue, id)
      return stored && input.token !== null ? { stored, is_over: true } : { stored }
    }),
    closeOperation(access),
    operationAtQueue(access, 'queue_job_unwound', async (queue, input) => {
      const { attempt, job_id: id, reason } = input
      checkPlaces(queue.name, id, { attempt })
      return { cancelled: await queue.jobs.cancel(id, reason, claimOf(input)) }
    }),
    operation('queue_job_admit', (input, call) => {
      checkPlaces(input.queue_name, input.job_id, {})
      return jobs.at(input, call, {}, async (queue) => {
        await queue.jobs.slots.admit(input.job_id)
        return {}
      })
    }),
    operation('queue_job_lend', (input, call) => {
      const { job_id: id, queue_name: name, relay } = input
      const lenders = checkedLenders(name, relay, input.lenders)
      return jobs.at(input, call, { relay, lenders }, async (queue) => {
        await lendSlots(queue, id, { relay, lenders }, jobs.newId())
        return {}
      })
    }),
    operation('queue_job_obstacles', (input, call) => jobs.obstacles(input, call)),
  ]
}

function appendOperation(
  access: QueueAccess,
  fun: 'queue_job_answer' | 'queue_job_step',
  meters: MessageMeters | undefined,
): Operation {
  return operationAtQueue(access, fun, async ({ jobs, name }, input) => {
    const { attempt, job_id: id, place, records: text, subscriber_id: by } = input
    checkPlaces(name, id, { place, attempt })
    const records = recordsIn(name, text)
    const answers = fun === 'queue_job_answer' ? answersIn(text) : undefined
    const planned = plannedParts(records)
    const parts = planned.length === 0 ? answers : [...(answers ?? []), ...planned]
    const added = await jobs.steps.append(claimOf(input), place, text, parts)
    if (added === undefined) return { stored: false }
    for (const { generation = 0, has_checkpoint, name: step, state } of records)
      if (has_checkpoint && state === 'completed')
        await deleteCheckpoint(jobs, id, { generation, step })
    for (const record of records) meters?.stepEnded(name, id, by, record)
    return { stored: true, ...added }
  })
}

function checkpointOperation(access: QueueAccess): Operation {
  return operationAtQueue(access, 'queue_job_checkpoint', (queue, input) => {
    const { jobs, name } = queue
    const { attempt, generation, job_id: id, text, version } = input
    checkPlaces(name, id, { attempt, generation })
    if (version === null) return readCheckpoint(queue, claimOf(input), input)
    if (!Number.isSafeInteger(version) || version < 0)
      throw new JobArgumentError(name, 'version', 'a whole number, 0 or more')
    if (text.length > CHECKPOINT_CHARACTERS_MAX)
      throw new JobArgumentError(name, 'text', `at most ${CHECKPOINT_CHARACTERS_MAX} characters`)
    return writeCheckpoint(jobs, claimOf(input), input, { text, version })
  })
}

function closeOperation(access: QueueAccess): Operation {
  return operationAtQueue(access, 'queue_job_close', async ({ jobs, name }, input) => {
    const { attempt, job_id: id, signals } = input
    checkPlaces(name, id, { attempt, signals })
    return { outcome: await jobs.signals.close(claimOf(input), signals) }
  })
}

function suspendOperation(access: QueueAccess): Operation {
  return operation('queue_job_suspend', (input, call) => {
    const { local_only: isLocal, queue_name: name, ...others } = input
    const { attempt, job_id: id, signals, wait: given, wake_at: at } = input
    const kwargs = () => others
    return access.at(name, isLocal, call, kwargs, async ({ config, jobs }) => {
      checkPlaces(name, id, { signals, attempt })
      const wakeAt = at === null || at > LATEST_SECONDS ? null : Math.max(0, at)
      const wait = given === null ? undefined : storedWaitOf(name, given, config)
      return { outcome: await jobs.steps.suspend(claimOf(input), signals, wakeAt, wait) }
    })
  })
}

/** It names no attempt, so during a merge it has to search for the queue that has the job. */
function historyOperation(access: QueueAccess, jobs: NodeJobs): Operation {
  return operation('queue_job_history', (input, call) => {
    const { job_id: id, max_bytes: bytes, queue_name: queueName, signals, steps } = input
    checkPlaces(queueName, id, { steps, signals })
    checkCount(queueName, 'max_bytes', bytes)
    const kwargs = { steps, signals, max_bytes: access.bytesFor(call, bytes) }
    return jobs.at(input, call, kwargs, async (queue) => {
      const page = await queue.jobs.steps.history(id, steps, signals)
      queue.encryption.checkReadable(id, page)
      if (access.isMerging(queue)) {
        const [report] = await queue.jobs.reports([id])
        if (report?.state === 'unknown') throw new JobMovingError(queueName, id)
      }
      return fitting(page, kwargs.max_bytes)
    })
  })
}

function exportOperation(access: QueueAccess, jobs: NodeJobs): Operation {
  return operation('queue_job_export', (input, call) => {
    const { job_id: id, max_bytes: bytes, queue_name: queueName, signals, steps } = input
    checkPlaces(queueName, id, { steps, signals })
    checkCount(queueName, 'max_bytes', bytes)
    const kwargs = { steps, signals, max_bytes: access.bytesFor(call, bytes) }
    return jobs.at(input, call, kwargs, async (queue) => {
      if (steps + signals > 0) {
        const further = await queue.jobs.steps.history(id, steps, signals)
        queue.encryption.checkReadable(id, further)
        return fitting(further, kwargs.max_bytes)
      }
      const { head, page } = (await beginExport(queue, id)) ?? {}
      if (head === undefined || page === undefined) return null
      const room = kwargs.max_bytes - Buffer.byteLength(encodeJson(head))
      return { ...fitting(page, room), head }
    })
  })
}

/** @throws JobArgumentError */
function recordsIn(queue: string, text: string): StepRecord[] {
  try {
    const records = JSON.parse(text) as StepRecord[]
    const isValid = ({ at, name: step, started_at }: StepRecord) =>
      typeof step === 'string' && Number.isFinite(at) && Number.isFinite(started_at)
    if (records.every(isValid)) return records
  } catch {
    // Text that is not a list of objects gets the same error as a list of wrong ones.
  }
  throw new JobArgumentError(
    queue,
    'records',
    'a JSON list of objects with name, started_at and at',
  )
}

/** Keeps the signals, then the steps, that fit in an answer, and at least one of them. */
function fitting(page: JobHistoryPage, bytesMax: number): JobHistoryPage {
  let bytes = 0
  const end = [...page.signals, ...page.steps].findIndex((text, at) => {
    bytes += Buffer.byteLength(JSON.stringify(text)) + 1
    return bytes > bytesMax && at > 0
  })
  if (end === -1) return page
  const steps = page.steps.slice(0, Math.max(0, end - page.signals.length))
  return { ...page, signals: page.signals.slice(0, end), steps, is_complete: false }
}
