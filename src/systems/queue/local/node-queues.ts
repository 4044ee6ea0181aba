/** The queues API of a node in this process: its own queues, and those of other nodes. */
import type { SharedStorage, Storage } from '../../../storage/index.ts'
import type {
  ClusterSendResult,
  QueueConfig,
  QueueEntry,
  QueueSendResult,
} from '../../../wire/index.ts'
import type { SystemHost } from '../../contract/index.ts'
import { createSharedQueues } from '../clustered/shared-queues.ts'
import { QUEUES_PRESETS } from '../core/config.ts'
import type { Queue } from '../core/queue.ts'
import type { QueueObserver } from '../core/queue-state.ts'
import type { ClusterSendInit } from '../cross-cluster/cluster-send-options.ts'
import type { ClusterSends } from '../cross-cluster/cluster-sends.ts'
import type { VoteDecider } from '../cross-cluster/cluster-votes.ts'
import type { CreationWarnings } from '../declarations/creation-warnings.ts'
import type { Claims } from '../merging/claims.ts'
import type { QueueFault } from '../observability/faults.ts'
import type { KnownConsumer } from '../observability/known-consumer.ts'
import type { QueueFederation, RemoteSendInit } from '../remote/federation.ts'
import type { GlobalSubscriptionInit } from '../remote/global-subscriptions.ts'
import { roomWithin } from './frame-room.ts'
import { createQueues, type Queues } from './queues.ts'

/** The queues of this node, and the way to those of others. */
export interface NodeQueues extends Queues {
  /**
   * Sends to a queue wherever it is. Resolves when its node has the message, or with why it has
   * not.
   * @throws QueueOptionError, EncodingError, and Error before the start (by way of the promise)
   */
  sendAnywhere(queue: string, payload: unknown, init?: RemoteSendInit): Promise<QueueSendResult>
  /**
   * Delivers here the messages of all queues with a matching name, wherever they are, and of those
   * that are made later.
   * @returns ends the subscription
   * @throws TooManySubscriptionsError, and Error before the start
   */
  subscribeAnywhere(init: GlobalSubscriptionInit): () => void
  /**
   * Sends a message to the queues of that name in several clusters: to all at once, or with
   * `quorum` only if enough of them agree.
   * @throws QueueOptionError, EncodingError, and Error before the start (by way of the promise)
   */
  sendToClusters(
    queue: string,
    payload: unknown,
    init?: ClusterSendInit,
  ): Promise<ClusterSendResult>
  /**
   * Counts the votes of a cluster again that has contradicted itself; false when it had not.
   * @throws Error before the start
   */
  trustCluster(clusterId: string): boolean
  /**
   * Asks `decide`, too, before this node agrees to a message that other clusters vote on. It
   * answers why not; undefined: it agrees.
   * @returns how to stop asking.
   * @throws Error before the start
   */
  decideVotes(decide: VoteDecider): () => void
  /**
   * Whether there is such a queue, here or elsewhere.
   * @param waitMs until one is announced; 0: only what linked nodes have announced already
   */
  isKnown(queue: string, waitMs: number): Promise<boolean>
  /** Announced queues whose name matches, by cluster; none before the start. */
  discover(pattern?: string): QueueEntry[]
  /**
   * Consumers that waited for messages of a queue of this node within the last hour, the latest
   * first.
   */
  waited(queue: string): readonly QueueConsumer[]
  /** The same, and those who ask without waiting. */
  asked(queue: string): readonly KnownConsumer[]
  /** What is wrong with a queue of this node: the cause first. */
  faultsOf(queue: Queue): readonly QueueFault[]
  /**
   * Retries a job of a queue of this node. Resolves with false unless the job had failed, expired
   * or been cancelled.
   */
  retryJob(queue: Queue, id: string): Promise<boolean>
}

export interface QueueConsumer {
  readonly consumer: string
  /** Where it is connected. */
  readonly node: string
  /** Unix seconds: when it last asked for messages. */
  readonly last_at: number
}

/** The way to queues of other nodes. */
export interface QueueWay {
  readonly federation: QueueFederation
  readonly clusters: ClusterSends
  /** Resolves when this node knows what linked nodes have announced; undefined: there are none. */
  synced(sought?: string): Promise<void> | undefined
}

/** @param way undefined before the start */
export function createNodeQueues(
  { claimOnMachine, coordination, env, exchange, nodeId, settings, storage }: SystemHost,
  observer: QueueObserver | undefined,
  way: () => QueueWay | undefined,
  seen: Pick<NodeQueues, 'asked' | 'faultsOf' | 'retryJob'>,
  claims: Claims | undefined,
  warnings: CreationWarnings,
): NodeQueues {
  const outcomes = { seconds: settings.jobOutcomeSeconds, countMax: settings.jobOutcomesMax }
  const preset = { ...QUEUES_PRESETS[settings.queuePreset], outcomes }
  const messageBytesMax = roomWithin(
    Math.min(settings.clientMessageBytesMax, settings.peerMessageBytesMax),
  )
  const { clusterId } = settings
  const deps = { clusterId, env, exchange, observer, messageBytesMax }
  const own =
    settings.persistenceConfig?.mode === 'postgres'
      ? createSharedQueues({ ...deps, nodeId, storage: shared }, preset)
      : createQueues({ ...deps, arbiter: { claimOnMachine, coordination }, storage: kept }, preset)

  function shared(): SharedStorage {
    return storage() as SharedStorage
  }

  function kept(): Storage | undefined {
    const found = storage() as Storage | undefined
    return found?.isDurable === true ? found : undefined
  }

  /** @throws Error before the start */
  function running(): QueueWay {
    const found = way()
    if (found === undefined)
      throw new Error('the node has not started: it knows no queues of others yet')
    return found
  }

  /**
   * Notes that this process made a queue for itself: it does not claim the name for the cluster.
   */
  function made(name: string, given: Partial<QueueConfig> | undefined, isNew: boolean): boolean {
    if (isNew) claims?.noteMade(name)
    else warnings.notCreated(own.get(name), given)
    warnings.created(name)
    return isNew
  }

  return {
    ...own,
    create: (name, config) => made(name, config, own.create(name, config)),
    durable: {
      ...own.durable,
      create: async (name, config) => made(name, config, await own.durable.create(name, config)),
    },
    async sendAnywhere(name, ...args) {
      const found = running()
      const { federation } = found
      // It may have been made a moment ago on a linked node.
      if (own.get(name) === undefined && federation.directory.announced(name).length === 0)
        await Promise.all([found.synced(name), own.lookFor?.(name)])
      return federation.send(name, ...args)
    },
    subscribeAnywhere(init) {
      const { subscriptions } = running().federation
      const id = subscriptions.subscribe(init)
      return () => void subscriptions.unsubscribe(id)
    },
    async sendToClusters(name, payload, init) {
      const found = running()
      const { clusters, federation } = found
      const isKnown = (cluster?: string) =>
        cluster === clusterId || federation.directory.announced(name, cluster).length > 0
      if (!(init?.clusters?.every(isKnown) ?? isKnown())) await found.synced(name)
      return clusters.send(name, payload, init)
    },
    trustCluster: (id) => running().clusters.trust(id),
    decideVotes: (decide) => running().clusters.decideWith(decide),
    ...seen,
    waited: (name) =>
      seen
        .asked(name)
        .filter(({ hasWaited }) => hasWaited)
        .map(({ shown }) => shown),
    async isKnown(name, waitMs) {
      if (own.get(name) !== undefined) return true
      const found = running()
      const { directory } = found.federation
      if (directory.announced(name).length === 0) await found.synced(name)
      return directory.announced(name).length > 0 || directory.appears(name, waitMs)
    },
    discover: (pattern) => way()?.federation.directory.discover(pattern) ?? [],
  }
}
