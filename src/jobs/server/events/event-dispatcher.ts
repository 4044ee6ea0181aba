/** Consumes the queue of events, in every node and worker that has it. */

import { backOff, type Env, pause } from '../../../core/base/index.ts'
import { type KeyValueStore, type Promised, StorageError } from '../../../core/storage/index.ts'
import { CONSUMER_STOPPED, errorLine, workflowQueue } from '../../../core/wire/index.ts'
import {
  EVENTS_QUEUE,
  type EventOutcome,
  eventOriginIn,
  QUEUE_WAIT_SECONDS_MAX,
  type QueueConfig,
  type ReceivedQueueMessage,
  tagsIn,
} from '../../wire/index.ts'
import type { KnownConsumer } from '../front/counts/known-consumer.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import type { Rejection } from '../front/stored-message.ts'
import { MISSING_MS_MAX } from '../jobs/job-dependencies.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { Collectors } from './collectors.ts'
import { DebounceOrder } from './debounce-order.ts'
import { deliverEvent } from './event-delivery.ts'
import { type EventPayload, TOPICS } from './event-jobs.ts'
import { contentOf, deliveredEvent, outcomeOf } from './event-messages.ts'
import { classOf, EventRetries, isLastRefusal } from './event-retries.ts'
import { EventWatch } from './event-watch.ts'
import { FailedLanes, type LaneHolder } from './failed-lanes.ts'
import { FailedRuns } from './failed-runs.ts'
import { KeylessTurns } from './keyless-turns.ts'
import type { LineMember } from './lane-lines.ts'
import { Matches } from './matches.ts'
import { RunningDeliveries } from './running-deliveries.ts'
import { type RunService, TriggeredRuns, UndeliverableEventError } from './triggered-runs.ts'
import { UnreceivedEvents } from './unreceived-events.ts'

export interface EventDispatcherDeps {
  readonly env: Env
  readonly access: QueueAccess
  readonly queues: QueueRegistry
  readonly service: RunService
  keys(): Promised<KeyValueStore>
  /** Lets the doctor know that the queue has a consumer. */
  asked?(consumer: string): KnownConsumer | undefined
}

interface ReceivedJob {
  readonly queue: Queue
  readonly runs: TriggeredRuns
  readonly lanes: FailedLanes
  readonly claim: StepClaim
  readonly message: ReceivedQueueMessage
  readonly content: EventPayload
}

/** The retries last for about a day, and so does the record that recognises a repeated event. */
export const EVENTS_CONFIG: Partial<QueueConfig> = {
  max_size: 1_000_000,
  default_visibility_timeout_seconds: 10,
  max_retries: 10_000,
  retry_backoff_seconds: 0.1,
  retry_backoff_max_seconds: 10,
  keep_jobs_seconds: 86_400,
}

/** A node that has just started may need this long to learn of a queue. */
const APPEARING_MS = 5_000
/** A delivery that takes longer waits for another node or for a run, and is left to time out. */
const FINISH_MS = 3_000
/** An event of a stuck workflow goes back to its queue for at least this long. */
const DEFERRED_SECONDS = 1
/** A process looks this soon, and then this often, whether the failed lanes need a sweep. */
const SWEEP_MS = { first: 60_000, next: 3_600_000 }
const EXTENSIONS_PER_TIMEOUT = 3
const FINAL_ERRORS = ['JobArgumentError', 'QueueOptionError', 'UndeliverableEventError']

export class EventDispatcher {
  readonly watch: EventWatch
  readonly #deps: EventDispatcherDeps
  readonly #running: RunningDeliveries
  readonly #retries: EventRetries
  readonly #order = new DebounceOrder()
  /** It is set while a queue is being consumed. */
  #consuming: AbortController | undefined
  #stopObserving: (() => void) | undefined
  #sweepAtMs = 0

  constructor(deps: EventDispatcherDeps) {
    this.#deps = deps
    this.#running = new RunningDeliveries(deps.env)
    this.#retries = new EventRetries(deps.env)
    const unreceived = new UnreceivedEvents(deps.env, deps.queues)
    this.watch = new EventWatch(deps.env.clock, deps.keys, unreceived)
  }

  get isBusy(): boolean {
    return this.#running.all.size > 0
  }

  start(): void {
    const { queues } = this.#deps
    const created = (queue: Queue | undefined): void => {
      if (queue?.name !== EVENTS_QUEUE) return
      this.#consuming?.abort()
      this.#consuming = new AbortController()
      this.#sweepAtMs = this.#deps.env.clock.monotonic() + SWEEP_MS.first
      void this.#consume(queue, this.#consuming.signal)
    }
    const removed = ({ name }: Queue) => name === EVENTS_QUEUE && this.#consuming?.abort()
    this.#stopObserving = queues.observe({ created, removed })
    created(queues.get(EVENTS_QUEUE))
  }

  /** Stops, and waits for the deliveries that have begun, if there are any. It never rejects. */
  finish(): Promise<unknown> | undefined {
    this.stop()
    if (!this.isBusy) return undefined
    const late = Promise.withResolvers<void>()
    const cancel = this.#deps.env.timers.after(FINISH_MS, late.resolve)
    return Promise.race([Promise.all(this.#running.all), late.promise]).finally(cancel)
  }

  stop(): void {
    this.#stopObserving?.()
    this.#consuming?.abort()
  }

  async #consume(queue: Queue, signal: AbortSignal): Promise<void> {
    const { asked, env, keys, service } = this.#deps
    const failed = new FailedRuns(env, this.#deps.access)
    const subscriberId = `dispatcher_${env.random.ulid()}`
    const turns = new KeylessTurns(env, queue)
    for (let failures = 0; !signal.aborted;) {
      try {
        const max = await this.#running.room()
        if (signal.aborted) return
        this.#sweepIfDue(queue, signal)
        const request = { max, signal, subscriberId, waitSeconds: QUEUE_WAIT_SECONDS_MAX }
        const runs = new TriggeredRuns(env, service, failed)
        const messages = await turns.receive({ ...request, consumer: asked?.(subscriberId) })
        const lanes = new FailedLanes(env.clock, keys(), queue)
        for (const message of messages) {
          const { attempt, message_id: id, token } = message
          const claim = { id, consumer: subscriberId, attempt, token }
          this.#begin({ queue, runs, lanes, claim, message, content: contentOf(message) }, signal)
        }
        failures = 0
        // In memory, no call waits for I/O, so the event loop needs a turn.
        if (queue.shared === undefined || messages.length === 0) await pause(env.timers, 0, signal)
      } catch (error) {
        // An outage of the storage is reported elsewhere.
        const isKnown = failures > 0 || signal.aborted || error instanceof StorageError
        env.log
          .scope('queue')
          [isKnown ? 'debug' : 'warn'](
            `events could not be fetched, which will be tried again: ${errorLine(error)}`,
          )
        await backOff(env, ++failures, signal).catch(() => {})
      }
    }
  }

  #sweepIfDue(queue: Queue, signal: AbortSignal): void {
    const { access, env, keys } = this.#deps
    const nowMs = env.clock.monotonic()
    if (nowMs < this.#sweepAtMs || access.isMerging(queue)) return
    this.#sweepAtMs = nowMs + SWEEP_MS.next
    // An outage of the storage is reported elsewhere, and the next sweep makes up for this one.
    new FailedLanes(env.clock, keys(), queue).sweep(signal).catch(() => {})
  }

  #begin(job: ReceivedJob, signal: AbortSignal): void {
    const { claim, content, message, queue } = job
    const { attempt, consumer, id, token } = claim
    const workflow = content.delivery?.workflow
    const reject = async (rejection: Rejection): Promise<boolean> => {
      await queue.durably.reject(id, consumer, { ...rejection, attempt, token })
      return false
    }
    // The delivery times out if it cannot be settled.
    const unsettled = () => false
    if (workflow !== undefined && !this.#running.admits(workflow)) {
      const seconds = Math.max(DEFERRED_SECONDS, this.#retries.plan(workflow, message.created_at))
      this.#running.add(
        reject({ detail: CONSUMER_STOPPED, unreadSeconds: seconds }).catch(unsettled),
      )
      return
    }
    const everyMs = (1000 * message.options.visibility_timeout_seconds) / EXTENSIONS_PER_TIMEOUT
    const extend = async () =>
      signal.aborted ? stopExtending() : queue.extend(id, consumer, { attempt, token })
    const stopExtending = this.#deps.env.timers.every(everyMs, () => extend().catch(() => {}))
    const handling = this.#handleInOrder(job).then(
      () => true,
      async (error: unknown) => reject(await this.#rejectionOf(job, error)),
    )
    this.#running.add(handling.catch(unsettled).finally(stopExtending), workflow)
  }

  async #rejectionOf(job: ReceivedJob, error: unknown): Promise<Rejection> {
    const { content, lanes, message, queue } = job
    const [detail, { delivery }] = [errorLine(error), content]
    if (FINAL_ERRORS.includes(classOf(error))) return { detail, requeue: false }
    if (!delivery) return { detail }
    const [{ workflow }, { created_at: sentAt, topic }] = [delivery, message]
    const isShed =
      topic !== TOPICS.collector && (await this.#retries.mustMakeRoom(queue, delivery, error))
    const holder = holderOf(job)
    if (holder && (isShed || isLastRefusal(queue, message, error))) await lanes.join(holder)
    if (isShed || (await this.#isLost(workflow, sentAt))) return { detail, requeue: false }
    const delaySeconds = this.#retries.plan(workflow, sentAt)
    return {
      detail,
      ...(delaySeconds > queue.config.retry_backoff_max_seconds && { delaySeconds }),
    }
  }

  async #isLost(workflow: string, sentAt: number): Promise<boolean> {
    const { access, env } = this.#deps
    if (1000 * (env.clock.wall() - sentAt) < MISSING_MS_MAX) return false
    return access.isMissing(workflowQueue(workflow), APPEARING_MS)
  }

  async #handleInOrder(job: ReceivedJob): Promise<void> {
    const [{ lanes, queue }, holder] = [job, holderOf(job)]
    // This comes first, because a member that has yet to arrive would seem to have left its line.
    if (this.#deps.access.isMerging(queue)) throw new Error('the queue of events is being merged')
    if (holder === undefined) return void (await this.#handle(job))
    const admission = await lanes.admit(holder)
    if (admission === 'free') await this.#handle(job)
    if (typeof admission === 'string') return
    try {
      if (await this.#handle(job, admission)) await lanes.leave(admission)
    } catch (error) {
      if (FINAL_ERRORS.includes(classOf(error))) await lanes.leave(admission)
      throw error
    }
  }

  /**
   * Resolves with true if the job has completed.
   * @param member Given if the job is the first in the line of a failed lane.
   */
  async #handle(job: ReceivedJob, member?: LineMember): Promise<unknown> {
    const { claim, content, lanes, message, queue, runs } = job
    const { attempt, consumer, id, token } = claim
    const origin = eventOriginIn(message.options.headers)
    if (origin === undefined)
      throw new UndeliverableEventError('this message is no event: use events.send')
    const complete = async (outcome: EventOutcome): Promise<boolean> => {
      if (member !== undefined) await lanes.redriveBehind(member)
      return queue.jobs.complete(id, consumer, attempt, JSON.stringify(outcome), token)
    }
    const shared = { queue, runs, order: this.#order, retries: this.#retries, watch: this.watch }
    const { env } = this.#deps
    const collectors = new Collectors(shared, claim)
    const matches = new Matches({ env, queue, runs, lanes, collectors })
    const parts = { ...shared, collectors, matches }
    const turn = { claim, sentAt: message.created_at }
    if (message.topic === TOPICS.collector) {
      // An event in the line may cancel the collector, or belong to its run.
      if (await lanes.firstOf(`${message.options.order_key}`, claim)) return collectors.postpone()
      await matches.catchUpCollector(content, tagsIn(message.options.headers), turn)
      const started = await collectors.handle(message)
      return started && complete({ event: origin, effects: started })
    }
    if (content.others !== undefined && attempt === 1)
      this.watch.note(origin, content).catch(() => {})
    const event = deliveredEvent(message, origin, content)
    if (event?.seeks)
      return complete(await matches.deliver({ event, ...turn }, tagsIn(message.options.headers)))
    if (event?.stamp) await matches.catchUp(event, turn)
    const isAlone = member !== undefined
    const effects = event ? await deliverEvent(parts, { event, isAlone, ...turn }) : []
    return complete(outcomeOf(origin, content, effects))
  }
}

/** Returns undefined for a collector, an event without a lane, and a match that is no copy. */
function holderOf({ claim, content, message }: ReceivedJob): LaneHolder | undefined {
  const [lane, { delivery, match }] = [message.options.order_key, content]
  if (!lane || message.topic !== TOPICS.event || (match && match.key === undefined))
    return undefined
  return { claim, lane, values: delivery?.values ?? [] }
}
