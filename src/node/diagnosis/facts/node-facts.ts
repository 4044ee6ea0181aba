import type {
  DialExplanation,
  HiddenPeer,
  LinkView,
  MemberSummary,
  ReconnectHistory,
} from '../../../cluster/fabric/index.ts'
import { SOFTWARE_VERSION } from '../../../core/base/index.ts'
import { runtimeFacts } from '../../../core/platform/runtime.ts'
import type { Registry } from '../../../core/rpc/index.ts'
import { settingFields } from '../../../core/settings/index.ts'
import type {
  AlertFacts,
  AlertMetric,
  BrokenRouteFacts,
  CertificateFacts,
  DestinationFacts,
  NodeFacts as FabricFacts,
  KeyFacts,
  ListedCall,
  PeerDialFacts,
  PeerFacts,
  PeerLinkFacts,
  Refusal,
  RouteFacts,
  Stall,
  WorkTable,
} from '../../../core/telemetry/index.ts'
import type { WorkSpan } from '../../../core/wire/index.ts'
import { noRouteStatistics } from '../../../federation/routing/statistics.ts'
import type { QueueNodeFacts } from '../../../jobs/server/index.ts'
import type { Fabric, LostNodes, NodeHost, RunningFabric } from '../../host/index.ts'
import { linkRefusalOf } from '../routes/link-refusal.ts'
import type { NodeTelemetry } from '../thresholds/telemetry.ts'
import { withFunctions } from './blocking-calls.ts'
import { hangingAmong } from './hanging-functions.ts'

/** The facts that a node reports to the doctor, including those of its systems. */
export interface NodeFacts extends FabricFacts, QueueNodeFacts {}

/**
 * Selects the facts that a node collects when it examines itself every few seconds. At 2,000 nodes,
 * the full set would cost more than all other monitoring together.
 */
export interface FactsWanted {
  /** With `notable`, only peers that this node is linked to or has trouble with are reported. */
  readonly peers: 'all' | 'notable'
  /**
   * Whether to compute the forwarding plan for a cluster. Clusters that are skipped count as
   * reachable.
   */
  plans(cluster: string, routes: number): boolean
  /** Whether to include the crossed thresholds that have been acknowledged. */
  readonly acknowledged?: true
}

const EVERYTHING: FactsWanted = { peers: 'all', plans: () => true }

/** The sources that the facts are read from. */
export interface FactSources {
  readonly running: RunningFabric
  readonly instanceId: string
  readonly uptimeSeconds: number
  readonly monitoringUrl: string | null
  readonly certificates: readonly CertificateFacts[]
  readonly brokenRoutes: readonly BrokenRouteFacts[]
  /** Undefined if the node collects no telemetry. */
  readonly telemetry: NodeTelemetry | undefined
}

/**
 * The maximum number of refusal records in one report. The newest are kept, because they show what
 * is wrong now.
 */
const REFUSALS_REPORTED_MAX = 200
const DEADLINES_MAX = 20

export function nodeFacts(sources: FactSources, wanted: FactsWanted = EVERYTHING): NodeFacts {
  const { brokenRoutes: broken, instanceId, running } = sources
  const { fabric, host, nodeId } = running
  const telemetry = host.isPassive ? undefined : sources.telemetry
  const { env, meters, refusals, registry, settings } = host
  const { max_ms, p99_ms } = host.isPassive ? { max_ms: 0, p99_ms: 0 } : running.stalls.delays()
  const refusedCalls = host.work.examples.listed('refused')
  const stalls = host.isPassive ? [] : running.stalls.stalls()
  const functions = registry.list()
  const hanging = hangingAmong(functions, host)
  const calls = stalls.length === 0 ? [] : slowCalls(functions, host)
  const unchecked = meters?.routes.unchecked.list() ?? []
  const usage = telemetry?.performance.process
  return {
    node_id: nodeId,
    cluster_id: settings.clusterId,
    instance_id: instanceId,
    version: SOFTWARE_VERSION,
    uptime_seconds: sources.uptimeSeconds,
    wall_clock: env.clock.wall(),
    monitoring_url: sources.monitoringUrl,
    settings: {
      federation_mode: settings.federationConfig.federationMode,
      fabric_routing_enabled: settings.fabricRoutingEnabled,
      fabric_routing_max_hops: settings.fabricRoutingMaxHops,
      gossip_interval_seconds: settings.gossipInterval,
      fabric_catalog_ttl_seconds: settings.fabricCatalogTtlSeconds,
      fabric_route_announce_interval_seconds: settings.fabricRouteAnnounceIntervalSeconds,
      fabric_route_ttl_seconds: settings.fabricRouteTtlSeconds,
      require_signatures:
        fabric.routingOnDemand.ifCreated?.snapshot().trust.signatures.config.requireSignatures ??
        false,
      send_buffer_bytes_max: settings.sendBufferBytesMax,
      ...operatorsChoices(running),
      peer_message_bytes_max: settings.peerMessageBytesMax,
    },
    process: {
      cpu_percent: usage?.cpu_usage_percent ?? null,
      rss_bytes: usage?.rss_bytes ?? null,
      heap_kept_bytes: usage?.heap_kept_bytes,
      heap_limit_bytes: usage?.heap_limit_bytes,
      heap_left_seconds: usage?.heap_left_seconds,
      loop_delay_p99_ms: p99_ms,
      loop_delay_max_ms: max_ms,
      stalls: stalls.map((stall) => withPauses(withFunctions(stall, calls), host.work)),
      ...runtimeFacts(),
    },
    peers: peerFacts(running, wanted),
    members: memberCounts(fabric),
    certificates: sources.certificates,
    ...running.census(),
    routes: {
      ...routeFacts(fabric, settings.clusterId, wanted),
      ...(broken.length > 0 && { broken }),
    },
    keys: keyFacts(fabric),
    refusals: [
      ...refusals.list(),
      ...host.errorAnswers.timeouts(host.declarations.builtins.isBuiltin),
    ]
      .sort((a, b) => b.last_at - a.last_at)
      .slice(0, REFUSALS_REPORTED_MAX)
      .map((refusal) => withCallers(refusal, refusedCalls)),
    slow_consumers: running.slowConsumers.list(),
    functions: functions.map((fn) => ({
      name: fn.name,
      function_id: fn.functionId,
      version: fn.versionText,
      resources: [...fn.resources].sort(),
    })),
    ...host.systems.facts(),
    ...(meters && { failures: meters.failures.list() }),
    ...(hanging && { hanging }),
    ...shortDeadline(host),
    ...(unchecked.length > 0 && { unchecked_routes: unchecked }),
    alerts: telemetry === undefined ? [] : crossedThresholds(telemetry, wanted),
  }
}

/** Lists the calls that have run into this node's own deadline, if an operator has shortened it. */
function shortDeadline({ settings, work }: NodeHost): Pick<NodeFacts, 'short_deadline'> {
  const seconds = settings.rpcRequestTimeoutSeconds
  if (seconds >= (settingFields.rpcRequestTimeoutSeconds.default ?? 0)) return {}
  const names = work.examples
    .listed()
    .filter(({ outcome, span }) => outcome === 'failed' && span.ms >= 0.95 * seconds * 1000)
    .map(({ span }) => span.name)
  return { short_deadline: { seconds, functions: [...new Set(names)].slice(0, DEADLINES_MAX) } }
}

function operatorsChoices({ fabric, host }: RunningFabric): Partial<NodeFacts['settings']> {
  const replaced = Array.from(host.replacedSettings, ([setting, action]) => ({ setting, action }))
  return {
    ...(replaced.length > 0 && { replaced }),
    ...(fabric.isDetached && { is_detached: true }),
  }
}

/**
 * Returns the failed or slow calls of functions that run on this node. Built-in functions are
 * excluded, because they spend their time waiting and do not block the event loop.
 */
function slowCalls(
  functions: ReturnType<Registry['list']>,
  { declarations, work }: NodeHost,
): WorkSpan[] {
  const { isBuiltin } = declarations.builtins
  const own = new Set(functions.map(({ name }) => name).filter((name) => !isBuiltin(name)))
  return work.examples.notable().filter(({ name }) => own.has(name))
}

/** Adds the callers that were refused a function, the most recent first. */
function withCallers(refusal: Refusal, refused: readonly ListedCall[]): Refusal {
  if (refusal.kind !== 'call') return refusal
  const callers = refused
    .filter(({ span }) => span.name === refusal.subject)
    .map(({ caller }) => caller)
  return callers.length === 0 ? refusal : { ...refusal, callers: [...new Set(callers)] }
}

function crossedThresholds(telemetry: NodeTelemetry, wanted: FactsWanted): AlertFacts[] {
  return telemetry.thresholds
    .list()
    .filter(({ acknowledged }) => acknowledged === undefined || wanted.acknowledged)
    .map((crossed) => {
      const contributor = telemetry.contributorTo(crossed.metric as AlertMetric)
      return { ...crossed, ...(contributor && { contributor: contributor.facts }) }
    })
}

/** Nodes that left gracefully are not counted. */
function memberCounts({ membership }: Fabric): NodeFacts['members'] {
  const { alive_nodes, failed_nodes, suspect_nodes } = membership.snapshot().membership_counts
  return { total: alive_nodes + suspect_nodes + failed_nodes, failed: failed_nodes }
}

/**
 * Reports every node that any component of this node knows: the directory, the links, failure
 * detection and the dialer.
 */
function peerFacts(running: RunningFabric, wanted: FactsWanted): PeerFacts[] {
  const { dialing, membership, peers } = running.fabric
  const known: KnownPeers = {
    links: new Map(peers.links().map((link) => [link.node_url, link])),
    dials: new Map(dialing.explain().map((dial) => [dial.candidate, dial])),
    hidden: new Map(peers.views.hiddenPeers().map((peer) => [peer.url, peer])),
    histories: new Map(peers.events.reconnects().map((history) => [history.node_url, history])),
    members: new Map(membership.members().map((member) => [member.node_id, member])),
    listed: new Set(peers.views.listedIds()),
    lostFacts: running.lost.reader(),
    replaced: running.replaced.read(),
  }
  const { dials, hidden, histories, links, listed, members } = known
  const ids = new Set([
    ...listed,
    ...hidden.keys(),
    ...links.keys(),
    ...members.keys(),
    ...dials.keys(),
  ])
  ids.delete(running.nodeId)
  const isNotable = (id: string): boolean => {
    const { consecutive_failures: failures = 0, source } = dials.get(id) ?? {}
    return (
      links.has(id) ||
      histories.has(id) ||
      failures > 0 ||
      source === 'seed' ||
      members.get(id)?.state === 'failed'
    )
  }
  const reported = wanted.peers === 'all' ? [...ids] : [...ids].filter(isNotable)
  return reported.sort().map((id) => factsOfPeer(id, known, running))
}

/** What the node's components know about other nodes, keyed by node id. */
interface KnownPeers {
  readonly links: ReadonlyMap<string, LinkView>
  readonly dials: ReadonlyMap<string, DialExplanation>
  readonly hidden: ReadonlyMap<string, HiddenPeer>
  readonly histories: ReadonlyMap<string, ReconnectHistory>
  readonly members: ReadonlyMap<string, MemberSummary>
  readonly listed: ReadonlySet<string>
  readonly lostFacts: ReturnType<LostNodes['reader']>
  readonly replaced: ReadonlyMap<string, PeerFacts['replaced']>
}

function factsOfPeer(id: string, known: KnownPeers, running: RunningFabric): PeerFacts {
  const { catalog, peers } = running.fabric
  const link = known.links.get(id)
  const dial = known.dials.get(id)
  const replaced = known.replaced.get(id)
  const status = peers.statusOf(id)
  const address = running.silentLinks.addressOf(id)
  const roundTripMs = peers.sender.roundTripMs(id)
  const offset = peers.clockOffsetOf(id)
  const beatAgeMs = catalog.beatAgeMs(id)
  const clusterId = link?.cluster_id ?? catalog.node(id)?.cluster_id ?? status?.cluster_id
  const hasLeft = link === undefined && known.members.get(id)?.state === 'left'
  const reconnects = known.histories.get(id)
  const refusal = linkRefusalOf(running.host, { node_id: id, link, dialing: dial, reconnects })
  return {
    node_id: id,
    cluster_id: clusterId ?? dial?.cluster_id ?? null,
    monitoring_url: status?.monitoring_url ?? null,
    listed: known.listed.has(id),
    hidden_reason: known.hidden.get(id)?.reason ?? null,
    linked: link !== undefined,
    link: linkFacts(link, reconnects, roundTripMs),
    // The offset is corrected for the half round trip that the status message spent in transit.
    clock_offset_seconds: offset === undefined ? null : offset + (roundTripMs ?? 0) / 2_000,
    departed: isDeparted(known.hidden.get(id)) || hasLeft,
    ...livenessFacts(id, known, running),
    announced_at: beatAgeMs === undefined ? null : running.host.env.clock.wall() - beatAgeMs / 1000,
    dial: dialFacts(dial),
    ...(address !== undefined && { address }),
    ...(replaced && { replaced }),
    ...(refusal !== undefined && { refusal }),
  }
}

/**
 * Returns a node's state according to failure detection. For a suspected or failed node, it adds
 * the functions, queues and services that were lost with it.
 */
function livenessFacts(
  id: string,
  { dials, lostFacts, members }: KnownPeers,
  { fabric }: RunningFabric,
): Pick<PeerFacts, 'last_seen_at' | 'liveness' | 'liveness_since' | 'lost' | 'suspected_since'> {
  const member = members.get(id)
  const state = member?.state
  const liveness = state === undefined || state === 'joining' ? null : state
  const isDialFailing = (dials.get(id)?.consecutive_failures ?? 0) > 0
  // The time is looked up only for peers in trouble, because `explain` builds their whole history.
  const isUntroubled = liveness === null || (liveness === 'alive' && !isDialFailing)
  const since = isUntroubled ? null : (fabric.membership.explain(id)?.reason.since ?? null)
  const isMissed = liveness === 'failed' || liveness === 'suspect'
  return {
    liveness,
    liveness_since: since,
    suspected_since: liveness === 'suspect' ? since : null,
    last_seen_at: member?.last_seen ?? null,
    ...(isMissed && { lost: lostFacts(id) }),
  }
}

function isDeparted(hidden: HiddenPeer | undefined): boolean {
  return hidden?.reason === 'departed' || hidden?.reason === 'membership_left'
}

function linkFacts(
  link: LinkView | undefined,
  history: ReconnectHistory | undefined,
  roundTripMs: number | undefined,
): PeerLinkFacts | null {
  if (link === undefined && history === undefined) return null
  return {
    direction: link === undefined ? null : directionOf(link),
    connected_since: link === undefined ? null : (history?.last_established_at ?? null),
    ...(link?.extensions.length === 0 && { is_python: true }),
    reconnects_10m: history?.reconnects_10m ?? 0,
    crash_restarts_at: history?.crash_restarts_at ?? [],
    goodbye_restarts_at: history?.goodbye_restarts_at ?? [],
    returned_at: history?.returned_at ?? [],
    last_disconnect_at: history?.last_lost_at ?? null,
    last_disconnect_why: history?.last_why ?? null,
    last_disconnect_reason: history?.last_reason ?? null,
    ...(typeof history?.last_code === 'number' && { last_disconnect_code: history.last_code }),
    rtt_ms: roundTripMs ?? null,
  }
}

function directionOf({ accepted, dialed }: LinkView): PeerLinkFacts['direction'] {
  if (dialed === null) return 'accepted'
  return accepted === null ? 'dialed' : 'both'
}

function dialFacts(dial: DialExplanation | undefined): PeerDialFacts | null {
  if (dial === undefined) return null
  return {
    url: dial.dial_url,
    source: dial.source,
    reason: dial.reason,
    failures: dial.consecutive_failures,
    successes_total: dial.successes_total,
    next_at: dial.next_attempt_at,
    last_at: dial.last_attempt_at,
    last_error: dial.detail,
    ...(dial.failure && { failure: dial.failure }),
  }
}

function routeFacts(fabric: Fabric, own: string, wanted: FactsWanted): RouteFacts {
  const { catalog } = fabric
  const routing = fabric.routingOnDemand.ifCreated
  const statistics = routing?.routes.table.statistics() ?? noRouteStatistics()
  const nodes = new Map<string, number>()
  for (const { cluster_id } of catalog.nodes())
    nodes.set(cluster_id, (nodes.get(cluster_id) ?? 0) + 1)
  const clusters = new Set([...nodes.keys(), ...Object.keys(statistics.routes_per_destination)])
  clusters.delete(own)
  const foreignAreas = routing?.foreignAreas() ?? []
  return {
    ...(foreignAreas.length > 0 && { foreign_areas: foreignAreas }),
    routes_active: statistics.routes_active_total,
    rejection_reasons: statistics.rejection_reasons,
    destinations: [...clusters].sort().map((cluster): DestinationFacts => {
      const suppressed = fabric.routing.routes.table
        .dampened(cluster)
        .filter(({ reason }) => reason === 'suppressed')
      const known = {
        ...(suppressed.length > 0 && { suppressed }),
        cluster_id: cluster,
        nodes: nodes.get(cluster) ?? 0,
        routes: statistics.routes_per_destination[cluster] ?? 0,
      }
      if (!wanted.plans(cluster, known.routes))
        return { ...known, plan_reason: 'ok', planned_path: [] }
      const { forwarding_plan: plan } = fabric.routing.explain(cluster)
      // Routing falls back to a neighbour when the only known route has too many hops. The message
      // will still run out of hops, so that is what is reported.
      const tooLong =
        plan.reason === 'fallback_neighbor'
          ? plan.steps.find(({ outcome }) => outcome === 'over_budget')
          : undefined
      return {
        ...known,
        plan_reason: tooLong === undefined ? plan.reason : 'hop_budget_exhausted',
        planned_path: tooLong?.path ?? plan.planned_path,
      }
    }),
  }
}

function keyFacts({ routingOnDemand }: Fabric): KeyFacts | null {
  const clusters = routingOnDemand.ifCreated?.keys()
  if (clusters === undefined) return null
  return {
    clusters: clusters.flatMap(({ cluster_id, keys, pinned, standing }) =>
      standing === 'unknown'
        ? []
        : [
            {
              cluster_id,
              standing,
              pinned,
              keys: keys.map(({ active, expires_at, key_id, primary, source }) => ({
                key_id,
                source,
                primary,
                active,
                expires_at,
              })),
            },
          ],
    ),
  }
}

/** The runtime reports a pause only after the stall has been noted, so it is added here. */
function withPauses(stall: Stall, work: WorkTable): Stall {
  const pauses = work.examples.pauses.ofSpan({ at: stall.at - stall.ms / 1000, ms: stall.ms })
  if (pauses === undefined) return stall
  const { forced_ms, total_ms } = pauses
  return { ...stall, garbage_collection: { total_ms, forced_ms } }
}
