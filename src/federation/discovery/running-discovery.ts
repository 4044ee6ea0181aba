/**
 * The running code of discovery: its query functions, and the streams that it publishes and
 * follows. on-demand.ts loads it.
 */

import {
  governedNames,
  type PolicySettings,
  viewerDenial,
} from '../../cluster/authorization/index.ts'
import type { FabricHost, SystemHost } from '../../cluster/contract/index.ts'
import { float } from '../../core/wire/index.ts'
import { PolicyLog, type PolicyLogPlace } from './policy-log.ts'
import { createCatalogQuery } from './queries/catalog-query.ts'
import { createClusterMapQuery } from './queries/cluster-map.ts'
import { createDescribe } from './queries/describe.ts'
import { Functions } from './queries/functions.ts'
import { Namespaces } from './queries/namespaces.ts'
import { areaOf, type Command, type QueryContext } from './queries/query-context.ts'
import type { QueryName } from './queries/query-function.ts'
import { SummaryQueries } from './queries/summary-queries.ts'
import { type DiscoveryStatus, discoveryStatus } from './status.ts'
import { DiscoveryStreams } from './streams/streams.ts'

/** The discovery API that monitoring uses. */
export interface Discovery {
  /** Reports the current namespace rules and their recent audit entries. */
  readonly policyReport: Namespaces['report']
  /**
   * Returns the time of the last rule change in Unix seconds, or undefined if the rules still come
   * from the settings.
   */
  policyAppliedAt(): number | undefined
  status(): DiscoveryStatus
  /** The policy that is currently in effect. */
  readonly policy: PolicySettings
  readonly replaceRules: Namespaces['replaceRules']
  readonly checkRules: Namespaces['checkRules']
  /**
   * Rebuilds the resolver's copy of the catalog.
   * @returns The resulting number of entries, or undefined if this node is not a resolver.
   */
  resync(): number | undefined
}

/**
 * Queries with a longer cache key are not cached, because the key stays in memory with the result.
 */
const KEPT_QUESTION_CHARACTERS_MAX = 4_096

type Commands<Name extends QueryName> = Readonly<Record<Name, Command>>

export interface RunningDiscovery extends Pick<Discovery, 'policyAppliedAt' | 'resync'> {
  readonly commands: Commands<QueryName>
  readonly namespaces: Namespaces
  readonly status: DiscoveryStatus
  readonly streams: DiscoveryStreams
  join(fabric: FabricHost): void
}

export function createRunningDiscovery(
  host: SystemHost,
  logPlace: PolicyLogPlace,
): RunningDiscovery {
  const { env, settings, visibility } = host
  let joined: FabricHost | undefined
  let policyAppliedAt: number | undefined
  /** Throws if the node has not started yet. */
  function fabric(): FabricHost {
    if (joined === undefined)
      throw new Error('the node has not started, so it knows no other nodes yet')
    return joined
  }
  const streams = new DiscoveryStreams(host, fabric)
  const status = discoveryStatus(env.clock, settings, streams)
  const namespaces = new Namespaces({
    clock: env.clock,
    visibility,
    exporter: streams.exporter,
    log:
      settings.persistenceConfig === null
        ? undefined
        : new PolicyLog(visibility.policy, env.log.scope('server'), logPlace),
    onApplied() {
      policyAppliedAt = env.clock.wall()
      // Cached results could reveal entries that the new rules hide.
      streams.resolver?.queryCache?.clear()
      reviewCatalog(host, joined)
    },
  })
  return {
    namespaces,
    status,
    streams,
    policyAppliedAt: () => policyAppliedAt,
    resync() {
      streams.resolver?.resync()
      return streams.resolver && entriesIn(status)
    },
    commands: {
      ...throughHub(host, () => joined?.hubs, catalogCommands(host, fabric, streams)),
      list_peers: peerList(host, fabric),
      namespace_status: namespaces.status,
      namespace_policy_validate: namespaces.validate,
      namespace_policy_apply: namespaces.apply,
      namespace_policy_export: namespaces.exportRules,
      namespace_policy_audit: namespaces.policyAudit,
      discovery_access_audit: namespaces.accessAudit,
      ...resolverCommands(host, status, streams),
    },
    join(host) {
      joined = host
      streams.follow()
    },
  }
}

function entriesIn(status: DiscoveryStatus): number {
  return Object.values(status.resolver().entry_counts).reduce((sum, count) => sum + count, 0)
}

/** Creates the commands that read the catalog, or a resolver's copy of it. */
function catalogCommands(
  host: SystemHost,
  fabric: () => FabricHost,
  streams: DiscoveryStreams,
): Commands<
  | 'catalog_query'
  | 'catalog_watch'
  | 'cluster_map_v2'
  | 'rpc_describe'
  | 'rpc_describe_local'
  | 'rpc_list'
  | 'rpc_report'
  | 'summary_query'
  | 'summary_watch'
> {
  const { env, nodeId, registry, settings, visibility } = host
  const { clock } = env
  const context: QueryContext = {
    clock,
    clusterId: settings.clusterId,
    nodeId,
    visibility,
    get source() {
      return streams.resolver?.source ?? fabric().catalog
    },
    recall(kind, key, compute) {
      const kept =
        key.length > KEPT_QUESTION_CHARACTERS_MAX ? undefined : streams.resolver?.queryCache
      return kept?.recall(kind, key, compute) ?? { items: compute(), generatedAt: clock.wall() }
    },
    ownNode: () => fabric().peers.views.ownNode(),
  }
  const isDead = (id: string) => fabric().membership.stateOf(id) === 'failed'
  const functions = new Functions(context, registry, isDead)
  const describes = createDescribe(context, functions, (...call) => fabric().callNode(...call))
  const summaries = new SummaryQueries(context, {
    host,
    store: streams.store,
    summariesOf: streams.summariesOf,
    urlsOf: (id) => fabric().peers.views.urlsOf(id),
  })
  return {
    catalog_query: createCatalogQuery(context),
    cluster_map_v2: createClusterMapQuery(context, (entry) => fabric().peers.views.mapped(entry)),
    rpc_list: functions.list,
    rpc_describe: describes.describe,
    rpc_describe_local: describes.describeLocal,
    rpc_report: functions.report,
    summary_query: (request, caller) => summaries.query(request, caller),
    summary_watch: (request, caller) => summaries.watchSummaries(request, caller),
    catalog_watch: (request, caller) => summaries.watchCatalog(request, caller),
  }
}

function resolverCommands(
  { env, visibility: { access, viewers } }: SystemHost,
  status: DiscoveryStatus,
  streams: DiscoveryStreams,
): Commands<'resolver_cache_stats' | 'resolver_resync'> {
  /** Returns the resolver's status, with its timestamps marked to be encoded as floats. */
  function shown() {
    const known = status.resolver()
    const { stats } = known
    const times = (['last_delta_at', 'last_seed_at', 'last_prune_at'] as const).map((name) => {
      const at = stats?.[name] ?? null
      return [name, at === null ? null : float(at)]
    })
    return {
      ...known,
      generated_at: float(known.generated_at),
      ...(stats && { stats: { ...stats, ...Object.fromEntries(times) } }),
    }
  }
  return {
    resolver_cache_stats: shown,
    resolver_resync(request, caller) {
      access.admitChange('resolver_resync', viewers.of(caller, request), caller)
      if (streams.resolver === undefined)
        return {
          enabled: false,
          generated_at: float(env.clock.wall()),
          resynced: false,
          error: 'resolver_mode_disabled',
        }
      streams.resolver.resync()
      const { enabled, entry_counts, generated_at, stats } = shown()
      return { enabled, generated_at, resynced: true, entry_counts, stats }
    },
  }
}

/** Checks the existing catalog entries against the rules that have just taken effect. */
function reviewCatalog({ env, visibility }: SystemHost, fabric: FabricHost | undefined): void {
  const { policy } = visibility
  const changed = Object.entries(fabric?.catalog.reviewPolicy() ?? {})
    .filter(([, count]) => count > 0)
    .map(([what, count]) => `${what}=${count}`)
  const effect = changed.join(' ') || 'catalog unchanged'
  env.log
    .scope('server')
    .info(
      `namespace policy applied enabled=${policy.enabled} rules=${policy.rules.length} ${effect}`,
    )
}

/**
 * Queries that can span clusters. A node that uses hubs knows only its own cluster, so a hub
 * answers wider queries, applying the hub's own rules.
 */
const OF_ALL_CLUSTERS: ReadonlySet<string> = new Set([
  'catalog_query',
  'cluster_map_v2',
  'rpc_describe',
  'rpc_list',
  'rpc_report',
])

function throughHub<Name extends QueryName>(
  { nodeId, settings }: SystemHost,
  hubs: () => FabricHost['hubs'],
  commands: Commands<Name>,
): Commands<Name> {
  const routed = Object.entries<Command>(commands).map(([name, here]): [string, Command] => {
    if (!OF_ALL_CLUSTERS.has(name)) return [name, here]
    return [
      name,
      (request, caller, call) => {
        const ask = hubs()?.ask
        if (ask === undefined) return here(request, caller, call)
        const { cluster, node, scope } = areaOf(request)
        const isOwn = cluster === settings.clusterId || node === nodeId()
        if (scope === 'local' || scope === 'zone' || isOwn) return here(request, caller, call)
        return ask(name, request, call).then(
          (answer) => (answer ?? here(request, caller, call)) as object,
        )
      },
    ]
  })
  return Object.fromEntries(routed) as Commands<Name>
}

/**
 * Creates the `list_peers` command. Every viewer sees all peers, but the peers' functions are
 * filtered by the usual visibility rules.
 */
function peerList({ visibility }: SystemHost, fabric: () => FabricHost): Command {
  const { policy, viewers } = visibility
  return (request, caller) => {
    const { views } = fabric().peers
    if (!policy.enabled) return views.listPeers(request)
    const viewer = viewers.of(caller, request)
    return views.listPeers(
      request,
      (entry) => viewerDenial(policy, governedNames('functions', entry), viewer) === undefined,
    )
  }
}
