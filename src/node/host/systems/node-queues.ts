/**
 * Builds `node.queues`: the node's own queues, the queues of other nodes, and the client's methods.
 */
import { copyValue, type QueueEntry } from '../../../core/wire/index.ts'
import type { QueueManagement } from '../../../jobs/client/management-api.ts'
import type {
  ClusterSendInit,
  GlobalSubscriptionInit,
  KnownConsumer,
  Queue,
  QueueApi,
  QueueFault,
  QueuesObserver,
  QueuesSnapshot,
  RemoteSendInit,
  VoteDecider,
} from '../../../jobs/server/index.ts'
import type {
  ClusterSendResult,
  QueueInfo,
  QueueSendResult,
  QueueTotals,
} from '../../../jobs/wire/index.ts'
import type { InProcessClient } from '../../client/in-process-client.ts'

/**
 * The client methods whose names do not clash with those of the node's own queues. They find a
 * queue on whichever node has it.
 */
export type SharedMethod =
  'deadLetters' | 'pause' | 'peek' | 'purge' | 'redrive' | 'resume' | 'update'

/**
 * The low-level API for the queues of a node. `get`, `list` and `info` answer at once, about the
 * queues of this node. The methods of `node.anywhere.queues` ask whichever node has the queue.
 */
export interface NodeQueues extends Pick<QueueManagement, SharedMethod> {
  /** See {@link QueueManagement.schedule}. */
  readonly schedule: QueueManagement['schedule']
  /**
   * Returns the queue with this name. Once the node is stopping, it returns undefined for every
   * name.
   */
  get(name: string): Queue | undefined
  /** Returns the queues in the order of their creation. */
  list(): readonly Queue[]
  info(name: string): QueueInfo | undefined
  totals(): QueueTotals
  snapshot(): QueuesSnapshot
  /** Returns the number of waiting messages in all queues. */
  depth(): number
  /** Whether sending to an unknown queue creates it here. */
  readonly autoCreates: boolean
  /**
   * Notifies the observer when a queue is created or removed. Returns a function that stops the
   * notifications.
   */
  observe(observer: QueuesObserver): () => void
  /**
   * Loads the queues of earlier runs, unless another call has already done so.
   * @throws {StorageError} If the storage fails.
   */
  restore(): void
  close(): void
  /**
   * Sends a message to a queue on any node. Resolves when that node has the message, or with the
   * reason why it does not. Rejects with `QueueOptionError`, `SchemaError` or `EncodingError`, and
   * with `Error` if the node has not started.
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
   * only if enough of them agree. Rejects with `QueueOptionError`, `SchemaError` or
   * `EncodingError`, and with `Error` if the node has not started.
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
}

interface QueueConsumer {
  readonly consumer: string
  /** The node to which the consumer is connected. */
  readonly node: string
  /** When the consumer last asked for messages, in Unix seconds. */
  readonly last_at: number
}

/** Each member is an own property, so that applications can destructure it. */
export class ApplicationQueues implements NodeQueues {
  readonly #api: QueueApi
  readonly #client: InProcessClient
  readonly autoCreates: boolean

  constructor(api: QueueApi, client: InProcessClient) {
    this.#api = api
    this.#client = client
    this.autoCreates = api.registry.autoCreates
  }

  // --- the queues of this node ---

  readonly get: NodeQueues['get'] = (name) => this.#api.get(name)
  readonly list: NodeQueues['list'] = () => this.#api.list()
  readonly info: NodeQueues['info'] = (name) => this.#api.registry.info(name)
  readonly totals: NodeQueues['totals'] = () => this.#api.registry.totals()
  readonly snapshot: NodeQueues['snapshot'] = () => this.#api.registry.snapshot()
  readonly depth: NodeQueues['depth'] = () => this.#api.registry.depth()
  readonly observe: NodeQueues['observe'] = (observer) => this.#api.registry.observe(observer)
  readonly restore: NodeQueues['restore'] = () => this.#api.registry.restore()
  readonly close: NodeQueues['close'] = () => this.#api.registry.close()

  // --- the methods of a client ---

  readonly deadLetters: NodeQueues['deadLetters'] = (...given) =>
    this.#client.queues.deadLetters(...given)
  readonly pause: NodeQueues['pause'] = (...given) => this.#client.queues.pause(...given)
  readonly peek: NodeQueues['peek'] = (...given) => this.#client.queues.peek(...given)
  readonly purge: NodeQueues['purge'] = (...given) => this.#client.queues.purge(...given)
  readonly redrive: NodeQueues['redrive'] = (...given) => this.#client.queues.redrive(...given)
  readonly resume: NodeQueues['resume'] = (...given) => this.#client.queues.resume(...given)
  readonly schedule: NodeQueues['schedule'] = (...given) => this.#client.queues.schedule(...given)
  readonly update: NodeQueues['update'] = (...given) => this.#client.queues.update(...given)

  // --- the queues of other nodes ---

  readonly sendAnywhere: NodeQueues['sendAnywhere'] = (name, payload, init) =>
    this.#sending(name, payload, init, (kept, options) =>
      this.#api.measured(name, () => this.#api.anywhere.send(name, kept, options)),
    )

  readonly sendToClusters: NodeQueues['sendToClusters'] = (name, payload, init) =>
    this.#sending(name, payload, init, (kept, options) =>
      this.#api.anywhere.sendToClusters(name, kept, options),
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

  // --- consumers and faults ---

  readonly asked: NodeQueues['asked'] = (name) => this.#api.asked(name)
  readonly waited: NodeQueues['waited'] = (name) =>
    this.#api.asked(name).flatMap(({ hasWaited, shown }) => (hasWaited ? [shown] : []))
  readonly faultsOf: NodeQueues['faultsOf'] = (queue) => this.#api.faultsOf(queue)

  /** Calls `send` with a copy of the message, once the contract has checked and stripped it. */
  async #sending<Init, Result>(
    queue: string,
    payload: unknown,
    init: Init,
    send: (payload: unknown, init: Init) => Result | Promise<Result>,
  ): Promise<Result> {
    const { checks } = this.#client
    const options = copyValue(init)
    const pass = (kept: unknown) => send(copyValue(kept), options)
    return checks === undefined ? pass(payload) : checks.sending(queue, payload, pass)
  }
}
