/**
 * The other nodes from this node's view: which are linked, which came and went and why, and the
 * last status of each. Also sends frames to them.
 *
 *     const peers = new Peers(deps, options)
 *     // an accepted connection brought a frame that only nodes send
 *     const inbound = peers.accepted(connection)
 *     // a connection this node opened
 *     const link = await peers.dialed(connection, nodeId, 'peer_reconcile')
 *     peers.broadcastStatus()                                  // each reconcile round
 */
import type { Connection } from '../../transport/index.ts'
import type { GoodbyeReason } from '../../wire/index.ts'
import { AcceptedPeer } from './accepting.ts'
import { createConfiguredNames } from './configured-names.ts'
import type { ConnectionEvents } from './connection-events.ts'
import { STATUS_CHANGE_PACE_MS, STATUS_CLOCK_STEP_SECONDS } from './constants.ts'
import type { Departures } from './departures.ts'
import { DialedConnection } from './dialed-links.ts'
import type { Directory } from './directory.ts'
import type { FederationDecision } from './federation-decision.ts'
import { type DepartureEvent, Goodbyes } from './goodbyes.ts'
import type { LinkView, OwnedLink, PeerLink, PeerSender } from './links.ts'
import { FULL_MESH_MAX, statusRefreshMs } from './load.ts'
import { PeerCore } from './peer-core.ts'
import type { PeersDeps, PeersOptions, RefusalRecord } from './ports.ts'
import { clockOffsetOf, statusSignature } from './status-frame.ts'
import type { PeerStatus } from './status-table.ts'
import { PeerViews } from './views.ts'

export class Peers {
  readonly #core: PeerCore
  readonly #goodbyes: Goodbyes
  /** Time of the last round of statuses, monotonic. */
  #roundAtMs: number

  readonly sender: PeerSender
  readonly directory: Omit<Directory, 'apply' | 'remove' | 'dropLapsed' | 'onRemoved'>
  readonly events: Pick<ConnectionEvents, 'observe' | 'recent' | 'reconnects'>
  readonly departures: Pick<Departures, 'isDeparted' | 'list'>
  readonly views: PeerViews

  constructor(deps: PeersDeps, options: PeersOptions) {
    const core = new PeerCore(deps, options)
    this.#core = core
    this.#goodbyes = new Goodbyes(core)
    this.#roundAtMs = deps.env.clock.monotonic()
    this.sender = core.links
    this.directory = core.directory
    this.events = core.events
    this.departures = core.departures
    this.views = new PeerViews(core)
    const configuredNames = createConfiguredNames(options.configuredUrls ?? [], (alias, nodeId) =>
      core.addAlias(alias, nodeId),
    )
    configuredNames.heardOf(deps.self.nodeId)
    deps.catalog.observe((change) => {
      for (const { node_id: nodeId } of change.delta.nodes) configuredNames.heardOf(nodeId)
      core.directory.apply(change)
      if (change.delta.nodes.length + change.delta.node_removals.length > 0)
        this.views.reportChanges()
    })
  }

  /**
   * Call with the first frame of an accepted connection that only nodes send, and hand it all such
   * frames from then on.
   * @param isTenant whether the connection is a tenant's: then it is a client's
   */
  accepted(connection: Connection, isTenant = false): AcceptedPeer {
    return new AcceptedPeer(this.#core, this.#goodbyes, connection, isTenant)
  }

  /**
   * Takes over a connection this node opened; see {@link DialedConnection}.
   * @throws DialRefused
   */
  dialed(connection: Connection, expectedNodeId: string, context: string): Promise<PeerLink> {
    return new DialedConnection(
      this.#core,
      this.#goodbyes,
      connection,
      expectedNodeId,
      context,
    ).open()
  }

  /**
   * Reports that a dial of the reconcile loop failed: where every peer should be linked, the node
   * counts as disconnected at once.
   */
  dialFailed(nodeId: string, context: string): void {
    const { deps, directory, links, statuses } = this.#core
    const hint = this.views.targetHint()
    if (context !== 'peer_reconcile' || hint > FULL_MESH_MAX || links.isConnected(nodeId)) return
    if (!directory.has(nodeId) && statuses.get(nodeId) === undefined) return
    statuses.markDisconnected(nodeId, directory.clusterOf(nodeId) ?? deps.self.clusterId)
    if (deps.diagnostics.enabled('peer_snapshot')) {
      deps.diagnostics.line(
        'peer_snapshot',
        `[DIAG_PEER_SNAPSHOT] node=${deps.self.nodeId} action=mark_disconnected_on_dial_failure peer=${nodeId} context=${context} target_hint=${hint}`,
      )
    }
  }

  /**
   * Call this every reconcile round: sends a STATUS to each peer that needs one.
   * @returns how many were sent
   */
  broadcastStatus(): number {
    const { deps, departures, env, links } = this.#core
    departures.prune()
    // Verdicts of failure detection change the list without changing the catalog.
    this.views.reportChanges()
    const now = env.clock.monotonic()
    const roundMs = now - this.#roundAtMs
    this.#roundAtMs = now
    const signature = statusSignature(deps.local)
    let frame: ReturnType<PeerCore['ownStatus']> | undefined
    let sent = 0
    for (const peer of links.values()) {
      const link = links.best(peer.nodeId)
      if (link === undefined) continue
      const refreshMs = statusRefreshMs(peer.extensions)
      if (refreshMs !== undefined && !this.#isStatusDue(link, signature, roundMs, refreshMs))
        continue
      frame ??= this.#core.ownStatus()
      if (this.#core.sendStatus(link, frame)) sent++
    }
    return sent
  }

  /** Whether a STATUS is due on a link whose peer needs none every round. */
  #isStatusDue(
    { status }: OwnedLink,
    signature: string,
    roundMs: number,
    refreshMs: number,
  ): boolean {
    const { clock } = this.#core.env
    const age = this.#roundAtMs - status.sentAtMs
    // Sends the status now if the next round would be too late.
    if (age >= refreshMs || age + roundMs > refreshMs * 1.25) return true
    const hasClockStepped =
      Math.abs(clockOffsetOf(clock) - status.clockOffset) > STATUS_CLOCK_STEP_SECONDS
    return (signature !== status.signature || hasClockStepped) && age >= STATUS_CHANGE_PACE_MS
  }

  /**
   * Calls `listener` when a peer said goodbye, after its entries were removed and before its links
   * are closed.
   */
  onDeparture(listener: (event: DepartureEvent) => void): () => void {
    return this.#goodbyes.observe(listener)
  }

  /**
   * Says goodbye to all linked peers and, within the budget, to known nodes without a link.
   * Resolves when all have been sent.
   */
  goodbye(reason: GoodbyeReason): ReturnType<Goodbyes['send']> {
    return this.#goodbyes.send(reason)
  }

  /** Closes the links to a node. */
  disconnect(nodeId: string, reason: string): void {
    this.#core.drop(nodeId, 'dropped', reason)
  }

  /**
   * Says goodbye to all nodes, closes all links, and admits nobody until {@link attach}. Resolves
   * when all have been told.
   */
  async detach(): Promise<void> {
    const { admission, links } = this.#core
    admission.isDetached = true
    const told = this.#goodbyes.send('maintenance')
    for (const nodeId of [...links.connected()])
      this.#core.drop(nodeId, 'dropped', 'node is detached')
    await told
  }

  attach(): void {
    this.#core.admission.isDetached = false
  }

  /** Closes all links; no new ones are made. */
  stop(): void {
    this.#core.admission.stop()
    for (const nodeId of [...this.#core.links.connected()])
      this.#core.drop(nodeId, 'stopping', 'node is shutting down')
  }

  // What this node knows of a peer

  /** Whether a dialed, or only an accepted link is open. */
  linkKinds(nodeId: string): { readonly dialed: boolean; readonly accepted: boolean } {
    const peer = this.#core.links.get(nodeId)
    return { dialed: peer?.dialed?.isOpen ?? false, accepted: peer?.accepted?.isOpen ?? false }
  }

  /** What the node showed when this one accepted its link; undefined: this one dialed. */
  identityOf(nodeId: string): Connection['identity'] | undefined {
    return this.#core.links.get(nodeId)?.accepted?.connection.identity
  }

  /**
   * The node id behind a url it was dialed under; this node's own id when the url led back here;
   * else the url itself.
   */
  resolve(url: string): string {
    return this.#core.resolve(url)
  }

  /** Whether this node may link to that cluster and node. */
  federationAllows(clusterId: string, nodeId?: string): FederationDecision {
    return this.#core.admission.federationAllows(clusterId, nodeId)
  }

  statusOf(nodeId: string): PeerStatus | undefined {
    return this.#core.statuses.get(nodeId)
  }

  /**
   * Its clock minus this node's, seconds, by its last status; undefined when the status had no
   * time, or the node is not linked.
   */
  clockOffsetOf(nodeId: string): number | undefined {
    const status = this.statusOf(nodeId)
    return status && this.#core.statuses.clockOffsetSeconds(status)
  }

  instanceOf(nodeId: string): string | undefined {
    const { links, statuses } = this.#core
    return links.get(nodeId)?.instanceId || statuses.instanceOf(nodeId)
  }

  /**
   * Reports a measured round trip over the link to a node, ms. The side that accepted the link gets
   * no answer to its status, by which it could measure.
   */
  noteRoundTrip(nodeId: string, ms: number): void {
    this.#core.links.noteRoundTrip(nodeId, ms)
  }

  /** The links of each peer, for the operator. */
  links(): LinkView[] {
    return this.#core.links.list()
  }

  /** The latest refused peers, oldest first. */
  refusals(): readonly RefusalRecord[] {
    return this.#core.admission.refusals()
  }

  snapshot() {
    const { admission, counters, departures, directory, events, links, statuses } = this.#core
    return {
      links: links.snapshot(),
      directory: directory.snapshot(),
      statuses: statuses.snapshot(),
      departures: departures.snapshot(),
      events: events.snapshot(),
      aliases: this.#core.aliasCount,
      ...counters,
      goodbyes_received: this.#goodbyes.received,
      goodbyes_ignored: { ...this.#goodbyes.ignored },
      refused: { ...admission.refused },
      listener_failures: this.#goodbyes.listenerFailures,
    }
  }
}
