/**
 * Queues for programs that do not want to be held up: each answer is a promise, which resolves when
 * the queue has stored what it says.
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
 * @param payload a value, or its JSON text as RawJson
 * @param id and `repeatKey` as of {@link Queue.send}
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
  /** Rejects with StorageError when the message may come back after a restart. */
  readonly acknowledge: Answered<DurableCalls['acknowledge']>
  readonly reject: Answered<DurableCalls['reject']>
  readonly redrive: Answered<DurableCalls['redrive']>
  readonly deadLetters: Answered<DurableCalls['deadLetters']>
}

/** What changes which queues there are, and what feeds them. */
export interface QueueChanges<Answer, Scheduled> {
  /**
   * Makes a queue; false when the name is taken or there are too many.
   * @throws QueueOptionError, QueueNameError
   */
  create(name: string, config?: Partial<QueueConfig>): Answer
  /** Ends a queue with its messages and topic routes; false when there is none. */
  remove(name: string): Answer
  /**
   * From now on what is published on a matching topic, on whatever node, is enqueued too.
   * @returns false when there is no such queue
   * @throws QueueRouteError for a pattern that is none, or one too many
   */
  routeTopic(pattern: string, name: string, guarantee?: QueueMessageGuarantee): Answer
  /**
   * The same, but the queue shares what is published with other queues of this node that have the
   * pattern and the strategy.
   */
  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    guarantee?: QueueMessageGuarantee,
  ): Answer
  /** False when there was no such route. */
  unrouteTopic(pattern: string, name: string): Answer
  /**
   * From now on the queue gets a message at each time that a cron expression names.
   * @returns undefined when there is no such queue.
   * @throws QueueScheduleError, QueueOptionError
   */
  schedule(name: string, init: ScheduleInit): Scheduled
  /** False when there was no such schedule. */
  unschedule(name: string, schedule: string): Answer
}

/** The queue gets everything. */
export const EVERYTHING: RouteShare = { strategy: 'fanout_all', priority: 0, weight: 1 }

/** Calls as functions, which programs may take out of their object. */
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
  /** What cannot be stored is refused. Rejects with QueueOptionError, EncodingError. */
  readonly send: SendToQueue<Promise<QueueSendResult>>
  get(name: string): DurableQueue | undefined
}

/** At once, or as promises. */
export interface AnyQueueChanges
  extends QueueChanges<
    boolean | Promise<boolean>,
    QueueSchedule | undefined | Promise<QueueSchedule | undefined>
  > {
  /**
   * Changes options of a queue, and resolves with what changed, or with undefined if there is no
   * such queue. Rejects with `QueueOptionError` if an option is invalid or cannot be changed.
   * @param given returns the options to set. It is called again if another node changes the queue
   *   at the same moment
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
