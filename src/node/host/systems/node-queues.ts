/**
 * Builds `node.queues`: the node's own queues, the queues of other nodes, and the client's methods.
 */
import { isThenable, snakeCased } from '../../../core/base/index.ts'
import { copyValue, type QueueEntry } from '../../../core/wire/index.ts'
import type { QueueManagement, QueueOptions } from '../../../jobs/client/management-api.ts'
import type {
  ClusterSendInit,
  GlobalSubscriptionInit,
  KnownConsumer,
  QueueApi,
  QueueFault,
  RemoteSendInit,
  ScheduleInit,
  VoteDecider,
} from '../../../jobs/server/index.ts'
import { LegacyQueues, type Queue, type Queues } from '../../../jobs/server/serving/legacy-api.ts'
import type {
  ClusterSendResult,
  QueueConfig,
  QueueSchedule,
  QueueSendResult,
} from '../../../jobs/wire/index.ts'
import type { Client } from '../../client/api.ts'
import type { InProcessClient } from '../../client/in-process-client.ts'

/**
 * The client methods whose names do not clash with those of the node's own queues. They find a
 * queue on whichever node has it.
 */
export type SharedMethod =
  'deadLetters' | 'pause' | 'peek' | 'purge' | 'redrive' | 'resume' | 'update'

/**
 * `create`, `remove`, `list`, `info`, `unschedule`, `routeTopic` and `unrouteTopic` answer at once,
 * about the queues of this node. Those of `node.anywhere.queues` ask whichever node has the queue.
 *
 * `send` and `submit` take a topic before the payload, and no contract refuses them. Programs use
 * `node.send` and `node.submit`.
 */
export interface NodeQueues extends Queues, Pick<QueueManagement, SharedMethod> {
  /** @deprecated Use `node.consume`. */
  readonly consume: Client['consume']
  /** @deprecated Use `node.consumeBatch`. */
  readonly consumeBatch: Client['consumeBatch']
  /**
   * Creates a queue on this node. Returns false if the name is taken or the node has too many
   * queues.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {QueueNameError} If the name is invalid.
   * @deprecated Use `node.declareQueue`. This method creates a separate queue in each process, does
   *   not update options, and throws with PostgreSQL.
   */
  create(name: string, options?: QueueOptions): boolean
  /**
   * Creates a queue on this node from options with their wire names, such as `max_retries`.
   * @deprecated Use `node.declareQueue`.
   */
  create(name: string, config?: Partial<QueueConfig>): boolean
  /** See {@link QueueManagement.schedule}. */
  schedule(
    ...given: Parameters<QueueManagement['schedule']>
  ): ReturnType<QueueManagement['schedule']>
  /**
   * Adds a schedule, given in its stored form, to a queue of this node.
   * @returns The schedule, or undefined if there is no such queue.
   * @deprecated Pass the name of the schedule and its options, as to `client.queues.schedule`.
   */
  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined
  /**
   * Sends a message to a queue on any node. Resolves when that node has the message, or with the
   * reason why it does not. Rejects with `QueueOptionError` or `EncodingError`, and with `Error` if
   * the node has not started.
   *
   * Prefer `node.send`, which also finds the queue on any node. Use this method for what
   * `node.send` cannot do, such as choosing the cluster with `targetCluster`.
   */
  sendAnywhere(queue: string, payload: unknown, init?: RemoteSendInit): Promise<QueueSendResult>
  /**
   * Subscribes to all queues with a matching name, on any node, including queues that are created
   * later.
   * @returns A function that ends the subscription.
   * @throws {TooManySubscriptionsError} If there are too many subscriptions.
   * @throws {Error} If the node has not started.
   */
  subscribeAnywhere(init: GlobalSubscriptionInit): () => void
  /**
   * Sends a message to the queues with this name in several clusters. With `quorum`, it is sent
   * only if enough of them agree. Rejects with `QueueOptionError` or `EncodingError`, and with
   * `Error` if the node has not started.
   */
  sendToClusters(
    queue: string,
    payload: unknown,
    init?: ClusterSendInit,
  ): Promise<ClusterSendResult>
  /**
   * Trusts a cluster that has contradicted itself again, so that its votes count. Returns false if
   * the cluster was not distrusted.
   * @throws {Error} If the node has not started.
   */
  trustCluster(clusterId: string): boolean
  /**
   * Adds a callback that must also approve before this node votes yes on a message from another
   * cluster. `decide` returns the reason for refusing, or undefined to agree.
   * @returns A function that removes the callback.
   * @throws {Error} If the node has not started.
   */
  decideVotes(decide: VoteDecider): () => void
  /**
   * Resolves with whether the queue exists on this node or another one.
   * @param waitMs How long to wait for the queue to be announced. With 0, only what linked nodes
   *   have already announced counts.
   */
  isKnown(queue: string, waitMs: number): Promise<boolean>
  /**
   * Returns the announced queues whose name matches, ordered by cluster. The list is empty before
   * the node has started.
   */
  discover(pattern?: string): QueueEntry[]
  /**
   * Returns the consumers that waited for messages from a queue of this node within the last hour,
   * most recent first.
   */
  waited(queue: string): readonly QueueConsumer[]
  /** Like `waited`, but also includes consumers that asked without waiting. */
  asked(queue: string): readonly KnownConsumer[]
  /** Returns the problems of a queue on this node, with the root cause first. */
  faultsOf(queue: Queue): readonly QueueFault[]
  /**
   * Retries a job of a queue of this node. Resolves with false unless the job had failed, expired
   * or been cancelled.
   * @deprecated Use `node.job(queue, id).retry()`.
   */
  retryJob(queue: Queue, id: string): Promise<boolean>
}

interface QueueConsumer {
  readonly consumer: string
  /** The node to which the consumer is connected. */
  readonly node: string
  /** When the consumer last asked for messages, in Unix seconds. */
  readonly last_at: number
}

/** Each member is an own property, so that applications can destructure it. */
export class ApplicationQueues extends LegacyQueues implements NodeQueues {
  readonly #api: QueueApi
  readonly #client: InProcessClient

  constructor(api: QueueApi, client: InProcessClient) {
    super(api)
    this.#api = api
    this.#client = client
  }

  // --- the methods of a client ---

  readonly consume: NodeQueues['consume'] = (...given) => this.#client.consume(...given)
  readonly consumeBatch: NodeQueues['consumeBatch'] = (...given) =>
    this.#client.consumeBatch(...given)
  readonly deadLetters: NodeQueues['deadLetters'] = (...given) =>
    this.#client.queues.deadLetters(...given)
  readonly pause: NodeQueues['pause'] = (...given) => this.#client.queues.pause(...given)
  readonly peek: NodeQueues['peek'] = (...given) => this.#client.queues.peek(...given)
  readonly purge: NodeQueues['purge'] = (...given) => this.#client.queues.purge(...given)
  readonly redrive: NodeQueues['redrive'] = (...given) => this.#client.queues.redrive(...given)
  readonly resume: NodeQueues['resume'] = (...given) => this.#client.queues.resume(...given)
  readonly update: NodeQueues['update'] = (...given) => this.#client.queues.update(...given)

  override readonly create = (name: string, options: object = {}): boolean =>
    this.createHere(name, snakeCased(options))

  override readonly schedule = ((queue: string, given: string | ScheduleInit, options: never) =>
    typeof given === 'string'
      ? this.#client.queues.schedule(queue, given, options)
      : this.scheduleHere(queue, given)) as NodeQueues['schedule']

  // --- the queues of other nodes ---

  readonly sendAnywhere: NodeQueues['sendAnywhere'] = async (name, payload, init) => {
    const [kept, options] = copyValue([this.outgoing(name, payload), init] as const)
    return this.#api.measured(name, () => this.#api.anywhere.send(name, kept, options))
  }

  readonly sendToClusters: NodeQueues['sendToClusters'] = async (name, payload, init) =>
    this.#api.anywhere.sendToClusters(
      name,
      ...copyValue([this.outgoing(name, payload), init] as const),
    )

  readonly subscribeAnywhere: NodeQueues['subscribeAnywhere'] = (init) => {
    const { subscriptions } = this.#api.anywhere.way.federation
    const id = subscriptions.subscribe(init)
    return () => void subscriptions.unsubscribe(id)
  }

  readonly trustCluster: NodeQueues['trustCluster'] = (id) =>
    this.#api.anywhere.way.clusters.trust(id)
  readonly decideVotes: NodeQueues['decideVotes'] = (decide) =>
    this.#api.anywhere.way.clusters.decideWith(decide)
  readonly isKnown: NodeQueues['isKnown'] = (name, waitMs) =>
    this.#api.anywhere.isKnown(name, waitMs)
  readonly discover: NodeQueues['discover'] = (pattern) => this.#api.anywhere.discover(pattern)

  // --- consumers, faults and jobs ---

  readonly asked: NodeQueues['asked'] = (name) => this.#api.asked(name)
  readonly waited: NodeQueues['waited'] = (name) =>
    this.#api.asked(name).flatMap(({ hasWaited, shown }) => (hasWaited ? [shown] : []))
  readonly faultsOf: NodeQueues['faultsOf'] = (queue) => this.#api.faultsOf(queue)
  readonly retryJob: NodeQueues['retryJob'] = (queue, id) => this.#api.retryJob(queue, id)

  /** Removes the fields that the contract does not declare. */
  protected override outgoing(queue: string, payload: unknown): unknown {
    const kept = this.#client.checks?.stripMessage(queue, payload) ?? payload
    if (kept === payload || !isThenable(kept)) return kept
    // These methods cannot wait for an asynchronous schema.
    kept.then(undefined, () => {})
    return payload
  }
}
