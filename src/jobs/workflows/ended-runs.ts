/**
 * Handles the runs that have failed or were cancelled. Their queue hands each one out until a
 * worker has finished with it, so this also happens if the run's own worker has crashed.
 */

import { ownerOfJob, storedError, storedErrorText } from '../../core/wire/browser.ts'
import { mayPass } from '../client/delivery-requests.ts'
import type { AroundEnded } from '../client/hooks/work-hooks.ts'
import type { FailedJob } from '../client/job-api.ts'
import { JobCancelledError } from '../client/job-errors.ts'
import { problemText } from '../client/problem-texts.ts'
import { runAsHook } from '../client/running-hooks.ts'
import { JOB_PLACE_MAX, type JobHistoryPage } from '../wire/browser.ts'
import { History } from './history.ts'
import { cancelTiedJob, isMissingQueue } from './job-step.ts'
import type { RunDeps } from './open-step.ts'
import { storedInputOf } from './run-input.ts'
import type { EndedRun, WorkflowOptions } from './workflow-api.ts'

type Ask = Parameters<typeof cancelTiedJob>[0]

/** Rejects if the run must be handed out again. */
export async function handleEndedRun(
  deps: RunDeps,
  { onCancelled, onFailed }: WorkflowOptions,
  ask: Ask,
  job: FailedJob,
  around: AroundEnded | undefined,
): Promise<void> {
  const { error, id } = job
  const hook = error instanceof JobCancelledError ? onCancelled : onFailed
  const history = await readHistory(ask, job)
  // A function that ends cancels its own jobs. These are left by a crash, a mistake or force.
  const open = history.steps().filter(({ is_tied, state }) => is_tied && state === 'waiting')
  for (const { job: tied } of open)
    try {
      if (tied !== undefined) await cancelTiedJob(ask, tied)
    } catch (refusal) {
      if (mayPass(refusal) && !isMissingQueue(refusal)) throw refusal
      deps.report(refusal, id)
    }
  if (hook === undefined) return
  const input = await storedInputOf(deps, history, job.payload)
  const call = () =>
    runAsHook(job.queue, id, () =>
      hook({ id, input, user: ownerOfJob(id), error: error as EndedRun['error'] }),
    )
  try {
    await (around?.(call) ?? call())
  } catch (cause) {
    const why = storedErrorText(storedError(cause))
    throw new Error(problemText('hook has failed', id, why), { cause })
  }
}

async function readHistory(ask: Ask, { id, queue }: FailedJob): Promise<History> {
  const history = new History(undefined)
  const kwargs = { queue_name: queue, job_id: id, signals: JOB_PLACE_MAX }
  for (let [steps, isComplete] = [0, false]; !isComplete;) {
    const page = (await ask('queue_job_history', { ...kwargs, steps })) as JobHistoryPage
    for (const text of page.steps) history.addStored(text)
    steps += page.steps.length
    isComplete = page.is_complete
  }
  return history
}
