/**
 * How a node takes part in the queues of the fabric: what it sends, receives and knows of other
 * nodes. It is made when the node joins.
 */
import type { NodeStorage } from '../../storage/index.ts'
import type { FabricHost, FabricPart, SystemHost } from '../contract/index.ts'
import type { Queue } from './core/queue.ts'
import { ClusterSends } from './cross-cluster/cluster-sends.ts'
import { explainDispatch } from './cross-cluster/explain-dispatch.ts'
import { VOTE_TOPICS } from './cross-cluster/vote-exchange.ts'
import { roomWithin } from './local/frame-room.ts'
import type { NodeQueues } from './local/node-queues.ts'
import type { Claims } from './merging/claims.ts'
import type { QueueMerging } from './merging/merging.ts'
import { type AskNode, createNodeQuestions } from './merging/node-questions.ts'
import type { TransferredMessages } from './merging/transferred-messages.ts'
import { explainQueue } from './observability/explain.ts'
import type { QueueOffers } from './queue-offers.ts'
import { QueueFederation } from './remote/federation.ts'
import { HubLookups } from './remote/hub-lookups.ts'
import { LostQueues } from './remote/lost-queues.ts'
import { followingQueue } from './remote/moved-subscriptions.ts'
import type { QueueCatalog } from './remote/queue-directory.ts'
import { UnavailableQueues, type UnavailableReport } from './remote/unavailable-queues.ts'

/**
 * After a link was made, until its node is asked for queues that are away: it has to announce
 * itself first.
 */
const LEARN_MS = 500
/** Of messages that go to the queue of another node together: links must stay free for others. */
const MOVED_BYTES_MAX = 256 * 1024

export interface JoinedQueuesInit {
  readonly host: SystemHost
  readonly fabric: FabricHost
  /** Undefined: this node has no queues, and only passes on messages. */
  readonly queues: NodeQueues | undefined
  readonly own:
    | {
        readonly QueueMerging: typeof QueueMerging
        readonly TransferredMessages: typeof TransferredMessages
      }
    | undefined
  /** Undefined: this node has no queues, or shares them with others in a database. */
  readonly claims: Claims | undefined
  readonly offers: QueueOffers
  /** Undefined: nothing is kept. */
  storage(): NodeStorage | undefined
}

export class JoinedQueues {
  readonly #init: JoinedQueuesInit
  readonly fabric: FabricHost
  /** Queues that only hubs know; undefined: this node knows all clusters itself. */
  readonly #found: HubLookups | undefined
  readonly #ask: AskNode
  readonly #stopping = new AbortController()
  readonly absent: UnavailableQueues
  readonly federation: QueueFederation
  readonly clusters: ClusterSends
  /** Undefined: this node has no queues, or shares them with others in a database. */
  readonly merging: QueueMerging | undefined
  readonly lost: LostQueues

  constructor(init: JoinedQueuesInit) {
    const { claims, fabric, host, queues } = init
    const { env, settings } = host
    const { clusterId } = settings
    const { catalog, hubs } = fabric
    this.#init = init
    this.fabric = fabric
    this.#found = hubs?.ask && new HubLookups(env.clock, clusterId, hubs.ask)
    this.#ask = createNodeQuestions(env, clusterId, fabric, this.#stopping.signal)
    this.absent = new UnavailableQueues({
      env,
      clusterId,
      fabric,
      storage: () => (claims === undefined ? undefined : init.storage()),
    })
    const common = { env, clusterId, fabric, catalog: this.#catalog(), queues }
    this.federation = new QueueFederation({
      ...common,
      knowsCluster: (id) => catalog.list('nodes').some(({ cluster_id }) => cluster_id === id),
      claim: (name) => void claims?.claim(name).catch(() => {}),
      absent: (name) => this.absent.of(name),
    })
    this.clusters = new ClusterSends({
      ...common,
      federation: this.federation,
      voteKeys: () => (queues === undefined ? undefined : init.storage()?.keys),
    })
    this.merging = this.#createMerging()
    this.lost = new LostQueues(catalog)
  }

  /**
   * Resolves when linked nodes know of what has changed here, and this node of what has changed
   * there.
   * @param sought a queue that is not known here: a hub may know it
   */
  synced(sought?: string): Promise<void> | undefined {
    const synced = this.fabric.synced()
    return sought === undefined || this.#found === undefined
      ? synced
      : Promise.all([synced, this.#found.find(sought)]).then(() => {})
  }

  /** What the node calls from now on. */
  part(): FabricPart {
    const { clusters, fabric, federation, lost } = this
    const { host, queues } = this.#init
    const { nodeId } = fabric
    return {
      messages: [
        { type: 'queue', receive: (...args) => federation.receive(...args) },
        {
          type: 'control',
          topicPrefix: VOTE_TOPICS,
          receive: (...args) => clusters.receive(...args),
        },
      ],
      explanations: {
        queue: (name) =>
          explainQueue(
            {
              nodeId,
              clusters,
              directory: federation.directory,
              foreign: host.foreign,
              queues,
              absent: (queue) => this.absent.of(queue),
              lost: () => lost.list(host.env.clock.wall()),
            },
            name,
          ),
        dispatch: (id: string) => explainDispatch(clusters.record(id), id, nodeId),
      },
      linked: (id, isUp) => this.#linked(id, isUp),
    }
  }

  close(): void {
    this.#stopping.abort()
    this.merging?.close()
    this.absent.close()
    this.lost.stop()
    this.clusters.close()
    this.federation.close()
  }

  /** Of the fabric, with queues that only hubs know. */
  #catalog(): QueueCatalog {
    const { catalog } = this.fabric
    const found = this.#found
    return {
      queues: (name, cluster) => {
        const known = catalog.queues(name, cluster)
        return found === undefined ? known : [...known, ...found.of(name, cluster)]
      },
      list: (kind) => catalog.list(kind),
      node: (id) => catalog.node(id),
      isVersioned: (id) => catalog.isVersioned(id),
      observe: (observer) => catalog.observe(observer),
    }
  }

  #createMerging(): QueueMerging | undefined {
    const { claims, fabric, host, offers, own, queues, storage } = this.#init
    const moving = queues?.moving
    if (own === undefined || moving === undefined || claims === undefined) return undefined
    const { env, settings } = host
    const { clusterId } = settings
    const log = env.log.scope('queue.manager')
    const deps = {
      env,
      fabric,
      queues: moving,
      claims,
      ask: this.#ask,
      announce: (queue: Queue) => offers.announce(queue),
      follow: (queue: string) =>
        followingQueue(queue, clusterId, this.federation.subscriptions, log),
      bytesMax: Math.min(MOVED_BYTES_MAX, roomWithin(settings.peerMessageBytesMax)),
    }
    const taken = new own.TransferredMessages(env.clock, storage)
    return new own.QueueMerging(deps, clusterId, taken, this.absent)
  }

  #linked(nodeId: string, isUp: boolean): void {
    if (!isUp) {
      this.federation.linkLost(nodeId)
      return
    }
    this.federation.linkMade(nodeId)
    if (this.#init.claims !== undefined && !this.#stopping.signal.aborted)
      this.#init.host.env.timers.after(LEARN_MS, () => void this.#learn(nodeId).catch(() => {}))
  }

  /** Asks another node for queues that are away: this one may have missed some. */
  async #learn(nodeId: string): Promise<void> {
    const { claims, offers, queues } = this.#init
    const isSibling = this.fabric.siblings().includes(nodeId)
    const report = isSibling ? await this.#ask(nodeId, { kind: 'absent' }) : undefined
    if (report === undefined) return
    this.absent.learn(report as UnavailableReport)
    for (const { name } of queues?.list() ?? []) {
      const deletedMs = this.absent.deletedMs(claims?.idOf(name) ?? '')
      if (deletedMs === undefined) continue
      await claims?.noteDeleted(name, deletedMs)
      const queue: Queue | undefined = queues?.get(name)
      if (queue !== undefined) offers.announce(queue)
    }
    this.merging?.reviewAll()
  }
}
