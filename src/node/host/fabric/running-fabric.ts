/**
 * The components that a node has once its id is known: its share of the fabric, access to the
 * functions, subscribers and queues of other nodes, and sessions for incoming connections. They are
 * created before any listener opens, so that no message arrives too early.
 */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import type { RoleHandler } from '../../../cluster/fabric/index.ts'
import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import { endWithTokens, signedTokenReader, TokenRenewals } from '../../../cluster/tokens/index.ts'
import { tokensSystem } from '../../../cluster/tokens/system.ts'
import { SharedBacklog } from '../../../core/pubsub/index.ts'
import type { Call, RegisteredFunction } from '../../../core/rpc/index.ts'
import {
  createSlowConsumerWatch,
  createStallWatch,
  type SlowConsumerWatch,
  type StallWatch,
  type ThreadTimes,
  watchClock,
} from '../../../core/telemetry/index.ts'
import {
  CLOSE_GOING_AWAY,
  type Connection,
  dialingProgram,
  type Network,
  TOO_LATE_REASON,
} from '../../../core/transport/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import { RemovedFunctions } from '../placement/removed-functions.ts'
import type { ClientPort } from '../processes/calls/client-calls.ts'
import { AdmittedRequests } from '../sessions/admitted-requests.ts'
import { createCallerTrust } from '../sessions/caller-trust.ts'
import { CLIENT_ROLES, DialedSessions } from '../sessions/dialed-sessions.ts'
import { NotificationBatches } from '../sessions/notification-batches.ts'
import { Session } from '../sessions/session.ts'
import type { SessionDeps } from '../sessions/session-deps.ts'
import type { JoinedSystems } from '../systems/systems.ts'
import { Fabric, type FabricDeps } from './fabric.ts'
import { createFabricCensus } from './fabric-census.ts'
import { FabricMessages } from './fabric-messages.ts'
import { LostNodes } from './lost-nodes.ts'
import type { MachineCalls } from './machine-calls.ts'
import { nodeProblem } from './node-problem.ts'
import { createOffers, type NodeOffers } from './offers.ts'
import { RemoteCalls } from './remote-calls.ts'
import { ReplacedNodes } from './replaced-nodes.ts'
import { SilentLinks } from './silent-links.ts'

export interface RunningFabricDeps
  extends Pick<FabricDeps, 'descriptors' | 'monitoringUrl' | 'instanceId'> {
  readonly host: NodeHost
  readonly network: Network
  /** See cpu-wait.ts. Undefined under simulated time. */
  readonly threadTimes: (() => ThreadTimes) | undefined
  /**
   * Returns how long this thread's event loop has been idle, in ms. Undefined under simulated time.
   */
  readonly loopIdleMs: (() => number) | undefined
}

export class RunningFabric {
  readonly host: NodeHost
  readonly nodeId: string
  readonly fabric: Fabric
  readonly offers: NodeOffers
  readonly removed: RemovedFunctions
  readonly lost: LostNodes
  readonly replaced: ReplacedNodes
  readonly silentLinks: SilentLinks
  readonly remote: RemoteCalls
  readonly messages: FabricMessages
  readonly census: ReturnType<typeof createFabricCensus>
  readonly stalls: StallWatch
  readonly slowConsumers: SlowConsumerWatch
  /** Set before any listener opens, if the node is one of several processes of a machine. */
  machineCalls: MachineCalls | undefined
  readonly requests: AdmittedRequests
  readonly #sharedBacklog: SharedBacklog
  /** Shared by all sessions. */
  readonly #sessionDeps: SessionDeps
  readonly #stopObserving: readonly (() => void)[]

  constructor({ host, ...deps }: RunningFabricDeps) {
    const { drain, env, exchange, settings, systems } = host
    const { clusterId } = settings
    this.host = host
    this.nodeId = host.nodeId()
    const { nodeId } = this
    this.offers = createOffers(host, nodeId, this)
    const dialedSessions = new DialedSessions()
    this.fabric = new Fabric({ ...deps, host, nodeId, offers: this.offers, dialedSessions })
    const { fabric } = this
    const { catalog, dialing, peers, sync } = fabric
    this.removed = new RemovedFunctions(env.clock, catalog)
    this.lost = new LostNodes(host, fabric)
    this.replaced = new ReplacedNodes(env.clock, fabric)
    this.silentLinks = new SilentLinks(env, fabric)
    this.remote = new RemoteCalls(host, fabric, (id) => this.#sharedBacklog.links.refused(id))
    const { remote, removed } = this
    const usesHubs = fabric.hubs?.role === 'leaf'
    host.join(
      { placements: remote.placements, catalog, removed, dialing, sync, usesHubs },
      remote.pubsub,
      remote.pathLimits,
    )
    const { ofSubscription } = this.offers
    exchange.observe({
      added: (subscription) => fabric.announcer.offer('topics', ofSubscription(subscription)),
      removed: (subscription) => fabric.announcer.withdraw('topics', ofSubscription(subscription)),
    })
    const stopDrain = drain.observe(() => {
      for (const kind of ['functions', 'queues', 'services'] as const)
        fabric.announcer.changed(kind)
      peers.broadcastStatus()
    })
    const stopSuccessors = catalog.observe(({ delta }) => {
      if (drain.isStopping && drain.isOn && delta.functions.some((one) => one.node_id !== nodeId))
        fabric.announcer.changed('functions')
    })
    this.requests = new AdmittedRequests(
      host.executor,
      clusterId,
      remote.admission,
      host.functionNames,
    )
    const joinedSystems = this.#joinSystems()
    const stopLinks = peers.events.observe((event) => {
      joinedSystems.linked(event.node_url, event.type !== 'connection_lost')
      if (event.type === 'instance_restarted' || event.cluster_id !== clusterId) return
      if (event.type === 'connection_established') this.#sharedBacklog.linkChanged('made')
      else if (event.why !== 'stopping')
        this.#sharedBacklog.linkChanged(event.why === 'goodbye' ? 'goodbye' : 'broken')
    })
    const { links } = remote
    const isOfCluster = (id: string) => links.clusterOf(id) === clusterId
    this.#sharedBacklog = new SharedBacklog({
      env,
      exchange,
      nodes: () => remote.hops.siblings().filter((id) => links.has(id, 'backlog/1')),
      members: () =>
        catalog
          .nodes({ clusterId })
          .map(({ node_id: id }) => id)
          .filter((id) => id !== nodeId),
      checkedNodes: () => links.connectedWith('backlog/2').filter(isOfCluster),
      isOfCluster,
      retentionSeconds: settings.pubsubBacklogRetentionSeconds,
      send: (id, frame) => links.send(id, frame),
    })
    peers.onInterrupted((id) => this.#sharedBacklog.links.refused(id))
    this.#sessionDeps = this.#createSessionDeps()
    this.messages = new FabricMessages(host, remote, joinedSystems)
    this.#serveNodes(dialedSessions, joinedSystems)
    this.stalls = createStallWatch(
      env,
      deps.threadTimes,
      deps.loopIdleMs,
      () => host.work.hasServed,
    )
    const stopTokens = endWithTokens(
      env.timers,
      systems.of(tokensSystem).api as NodeTokens,
      () => host.sessions,
      this.#sessionDeps.renewals,
    )
    this.#stopObserving = [watchClock(env), stopLinks, stopDrain, stopSuccessors, stopTokens]
    this.slowConsumers = createSlowConsumerWatch(env, () => this.#outlets(), {
      bufferBytesMax: settings.sendBufferBytesMax,
    })
    this.census = createFabricCensus(env, nodeId, fabric)
  }

  /** Returns whether another node that can be reached offers a function of this name. */
  isOfferedElsewhere(name: string): boolean {
    return this.#otherOffers(name).length > 0
  }

  /** Returns whether such a node belongs to this cluster, and has all the function's resources. */
  hasReplica({ name, resources }: RegisteredFunction): boolean {
    return this.#otherOffers(name).some(
      (entry) =>
        entry.cluster_id === this.host.settings.clusterId &&
        resources.isSubsetOf(new Set(entry.resources)),
    )
  }

  #otherOffers(name: string) {
    const { fabric, nodeId } = this
    return fabric.catalog
      .functionsNamed(name)
      .filter(({ node_id: id }) => id !== nodeId && nodeProblem(fabric, id) === undefined)
  }

  /**
   * Serves an accepted connection.
   * @param port The kind of port that accepted it. This matters only if the node is one of several
   *   processes of a machine.
   */
  accept(connection: Connection, port: ClientPort = 'shared'): void {
    const { executor, sessionRecords, sessions, settings } = this.host
    const session = new Session(connection, settings.clusterId, this.#sessionDeps)
    // The calls of a user are not passed to other processes as frames, which would lose the user.
    if (session.user === undefined) session.machineCalls = this.machineCalls?.accept(session, port)
    sessions.add(session)
    sessionRecords.connections?.accepted(connection)
    if (connection.identity.role === 'node') connection.receiveUpTo?.(settings.peerMessageBytesMax)
    connection.attach(session)
    session.user?.open()
    if (executor.isStopping) connection.close(CLOSE_GOING_AWAY, TOO_LATE_REASON)
    const { log } = sessionRecords
    if (log.debugOn)
      log.debug(
        `connection opened id=${connection.id} remote=${connection.remote} protocol=${connection.protocol} credential=${connection.identity.name ?? '-'}`,
      )
  }

  stop(): void {
    this.stalls.stop()
    this.slowConsumers.stop()
    for (const stop of this.#stopObserving) stop()
    this.#stopFabric()
  }

  /**
   * A system may refuse to join. The constructor then throws, so the components that it has already
   * started must be stopped here.
   */
  #joinSystems(): JoinedSystems {
    try {
      return this.host.systems.join(this.#fabricHost())
    } catch (error) {
      this.#stopFabric()
      throw error
    }
  }

  #stopFabric(): void {
    this.removed.stop()
    this.lost.close()
    this.replaced.close()
    this.silentLinks.close()
    this.fabric.stop()
    this.remote.close()
  }

  /** Builds the view of the fabric that systems get. */
  #fabricHost(): FabricHost {
    const { fabric, remote } = this
    const { links } = remote
    const { settings, systems } = this.host
    return {
      nodeId: this.nodeId,
      catalog: fabric.catalog,
      answeredFrom: () => systems.catalogCopy() ?? fabric.catalog,
      announcer: fabric.announcer,
      peers: fabric.peers,
      dialing: fabric.dialing,
      links,
      router: remote.router,
      membership: fabric.membership,
      observeMembers: (observer) => fabric.membership.observe(observer),
      nodeProblem: (id) => nodeProblem(fabric, id),
      allowsCluster: (id) => remote.routesTo(id),
      planFor: (id) => fabric.routing.explain(id).forwarding_plan,
      avoid: (id, isAvoided) => remote.avoid(id, isAvoided),
      siblings: () => remote.hops.siblings(),
      refusalOf: remote.admission.requestRefusal,
      vouches: createCallerTrust(settings, fabric.peers).vouches,
      hasTriedSeeds: () => fabric.hasTriedSeeds,
      callNode: remote.callNode,
      flushCalls: () => remote.forwarder.flushCalls(),
      hubs: fabric.hubs && { links: fabric.hubs, ask: remote.hubs?.ask },
      requests: this.requests,
      answerBytesMax({ caller: { connectionId: id } }: Call) {
        // The caller is either a client of this node or a neighbour that forwarded the call.
        return links.isConnected(id) ? links.frameBytesMax(id) : settings.clientMessageBytesMax
      },
      routeTrust: () => fabric.routing.snapshot().trust,
      synced: (isAwaited) => fabric.sync.barrier(isAwaited),
    }
  }

  #createSessionDeps(): SessionDeps {
    const { env, exchange, publications, sessionRecords, settings, systems, visibility } = this.host
    const { presence, users } = this.host
    const tokens = systems.of(tokensSystem).api as NodeTokens
    const readSigned = signedTokenReader(settings, tokens)
    return {
      env,
      settings,
      renewals: new TokenRenewals(env.clock, readSigned),
      forUsers: { env, users, exchange, presence, requests: this.requests },
      topics: { exchange, publications, batches: new NotificationBatches() },
      visibility,
      roles: systems.roles,
      records: sessionRecords,
      fabric: {
        presence,
        requests: this.requests,
        acceptPeer: (connection, isTenant) => this.fabric.peers.accepted(connection, isTenant),
        synced: () => this.fabric.sync.barrier(),
        backlog: this.#sharedBacklog,
      },
    }
  }

  /** Registers the handlers for frames from linked nodes. */
  #serveNodes(dialedSessions: DialedSessions, systems: JoinedSystems): void {
    const { messages, remote } = this
    const serveAsClient: RoleHandler = (_from, frame, text, link) => {
      if (text !== undefined) dialedSessions.serve(link, frame, text, this.#sessionDeps)
    }
    this.fabric.serve(
      {
        'fabric-message': (from, frame, text) => messages.receive(from, frame, text),
        'fabric-bundle': (from, frame, text) => messages.receiveBundle(from, frame, text),
        'fabric-backlog': (from, { payload }) => this.#sharedBacklog.receive(from, payload),
        'fabric-limits': (from, { payload }) => remote.pathLimits.receive(from, payload),
        ...(remote.hubs && { 'fabric-hub': remote.hubs.receive }),
        ...Object.fromEntries(
          [...CLIENT_ROLES, ...this.host.systems.roles.keys()].map((role) => [role, serveAsClient]),
        ),
        ...systems.frames,
      },
      (frame, text, reason) => messages.refusedCall(frame, text, reason),
    )
  }

  /** Yields the connections to watch for slow consumers. */
  *#outlets() {
    const { exchange, sessions } = this.host
    for (const session of sessions) {
      const kind = session.isPeer ? ('peer' as const) : ('client' as const)
      const program = () => dialingProgram(session.connection.headers)?.program
      yield { outlet: session, kind, program, topics: () => exchange.patternsOf(session) }
    }
  }
}
