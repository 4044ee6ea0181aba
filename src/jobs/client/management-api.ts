/**
 * The methods that create, inspect and control queues. Each one calls a `queue_*` function, so the
 * client needs the right to call that function.
 */
import type { CamelCased } from '../../core/base/index.ts'
import type { QueueConfig, QueueInfo, QueueSchedule, RouteStrategy, Tags } from '../wire/browser.ts'

/** The options of a queue, such as `maxRetries`. Omitted options take the node's defaults. */
export type QueueOptions = CamelCased<Omit<QueueConfig, 'declared_ttl_seconds'>>

/** The result of declaring or updating a queue. */
export interface DeclaredQueue {
  /** `deferred` means that the node applies the declaration as soon as it can. */
  readonly status: 'created' | 'updated' | 'unchanged' | 'deferred'
  /** Set for the queue of a workflow that has or had triggers. */
  readonly hasTriggers?: true | undefined
  /** The options that an update changed. `from` is null for an option that was not set. */
  readonly changes: {
    readonly [Option in keyof QueueOptions]?: {
      readonly from: QueueOptions[Option] | null
      readonly to: QueueOptions[Option]
    }
  }
  /** Why the declaration was deferred. It is absent for any other status. */
  readonly reason?: string
}

/** The delivery guarantee that a queue gives for a message. */
export type DeliveryGuarantee = 'fire_and_forget' | 'at_least_once' | 'broadcast' | 'quorum'

export interface ScheduleOptions<T = unknown> {
  /**
   * A cron expression with five fields (minute, hour, day of the month, month, day of the week), or
   * six fields starting with the second.
   */
  readonly cron: string
  /** The IANA name of the time zone, such as `Europe/Berlin`. Defaults to UTC. */
  readonly timeZone?: string | undefined
  /** The payload of each scheduled message. Defaults to null. */
  readonly payload?: T | undefined
  /** The topic of each scheduled message. Defaults to the name of the queue. */
  readonly topic?: string | undefined
  /** Messages with a higher priority are delivered first. The default is 0. */
  readonly priority?: number | undefined
  readonly orderKey?: string | undefined
  /** With this key, each scheduled message replaces the previous one if that is still waiting. */
  readonly replaceKey?: string | undefined
  readonly fairKey?: string | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** The tags of each scheduled message. */
  readonly tags?: Tags | undefined
}

export interface RouteOptions {
  /** The delivery guarantee of the routed messages. Defaults to `at_least_once`. */
  readonly deliveryGuarantee?: DeliveryGuarantee | undefined
  /**
   * How publications are distributed if several queues on one node route the same pattern. Defaults
   * to `fanout_all`, where every queue gets every publication.
   */
  readonly strategy?: RouteStrategy | undefined
  /**
   * The queue's priority under the `priority_weighted` strategy. The queue with the highest
   * priority gets the publication. Defaults to 0.
   */
  readonly priority?: number | undefined
  /**
   * The queue's share of the publications, relative to the other queues that route the pattern.
   * Defaults to 1.
   */
  readonly weight?: number | undefined
}

/** A message in a queue, as it was sent. */
export interface ListedMessage<T = unknown> {
  readonly messageId: string
  readonly topic: string
  readonly payload: T
  readonly headers: Readonly<Record<string, string>>
  /** When the queue accepted the message, in Unix seconds. */
  readonly createdAt: number
  /** How many times the message has been delivered so far. */
  readonly attempts: number
}

/**
 * A dead letter: a message that the queue has stopped trying to deliver. Its payload is untyped,
 * because a malformed payload may be why it failed.
 */
export interface DeadMessage extends ListedMessage {
  /** Why the message was dead-lettered, such as `Max retries exceeded`. */
  readonly reason: string
  /** The last error that a consumer reported for the message, or null if there was none. */
  readonly detail: string | null
  /** When the message was dead-lettered, in Unix seconds. */
  readonly diedAt: number
}

export interface ListedQueue {
  readonly name: string
  readonly clusterId: string
  /** The nodes that serve the queue. */
  readonly nodes: readonly string[]
  /**
   * Why the queue is unreachable or its messages are not being handled. It is null if no problem is
   * known.
   */
  readonly problem: string | null
}

/**
 * The methods for managing queues. They find a queue on whichever node has it. They reject with
 * `RpcError` if there is no such queue, and with `InvalidOptionError` if an argument is invalid.
 * @template Queues The payload type of each queue, by name.
 */
export interface QueueManagement<Queues = Record<string, unknown>> {
  /** Changes the given options of an existing queue. Its messages and other options are kept. */
  update(queue: keyof Queues & string, options: QueueOptions): Promise<DeclaredQueue>
  /** Removes a queue with its messages, schedules and topic routes. */
  remove(queue: keyof Queues & string): Promise<boolean>
  /**
   * Lists the queues of all nodes.
   * @param pattern Filters the queues by name, with `*` and `#` as wildcards.
   */
  list(pattern?: string): Promise<readonly ListedQueue[]>
  /** Resolves with the options, counters, schedules and topic routes of a queue. */
  info(queue: keyof Queues & string): Promise<QueueInfo>
  /** Pauses deliveries. The queue still accepts messages. */
  pause(queue: keyof Queues & string): Promise<void>
  resume(queue: keyof Queues & string): Promise<void>
  /**
   * Removes the waiting messages, and resolves with their number. Messages in flight and dead
   * letters are kept.
   */
  purge(queue: keyof Queues & string): Promise<number>
  /**
   * Lists the first waiting messages in delivery order, without removing them. `limit` defaults to
   * 10. With `tags`, it lists the oldest ones that have all of them.
   */
  peek<Q extends keyof Queues & string>(
    queue: Q,
    options?: { readonly limit?: number | undefined; readonly tags?: Tags | undefined },
  ): Promise<readonly ListedMessage<Queues[Q]>[]>
  /** Lists the oldest dead letters, or those with all of the `tags`. `limit` defaults to 100. */
  deadLetters(
    queue: keyof Queues & string,
    options?: { readonly limit?: number | undefined; readonly tags?: Tags | undefined },
  ): Promise<readonly DeadMessage[]>
  /**
   * Moves dead letters back into the queue: all of them, or only the one with `messageId`. Resolves
   * with the number of messages moved.
   */
  redrive(queue: keyof Queues & string, messageId?: string): Promise<number>
  /**
   * Creates a schedule that sends a message to the queue at every time that matches a cron
   * expression. It replaces any schedule of the same name.
   * @example
   * await client.queues.schedule('reports', 'nightly', {
   *   cron: '0 2 * * *',
   *   timeZone: 'Europe/Berlin',
   * })
   */
  schedule<Q extends keyof Queues & string>(
    queue: Q,
    name: string,
    options: ScheduleOptions<Queues[Q]>,
  ): Promise<{ readonly dueAt: QueueSchedule['due_at'] }>
  /** Removes a schedule. Resolves with false if there was no such schedule. */
  unschedule(queue: keyof Queues & string, name: string): Promise<boolean>
  /**
   * Routes a topic pattern into a queue. From then on, publications on matching topics are also
   * added to the queue.
   */
  routeTopic(
    pattern: string,
    queue: keyof Queues & string,
    options?: RouteOptions,
  ): Promise<boolean>
  /** Removes a topic route. Resolves with false if there was no such route. */
  unrouteTopic(pattern: string, queue: keyof Queues & string): Promise<boolean>
}
