/**
 * The older forms of `node.queues`, as thin functions of {@link QueueRegistry}: the sends with
 * positional arguments, the calls that block the process, `durable`, `changes` and `moving`. Only
 * src/node/host/systems/node-queues.ts imports this file. Every node loads it, so it imports almost
 * nothing but types.
 */
import { withOwnMethods } from '../../../core/base/index.ts'
import { copyValue, type RawJson } from '../../../core/wire/index.ts'
import type {
  DeadLetter,
  QueueConfig,
  QueueInfo,
  QueueMessageGuarantee,
  QueueOptionChanges,
  QueueSchedule,
  QueueSendOptions,
  QueueSendResult,
  QueueTotals,
  RouteShare,
} from '../../wire/index.ts'
import { SharedQueueError } from '../front/errors.ts'
import type { MaybePromise, OutgoingMessage } from '../front/intake.ts'
import type {
  BlockingCalls,
  Queue as OpenQueue,
  DurableCalls as OpenQueueCalls,
} from '../front/queue.ts'
import type { Rejection } from '../front/stored-message.ts'
import type { LocalCatalog } from '../registry/local-catalog.ts'
import type { OptionsToSet, RouteInit } from '../registry/queue-catalog.ts'
import type { QueueSources } from '../registry/queue-definitions.ts'
import type { QueueRegistry, QueuesSnapshot } from '../registry/queue-registry.ts'
import type { ScheduleInit } from '../registry/schedules.ts'
import type { QueueApi } from './queue-api.ts'

type Owner = Pick<QueueApi, 'local' | 'measured' | 'noteCreation' | 'registry'>

/** What to use instead of each call that blocks the node. */
const REPLACEMENTS = {
  create: 'node.declareQueue()',
  send: 'node.send()',
  remove: 'node.anywhere.queues.remove()',
  routeTopic: 'node.anywhere.queues.routeTopic()',
  shareTopic: 'node.anywhere.queues.routeTopic() with the option strategy',
  unrouteTopic: 'node.anywhere.queues.unrouteTopic()',
  schedule: 'node.anywhere.queues.schedule()',
  unschedule: 'node.anywhere.queues.unschedule()',
  acknowledge: 'node.consume(), which acknowledges each handled message',
  reject: 'node.consume(), and throw in the handler',
  redrive: 'node.queues.redrive()',
  deadLetters: 'node.queues.deadLetters()',
} as const

type BlockingCall = keyof typeof REPLACEMENTS

/** Each member is an own property, so that applications can destructure it. */
export class LegacyQueues implements Queues {
  readonly #owner: Owner
  readonly #registry: QueueRegistry
  readonly autoCreates: boolean
  readonly changes: AnyQueueChanges
  readonly durable: DurableQueues
  readonly moving: LocalQueues | undefined
  declare readonly lookFor?: NonNullable<Queues['lookFor']>

  constructor(owner: Owner) {
    const { local, registry } = owner
    this.#owner = owner
    this.#registry = registry
    this.autoCreates = registry.autoCreates
    this.changes = changesOf(local ?? registry, registry)
    this.durable = durableQueues(owner)
    this.moving = local && withOwnMethods(new LocalQueues(local, registry))
    if (local === undefined) this.lookFor = registry.lookFor.bind(registry)
  }

  /** Returns the payload that `send` and `submit` enqueue. */
  protected outgoing(_queue: string, payload: unknown): unknown {
    return payload
  }

  readonly send: Queues['send'] = (name, topic, payload, ...rest) => {
    const message = messageOf(topic, this.outgoing(name, payload), ...rest)
    return this.#owner.measured(name, () => {
      this.#local('send')
      return sendBlocking(this.#registry, name, message)
    })
  }

  readonly submit: Queues['submit'] = (name, topic, payload, ...rest) => {
    const message = messageOf(topic, this.outgoing(name, payload), ...rest)
    return this.#owner.measured(name, () => this.#registry.send(name, message))
  }

  protected createHere(name: string, given?: Partial<QueueConfig>): boolean {
    const isNew = this.#local('create').create(name, given)
    this.#owner.noteCreation(name, given, isNew)
    return isNew
  }

  protected scheduleHere(name: string, init: ScheduleInit): QueueSchedule | undefined {
    return this.#local('schedule').schedule(name, copyValue(init))
  }

  readonly create: Queues['create'] = (name, given) => this.createHere(name, given)
  readonly remove: Queues['remove'] = (name) => this.#local('remove').remove(name)
  readonly routeTopic: Queues['routeTopic'] = (pattern, name, guarantee) =>
    this.#local('routeTopic').route(name, { pattern, guarantee })
  readonly shareTopic: Queues['shareTopic'] = (pattern, name, share, guarantee) =>
    this.#local('shareTopic').route(name, { pattern, guarantee, share })
  readonly unrouteTopic: Queues['unrouteTopic'] = (pattern, name) =>
    this.#local('unrouteTopic').unroute(name, pattern)
  readonly schedule: Queues['schedule'] = (name, init) => this.scheduleHere(name, init)
  readonly unschedule: Queues['unschedule'] = (name, schedule) =>
    this.#local('unschedule').unschedule(name, schedule)

  readonly get: Queues['get'] = (name) => legacyQueueOf(this.#registry, name)
  readonly list: Queues['list'] = () => this.#registry.list().map(legacyQueue)
  readonly observe: Queues['observe'] = (observer) => observe(this.#registry, observer)
  readonly info: Queues['info'] = (name) => this.#registry.info(name)
  readonly totals: Queues['totals'] = () => this.#registry.totals()
  readonly snapshot: Queues['snapshot'] = () => this.#registry.snapshot()
  readonly depth: Queues['depth'] = () => this.#registry.depth()
  readonly restore: Queues['restore'] = () => this.#registry.restore()
  readonly close: Queues['close'] = () => this.#registry.close()

  /** @throws {SharedQueueError} If the queues are in PostgreSQL. */
  #local(call: BlockingCall): LocalCatalog {
    const { local } = this.#owner
    if (local !== undefined) return local
    throw new SharedQueueError(
      `queues are kept in PostgreSQL, and ${call}() would block the node until the database answers: use ${REPLACEMENTS[call]}`,
    )
  }
}

/**
 * Adds the older methods to a queue, the first time that an application gets it. The queue stays
 * the same object, so that applications can compare it and pass it back.
 * @internal Only tests import it.
 */
export function legacyQueue(queue: OpenQueue): Queue {
  if ('send' in queue) return queue as Queue
  const blocking = (call: BlockingCall): BlockingCalls => {
    if (queue.blocking !== undefined) return queue.blocking
    throw new SharedQueueError(
      `queue ${queue.name} is kept in PostgreSQL, and ${call}() would block the node until the database answers: use ${REPLACEMENTS[call]}`,
    )
  }
  const send: DurableCalls['send'] = (...args) => queue.enqueue(messageOf(...args))
  const older: Omit<Queue, Exclude<keyof OpenQueue, 'durably'>> = {
    durably: Object.assign(queue.durably, { send }),
    send: (...args) => blocking('send').enqueue(messageOf(...args)),
    acknowledge: (...args) => blocking('acknowledge').acknowledge(...args),
    reject: (...args) => blocking('reject').reject(...args),
    redrive: (...args) => blocking('redrive').redrive(...args),
    deadLetters: (...args) => blocking('deadLetters').deadLetters(...args),
  }
  return Object.assign(withOwnMethods(queue), older)
}

function legacyQueueOf(registry: QueueRegistry, name: string): Queue | undefined {
  const queue = registry.get(name)
  return queue && legacyQueue(queue)
}

function messageOf(
  topic: string,
  payload: unknown,
  guarantee?: QueueMessageGuarantee,
  options?: QueueSendOptions,
  id?: string,
  repeatKey?: string,
): OutgoingMessage {
  if (typeof topic === 'object' && topic !== null)
    throw new TypeError(
      'node.queues.send takes a topic before the payload; use node.send(queue, payload)',
    )
  return { topic, payload, guarantee, options: copyValue(options), id, repeatKey }
}

/** The registry's catalog must be local, because only then is there no promise. */
function sendBlocking(
  registry: QueueRegistry,
  name: string,
  message: OutgoingMessage,
): QueueSendResult {
  const enqueue = ({ blocking }: OpenQueue) => (blocking as BlockingCalls).enqueue(message)
  return registry.send(name, message, enqueue) as QueueSendResult
}

function observe(registry: QueueRegistry, observer: QueuesObserver): () => void {
  return registry.observe({
    created: (queue) => observer.created(legacyQueue(queue)),
    updated: (queue) => observer.updated?.(legacyQueue(queue)),
    removed: (queue) => observer.removed(legacyQueue(queue)),
  })
}

function changesOf(queues: LocalCatalog | QueueRegistry, registry: QueueRegistry): AnyQueueChanges {
  return {
    ...commonChanges<MaybePromise<boolean>, MaybePromise<QueueSchedule | undefined>>(queues),
    create: (name, given) => queues.create(name, given),
    update: (name, given) => registry.update(name, given),
  }
}

/** The methods that the local catalog answers at once, and the registry with a promise. */
interface ChangedQueues<Answer, Scheduled> {
  remove(name: string): Answer
  route(name: string, route: RouteInit): Answer
  unroute(name: string, pattern: string): Answer
  schedule(name: string, init: ScheduleInit): Scheduled
  unschedule(name: string, schedule: string): Answer
}

/** Returns the methods that `changes` and `durable` have in common. */
function commonChanges<Answer, Scheduled>(
  queues: ChangedQueues<Answer, Scheduled>,
): Omit<QueueChanges<Answer, Scheduled>, 'create'> {
  return {
    remove: (name) => queues.remove(name),
    routeTopic: (pattern, name, guarantee) => queues.route(name, { pattern, guarantee }),
    shareTopic: (pattern, name, share, guarantee) =>
      queues.route(name, { pattern, guarantee, share }),
    unrouteTopic: (pattern, name) => queues.unroute(name, pattern),
    schedule: (name, init) => queues.schedule(name, copyValue(init)),
    unschedule: (name, schedule) => queues.unschedule(name, schedule),
  }
}

function durableQueues(owner: Owner): DurableQueues {
  const { registry } = owner
  return {
    ...commonChanges(registry),
    async create(name, given) {
      const isNew = await registry.create(name, given)
      owner.noteCreation(name, given, isNew)
      return isNew
    },
    send: (name, ...args) =>
      owner.measured(name, async () => registry.send(name, messageOf(...args))),
    get(name) {
      const queue = registry.get(name)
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

/** The value of {@link Queues.moving}. */
class LocalQueues {
  readonly #local: LocalCatalog
  readonly #registry: QueueRegistry

  constructor(local: LocalCatalog, registry: QueueRegistry) {
    this.#local = local
    this.#registry = registry
  }

  addSources(name: string, sources: QueueSources): void {
    this.#local.addSources(name, sources)
  }

  adopt(queue: Queue): void {
    this.#local.open.add(queue)
  }

  close(): void {
    this.#local.close()
  }

  create(name: string, given?: Partial<QueueConfig>): boolean {
    return this.#local.create(name, given)
  }

  depth(): number {
    return this.#registry.depth()
  }

  end(queue: Queue): void {
    this.#local.end(queue)
  }

  get(name: string): Queue | undefined {
    return legacyQueueOf(this.#registry, name)
  }

  has(queue: Queue): boolean {
    return this.#local.has(queue)
  }

  info(name: string): QueueInfo | undefined {
    return this.#registry.info(name)
  }

  list(): readonly Queue[] {
    return this.#registry.list().map(legacyQueue)
  }

  observe(observer: QueuesObserver): () => void {
    return observe(this.#registry, observer)
  }

  reconfigure(queue: Queue, config: QueueConfig): void {
    this.#local.open.reconfigure(queue, config)
  }

  release(name: string): void {
    this.#local.release(name)
  }

  remove(name: string): boolean {
    return this.#local.remove(name)
  }

  restore(): void {
    this.#local.restore()
  }

  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined {
    return this.#local.schedule(name, copyValue(init))
  }

  send(
    isBlocking: boolean,
    name: string,
    topic: string,
    payload: unknown,
    guarantee?: QueueMessageGuarantee,
    options?: QueueSendOptions,
    id?: string,
    repeatKey?: string,
  ): QueueSendResult | Promise<QueueSendResult> {
    const message = messageOf(topic, payload, guarantee, options, id, repeatKey)
    return isBlocking
      ? sendBlocking(this.#registry, name, message)
      : this.#registry.send(name, message)
  }

  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    given?: QueueMessageGuarantee,
  ): boolean {
    return this.#local.route(name, { pattern, guarantee: given, share })
  }

  snapshot(): QueuesSnapshot {
    return this.#registry.snapshot()
  }

  sourcesOf(name: string): QueueSources {
    return this.#local.sourcesOf(name)
  }

  takeBack(queue: Queue): void {
    this.#local.takeBack(queue)
  }

  takeSources(name: string): QueueSources {
    return this.#local.takeSources(name)
  }

  totals(): QueueTotals {
    return this.#registry.totals()
  }

  unrouteTopic(pattern: string, name: string): boolean {
    return this.#local.unroute(name, pattern)
  }

  unschedule(name: string, schedule: string): boolean {
    return this.#local.unschedule(name, schedule)
  }

  update(name: string, given: OptionsToSet): QueueOptionChanges | undefined {
    return this.#local.update(name, given)
  }
}

/**
 * The queues of a node. If the node has a storage, calls that change queues or messages block the
 * node until the change is stored, and throw `StorageError` if that fails.
 */
export interface Queues {
  /**
   * Creates a queue. Returns false if the name is taken or the node has too many queues.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {QueueNameError} If the name is invalid.
   * @deprecated Use `node.declareQueue`.
   */
  create(name: string, config?: Partial<QueueConfig>): boolean
  /**
   * Deletes a queue with its messages and topic routes. Returns false if there is no such queue.
   * @deprecated Use `node.anywhere.queues.remove`.
   */
  remove(name: string): boolean
  /**
   * Returns the queue with this name. Once the node is stopping, it returns undefined for every
   * name.
   */
  get(name: string): Queue | undefined
  /**
   * Asks the database for a queue that another node may have created a moment ago. It returns
   * undefined if the caller can go on at once, and is itself set only for queues in PostgreSQL.
   * The promises of one queue resolve in the order of the calls, and never reject.
   * @deprecated Sends and all other calls do this themselves.
   */
  readonly lookFor?: (name: string, isElsewhere?: () => boolean) => Promise<void> | undefined
  /** Whether sending to an unknown queue creates it here. */
  readonly autoCreates: boolean
  /** Returns the queues in the order of their creation. */
  list(): readonly Queue[]
  /**
   * Sends a message to a queue of this node.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {EncodingError} If the payload cannot be encoded.
   * @deprecated Applications use `node.send`, which works on every node and storage.
   */
  send(
    name: string,
    topic: string,
    payload: unknown,
    guarantee?: QueueMessageGuarantee,
    options?: QueueSendOptions,
    id?: string,
    repeatKey?: string,
  ): QueueSendResult
  /**
   * Like `send`, but a durable queue returns a promise. Despite its name, it does not submit a job.
   * @deprecated Applications use `node.send`, or `node.submit` for a job.
   */
  readonly submit: SendToQueue<QueueSendResult | Promise<QueueSendResult>>
  /**
   * Variants of `create` and the other changes that also work for queues that several nodes serve.
   * For those queues they return a promise instead of blocking the node.
   * @deprecated Use `node.declareQueue` and `node.anywhere.queues`.
   */
  readonly changes: AnyQueueChanges
  /**
   * The same methods for applications, with promises only.
   * @deprecated Use `node.declareQueue`, `node.send` and `node.anywhere.queues`.
   */
  readonly durable: DurableQueues
  /**
   * Loads the queues of earlier runs, unless another call has already done so.
   * @throws {StorageError} If the storage fails.
   */
  restore(): void
  /**
   * Routes a topic pattern to a queue. From then on, matching publications from any node are also
   * enqueued.
   * @returns False if there is no such queue.
   * @throws {QueueRouteError} If the pattern is invalid, or there are too many patterns.
   * @deprecated Use `node.anywhere.queues.routeTopic`.
   */
  routeTopic(pattern: string, name: string, guarantee?: QueueMessageGuarantee): boolean
  /**
   * Like `routeTopic`, but the publications are distributed among the queues of this node that have
   * the same pattern and strategy.
   * @deprecated Use `node.anywhere.queues.routeTopic`, with its option `strategy`.
   */
  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    guarantee?: QueueMessageGuarantee,
  ): boolean
  /**
   * Removes a topic route. Returns false if there was no such route.
   * @deprecated Use `node.anywhere.queues.unrouteTopic`.
   */
  unrouteTopic(pattern: string, name: string): boolean
  /**
   * Adds a schedule, which enqueues a message at each time that a cron expression matches.
   * @returns Undefined if there is no such queue.
   * @throws {QueueScheduleError} If the schedule is invalid.
   * @throws {QueueOptionError} If a message option is invalid.
   * @deprecated Use `node.anywhere.queues.schedule`.
   */
  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined
  /**
   * Removes a schedule. Returns false if there was no such schedule.
   * @deprecated Use `node.anywhere.queues.unschedule`.
   */
  unschedule(name: string, schedule: string): boolean
  info(name: string): QueueInfo | undefined
  totals(): QueueTotals
  snapshot(): QueuesSnapshot
  /** Returns the number of waiting messages in all queues. */
  depth(): number
  /**
   * Moves queues to other nodes. It is undefined if several nodes serve the queues together.
   * @deprecated Nodes move queues themselves. To start a merge, use `mpreg queue merge`.
   */
  readonly moving?: LocalQueues | undefined
  /**
   * Notifies the observer when a queue is created or removed. Returns a function that stops the
   * notifications.
   */
  observe(observer: QueuesObserver): () => void
  close(): void
}

/**
 * A message queue. In a durable queue, `send`, `acknowledge`, `reject` and `redrive` block the node
 * until the change is stored, and may throw `StorageError`. In a queue that several nodes serve,
 * those methods and `deadLetters` throw `SharedQueueError`.
 */
export interface Queue extends OpenQueue {
  /**
   * Sends a message.
   * @param id The message id. A new one is generated if it is omitted, or if another sender's
   *   message already has that id.
   * @param repeatKey The idempotency key. Sends with the same key within five minutes are accepted
   *   only once. It defaults to `id`.
   * @throws {QueueOptionError} If an option is invalid.
   * @deprecated Use `node.send`.
   */
  send(
    topic: string,
    payload: RawJson,
    guarantee: QueueMessageGuarantee,
    options?: QueueSendOptions,
    id?: string,
    repeatKey?: string,
  ): QueueSendResult
  /**
   * Acknowledges a message. Returns false unless the message is in flight to this subscriber and,
   * if `attempt` is given, in that attempt.
   * @deprecated Use `node.consume`, which acknowledges each handled message.
   */
  acknowledge(messageId: string, subscriberId: string, attempt?: number): boolean
  /**
   * Returns a message to the queue. Returns false in the same cases as {@link acknowledge}.
   * @deprecated Use `node.consume`, and throw in the handler.
   */
  reject(messageId: string, subscriberId: string, rejection: Rejection): boolean
  /**
   * Lists as many dead letters as fit in `bytesMax` bytes of JSON, oldest first.
   * @throws {QueueMessageTooLargeError} If not even the first one fits.
   * @deprecated Use `node.queues.deadLetters`.
   */
  deadLetters(limit?: number, bytesMax?: number): DeadLetter[]
  /**
   * Redrives one or all dead letters as if they were newly sent, as far as the queue has room.
   * @returns The number of redriven messages.
   * @deprecated Use `node.queues.redrive`.
   */
  redrive(messageId?: string): number
  readonly durably: DurableCalls
}

interface DurableCalls extends OpenQueueCalls {
  /**
   * Like {@link Queue.send}, but a durable queue returns a promise.
   * @deprecated Use `node.send`.
   */
  send(...args: Parameters<Queue['send']>): QueueSendResult | Promise<QueueSendResult>
  /**
   * Sends several payloads, each of which is accepted or refused individually.
   * @deprecated Use `node.send` for each payload.
   */
  sendAll: OpenQueueCalls['sendAll']
  /**
   * Like {@link Queue.acknowledge}, but a durable queue returns a promise.
   * @deprecated Use `node.consume`, which acknowledges each handled message.
   */
  acknowledge: OpenQueueCalls['acknowledge']
  /**
   * Like {@link Queue.reject}, but a durable queue returns a promise.
   * @deprecated Use `node.consume`, and throw in the handler.
   */
  reject: OpenQueueCalls['reject']
  /**
   * Like {@link Queue.redrive}, but a durable queue returns a promise.
   * @deprecated Use `node.queues.redrive`.
   */
  redrive: OpenQueueCalls['redrive']
  /**
   * Like {@link Queue.deadLetters}, but a durable queue returns a promise.
   * @deprecated Use `node.queues.deadLetters`.
   */
  deadLetters: OpenQueueCalls['deadLetters']
}

interface QueuesObserver {
  created(queue: Queue): void
  /** Called when a queue's options have changed. */
  readonly updated?: ((queue: Queue) => void) | undefined
  /** Called when a queue has been deleted, or has begun to move its last messages elsewhere. */
  removed(queue: Queue): void
}

type Answered<F extends (...args: never[]) => unknown> = (
  ...args: Parameters<F>
) => Promise<Awaited<ReturnType<F>>>

/**
 * Sends a message to a queue.
 * @param payload A value, or its JSON text as `RawJson`.
 * @param id The message id. See {@link Queue.send} for this parameter and for `repeatKey`.
 */
type SendToQueue<Answer> = (
  name: string,
  topic: string,
  payload: unknown,
  guarantee?: QueueMessageGuarantee,
  options?: QueueSendOptions,
  id?: string,
  repeatKey?: string,
) => Answer

interface DurableQueue {
  /**
   * Acknowledges a message. Rejects with `StorageError` if that cannot be stored, in which case the
   * message may be redelivered after a restart.
   */
  readonly acknowledge: Answered<DurableCalls['acknowledge']>
  readonly reject: Answered<DurableCalls['reject']>
  readonly redrive: Answered<DurableCalls['redrive']>
  readonly deadLetters: Answered<DurableCalls['deadLetters']>
}

/** The methods of {@link Queues} that change queues, with other types of results. */
interface QueueChanges<Answer, Scheduled> {
  create(name: string, config?: Partial<QueueConfig>): Answer
  remove(name: string): Answer
  routeTopic(pattern: string, name: string, guarantee?: QueueMessageGuarantee): Answer
  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    guarantee?: QueueMessageGuarantee,
  ): Answer
  unrouteTopic(pattern: string, name: string): Answer
  schedule(name: string, init: ScheduleInit): Scheduled
  unschedule(name: string, schedule: string): Answer
}

interface DurableQueues extends QueueChanges<Promise<boolean>, Promise<QueueSchedule | undefined>> {
  /**
   * Sends a message. If it cannot be stored, the result is a refusal. Rejects with
   * `QueueOptionError` or `EncodingError`.
   */
  readonly send: SendToQueue<Promise<QueueSendResult>>
  get(name: string): DurableQueue | undefined
}

/** Queue changes that return either a value or a promise, depending on the storage. */
interface AnyQueueChanges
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
