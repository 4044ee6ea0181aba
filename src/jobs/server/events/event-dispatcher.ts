/** Consumes the queue of events, in every node and worker that has it. */

import { backOff, type Env, pause } from '../../../core/base/index.ts'
import { type KeyValueStore, type Promised, StorageError } from '../../../core/storage/index.ts'
import { errorLine, thrownClassOf, workflowQueue } from '../../../core/wire/index.ts'
import {
  EVENT_HEADER,
  EVENT_NAME_TAG,
  EVENT_RUN_HEADER,
  EVENTS_QUEUE,
  type EventOrigin,
  type EventOutcome,
  eventOriginIn,
  QUEUE_WAIT_SECONDS_MAX,
  type QueueConfig,
  type ReceivedQueueMessage,
  SCHEDULED_HEADER,
  tagsIn,
} from '../../wire/index.ts'
import type { KnownConsumer } from '../front/counts/known-consumer.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import { MISSING_MS_MAX } from '../jobs/job-dependencies.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { Collectors } from './collectors.ts'
import { type DeliveryParts, deliverEvent } from './event-delivery.ts'
import { type EventPayload, TOPICS } from './event-jobs.ts'
import { EventWatch } from './event-watch.ts'
import { type RunService, TriggeredRuns, UndeliverableEventError } from './triggered-runs.ts'

export interface EventDispatcherDeps {
  readonly env: Env
  readonly access: QueueAccess
  readonly queues: QueueRegistry
  readonly service: RunService
  keys(): Promised<KeyValueStore>
  /** Lets the doctor know that the queue has a consumer. */
  asked?(consumer: string): KnownConsumer | undefined
}

/** The retries last for about a day, and so does the record that recognises a repeated event. */
export const EVENTS_CONFIG: Partial<QueueConfig> = {
  max_size: 1_000_000,
  default_visibility_timeout_seconds: 10,
  max_retries: 10_000,
  retry_backoff_seconds: 0.1,
  retry_backoff_max_seconds: 10,
  keep_jobs_seconds: 86_400,
  keep_jobs_max: 100_000,
}

/** A node that has just started may need this long to learn of a queue. */
const APPEARING_MS = 5_000
/** A delivery that takes longer waits for another node or for a run, and is left to time out. */
const FINISH_MS = 3_000
const RUNNING_MAX = 256
const EXTENSIONS_PER_TIMEOUT = 3
const FINAL_ERRORS = ['JobArgumentError', 'QueueOptionError', 'UndeliverableEventError']
const PASSED_HEADERS = [EVENT_HEADER, EVENT_RUN_HEADER, 'baggage', 'traceparent', 'tracestate']

export class EventDispatcher {
  readonly watch: EventWatch
  readonly #deps: EventDispatcherDeps
  readonly #running = new Set<Promise<void>>()
  /** It is set while a queue is being consumed. */
  #consuming: AbortController | undefined
  #stopObserving: (() => void) | undefined

  constructor(deps: EventDispatcherDeps) {
    this.#deps = deps
    this.watch = new EventWatch(deps.env.clock, deps.keys)
  }

  get isBusy(): boolean {
    return this.#running.size > 0
  }

  start(): void {
    const { queues } = this.#deps
    const created = (queue: Queue | undefined): void => {
      if (queue?.name !== EVENTS_QUEUE) return
      this.#consuming?.abort()
      this.#consuming = new AbortController()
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
    return Promise.race([Promise.all(this.#running), late.promise]).finally(cancel)
  }

  stop(): void {
    this.#stopObserving?.()
    this.#consuming?.abort()
  }

  async #consume(queue: Queue, signal: AbortSignal): Promise<void> {
    const { asked, env, service } = this.#deps
    const subscriberId = `dispatcher_${env.random.ulid()}`
    for (let failures = 0; !signal.aborted; ) {
      try {
        while (this.#running.size >= RUNNING_MAX) await Promise.race(this.#running)
        if (signal.aborted) return
        const max = RUNNING_MAX - this.#running.size
        const request = { max, signal, subscriberId, waitSeconds: QUEUE_WAIT_SECONDS_MAX }
        const runs = new TriggeredRuns(env, service)
        const parts = { queue, runs, collectors: new Collectors(queue, runs) }
        const messages = await queue.receive({ ...request, consumer: asked?.(subscriberId) })
        for (const message of messages) this.#begin(parts, subscriberId, message, signal)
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

  #begin(
    parts: DeliveryParts,
    consumer: string,
    message: ReceivedQueueMessage,
    signal: AbortSignal,
  ): void {
    const { attempt, message_id: id, options, token } = message
    const { queue } = parts
    const everyMs = (1000 * options.visibility_timeout_seconds) / EXTENSIONS_PER_TIMEOUT
    const extend = async () =>
      signal.aborted ? stopExtending() : queue.extend(id, consumer, { attempt, token })
    const stopExtending = this.#deps.env.timers.every(everyMs, () => void extend().catch(() => {}))
    const running: Promise<void> = this.#handle(parts, { id, consumer, attempt, token }, message)
      .catch(async (error: unknown) => {
        const isFinal = FINAL_ERRORS.includes(thrownClassOf(error) ?? Object(error).name)
        const requeue = !isFinal && !(await this.#hasLostWorkflow(message))
        return queue.durably.reject(id, consumer, {
          attempt,
          token,
          requeue,
          detail: errorLine(error),
        })
      })
      // The delivery times out if it cannot be settled.
      .catch(() => {})
      .then(() => {
        stopExtending()
        this.#running.delete(running)
      })
    this.#running.add(running)
  }

  async #hasLostWorkflow({ created_at: sentAt, payload }: ReceivedQueueMessage): Promise<boolean> {
    const { access, env } = this.#deps
    if (1000 * (env.clock.wall() - sentAt) < MISSING_MS_MAX) return false
    const { delivery } = payload.parse() as EventPayload
    return (
      delivery !== undefined && access.isMissing(workflowQueue(delivery.workflow), APPEARING_MS)
    )
  }

  async #handle(
    parts: DeliveryParts,
    claim: StepClaim,
    message: ReceivedQueueMessage,
  ): Promise<unknown> {
    const { collectors, queue } = parts
    const { attempt, consumer, id, token } = claim
    const event = eventOriginIn(message.options.headers)
    if (event === undefined)
      throw new UndeliverableEventError('this message is no event: use events.send')
    if (this.#deps.access.isMerging(queue)) throw new Error('the queue of events is being merged')
    const complete = (outcome: EventOutcome) =>
      queue.jobs.complete(id, consumer, attempt, JSON.stringify(outcome), token)
    if (message.topic !== TOPICS.collector)
      return complete(await this.#deliver(parts, claim, message, event))
    const effects = await collectors.handle(claim)
    return effects && complete({ event, effects })
  }

  async #deliver(
    parts: DeliveryParts,
    claim: StepClaim,
    { created_at: sentAt, options, payload }: ReceivedQueueMessage,
    origin: EventOrigin,
  ): Promise<EventOutcome> {
    const content = payload.parse() as EventPayload
    const { delivery, others, skipped = [] } = content
    if (others !== undefined && claim.attempt === 1)
      this.watch.note(origin, content).catch(() => {})
    const { [EVENT_NAME_TAG]: _, ...tags } = tagsIn(options.headers) ?? {}
    const headers = Object.fromEntries(
      Object.entries(options.headers).filter(([name]) => PASSED_HEADERS.includes(name)),
    )
    // Like a tick, the run holds data that the application has given earlier.
    headers[SCHEDULED_HEADER] = String(Math.floor(1000 * sentAt))
    const event = delivery && { ...delivery, origin, tags, headers }
    const effects = event ? await deliverEvent(parts, { event, claim, sentAt }) : []
    return { event: origin, effects: [...effects, ...skipped], others }
  }
}
