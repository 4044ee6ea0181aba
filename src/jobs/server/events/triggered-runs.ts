/**
 * Finds, starts, signals and cancels the runs of one workflow and key, wherever its queue is. Each
 * change has an id that follows from its event, so repeating it changes nothing.
 */

import { backoffMs, type Env, pause } from '../../../core/base/index.ts'
import { MpregError, type QueueRefusalCode, workflowQueue } from '../../../core/wire/index.ts'
import { isFailure } from '../../storage/index.ts'
import {
  ERASED_REFUSAL,
  EVENT_KEY_TAG,
  type EventEffect,
  type EventOrigin,
  GENERATED_SIGNAL_ID,
  isOpenJob,
  type JobPage,
  type JobState,
  type ListedJob,
  type QueueKwargs,
  type QueueOperationName,
  type QueueOutput,
  type RunMatch,
  type Tags,
} from '../../wire/index.ts'
import { wasKeptFrom } from '../front/jobs/kept-ids.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import { scheduledMsOf } from '../front/ticks.ts'
import { jobsOfPages, type ListQuery } from '../jobs/job-inspection.ts'
import type { SubmitAnswer } from '../jobs/node-jobs.ts'
import { tokenOfEvent } from '../jobs/parent-delivery.ts'
import type { StartOrSignalAnswer } from '../jobs/start-or-signal.ts'
import { type Delivery, laneOf, noEffect, shortDigest } from './event-jobs.ts'
import type { FailedRuns } from './failed-runs.ts'
import { isMeantFor, stampTag } from './match-tags.ts'

/** An event on its way to one workflow. */
export interface DeliveredEvent extends Delivery {
  readonly origin: EventOrigin
  readonly tags: Tags
  /** The headers that a run gets from the event, such as those of its trace. */
  readonly headers: Readonly<Record<string, string>>
}

/** The method of `JobService` through which events reach runs. */
export interface RunService {
  call<Name extends QueueOperationName>(
    name: Name,
    kwargs: QueueKwargs<Name>,
    context: { readonly timeoutMs: number },
  ): Promise<QueueOutput<Name>>
}

/** Another attempt would fail in the same way, so the job becomes a dead letter. */
export class UndeliverableEventError extends MpregError {
  override readonly name = 'UndeliverableEventError'
  readonly code = 'event_undeliverable'
}

/** The workflow has no room for the run. event-retries.ts decides whether the job waits. */
export class WorkflowFullError extends MpregError {
  override readonly name = 'WorkflowFullError'
  readonly code: 'key_full' | 'queue_full'

  constructor(message: string, code: WorkflowFullError['code']) {
    super(message)
    this.code = code
  }
}

interface CancelAnswer {
  readonly cancelled: boolean
  readonly state: JobState
}

const CALL = { timeoutMs: 15_000 }
/** Failed runs do not count, or an outage would make the key's open runs miss their events too. */
const RUNS_PER_KEY_MAX = 500
const FINAL_REFUSALS: ReadonlySet<string | undefined> = new Set<QueueRefusalCode>([
  'duplicate_message',
  'message_too_large',
  'queue_not_fair',
])
const ENDING_POLLS = { initialMs: 5, maxMs: 500 }
const ENDING_TRIES = 30
const REPLACED_TRIES = 3
const ROUNDING_MS = 2
const KEPT = {
  signal: { reason: 'the run has failed, so the event is kept for its retry' },
  cancellation: { reason: 'the run has failed, so the cancellation is kept for its retry' },
}

export class TriggeredRuns {
  readonly #env: Env
  readonly #service: RunService
  readonly #failed: FailedRuns
  readonly #asOfMs: number

  /** It serves only the events that are fetched after this call. See `NewJobSignal.asOfMs`. */
  constructor(env: Env, service: RunService, failed: FailedRuns) {
    this.#asOfMs = Math.floor(1000 * env.clock.wall())
    this.#env = env
    this.#service = service
    this.#failed = failed
  }

  /**
   * Returns the runs that get an event. A trigger has started them for its key, or their id is or
   * was that key. They are open, or have failed and keep the event for their retry.
   */
  async open(event: DeliveredEvent, { withFailed = true } = {}): Promise<string[]> {
    const { key, signals } = event
    const [named, tagged] = await Promise.all([
      this.#unfinished(event, { id: key }),
      this.#unfinished(event, { tags: { [EVENT_KEY_TAG]: laneOf(event) } }),
    ])
    const isTaken = signals && named.some((run) => this.#failed.takes(event, run))
    const needsKept = !isTaken && this.#failed.areKept(event)
    const kept = needsKept ? await this.#unfinished(event, { kept_from: key }) : []
    const runs = [...named, ...kept, ...tagged].filter((run) => withFailed || isOpenJob(run.state))
    return this.#failed.recipients(event, runs)
  }

  /** For a match, a run with another value must not hide a kept run that has the right one. */
  async #unfinished(event: DeliveredEvent, filter: ListQuery): Promise<ListedJob[]> {
    const { workflow } = event
    const runs: ListedJob[] = []
    let open = 0
    for await (const run of this.list(workflow, filter)) {
      if (!isMeantFor(event, run.tags)) continue
      runs.push(run)
      if (isOpenJob(run.state) && ++open > RUNS_PER_KEY_MAX)
        throw new UndeliverableEventError(
          `workflow '${workflow}' has more than ${RUNS_PER_KEY_MAX} open runs of this key; cancel some, and then retry this job, or choose a narrower key`,
        )
    }
    return runs
  }

  /**
   * Yields the open and the failed runs. If failed runs are not kept, they only cause a warning,
   * for which those of the first page are enough.
   */
  list(workflow: string, filter: ListQuery): AsyncGenerator<ListedJob> {
    return jobsOfPages((page) => {
      const wantsFailed = page.cursor === undefined || this.#failed.areKept({ workflow })
      const query = { ...filter, ...page, ...(wantsFailed ? { unfinished: true } : { open: true }) }
      const kwargs = { queue_name: workflowQueue(workflow), query }
      return this.#service.call('queue_job_list', kwargs, CALL) as Promise<JobPage>
    })
  }

  async start(event: DeliveredEvent, runId: string): Promise<EventEffect> {
    const { data: payload, workflow } = event
    const kwargs = {
      ...address(event, runId),
      payload,
      options: optionsOf(event),
      must_exist: true,
    }
    const answer = (await this.#service.call('queue_job_submit', kwargs, CALL)) as SubmitAnswer
    return refusalIn(workflow, answer) ?? { workflow, effect: 'started', runId }
  }

  /** The run has the key as its id, so it cannot end without this event or a successor. */
  async startOrSignal(event: DeliveredEvent): Promise<EventEffect> {
    const { random, timers } = this.#env
    const { data: payload, key: runId = '', workflow } = event
    const kwargs = {
      ...address(event, runId),
      ...signalOf(event),
      payload,
      options: optionsOf(event),
      as_of_ms: this.#asOfMs,
    }
    for (let tries = 1; tries <= ENDING_TRIES; tries++) {
      const answer = (await this.#service.call(
        'queue_job_start_or_signal',
        kwargs,
        CALL,
      )) as StartOrSignalAnswer
      if (answer.error_code === 'id_taken') throw this.#erasedError(event)
      const effect = answer.is_new ? 'started' : 'signalled'
      if (!answer.is_ending) return refusalIn(workflow, answer) ?? { workflow, effect, runId }
      await pause(timers, backoffMs(ENDING_POLLS, tries, random.next()))
    }
    throw new Error(`the previous run of workflow '${workflow}' for this key is still ending`)
  }

  /**
   * The id was erased after the event was sent, or after its fetch began. If that fetch is the
   * earlier of the two, the next attempt decides. Otherwise the event is older than the erasure,
   * and would hold up the newer events of its key until the id is free.
   */
  #erasedError(event: DeliveredEvent): Error {
    const sentMs = scheduledMsOf({ headers: event.headers }) ?? 0
    if (this.#asOfMs <= sentMs + ROUNDING_MS || !this.#failed.areKept(event))
      return new Error(ERASED_REFUSAL)
    return new UndeliverableEventError(
      `its run of workflow '${event.workflow}' was erased after this event was sent; erase this job too, or retry it ten minutes after the erasure to start a new run`,
    )
  }

  /**
   * Resolves with no effect if the run has ended. An event that could start a run is not lost to
   * one that is just ending: that run refuses it, or begins again. Any other event must not
   * reach a later run, so it is fenced like a cancellation.
   */
  async signal(event: DeliveredEvent, runId: string, claim?: StepClaim): Promise<EventEffect[]> {
    let target = runId
    for (let tries = 1; tries <= REPLACED_TRIES; tries++) {
      const effects = await this.#withKnownOption(event, () => this.#signal(event, target, claim))
      if (effects.length > 0 || event.starts || !this.#mayBeKept(event, runId)) return effects
      // An application may have replaced the run since it was chosen.
      const next = (await this.open(event)).find((id) => id === runId || wasKeptFrom(id, runId))
      if (next === undefined) return []
      target = next
    }
    throw new Error(`the run of workflow '${event.workflow}' for this key keeps being replaced`)
  }

  async #signal(event: DeliveredEvent, runId: string, claim?: StepClaim): Promise<EventEffect[]> {
    const kwargs = {
      ...address(event, runId),
      ...signalOf(event),
      as_of_ms: event.starts && runId === event.key ? this.#asOfMs : null,
      is_starting: event.starts !== undefined,
      keep_for_retry: !event.starts && this.#failed.areKept(event),
      token: claim && !event.starts && runId === event.key ? tokenOfEvent(claim) : null,
      match: matchOf(event, runId),
    }
    const { state } = await this.#service.call('queue_job_signal', kwargs, CALL)
    return isOpenJob(state as JobState) || isFailure(state)
      ? [
          {
            workflow: event.workflow,
            effect: 'signalled',
            runId,
            ...(isFailure(state) && KEPT.signal),
          },
        ]
      : []
  }

  /**
   * An application may have replaced the run since it was chosen, so this also cancels the kept
   * runs of its id.
   * @param planned The caller cancels these runs itself.
   */
  async cancel(
    event: DeliveredEvent,
    runId: string,
    claim: StepClaim,
    planned: ReadonlySet<string> = new Set(),
  ): Promise<EventEffect[]> {
    const effects = await this.#withKnownOption(event, () => this.#cancel(event, runId, claim))
    if (!this.#mayBeKept(event, runId)) return effects
    for (const { job_id: id } of await this.#unfinished(event, { kept_from: runId }))
      if (!planned.has(id)) effects.push(...(await this.#cancel(event, id, claim)))
    return effects
  }

  #mayBeKept(event: DeliveredEvent, runId: string): boolean {
    return runId === event.key && this.#failed.areKept(event)
  }

  /**
   * A process that follows the plan of an earlier attempt may learn of `keep_failed_runs` only
   * through its first request to the queue. A failed run has then refused that request.
   */
  async #withKnownOption(
    event: DeliveredEvent,
    request: () => Promise<EventEffect[]>,
  ): Promise<EventEffect[]> {
    const wasKnown = this.#failed.areKept(event)
    const effects = await request()
    return effects.length === 0 && !wasKnown && this.#failed.areKept(event) ? request() : effects
  }

  /**
   * Later runs reuse the key as their id, so a late request for that id must be refused. The token
   * also tells the queue that an event cancels the run. See lasting-cancellations.ts.
   */
  async #cancel(event: DeliveredEvent, runId: string, claim: StepClaim): Promise<EventEffect[]> {
    const token = runId === event.key || this.#failed.areKept(event) ? tokenOfEvent(claim) : null
    const kwargs = {
      ...address(event, runId),
      reason: cancellationReason(event),
      token,
      match: matchOf(event, runId),
    }
    const { cancelled, state } = (await this.#service.call(
      'queue_job_cancel',
      kwargs,
      CALL,
    )) as CancelAnswer
    return cancelled || state === 'cancelled'
      ? [
          {
            workflow: event.workflow,
            effect: 'cancelled',
            runId,
            ...(isFailure(state) && KEPT.cancellation),
          },
        ]
      : []
  }
}

export function cancellationReason({ origin }: DeliveredEvent): string {
  return `event '${origin.name}' has arrived`
}

/** A run remembers ids with this prefix through many generations. */
export function signalIdOf({ origin }: DeliveredEvent): string {
  return GENERATED_SIGNAL_ID + shortDigest([origin.name, origin.id])
}

function address({ workflow }: DeliveredEvent, runId: string) {
  return { queue_name: workflowQueue(workflow), job_id: runId }
}

/** Later runs reuse the key as their id, so the queue checks the match again as it writes. */
function matchOf(
  { isLate, key, seeks, signals, stamp }: DeliveredEvent,
  runId: string,
): RunMatch | null {
  return seeks !== undefined && runId === key ? { seeks, isLate, stamp, signals } : null
}

function signalOf(event: DeliveredEvent) {
  return { name: event.origin.name, value: event.data, signal_id: signalIdOf(event) }
}

function optionsOf(event: DeliveredEvent): object {
  const { headers, key, starts } = event
  const own = { ...event.tags, ...stampTag('last', event) }
  const tags = key === undefined ? own : { ...own, [EVENT_KEY_TAG]: laneOf(event) }
  return { headers, tags, fair_key: starts?.fairKey, run_timeout_ms: starts?.timeoutMs }
}

/** Any other taken id belongs to a run that an earlier attempt has started, and that is pruned. */
function refusalIn(
  workflow: string,
  { error_code: code, error_message: text }: SubmitAnswer,
): EventEffect | undefined {
  if (text?.includes(ERASED_REFUSAL)) return noEffect(workflow, 'its run was erased')
  if (text === null || code === 'id_taken') return undefined
  const message = `workflow '${workflow}' has refused the run: ${text}`
  if (code === 'queue_full' || code === 'key_full') throw new WorkflowFullError(message, code)
  throw FINAL_REFUSALS.has(code) ? new UndeliverableEventError(message) : new Error(message)
}
