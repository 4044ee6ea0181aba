/**
 * The operations for jobs: submit a job, query or await its outcome, cancel it, complete it with
 * a result, and fork a run.
 */

import { type Call, originOf, ownCall } from '../../../core/rpc/calls.ts'
import { encodeJson } from '../../../core/wire/index.ts'
import {
  DEPENDENCY_FAILURE_POLICIES,
  JOB_RESULT_CHARACTERS_MAX,
  JOBS_PER_CALL_MAX,
  type JobReference,
  type QueueInput,
  ReportedEncryptionError,
} from '../../wire/index.ts'
import { conditionOf } from '../events/match-tags.ts'
import { checkMessageId, checkQuorum, isMessageId } from '../front/config.ts'
import { measuredSend } from '../front/counts/measured-sends.ts'
import { isLateReport } from '../front/encryption/late-keys.ts'
import { JobArgumentError, JobMovingError } from '../front/jobs/job-errors.ts'
import { jobReport } from '../front/jobs/job-store.ts'
import { rawOf } from '../front/message-format.ts'
import { checkCount, checkSeconds } from '../front/request-checks.ts'
import type { ForkOrder } from '../jobs/fork-run.ts'
import { isSeenEnd } from '../jobs/job-reports.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { APPEARING_MS, notFound, waitMsOf, whyMissing } from './job-requests.ts'
import type { JobServiceDeps, Operation } from './operation.ts'
import { operation, operationAtQueue, parsed } from './operation.ts'

const REASON_CHARACTERS_MAX = 1_000

/** The inputs of `queue_job_submit` that have a default may be left out. */
type Submission = Partial<QueueInput<'queue_job_submit'>> & { readonly queue_name: string }

export function jobOperations(
  access: QueueAccess,
  jobs: NodeJobs,
  deps: JobServiceDeps,
): Operation[] {
  const submit = createSubmit(access, jobs, deps)
  return [
    operation('queue_job_submit', submit, { raw: true }),
    operation(
      'queue_job_submit_many',
      ({ payloads, queue_name }, call) => {
        // Each job is routed by itself, so another node gets them one by one.
        const single = ownCall(deps.host.env, call.caller, 'queue_job_submit', call.remainingMs())
        return Promise.all(payloads.map((payload) => submit({ queue_name, payload }, single)))
      },
      { raw: true, scope: 'local' },
    ),
    operationAtQueue(access, 'queue_job_complete_many', async (queue, input) => {
      const { messages, subscriber_id: by } = input
      if (!messages.every(isCompletion)) {
        const wanted = `a list of [job_id, attempt, result], each result as JSON text of at most ${JOB_RESULT_CHARACTERS_MAX} characters`
        throw new JobArgumentError(queue.name, 'messages', wanted)
      }
      const all = messages.map(([id, attempt, result, token]) => ({
        id,
        consumer: by,
        attempt,
        token: token ?? undefined,
        result,
      }))
      const areCompleted = await (queue.jobs.completeAll?.(all) ??
        Promise.all(
          all.map(({ attempt, id, result, token }) =>
            queue.jobs.complete(id, by, attempt, result, token),
          ),
        ))
      return { not_acknowledged: messages.filter((_, at) => !areCompleted[at]).map(([id]) => id) }
    }),
    statusOperation(access, jobs),
    forkOperation(access, jobs, deps),
    operation('queue_job_cancel', (input, call) => {
      const reason = (input.reason || 'no reason was given').slice(0, REASON_CHARACTERS_MAX)
      return jobs.cancel(input, call, reason, input.force, conditionOf(parsed(input.match)))
    }),
    operationAtQueue(
      access,
      'queue_job_complete',
      async (queue, { attempt, job_id: id, result, subscriber_id: by, token }) => {
        const text = encodeJson(result)
        if (text.length > JOB_RESULT_CHARACTERS_MAX) {
          const wanted = `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON, and has ${text.length}; return a reference to the data instead`
          throw new JobArgumentError(queue.name, 'result', wanted)
        }
        return {
          acknowledged: await queue.jobs.complete(
            id,
            by,
            attempt ?? undefined,
            text,
            token ?? undefined,
          ),
        }
      },
      { raw: true },
    ),
  ]
}

function createSubmit(access: QueueAccess, jobs: NodeJobs, deps: JobServiceDeps) {
  const { host, meters, queues } = deps
  /** It tells a client of this node that it may use `queue_job_submit_many`. */
  const invitation = { frame_bytes_max: host.settings.clientMessageBytesMax }

  return async (input: Submission, call: Call): Promise<unknown> => {
    const { after = null, job_id: id = null, options = null, topic = null } = input
    const { local_only: isLocal = false, must_exist: mustExist, queue_name: queueName } = input
    const policy = policyOf(input)
    const job = {
      id: id === null ? null : checkMessageId(queueName, id),
      topic: topic ?? queueName,
      payload: rawOf(input.payload),
      options: parsed(options) ?? {},
      after: referencesIn(queueName, parsed(after) ?? []),
      onDependencyFailure: policy ?? undefined,
    }
    checkQuorum(queueName, job.options)
    // A queue that is being merged forwards jobs before the other one has its tombstones.
    const erased = queues.get(queueName)?.erasure.tombstones?.refusalOf(id ?? '', job.options)
    if (erased)
      return { job_id: id, error_message: erased.text, error_code: erased.code, is_new: false }
    // Nothing is awaited for a known queue, or a later message would overtake this job.
    const isKnown = access.isListed(queueName)
    const creates = queues.autoCreates && !isLocal && !isKnown && !mustExist
    if (creates && (await access.isMissing(queueName, 0))) await access.create(queueName)
    if (mustExist && !isKnown && (await access.isMissing(queueName, APPEARING_MS)))
      return notFound(queueName)
    const kwargs = () => ({
      payload: job.payload,
      topic,
      options,
      job_id: id,
      after,
      on_dependency_failure: policy,
    })
    return access.at(queueName, isLocal, call, kwargs, (queue) =>
      measuredSend(
        meters,
        host.env.clock,
        { queue: queueName, origin: originOf(call), bytes: job.payload.text.length },
        () => jobs.submit(queue, call, job),
      ).then((answer) => {
        if (answer.is_new) meters?.runs.started(queueName, id, originOf(call))
        return isLocal || id !== null ? answer : { ...answer, ...invitation }
      }),
    )
  }
}

function policyOf({ on_dependency_failure: policy = null, queue_name: queueName }: Submission) {
  if (policy === null || DEPENDENCY_FAILURE_POLICIES.includes(policy)) return policy
  throw new JobArgumentError(queueName, 'on_dependency_failure', 'fail, run or wait')
}

function statusOperation(access: QueueAccess, jobs: NodeJobs): Operation {
  return operation('queue_job_status', async (input, call) => {
    const { job_ids: ids, local_only: isLocal, max_bytes: bytes, queue_name: queueName } = input
    const { versions, wait_seconds: waitSeconds } = input
    if (ids.length === 0 || ids.length > JOBS_PER_CALL_MAX || !ids.every(isMessageId))
      throw new JobArgumentError(
        queueName,
        'job_ids',
        `a list of 1 to ${JOBS_PER_CALL_MAX} ids of jobs`,
      )
    checkSeconds(queueName, 'wait_seconds', waitSeconds)
    checkCount(queueName, 'max_bytes', bytes)
    const request = {
      ids,
      waitMs: waitMsOf(call, waitSeconds),
      versions: versions ?? {},
      bytesMax: access.bytesFor(call, bytes),
    }
    try {
      const reports = await jobs.search.status(queueName, isLocal, call, request)
      // A call about several jobs must still report the others.
      const unreadable = ids.length === 1 && !isLocal && reports[0]?.unreadable
      if (unreadable) throw new ReportedEncryptionError(unreadable)
      // In the answer to a wait, an end that the caller has seen says that no node could wait.
      if (isLocal || waitSeconds > 0) return reports
      // A caller with versions is polling over HTTP, and an unreadable report would end its wait.
      return reports.filter((one) => !isSeenEnd(one, request) && !(versions && isLateReport(one)))
    } catch (error) {
      const why = await whyMissing(error, { access, jobs }, input, call)
      return why === undefined ? [] : ids.map((id) => jobReport(id, 'unknown', { error: why }))
    }
  })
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

/** @throws {JobArgumentError} If `given` is not a valid list of job references. */
function referencesIn(queue: string, given: readonly unknown[]): JobReference[] {
  if (given.length === 0) return []
  const wanted = `a list of at most ${JOBS_PER_CALL_MAX} jobs, each as {"queue_name": …, "job_id": …}`
  if (given.length > JOBS_PER_CALL_MAX) throw new JobArgumentError(queue, 'after', wanted)
  return given.map((one) => {
    const { job_id: id, queue_name: queueName } = (one ?? {}) as Partial<JobReference>
    if (typeof queueName !== 'string' || !isMessageId(id))
      throw new JobArgumentError(queue, 'after', wanted)
    return { queue_name: queueName, job_id: id }
  })
}

/** The operation that forks a run. */
function forkOperation(access: QueueAccess, jobs: NodeJobs, { meters }: JobServiceDeps): Operation {
  return operation('queue_job_fork', (input, call) => {
    const { job_id: id, local_only: _, queue_name: name, ...kwargs } = input
    return jobs.change(input, call, kwargs, async (queue) => {
      // During a merge, another queue of this name may already have the fork.
      if (access.isMerging(queue)) throw new JobMovingError(name, id)
      const answer = await jobs.fork(queue, id, {
        step: input.step,
        id: input.fork_id ?? jobs.newId(),
        repeatKey: jobs.newId(),
        copiesSignals: input.copy_signals,
        replaces: input.replace,
        timeoutMs: input.timeout_ms ?? undefined,
        headers: (input.headers ?? undefined) as ForkOrder['headers'],
        isDryRun: input.dry_run,
      })
      if (answer.is_new && !input.replace) meters?.runs.started(name, answer.job_id, originOf(call))
      return answer
    })
  })
}
