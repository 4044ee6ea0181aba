/**
 * The caller's side of a request to a run. It polls, so that it works in the same way through every
 * kind of client, and through the restart or the move of a queue.
 */

import { type Env, unlessAborted, withTimeLimit } from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import { requestInput } from '../../core/client/contract/run-requests.ts'
import { CommandNotFoundError, RequestTimeoutError } from '../../core/client/errors.ts'
import { copyValue, thrownClassOf } from '../../core/wire/browser.ts'
import { mayPass } from '../client/delivery-requests.ts'
import type { JobId } from '../client/job-api.ts'
import { jobErrorOf } from '../client/job-errors.ts'
import type { RequestReport } from '../wire/browser.ts'
import { checkWorkflowOptions } from './check-workflow-options.ts'
import type { RunClient } from './open-step.ts'
import type { RunRequestOptions } from './start-api.ts'
import { RunRequestError } from './workflow-errors.ts'

const TIMEOUT_MS = 30_000
/** Each pause is this much longer than the previous one, so it adds little to the whole wait. */
const PAUSE_GROWTH = 1.25
const PAUSE_MS_MIN = 5
const PAUSE_MS_MAX = 500
/** At every such poll, the node also checks that the run still has the request. */
const POLLS_PER_CHECK = 20

interface Question {
  readonly workflow: string
  readonly job: JobId
  readonly name: string
  readonly input: unknown
}

export async function askRun(
  { random, timers }: Env,
  client: Pick<RunClient, 'callWith' | 'checks'>,
  { input, job, name, workflow }: Question,
  options: RunRequestOptions,
): Promise<unknown> {
  checkName('the name of a request', name)
  checkWorkflowOptions('run.request', options)
  const { checks } = client
  const { id = random.ulid(), signal, timeoutMs = TIMEOUT_MS } = options
  const address = { queue_name: job.queue, job_id: job.id, name, request_id: id }
  const request = `request '${name}' to run ${job.id}`
  let isOver = false
  let isSent = false
  let cause: unknown

  function notAsked(error: unknown): RequestReport {
    // All functions of queues are missing while their only node restarts.
    if (error instanceof CommandNotFoundError && !isSent) throw error
    const thrown = thrownClassOf(error)
    if (!mayPass(error) || thrown === 'QueueNotFoundError') throw error
    // A run that may have the request can still handle it, so its caller goes on waiting.
    if (thrown === 'EncryptionError' && !isSent && !cause) throw error
    cause = error
    return { outcome: 'unsent' }
  }

  const decoded = (json: unknown) => (checks ? checks.decodeFor(job.queue, json) : json)
  const errorOf = ({ outcome, reason }: Extract<RequestReport, { reason: string }>) =>
    outcome === 'unknown'
      ? jobErrorOf(job.queue, { job_id: job.id, state: outcome, error: reason })
      : new RunRequestError(request, outcome, reason)

  async function poll(): Promise<unknown> {
    const kept = copyValue(input)
    const value = checks ? await requestInput(checks, workflow, name, kept) : kept
    for (let polls = 0; !isOver; polls++) {
      const reading = { is_sent: true, checks_loss: polls % POLLS_PER_CHECK === 0 }
      const kwargs = { ...address, ...(isSent ? reading : { value: value ?? null }) }
      const report = (await client
        .callWith({ kwargs }, 'queue_job_request')
        .catch(notAsked)) as RequestReport
      if (report.outcome === 'answered') return decoded(report.result)
      if ('reason' in report) throw errorOf(report)
      isSent ||= report.outcome === 'pending'
      const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * PAUSE_GROWTH ** polls)
      await new Promise<void>((resolve) => timers.after(pauseMs, resolve))
    }
    return undefined
  }

  const timedOut = () =>
    new RequestTimeoutError(
      `${request} has no answer after ${timeoutMs} ms. The run may still handle it: repeat it with the id ${id}`,
      { cause },
    )
  signal?.throwIfAborted()
  return withTimeLimit(timers, timeoutMs, () => unlessAborted(poll(), signal), timedOut).finally(
    () => {
      isOver = true
    },
  )
}
