/** The operations with which callers send signals and requests to runs. */

import { backoffMs, defined, type Env } from '../../../core/base/index.ts'
import { originOf } from '../../../core/rpc/calls.ts'
import { encodeJson, RawJson } from '../../../core/wire/index.ts'
import { JOB_PARTS, type NewJobSignal } from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  JOB_RESULT_CHARACTERS_MAX,
  JOB_STEPS_MAX,
  type JobState,
  LENDERS_SIGNAL,
  type QueueInput,
  REQUEST_NAME_CHARACTERS_MAX,
  REQUEST_SIGNAL_PREFIX,
} from '../../wire/index.ts'
import { conditionOf } from '../events/match-tags.ts'
import { isMessageId } from '../front/config.ts'
import { JobArgumentError, JobMovingError, RunClosingError } from '../front/jobs/job-errors.ts'
import type { SignalOutcome } from '../front/jobs/job-life-cycle.ts'
import type { Signalled } from '../front/jobs/signal-store.ts'
import { rawOf } from '../front/message-format.ts'
import type { Queue } from '../front/queue.ts'
import { applyStarts, prepareStart } from '../jobs/committed-starts.ts'
import { PRUNING_INTERVAL } from '../jobs/descendant-pruning.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import { changePresentRun, checkParentDelivery } from '../jobs/parent-delivery.ts'
import { outcomeOf, outcomeOrLoss, sendRequest } from '../jobs/run-answers.ts'
import { SignalLines } from '../jobs/signal-lines.ts'
import { startingSignal, startOrSignal } from '../jobs/start-or-signal.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { APPEARING_MS, checkPlaces, notFound } from './job-requests.ts'
import type { JobServiceDeps, Operation } from './operation.ts'
import { operation, operationAtQueue, parsed } from './operation.ts'

const NAME_CHARACTERS_MAX = 255
/** How long a signal waits for the delivery of a closed run to end. */
const CLOSED_MS_MAX = 10_000
const CLOSED_POLLS = { initialMs: 5, maxMs: 250 }
const NO_RUN: Signalled = { outcome: 'refused', state: 'unknown' }

export function signalOperations(
  access: QueueAccess,
  jobs: NodeJobs,
  deps: JobServiceDeps,
): Operation[] {
  return [
    signalOperation(access, jobs, deps.host.env),
    startOrSignalOperation(access, jobs, deps),
    prepareStartOperation(access, jobs, deps),
    requestOperation(access, jobs),
    operationAtQueue(
      access,
      'queue_job_prepare_signal',
      async (queue, input, call) => {
        const { job_id: id, name } = input
        checkPlaces(queue.name, id, {})
        const { cipher, keys } = queue.encryption
        const plain = { name: name.toWellFormed(), value: checkedSignal(input) }
        const keyId = cipher.isInUse ? keys.forSignal(id, await queue.jobs.stored(id)) : undefined
        const signal = await keys.encryptWith(keyId, id, plain, (job) => job.signal(plain))
        const row = encodeJson({
          id,
          key: JOB_PARTS.signalKey + (input.signal_id ?? jobs.newId()),
          name: JSON.stringify(signal.name),
          value: signal.value,
          max: JOB_STEPS_MAX,
          keep_for_retry: input.keep_for_retry,
        })
        // The node does not learn whether the transaction commits.
        if (queue.shared !== undefined)
          deps.meters?.runs.signalled(queue.name, name, undefined, originOf(call)?.caller)
        return { queue_id: queue.shared?.id ?? null, row }
      },
      { raw: true },
    ),
  ]
}

/**
 * A closed run usually completes. But it goes on if its worker then finds a signal that it wants,
 * or if that worker is lost. So the sender gets its answer only once that delivery has ended.
 */
function signalOperation(access: QueueAccess, jobs: NodeJobs, env: Env): Operation {
  const { clock, random, timers } = env
  const lines = new SignalLines()
  return operation(
    'queue_job_signal',
    async (input, call) => {
      const { job_id: id, name, queue_name: queueName } = input
      const value = checkedSignal(input)
      // During a merge, each copy of the run gets the signal, and must know it by the same key.
      const key = input.signal_id ?? jobs.newId()
      const asOfMs = input.as_of_ms ?? undefined
      const condition = conditionOf(parsed(input.match))
      const [ageMs, seenMs] = [input.age_ms ?? undefined, input.seen_ms ?? undefined]
      const sentMs = clock.monotonic() - (ageMs ?? 0)
      const fence = input.token !== null && { token: input.token }
      const kwargs = {
        name,
        value: new RawJson(value),
        signal_id: key,
        keep_for_retry: input.keep_for_retry,
        is_starting: input.is_starting,
        ...fence,
        ...defined({ as_of_ms: asOfMs, match: condition?.match, age_ms: ageMs, seen_ms: seenMs }),
      }
      const add = async (queue: Queue) => {
        // The copies of a run must all give the same answer, and have no clock in common.
        const isTimed =
          ageMs !== undefined && queue.config.keep_failed_runs && !access.isDivided(queue)
        const sent = isTimed ? { ageMs: clock.monotonic() - sentMs, seenMs } : undefined
        const signal = { key, name: name.toWellFormed(), value, asOfMs, sent }
        const store = (one: NewJobSignal & { readonly beganMs?: number }) =>
          queue.jobs.signals.add(
            id,
            input.is_starting ? startingSignal(one, value) : one,
            input.keep_for_retry ? 'senderForRetry' : 'sender',
            originOf(call)?.caller,
          )
        const adding = fence
          ? changePresentRun(
              queue,
              id,
              () => checkParentDelivery(env, access, input),
              async (_, { beganMs, tags }) =>
                condition?.holds(tags) === false ? NO_RUN : store({ ...signal, beganMs }),
            )
          : store(signal)
        const { nowMs, outcome, state } = (await adding) ?? NO_RUN
        if (nowMs !== undefined) return { state, now_ms: nowMs }
        if (state === 'unknown' && access.isMerging(queue)) throw new JobMovingError(queueName, id)
        return outcome === 'ending' ? outcome : { state: stateForSender(queueName, outcome, state) }
      }
      const endMs = Math.min(clock.monotonic() + CLOSED_MS_MAX, call.deadlineMs)
      const run = `${queueName}\n${id}`
      // The run is looked up each time, because its queue may move meanwhile.
      const attempt = () => jobs.change(input, call, kwargs, add)
      return lines.send(run, attempt, async () => {
        for (let tries = 1; ; tries++) {
          call.signal.throwIfAborted()
          const answer = await attempt()
          if (answer !== 'ending') return answer
          const delayMs = backoffMs(CLOSED_POLLS, tries, random.next())
          if (clock.monotonic() + delayMs >= endMs) throw new RunClosingError(queueName, id)
          await new Promise<void>((resolve) => timers.after(delayMs, resolve))
        }
      })
    },
    { raw: true },
  )
}

function startOrSignalOperation(
  access: QueueAccess,
  jobs: NodeJobs,
  deps: JobServiceDeps,
): Operation {
  return operation(
    'queue_job_start_or_signal',
    async (input, call) => {
      const { job_id: id, name, options, queue_name: queueName, signal_id: key } = input
      const payload = rawOf(input.payload)
      const value = checkedSignal(input, payload.text.length)
      const asOfMs = input.as_of_ms ?? undefined
      const isKnown = deps.queues.get(queueName) !== undefined
      if (!isKnown && (await access.isMissing(queueName, APPEARING_MS))) return notFound(queueName)
      const kwargs = {
        name,
        value: new RawJson(value),
        signal_id: key,
        payload,
        options,
        is_from_hook: input.is_from_hook,
        ...defined({ as_of_ms: asOfMs }),
      }
      return jobs.change(input, call, kwargs, async (queue) => {
        if (access.isMerging(queue)) throw new JobMovingError(queueName, id)
        const ofRun = parsed(options) ?? {}
        // The starts that are ahead of this call may be waiting for the hook that makes it.
        if (input.is_from_hook) await applyStarts(deps.host.env, queue, id, { isFromHook: true })
        const answer = await startOrSignal(deps.host.env, queue, id, {
          signal: { key: key ?? jobs.newId(), name: name.toWellFormed(), value, asOfMs },
          payload,
          options: ofRun,
          isFromHook: input.is_from_hook,
          caller: originOf(call)?.caller,
        })
        // Such runs have no number, so the clock chooses among them.
        if (answer.is_new && Math.floor(deps.host.env.clock.monotonic()) % PRUNING_INTERVAL === 0)
          jobs.pruneDescendants(queue, id)
        if (answer.is_new) deps.meters?.runs.started(queueName, id, originOf(call))
        return answer
      })
    },
    { raw: true },
  )
}

function prepareStartOperation(
  access: QueueAccess,
  jobs: NodeJobs,
  { host, meters }: JobServiceDeps,
): Operation {
  return operationAtQueue(
    access,
    'queue_job_prepare_start',
    (queue, input, call) => {
      const { job_id: id, name, signal_id: key } = input
      checkPlaces(queue.name, id, {})
      const payload = rawOf(input.payload)
      const value = checkedSignal(input, payload.text.length)
      const options = parsed(input.options) ?? {}
      if (queue.shared !== undefined)
        meters?.runs.signalled(queue.name, name, undefined, originOf(call)?.caller)
      const signal = { key: key ?? jobs.newId(), name: name.toWellFormed(), value }
      return prepareStart(host.env, queue, id, { signal, payload, options })
    },
    { raw: true },
  )
}

/**
 * Clients take a signal for refused if the state is `completed`, `cancelled` or
 * `removed`, so every refusal is reported as one of those.
 * @throws JobArgumentError
 */
function stateForSender(
  queue: string,
  outcome: Exclude<SignalOutcome, 'ending'>,
  state: JobState,
): JobState {
  switch (outcome) {
    case 'stored':
      return state
    case 'repeated':
      return 'waiting'
    case 'refused':
      return state === 'failed' || state === 'expired' ? 'removed' : state
    case 'full':
      throw new JobArgumentError(queue, 'the signals of one job', `at most ${JOB_STEPS_MAX}`)
  }
}

/**
 * Returns the value of the signal as JSON.
 * @param inputCharacters The size of an input that is stored with the signal.
 * @throws JobArgumentError
 */
function checkedSignal(
  input: Pick<QueueInput<'queue_job_signal'>, 'name' | 'queue_name' | 'signal_id' | 'value'>,
  inputCharacters = 0,
): string {
  const { name: signalName, queue_name: queueName, signal_id: key } = input
  const value = encodeJson(input.value)
  const refuse = (argument: string, wanted: string) =>
    new JobArgumentError(queueName, argument, wanted)
  if (signalName === '' || signalName.length > NAME_CHARACTERS_MAX)
    throw refuse('the name of a signal', `a string of 1 to ${NAME_CHARACTERS_MAX} characters`)
  if (
    signalName === CANCEL_SIGNAL ||
    signalName === LENDERS_SIGNAL ||
    signalName.startsWith(REQUEST_SIGNAL_PREFIX)
  )
    throw refuse('the name of a signal', 'one that is not reserved')
  if (value.length > JOB_RESULT_CHARACTERS_MAX)
    throw refuse('a signal', `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON`)
  if (inputCharacters > JOB_RESULT_CHARACTERS_MAX)
    throw refuse(
      'the input of startOrSignal',
      `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON`,
    )
  if (key !== null && !isMessageId(key))
    throw refuse('signal_id', '1 to 128 visible ASCII characters')
  return value
}

/** The operation with which a caller sends a request to a run, and reads its outcome. */
function requestOperation(access: QueueAccess, jobs: NodeJobs): Operation {
  return operation(
    'queue_job_request',
    (given, call) => {
      const {
        checks_loss,
        is_sent,
        job_id: run,
        name,
        queue_name: queueName,
        request_id: id,
      } = given
      const input = encodeJson(given.value)
      const refuse = (argument: string, wanted: string) =>
        new JobArgumentError(queueName, argument, wanted)
      if (name === '' || name.length > REQUEST_NAME_CHARACTERS_MAX)
        throw refuse('the name of a request', `1 to ${REQUEST_NAME_CHARACTERS_MAX} characters`)
      if (!isMessageId(id)) throw refuse('the id of a request', '1 to 128 visible ASCII characters')
      if (input.length > JOB_RESULT_CHARACTERS_MAX)
        throw refuse('a request', `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON`)
      const kwargs = { name, request_id: id, value: new RawJson(input), is_sent, checks_loss }
      return jobs.change(given, call, kwargs, async (queue) => {
        const request = { run, name: name.toWellFormed(), id, input }
        const wasMerging = access.isMerging(queue)
        const read = checks_loss ? outcomeOrLoss : outcomeOf
        const report = await (is_sent ? read(queue.jobs, request) : sendRequest(queue, request))
        // A run that is on its way may lack some of its parts.
        const isMissing = report.outcome === 'unknown' || report.outcome === 'unanswered'
        if (isMissing && (wasMerging || access.isMerging(queue)))
          throw new JobMovingError(queueName, run)
        return report
      })
    },
    { raw: true },
  )
}
