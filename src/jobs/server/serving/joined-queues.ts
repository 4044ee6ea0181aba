/**
 * A node's part in the queues of the fabric: what it sends, what it receives, and what it knows
 * about other nodes. It is created when the node joins.
 */

import type { FabricHost, FabricPart, SystemHost } from '../../../cluster/contract/index.ts'
import type { QueueStorage } from '../../storage/index.ts'
import { type QueueSendOptions, readOutputNews, tagsIn } from '../../wire/index.ts'
import { queueStorageOf } from '../front/queue-storage.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { VOTE_TOPICS } from '../remote/cross-cluster/constants.ts'
import { explainDispatch } from '../remote/cross-cluster/explain-dispatch.ts'
import { QueueFederation } from '../remote/federation.ts'
import { HubLookups } from '../remote/hub-lookups.ts'
import { LostQueues } from '../remote/lost-queues.ts'
import type { MergeClaims } from '../remote/merging/claims.ts'
import type { QueueMerging } from '../remote/merging/merging.ts'
import {
  type AskNode,
  createNodeQuestions,
  EXCHANGE_FUNCTION,
} from '../remote/merging/node-questions.ts'
import { OnDemandSends } from '../remote/on-demand-sends.ts'
import { OwnQueueNames } from '../remote/own-queue-names.ts'
import type { AnnouncedQueues } from '../remote/queue-directory.ts'
import { RouteReports } from '../remote/route-reports.ts'
import { RECEIPT_TOPIC, RoutedPublications } from '../remote/routed-publications.ts'
import { UnavailableQueues, type UnavailableReport } from '../remote/unavailable-queues.ts'
import { WakeupBroadcaster } from '../remote/wakeup-broadcaster.ts'
import { WithdrawnQueues } from '../remote/withdrawn-queues.ts'
import { explainQueue } from './explain.ts'
import type { QueueApi } from './queue-api.ts'
import type { QueueOffers } from './queue-offers.ts'

/**
 * The delay between a new link and asking that node about unreachable queues. The node must
 * announce itself first.
 */
const LEARN_MS = 500
/** How long after joining a node waits for its first link, before it creates a declared queue. */
const FIRST_LINK_MS = 3_000
const FIRST_LINK_POLL_MS = 25
/** The number of linked nodes that are asked for absent queues before a queue is created. */
const ASKED_MAX = 3

/** The parts of a node whose own queues are on, as far as this file uses them. */
interface ServedQueues extends QueueApi {
  readonly offers: QueueOffers
  readonly claims: MergeClaims | undefined
  readonly merging: QueueMerging | undefined
  storage(): QueueStorage | undefined
}

export class JoinedQueues {
  readonly #host: SystemHost
  /** Returns undefined while the node's own queues are off. */
  readonly #served: () => ServedQueues | undefined
  readonly fabric: FabricHost
  /**
   * Looks up queues that only hubs know. It is undefined if this node knows all clusters itself.
   */
  readonly #found: HubLookups | undefined
  readonly ask: AskNode
  readonly #stopping = new AbortController()
  readonly #joinedMs: number
  readonly absent: UnavailableQueues
  readonly ownNames: OwnQueueNames
  readonly #reports: RouteReports
  readonly #publications: RoutedPublications
  readonly federation: QueueFederation
  readonly clusters: OnDemandSends
  readonly lost: LostQueues
  readonly #withdrawn: WithdrawnQueues
  /** Set only if the queues are in PostgreSQL. */
  readonly #wakeups: WakeupBroadcaster | undefined

  constructor(host: SystemHost, fabric: FabricHost, served: () => ServedQueues | undefined) {
    const { env, settings } = host
    const { clusterId } = settings
    const { catalog, hubs } = fabric
    this.#host = host
    this.#served = served
    this.fabric = fabric
    this.#joinedMs = env.clock.monotonic()
    this.#found = hubs?.ask && new HubLookups(env.clock, clusterId, hubs.ask)
    this.ask = createNodeQuestions(env, clusterId, fabric, this.#stopping.signal)
    const isInPostgres = settings.persistenceConfig?.mode === 'postgres'
    this.ownNames = new OwnQueueNames({
      env,
      clusterId,
      catalog,
      links: fabric.links,
      keys: () => (!isInPostgres && host.storage()?.isDurable ? host.storage()?.keys : undefined),
    })
    this.absent = new UnavailableQueues({
      env,
      clusterId,
      fabric,
      storage: () => (served()?.claims === undefined ? undefined : served()?.storage()),
      remembered: (entry) => {
        this.ownNames.note(entry)
        this.#reports.routes.note(entry)
      },
    })
    this.#reports = new RouteReports({ env, clusterId, fabric, namespaces: host.visibility.policy })
    this.#publications = new RoutedPublications({
      env,
      fabric,
      reports: this.#reports,
      queues: () => served()?.registry,
    })
    this.#withdrawn = new WithdrawnQueues(catalog, host)
    const common = { env, clusterId, fabric, catalog: this.#catalog(), ownNames: this.ownNames }
    this.federation = new QueueFederation({
      ...common,
      get queues() {
        return served()?.registry
      },
      knowsCluster: (id) => catalog.list('nodes').some(({ cluster_id }) => cluster_id === id),
      claim: (name) =>
        void served()
          ?.claims?.claim(name)
          .catch(() => {}),
      absent: (name) => this.absent.of(name),
      refusals: host.refusals,
      missed: (name) => this.#withdrawn.missed(name),
      sentAbroad: (...sent) => this.sentAbroad(...sent),
    })
    this.clusters = new OnDemandSends({
      ...common,
      get queues() {
        return served()?.registry
      },
      federation: this.federation,
      voteKeys: () => served()?.storage()?.keys,
    })
    this.lost = new LostQueues(catalog)
    const storage = isInPostgres ? queueStorageOf(host) : undefined
    if (storage !== undefined && 'shared' in storage)
      this.#wakeups = new WakeupBroadcaster(fabric.links, clusterId, storage.shared.wakes)
  }

  /** Notes the tags of work that leaves for another cluster, for later erasures. */
  sentAbroad(cluster: string, queue: string, options: QueueSendOptions): void {
    const { headers } = withTagsHeader(queue, options)
    this.#served()?.erasures.foreign.note({ cluster, queue }, tagsIn(headers ?? undefined))
  }

  /** Undefined while the node's queues are off, and if they are in PostgreSQL. */
  get merging(): QueueMerging | undefined {
    return this.#served()?.merging
  }

  /**
   * Whether the node has seeds, but does not know yet what any linked node of its cluster offers.
   */
  get awaitsSeeds(): boolean {
    const { connect, peers } = this.#host.settings
    const isKnown = (id: string) => this.fabric.catalog.ownerStamp(id) !== undefined
    return (peers.length > 0 || connect != null) && !this.fabric.siblings().some(isKnown)
  }

  /**
   * Learns which queues the cluster has, including those whose nodes are unreachable. A node that
   * has just started calls this before it creates a queue, so that it rarely creates a duplicate.
   * It also keeps the application from sending to a queue that is about to be set aside.
   */
  async catchUp(): Promise<void> {
    const { env } = this.#host
    if (this.#served()?.claims === undefined) return
    const isEarly = () => env.clock.monotonic() - this.#joinedMs < FIRST_LINK_MS
    while ((this.awaitsSeeds && isEarly()) || this.merging?.mayBeReplaced)
      await new Promise<void>((resolve) => env.timers.after(FIRST_LINK_POLL_MS, resolve))
    await this.fabric.synced()
    const siblings = this.fabric.siblings()
    const asked = this.fabric.catalog
      .functionsNamed(EXCHANGE_FUNCTION)
      .filter(({ node_id }) => siblings.includes(node_id))
    await Promise.all(asked.slice(0, ASKED_MAX).map(({ node_id }) => this.#learn(node_id)))
  }

  /**
   * Resolves when this node and its linked nodes know about each other's changes. A slow node
   * of this cluster gets extra time, because a queue would otherwise seem not to exist.
   * @param sought A queue that is unknown here, and that a hub may know.
   */
  synced(sought?: string): Promise<void> | undefined {
    const { fabric } = this
    const isFound = (name: string) =>
      this.#served()?.registry.get(name) !== undefined ||
      this.federation.directory.announced(name).length > 0
    const synced = fabric.synced(
      (node) => fabric.siblings().includes(node) && (sought === undefined || !isFound(sought)),
    )
    return sought === undefined || this.#found === undefined
      ? synced
      : Promise.all([synced, this.#found.find(sought)]).then(() => {})
  }

  /** Returns the handlers that the node calls after it has joined. */
  part(): FabricPart {
    const { clusters, fabric, federation, lost } = this
    const host = this.#host
    const { nodeId } = fabric
    return {
      messages: [
        { type: 'queue', receive: (...args) => federation.receive(...args) },
        {
          type: 'control',
          topicPrefix: VOTE_TOPICS,
          receive: (...args) => clusters.receive(...args),
        },
        {
          type: 'control',
          topicPrefix: RECEIPT_TOPIC,
          receive: (_from, message) => this.#publications.receive(message),
        },
      ],
      publications: this.#publications,
      staysInCluster: (command) => this.ownNames.concerns(command),
      frames: {
        'fabric-queue-names': (from, { payload }) => this.ownNames.receive(from, payload),
        'fabric-queue-routes': (from, { payload }) => this.#reports.receive(from, payload),
        'fabric-queue-news': (from, { payload }) => this.#wakeups?.receive(from, payload),
        'fabric-output': (from, { payload }) =>
          this.#served()?.outputs.receive(from, readOutputNews(payload)),
      },
      explanations: {
        queue: (name) =>
          explainQueue(
            {
              nodeId,
              clusters,
              directory: federation.directory,
              foreign: host.foreign,
              queues: this.#served(),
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
    this.absent.close()
    this.ownNames.stop()
    this.#reports.stop()
    this.#publications.close()
    this.lost.stop()
    this.#withdrawn.stop()
    this.clusters.close()
    this.federation.close()
  }

  /** Returns the fabric's catalog, extended with the queues that only hubs know. */
  #catalog(): AnnouncedQueues {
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

  #linked(nodeId: string, isUp: boolean): void {
    this.#wakeups?.linked(nodeId, isUp)
    this.#reports.linked(nodeId, isUp)
    if (!isUp) {
      this.federation.linkLost(nodeId)
      return
    }
    this.ownNames.linked(nodeId)
    this.federation.linkMade(nodeId)
    if (this.#served()?.claims !== undefined && !this.#stopping.signal.aborted)
      this.#host.env.timers.after(LEARN_MS, () => void this.#learn(nodeId).catch(() => {}))
  }

  /** Asks another node about unreachable queues, because this node may have missed some. */
  async #learn(nodeId: string): Promise<void> {
    const { claims, offers, registry: queues } = this.#served() as ServedQueues
    const isSibling = this.fabric.siblings().includes(nodeId)
    const report = isSibling ? await this.ask(nodeId, { kind: 'absent' }) : undefined
    if (report === undefined) return
    this.absent.learn(report as UnavailableReport, nodeId)
    for (const { name } of queues.list()) {
      const deletedMs = this.absent.deletedMs(claims?.idOf(name) ?? '')
      if (deletedMs === undefined) continue
      await claims?.noteDeleted(name, deletedMs)
      const queue = queues.get(name)
      if (queue !== undefined) offers.announce(queue)
    }
    this.merging?.reviewAll()
  }
}
