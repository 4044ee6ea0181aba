/**
 * This node's view of the other nodes: which are linked, which connected or disconnected and why,
 * and the last status of each. It also sends frames to them.
 *
 *     const peers = new Peers(deps, options)
 *     // an accepted connection delivered a frame that only nodes send
 *     const inbound = peers.accepted(connection)
 *     // a connection that this node opened
 *     const link = await peers.dialed(connection, nodeId, 'peer_reconcile')
 *     peers.broadcastStatus()  // once per reconcile round
 */
import type { Connection } from '../../../core/transport/index.ts'
import type { FunctionEntry, GoodbyeReason } from '../../../core/wire/index.ts'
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
import { outdatedReleaseIn } from './outdated-nodes.ts'
import { PeerCore } from './peer-core.ts'
import type { PeersDeps, PeersOptions, RefusalRecord } from './ports.ts'
import { clockOffsetOf, statusSignature } from './status-frame.ts'
import type { PeerStatus } from './status-table.ts'
import { PeerViews } from './views.ts'

export class Peers {
  readonly #core: PeerCore
  readonly #goodbyes: Goodbyes
  /** The monotonic time of the last round of statuses. */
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
      for (const entry of change.delta.functions) this.#checkRelease(entry)
    })
  }

  /** Refuses the owner of an entry that announces an outdated release, and forgets its offers. */
  #checkRelease(entry: FunctionEntry): void {
    const release = outdatedReleaseIn(entry)
    if (release === undefined) return
    const { admission, deps, directory, env, links } = this.#core
    const { cluster_id: clusterId, node_id: nodeId } = entry
    const instanceId = deps.catalog.instanceOf(nodeId)
    if (!instanceId || nodeId === deps.self.nodeId || this.isOutdated(nodeId, instanceId)) return
    admission.outdated.add(nodeId, instanceId, release)
    // The catalog must not be changed while it notifies its observers.
    env.timers.after(0, () => {
      const refusal = admission.outdated.refusalOf(nodeId, deps.catalog.instanceOf(nodeId))
      const link = links.best(nodeId)
      // The record may be stale, and the link may lead to the upgraded process.
      if (refusal === undefined || (link !== undefined && link.instanceId !== instanceId)) return
      admission.noteRefusal(refusal, link?.connection.remote ?? nodeId, nodeId, clusterId)
      deps.catalog.departNode(nodeId, [clusterId], env.clock.wall())
      directory.remove(nodeId)
      this.disconnect(nodeId, refusal.message)
    })
  }

  /** Returns whether this process of a node has announced a release that is too old. */
  isOutdated(nodeId: string, instanceId: string | undefined): boolean {
    return this.#core.admission.outdated.refusalOf(nodeId, instanceId) !== undefined
  }

  /**
   * Call this when an accepted connection first delivers a frame that only nodes send. Pass that
   * frame and all later such frames to the returned object.
   * @param isTenant True if the connection belongs to a tenant, in which case it is treated as a
   *   client's.
   */
  accepted(connection: Connection, isTenant = false): AcceptedPeer {
    return new AcceptedPeer(this.#core, this.#goodbyes, connection, isTenant)
  }

  /**
   * Takes over a connection that this node opened (see {@link DialedConnection}). Rejects with
   * `DialRefused` if it does not become a link.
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
   * Reports that a dial of the reconcile loop failed. In a fabric small enough for every peer to be
   * linked, the node is marked as disconnected immediately.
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
   * Sends a STATUS to each peer that needs one. Call it in every reconcile round.
   * @returns The number of statuses sent.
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

  /** Returns true if a STATUS is due on a link whose peer does not need one in every round. */
  #isStatusDue(
    { status }: OwnedLink,
    signature: string,
    roundMs: number,
    refreshMs: number,
  ): boolean {
    const { clock } = this.#core.env
    const age = this.#roundAtMs - status.sentAtMs
    // Send the status now if the next round would be too late.
    if (age >= refreshMs || age + roundMs > refreshMs * 1.25) return true
    const hasClockStepped =
      Math.abs(clockOffsetOf(clock) - status.clockOffset) > STATUS_CLOCK_STEP_SECONDS
    return (signature !== status.signature || hasClockStepped) && age >= STATUS_CHANGE_PACE_MS
  }

  /**
   * Calls `listener` when a peer has said goodbye, after its entries have been removed and before
   * its links are closed.
   */
  onDeparture(listener: (event: DepartureEvent) => void): () => void {
    return this.#goodbyes.observe(listener)
  }

  /**
   * Says goodbye to all linked peers and, within the dial budget, to known nodes without a link.
   * Resolves when all goodbyes have been sent.
   */
  goodbye(reason: GoodbyeReason): ReturnType<Goodbyes['send']> {
    return this.#goodbyes.send(reason)
  }

  /**
   * Sets the listener for a link that breaks or is replaced while its node stays linked. That
   * causes no event, but the frames on that link may be lost.
   */
  onInterrupted(listener: (nodeId: string) => void): void {
    this.#core.links.onInterrupted = listener
  }

  /** Closes the links to a node. */
  disconnect(nodeId: string, reason: string): void {
    this.#core.drop(nodeId, 'dropped', reason)
  }

  /**
   * Says goodbye to the other nodes, closes all links, and admits no peer until {@link attach} is
   * called. Resolves when all goodbyes have been sent.
   */
  async detach(): Promise<void> {
    const { admission, links } = this.#core
    admission.isDetached = true
    const told = this.#goodbyes.send('maintenance')
    for (const nodeId of [...links.connected()])
      this.#core.drop(nodeId, 'dropped', 'node is detached')
    await told
  }

  /** Tells a peer that a record of the catalog was too large for its limit. */
  reportOmittedCatalog(nodeId: string): void {
    this.#core.reportOmittedCatalog(nodeId)
  }

  attach(): void {
    this.#core.admission.isDetached = false
  }

  /** Closes all links and refuses new ones. */
  stop(): void {
    this.#core.admission.stop()
    for (const nodeId of [...this.#core.links.connected()])
      this.#core.drop(nodeId, 'stopping', 'node is shutting down')
  }

  // Information about a peer

  /** Returns which kinds of link to a node are open. */
  linkKinds(nodeId: string): { readonly dialed: boolean; readonly accepted: boolean } {
    const peer = this.#core.links.get(nodeId)
    return { dialed: peer?.dialed?.isOpen ?? false, accepted: peer?.accepted?.isOpen ?? false }
  }

  /**
   * Returns the identity that a node presented on its accepted link, or undefined if it has no
   * accepted link.
   */
  identityOf(nodeId: string): Connection['identity'] | undefined {
    return this.#core.links.get(nodeId)?.accepted?.connection.identity
  }

  /**
   * Returns the node id behind a dialed URL, which is this node's own id if the URL led back here.
   * Returns the URL itself while the id is unknown.
   */
  resolve(url: string): string {
    return this.#core.resolve(url)
  }

  /** Decides whether this node may link to the given cluster and node. */
  federationAllows(clusterId: string, nodeId?: string): FederationDecision {
    return this.#core.admission.federationAllows(clusterId, nodeId)
  }

  statusOf(nodeId: string): PeerStatus | undefined {
    return this.#core.statuses.get(nodeId)
  }

  /**
   * Returns the peer's clock minus this node's clock in seconds, based on the peer's last status.
   * Returns undefined if that status had no timestamp or the peer is not linked.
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
   * Reports a round-trip time, in milliseconds, that was measured over the link to a node. The side
   * that accepted a link relies on this, because it gets no reply to its status that it could time.
   */
  noteRoundTrip(nodeId: string, ms: number): void {
    this.#core.links.noteRoundTrip(nodeId, ms)
  }

  /** Returns the links of each peer, for display to the operator. */
  links(): LinkView[] {
    return this.#core.links.list()
  }

  /** Returns the most recent refusals, oldest first. */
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
