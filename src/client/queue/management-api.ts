/**
 * The methods that create, inspect and control queues. Each calls one `queue_*` function, and needs
 * the right to call it.
 */
import type { CamelCased } from '../../base/index.ts'
import type { QueueConfig, QueueInfo, QueueSchedule, RouteStrategy } from '../../wire/browser.ts'

/** The options of a queue, such as `maxRetries`. Those left out have the defaults of the node. */
export type QueueOptions = CamelCased<QueueConfig>

/** What a queue promises for the delivery of a message. */
export type DeliveryGuarantee = 'fire_and_forget' | 'at_least_once' | 'broadcast' | 'quorum'

export interface ScheduleOptions<T = unknown> {
  /**
   * Minute, hour, day of the month, month, day of the week; or six fields that begin with the
   * second.
   */
  readonly cron: string
  /** By its IANA name, such as `Europe/Berlin`. Default: UTC. */
  readonly timeZone?: string | undefined
  /** Of each message. Default: null. */
  readonly payload?: T | undefined
  /** Default: the name of the queue. */
  readonly topic?: string | undefined
  /** For queues of the type `priority`: higher goes first. */
  readonly priority?: number | undefined
  readonly orderKey?: string | undefined
  /** Each message replaces the one before, if that still waits. */
  readonly replaceKey?: string | undefined
  readonly fairKey?: string | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
}

export interface RouteOptions {
  /** Default: `at_least_once`. */
  readonly deliveryGuarantee?: DeliveryGuarantee | undefined
  /**
   * How queues of one node share the pattern. Default: `fanout_all`, each gets every publication.
   */
  readonly strategy?: RouteStrategy | undefined
  /** For `priority_weighted`: the highest goes first. Default 0. */
  readonly priority?: number | undefined
  /** Its share among the others. Default 1. */
  readonly weight?: number | undefined
}

/** A message in a queue, as its sender gave it. */
export interface ListedMessage<T = unknown> {
  readonly messageId: string
  readonly topic: string
  readonly payload: T
  readonly headers: Readonly<Record<string, string>>
  /** When the queue accepted it, Unix seconds. */
  readonly createdAt: number
  /** Deliveries so far. */
  readonly attempts: number
}

/** A message that the queue has given up. Its payload has no type: that may be why it failed. */
export interface DeadMessage extends ListedMessage {
  /** Such as `Max retries exceeded`. */
  readonly reason: string
  /** The last error of a consumer; null: there was none. */
  readonly detail: string | null
  /** Unix seconds. */
  readonly diedAt: number
}

export interface ListedQueue {
  readonly name: string
  readonly clusterId: string
  /** The nodes that serve it. */
  readonly nodes: readonly string[]
  /**
   * Why it can not be reached, or what keeps its messages from being handled; null: nothing is
   * known to be wrong.
   */
  readonly problem: string | null
}

/**
 * The methods find a queue on whichever node has it. They reject with `RpcError` if there is no
 * such queue, and with `InvalidOptionError`.
 * @template Queues the payload of each queue, by name
 */
export interface QueueManagement<Queues = Record<string, unknown>> {
  /**
   * Creates a queue on the node that gets the call, unless its cluster has one of that name.
   * @returns false: the queue exists already, and keeps its options
   * @throws OperationRefusedError if the node has as many queues as it may
   */
  create(queue: keyof Queues & string, options?: QueueOptions): Promise<boolean>
  /** Removes a queue with its messages, schedules and topic routes. */
  remove(queue: keyof Queues & string): Promise<boolean>
  /**
   * The queues of all nodes.
   * @param pattern of names; `*` and `#` are wildcards
   */
  list(pattern?: string): Promise<readonly ListedQueue[]>
  /** Options, counters, schedules and topic routes of a queue. */
  info(queue: keyof Queues & string): Promise<QueueInfo>
  /** Stops deliveries. The queue still accepts messages. */
  pause(queue: keyof Queues & string): Promise<void>
  resume(queue: keyof Queues & string): Promise<void>
  /**
   * Removes the waiting messages, and resolves with their number. Messages in flight and dead
   * letters stay.
   */
  purge(queue: keyof Queues & string): Promise<number>
  /** The first waiting messages in the order of delivery, 10 by default. They stay in the queue. */
  peek<Q extends keyof Queues & string>(
    queue: Q,
    options?: { readonly limit?: number | undefined },
  ): Promise<readonly ListedMessage<Queues[Q]>[]>
  /** The oldest dead letters, 100 by default. */
  deadLetters(
    queue: keyof Queues & string,
    options?: { readonly limit?: number | undefined },
  ): Promise<readonly DeadMessage[]>
  /** Puts dead letters back into the queue, all or one, and resolves with their number. */
  redrive(queue: keyof Queues & string, messageId?: string): Promise<number>
  /**
   * Sends a message to the queue at each time that a cron expression names. It replaces a schedule
   * of the same name.
   * @example await client.queues.schedule('reports', 'nightly', { cron: '0 2 * * *', timeZone:
   *   'Europe/Berlin' })
   */
  schedule<Q extends keyof Queues & string>(
    queue: Q,
    name: string,
    options: ScheduleOptions<Queues[Q]>,
  ): Promise<{ readonly dueAt: QueueSchedule['due_at'] }>
  /** False: there was no such schedule. */
  unschedule(queue: keyof Queues & string, name: string): Promise<boolean>
  /** From now on, publications on matching topics are enqueued too. */
  routeTopic(
    pattern: string,
    queue: keyof Queues & string,
    options?: RouteOptions,
  ): Promise<boolean>
  /** False: there was no such route. */
  unrouteTopic(pattern: string, queue: keyof Queues & string): Promise<boolean>
}
