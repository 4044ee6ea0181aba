/**
 * Carries calls, publications and system messages between this node and others. It is created once
 * the node has joined the fabric.
 */
import { MessageRouter, type PeerSender } from '../../../cluster/fabric/index.ts'
import { loadNow } from '../../../core/platform/load-now.ts'
import { PathLimits, PubsubForwarding } from '../../../core/pubsub/index.ts'
import {
  type CallNode,
  createNodeCalls,
  Forwarder,
  nextHeaders,
  originHeaders,
  Placements,
} from '../../../core/rpc/index.ts'
import { remoteCall } from '../../../core/telemetry/index.ts'
import { MESSAGE_BYTES_MAX } from '../../../core/transport/index.ts'
import { hubFrame, type SizeLimit } from '../../../core/wire/index.ts'
import type { HubCalls } from '../../../federation/hub-calls/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import { type Admission, createAdmission } from '../sessions/admission.ts'
import { createCallerTrust } from '../sessions/caller-trust.ts'
import { createTenantProofs } from '../sessions/tenant-proofs.ts'
import type { Fabric } from './fabric.ts'
import { LostMessages } from './lost-messages.ts'
import { NextHops } from './next-hops.ts'
import { nodeProblem } from './node-problem.ts'
import { UnroutedCalls } from './unrouted-calls.ts'

export type RemoteCallsSnapshot = ReturnType<RemoteCalls['snapshot']>

/**
 * A penalty added to the load of nodes in an avoided cluster. Other nodes are preferred until they
 * have this many more clients.
 */
const AVOIDED_LOAD = 500

export class RemoteCalls {
  readonly links: PeerSender
  /** Decides what other clusters may do on this node. */
  readonly admission: Admission
  readonly hops: NextHops
  readonly placements: Placements
  readonly forwarder: Forwarder
  readonly unrouted: UnroutedCalls
  readonly pubsub: PubsubForwarding
  readonly pathLimits: PathLimits
  /** Routes the messages of systems. */
  readonly router: MessageRouter
  readonly callNode: CallNode
  /** The work that this node delegates to its hubs. Undefined if it uses no hubs. */
  readonly hubs: HubCalls | undefined
  readonly #host: NodeHost
  readonly #fabric: Fabric
  readonly #avoidedClusters = new Set<string>()
  readonly #losses: LostMessages
  readonly #stopObserving: readonly (() => void)[]

  constructor(host: NodeHost, fabric: Fabric, onCopyRefused: (nodeId: string) => void) {
    const { env, refusals, settings } = host
    const { membership, peers } = fabric
    this.#host = host
    this.#fabric = fabric
    this.links = peers.sender
    this.#losses = new LostMessages(host, fabric.catalog, fabric.nodeId)
    this.admission = createAdmission(
      env.clock,
      settings,
      (cluster) => this.allowsCluster(cluster),
      (reason, cluster, command) =>
        refusals.record(
          'admission',
          command === '' ? cluster : command,
          reason,
          `from cluster ${cluster}`,
          undefined,
          { cluster },
        ),
    )
    this.hops = new NextHops(env, fabric, settings.clusterId)
    this.placements = this.#createPlacements()
    this.unrouted = new UnroutedCalls(env.clock)
    this.forwarder = this.#createForwarder()
    this.callNode = createNodeCalls(env, this.forwarder)
    this.hubs = this.#createHubCalls()
    this.placements.connect({
      functionAt: (entry, passedOver) => this.forwarder.functionAt(entry, false, passedOver),
      beyond: (selector, explain) => this.hubs?.find(selector, explain),
    })
    this.pubsub = this.#createPubsub(onCopyRefused)
    this.pathLimits = new PathLimits({
      env,
      nodeId: fabric.nodeId,
      ownBytesMax: settings.peerMessageBytesMax,
      defaultBytesMax: MESSAGE_BYTES_MAX,
      links: this.links,
      hopsOf: (topic, asked) => this.pubsub.hopsOf(topic, asked),
    })
    this.router = this.#createRouter()
    this.#stopObserving = [
      this.#losses.stop,
      peers.events.observe((event) => {
        this.pathLimits.linked(event.node_url, event.type !== 'connection_lost')
        if (event.type === 'connection_lost') this.forwarder.linkLost(event.node_url)
        else this.hops.onConnected(event.node_url)
      }),
      membership.observe(({ event, state }) => {
        if (state === 'failed') this.forwarder.nodeLost(event.node_id)
      }),
    ]
  }

  /** Whether the federation policy lets this node exchange anything with a cluster. */
  allowsCluster(clusterId: string): boolean {
    return this.#fabric.peers.federationAllows(clusterId).allowed
  }

  /** Whether this node may send or forward messages to a cluster. */
  routesTo(clusterId: string): boolean {
    return this.#host.settings.fabricRoutingEnabled && this.allowsCluster(clusterId)
  }

  /**
   * Marks a cluster as avoided, or clears the mark. Functions in an avoided cluster are called only
   * as a last resort.
   */
  avoid(clusterId: string, isAvoided: boolean): void {
    if (isAvoided) this.#avoidedClusters.add(clusterId)
    else this.#avoidedClusters.delete(clusterId)
  }

  snapshot() {
    return {
      rpc: this.forwarder.snapshot(),
      pubsub: this.pubsub.snapshot(),
      /** The counters for the messages of systems. */
      messages: this.router.snapshot(),
      /** The number of requests and messages from other clusters that were refused, by reason. */
      refused: this.admission.snapshot(),
    }
  }

  close(): void {
    for (const stop of this.#stopObserving) stop()
    this.forwarder.close()
    this.pathLimits.close()
  }

  get #place() {
    const { clusterId, fabricRoutingMaxHops: hopsMax } = this.#host.settings
    return { nodeId: this.#fabric.nodeId, clusterId, hopsMax }
  }

  #createPlacements(): Placements {
    const { absence, declarations, drain, env, registry, sessions, settings } = this.#host
    const { catalog, peers } = this.#fabric
    const { builtins } = declarations
    return new Placements({
      place: this.#place,
      registry,
      catalog,
      nodes: {
        problemOf: (id) => nodeProblem(this.#fabric, id),
        loadOf: (id) => this.#withAvoidance(id, peers.views.loadScoreOf(id)),
        penaltyOf: (id) => this.#withAvoidance(id, peers.views.penaltyOf(id)),
        ownLoad: () => sessions.size,
        allowsCluster: (cluster) => this.allowsCluster(cluster),
      },
      rules: {
        runsWhereItArrives: builtins.runsWhereItArrives,
        staysInCluster: (command) => this.#host.systems.staysInCluster(command),
        isLeft: (name) => drain.isOn && !builtins.isBuiltin(name),
      },
      absence,
      clock: env.clock,
      balancing: settings.rpcBalancing,
    })
  }

  #withAvoidance(id: string, score: number | undefined): number | undefined {
    const { catalog } = this.#fabric
    if (this.#avoidedClusters.size === 0 || score === undefined) return score
    const isAvoided = this.#avoidedClusters.has(catalog.node(id)?.cluster_id ?? '')
    return isAvoided ? score + AVOIDED_LOAD : score
  }

  #createForwarder(): Forwarder {
    const { env, executor, meters, refusals, registry, settings, tracer } = this.#host
    const { dialing, hubs, peers } = this.#fabric
    return new Forwarder(env, {
      place: this.#place,
      links: this.links,
      routes: {
        isRoutingEnabled: settings.fabricRoutingEnabled,
        nextHop: (target, visited) => this.hops.towards(target, visited),
        detour: (id) => this.hops.detour(id),
        plan: (request) => this.#fabric.routing.plan(request),
        connect: (id, context) => this.hops.connect(id, context),
        dial: (id) => dialing.dial(id, 'rpc_remote_execute').then(({ kind }) => kind === 'linked'),
        isHub: hubs?.role === 'leaf' ? (id) => hubs.isHub(id) : undefined,
      },
      placements: this.placements,
      executor,
      registry,
      admission: {
        allowsCluster: (cluster) => this.allowsCluster(cluster),
        requestRefusal: this.admission.requestRefusal,
        tenants: createTenantProofs(settings),
        callerTrust: createCallerTrust(settings, peers),
      },
      observer: {
        tracer,
        origins: meters && this.#host.work.origins,
        onOutcome: meters && ((outcome) => meters.callEnded(outcome)),
        onRefused: ({ by, fun, reason, target }) => {
          if (reason === 'cluster_not_admitted' && by === target) this.#losses.refusedBy(by)
          refusals.record('remote_call', remoteCall(fun, target), reason, by, undefined, {
            node: by,
            work: fun,
            cluster: settings.clusterId,
          })
        },
        onFull: (fun) => refusals.record('admission', fun, 'too_many_requests'),
        onTooLarge: (fun, limit) =>
          refusals.record('call', fun, 'message_too_large', excessOf(limit), undefined, {
            node: limit.node,
          }),
        onUnrouted: (lost) => {
          if (this.#fabric.isDetached) refusals.record('call', lost.fun, 'detached')
          else if (lost.cluster !== settings.clusterId) this.unrouted.record(lost)
        },
        onRouted: (fun, cluster) => this.unrouted.succeeded(fun, cluster),
      },
    })
  }

  #createHubCalls(): HubCalls | undefined {
    const { env, settings } = this.#host
    const { hubs, sync } = this.#fabric
    if (hubs?.role !== 'leaf') return undefined
    const { createHubCalls } = loadNow<typeof import('../../../federation/hub-calls/index.ts')>(
      '../../../federation/hub-calls/index.ts',
      import.meta.url,
      () => require('../../../federation/hub-calls/index.ts'),
    )
    return createHubCalls({
      env,
      clusterId: settings.clusterId,
      hubs,
      clusterOf: (id) => this.links.clusterOf(id),
      calls: this.forwarder,
      callNode: this.callNode,
      next: (selector) => this.placements.next(selector, new Set()),
      level: () => sync.barrier(),
    })
  }

  #createPubsub(onRefused: (nodeId: string) => void): PubsubForwarding {
    const { env, exchange, settings, tracer } = this.#host
    const { catalog, hubs, nodeId } = this.#fabric
    const place = this.#place
    return new PubsubForwarding({
      env,
      nodeId,
      catalog,
      links: this.links,
      tracer,
      onRefused,
      onTooLarge: (topic, limit) => this.#losses.tooLarge(topic, limit.node, excessOf(limit)),
      onPublished: (topic, plan) => this.#losses.published(topic, plan),
      onReceiptWanted: (...given) => this.#host.systems.keeper?.sendReceipt(...given),
      deliver: (message) => exchange.publish(message),
      routes: {
        nextHeaders(inbound, correlationId) {
          const headers =
            inbound === undefined
              ? originHeaders(place, correlationId)
              : nextHeaders(place, inbound)
          return typeof headers === 'string' ? undefined : headers
        },
        nextHop: (target, headers) =>
          this.hops.find(target.nodeId, headers.routing_path, target.clusterId),
        // Only nodes of this cluster are dialed. Another cluster gets a single copy for all its
        // subscribers, which follows the routing plan, so one link can serve them all.
        connect: (id) => this.hops.connect(id, 'cluster_get_or_open'),
        connectsTo: (cluster) => cluster === settings.clusterId,
        allowsCluster: (cluster) => this.routesTo(cluster),
      },
      hubs: {
        hubsFor: this.hubs?.hubsFor,
        unwanted: (from, topic) => {
          this.#losses.unwanted(topic, this.links.clusterOf(from))
          if (hubs?.role === 'hub' && hubs.isLeafLink(from))
            this.links.send(from, hubFrame({ kind: 'unwanted', topic }))
        },
      },
    })
  }

  #createRouter(): MessageRouter {
    const { env, refusals, settings } = this.#host
    const { catalog, peers } = this.#fabric
    return new MessageRouter({
      env,
      place: this.#place,
      links: this.links,
      losses: this.#losses,
      resolve: (url) => peers.resolve(url),
      clusterOf: (id) => this.links.clusterOf(id) ?? catalog.node(id)?.cluster_id,
      allowsCluster: (cluster) => this.routesTo(cluster),
      nextHop: (target, visited, cluster) =>
        settings.fabricRoutingEnabled ? this.hops.towards(target, visited, cluster) : undefined,
      outOfHops: (cluster, { headers: { routing_path: path }, topic }) =>
        refusals.record(
          'route',
          cluster,
          'hop_budget_exhausted',
          `${topic} came by way of ${path.join(' > ')}`,
        ),
    })
  }
}

function excessOf({ bytesMax, node }: SizeLimit): string {
  return `larger than the ${bytesMax} bytes that peer_message_bytes_max allows on ${node}`
}
