/**
 * The non-blocking queue API for applications. Every method returns a promise, which resolves when
 * the queue has stored the change.
 */
import type {
  QueueConfig,
  QueueMessageGuarantee,
  QueueOptionChanges,
  QueueSchedule,
  QueueSendOptions,
  QueueSendResult,
  RouteShare,
} from '../../../wire/index.ts'
import type { DurableCalls, Queue } from '../core/queue.ts'
import type { ScheduleInit } from './schedules.ts'

type Answered<F extends (...args: never[]) => unknown> = (
  ...args: Parameters<F>
) => Promise<Awaited<ReturnType<F>>>

/**
 * Sends a message to a queue.
 * @param payload A value, or its JSON text as `RawJson`.
 * @param id The message id. See {@link Queue.send} for this parameter and for `repeatKey`.
 */
export type SendToQueue<Answer> = (
  name: string,
  topic: string,
  payload: unknown,
  guarantee?: QueueMessageGuarantee,
  options?: QueueSendOptions,
  id?: string,
  repeatKey?: string,
) => Answer

export interface DurableQueue {
  /**
   * Acknowledges a message. Rejects with `StorageError` if that cannot be stored, in which case the
   * message may be redelivered after a restart.
   */
  readonly acknowledge: Answered<DurableCalls['acknowledge']>
  readonly reject: Answered<DurableCalls['reject']>
  readonly redrive: Answered<DurableCalls['redrive']>
  readonly deadLetters: Answered<DurableCalls['deadLetters']>
}

/**
 * The operations that create and delete queues, and that manage their topic routes and schedules.
 */
export interface QueueChanges<Answer, Scheduled> {
  /**
   * Creates a queue. Returns false if the name is taken or the node has too many queues.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {QueueNameError} If the name is invalid.
   */
  create(name: string, config?: Partial<QueueConfig>): Answer
  /**
   * Deletes a queue with its messages and topic routes. Returns false if there is no such queue.
   */
  remove(name: string): Answer
  /**
   * Routes a topic pattern to a queue. From then on, matching publications from any node are also
   * enqueued.
   * @returns False if there is no such queue.
   * @throws {QueueRouteError} If the pattern is invalid, or there are too many patterns.
   */
  routeTopic(pattern: string, name: string, guarantee?: QueueMessageGuarantee): Answer
  /**
   * Like `routeTopic`, but the publications are distributed among the queues of this node that have
   * the same pattern and strategy.
   */
  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    guarantee?: QueueMessageGuarantee,
  ): Answer
  /** Removes a topic route. Returns false if there was no such route. */
  unrouteTopic(pattern: string, name: string): Answer
  /**
   * Adds a schedule, which enqueues a message at each time that a cron expression matches.
   * @returns Undefined if there is no such queue.
   * @throws {QueueScheduleError} If the schedule is invalid.
   * @throws {QueueOptionError} If a message option is invalid.
   */
  schedule(name: string, init: ScheduleInit): Scheduled
  /** Removes a schedule. Returns false if there was no such schedule. */
  unschedule(name: string, schedule: string): Answer
}

/** The default share, with which the queue gets every matching publication. */
export const EVERYTHING: RouteShare = { strategy: 'fanout_all', priority: 0, weight: 1 }

/** Exposes the operations as standalone functions, which applications can safely destructure. */
export function changesOf<Answer, Scheduled>(
  queues: Omit<QueueChanges<Answer, Scheduled>, 'routeTopic'>,
): QueueChanges<Answer, Scheduled> {
  return {
    create: (name, config) => queues.create(name, config),
    remove: (name) => queues.remove(name),
    routeTopic: (pattern, name, guarantee) =>
      queues.shareTopic(pattern, name, EVERYTHING, guarantee),
    shareTopic: (...route) => queues.shareTopic(...route),
    unrouteTopic: (pattern, name) => queues.unrouteTopic(pattern, name),
    schedule: (name, init) => queues.schedule(name, init),
    unschedule: (name, schedule) => queues.unschedule(name, schedule),
  }
}

export interface DurableQueues
  extends QueueChanges<Promise<boolean>, Promise<QueueSchedule | undefined>> {
  /**
   * Sends a message. If it cannot be stored, the result is a refusal. Rejects with
   * `QueueOptionError` or `EncodingError`.
   */
  readonly send: SendToQueue<Promise<QueueSendResult>>
  get(name: string): DurableQueue | undefined
}

/** Queue changes that return either a value or a promise, depending on the storage. */
export interface AnyQueueChanges
  extends QueueChanges<
    boolean | Promise<boolean>,
    QueueSchedule | undefined | Promise<QueueSchedule | undefined>
  > {
  /**
   * Changes the options of a queue. Resolves with the changes, or with undefined if there is no
   * such queue. Rejects with `QueueOptionError` if an option is invalid or cannot be changed.
   * @param given Returns the options to set. It is called again if another node changes the queue
   *   at the same moment.
   */
  update(name: string, given: OptionsToSet): Promise<QueueOptionChanges | undefined>
}

export type OptionsToSet = (current: QueueConfig) => Partial<QueueConfig>

export function durableQueues(
  find: (name: string) => Queue | undefined,
  submit: SendToQueue<QueueSendResult | Promise<QueueSendResult>>,
  changes: AnyQueueChanges,
): DurableQueues {
  return {
    create: async (...args) => changes.create(...args),
    remove: async (...args) => changes.remove(...args),
    routeTopic: async (...args) => changes.routeTopic(...args),
    shareTopic: async (...args) => changes.shareTopic(...args),
    unrouteTopic: async (...args) => changes.unrouteTopic(...args),
    schedule: async (...args) => changes.schedule(...args),
    unschedule: async (...args) => changes.unschedule(...args),
    send: async (...args) => submit(...args),
    get(name) {
      const queue = find(name)
      return (
        queue && {
          acknowledge: async (...args) => queue.durably.acknowledge(...args),
          reject: async (...args) => queue.durably.reject(...args),
          redrive: async (...args) => queue.durably.redrive(...args),
          deadLetters: async (...args) => queue.durably.deadLetters(...args),
        }
      )
    },
  }
}
