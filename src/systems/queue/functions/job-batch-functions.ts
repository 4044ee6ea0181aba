/** Functions that submit or complete many jobs in one call. Each job has its own answer. */
import { type Call, ownCall } from '../../../rpc/index.ts'
import { JOB_RESULT_CHARACTERS_MAX } from '../../../wire/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import { isMessageId } from '../core/config.ts'
import { JobArgumentError } from '../jobs/job-errors.ts'
import { consumer, declare, name } from './function-parts.ts'
import type { QueueAccess, QueueFunctionsDeps } from './queue-access.ts'
import { queueFunction } from './queue-function.ts'

type Completion = readonly [id: string, attempt: number, result: string]

/** @param submitOne Runs `queue_job_submit` for a job that has nothing but a payload. */
export function submitManyFunction(
  { host }: Pick<QueueFunctionsDeps, 'host'>,
  submitOne: (call: Call, queue: string, payload: unknown) => Promise<unknown>,
): SystemFunction {
  return declare(
    'queue_job_submit_many',
    'Submits jobs to a queue, each as queue_job_submit does with a payload only.',
    'list[dict]',
    { queue_name: name, payloads: { type: 'Any', kind: 'var_positional', doc: 'the messages' } },
    (call: Call, queueName: string, ...payloads: readonly unknown[]) => {
      // Another node gets the jobs one by one, because its release may not know batches.
      const single = ownCall(host.env, call.caller, 'queue_job_submit', call.remainingMs())
      return Promise.all(payloads.map((payload) => submitOne(single, queueName, payload)))
    },
    { raw: true, scope: 'local' },
  )
}

export function completeManyFunction(access: QueueAccess): SystemFunction {
  return queueFunction(
    access,
    'queue_job_complete_many',
    'Acknowledges jobs, and keeps their results.',
    {
      messages: {
        type: 'list[list]',
        doc: 'of each its id, its attempt, and its result as JSON text',
      },
      subscriber_id: consumer,
    },
    async (queue, _call, messages: readonly Completion[], by: string) => {
      if (!messages.every(isCompletion)) {
        const wanted = `a list of [job_id, attempt, result], each result as JSON text of at most ${JOB_RESULT_CHARACTERS_MAX} characters`
        throw new JobArgumentError(queue.name, 'messages', wanted)
      }
      const areCompleted = await Promise.all(
        messages.map(([id, attempt, result]) => queue.jobs.complete(id, by, attempt, result)),
      )
      return { not_acknowledged: messages.filter((_, at) => !areCompleted[at]).map(([id]) => id) }
    },
  )
}

function isCompletion(given: unknown): boolean {
  const [id, attempt, result] = Array.isArray(given) ? given : []
  if (!isMessageId(id) || !Number.isInteger(attempt) || typeof result !== 'string') return false
  try {
    // The text is later copied into answers as it is.
    JSON.parse(result)
    return result.length <= JOB_RESULT_CHARACTERS_MAX
  } catch {
    return false
  }
}
