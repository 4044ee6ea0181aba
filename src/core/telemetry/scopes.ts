/**
 * Log scopes are the names under which components log. This file defines the node's own scopes and
 * how `log_debug_scopes` selects among them. Each system declares its own scopes.
 *
 * A component logs under its operator-facing scope (`fabric.gossip`). Deployments migrated from the
 * Python implementation name its modules instead (`mpreg.core.message_queue`), so each component
 * lists those as aliases and matches either.
 */
import { nearestName } from './nearest-name.ts'

export interface LogComponent {
  /** An operator-facing description of what logs under this scope. */
  readonly component: string
  /**
   * Module names in the Python implementation, without the leading `mpreg.`. Names that equal the
   * scope are omitted.
   */
  readonly aliases: readonly string[]
}

function logs(component: string, ...aliases: string[]): LogComponent {
  return { component, aliases }
}

/** Log components by scope. */
export type LogComponents = Readonly<Record<string, LogComponent>>

/** The components of every node. `mpreg` is the root: its scope covers all of them. */
const logComponents: LogComponents = {
  mpreg: logs('everything'),
  server: logs('the node: sessions, dispatch, requests, built-in commands'),
  pubsub: logs('topic exchange, backlog, forwarding', 'server'),
  cluster: logs(
    "the node's view of functions and peers; the cluster client",
    'client.cluster_client',
  ),
  goodbye: logs('departures', 'server'),
  'connection.events': logs('links established and lost', 'core.connection_events'),
  port_allocator: logs('ports claimed and released', 'core.port_allocator'),
  tasks: logs('background work: worker threads, failed periodic tasks', 'core.task_manager'),
  'fabric.gossip': logs('gossip'),
  'fabric.sync': logs('records compared and fetched', 'fabric.gossip'),
  'fabric.peer_directory': logs('peer directory'),
  'fabric.membership': logs('failure detection'),
  'fabric.router': logs('routing decisions and what catalog updates changed'),
  'fabric.route_control': logs(
    'path-vector routes, route keys, withdrawals',
    'fabric.route_key_gossip',
    'fabric.route_withdrawal',
  ),
  'fabric.link_state': logs('link-state routes'),
  'fabric.connection': logs('federation authorisation of peers', 'fabric.connection_manager'),
  'fabric.alerting': logs('alerts and their notification', 'fabric.federation_alerting'),
  'fabric.monitoring': logs('the HTTP service', 'fabric.monitoring_endpoints'),
  'fabric.federation': logs(
    'next-hop planner: which nodes it queried, and which hop it chose',
    'fabric.federation_optimized',
  ),
  'fabric.metrics': logs('performance metrics', 'fabric.performance_metrics'),
  'core.connection': logs('dialling of one link'),
  'core.rpc_registry': logs('function registry'),
  'core.tracing': logs('traces that did not reach their collector'),
  'core.monitoring': logs('the unified monitor', 'core.monitoring.unified_monitoring'),
  'core.transport': logs('connections and admission control', 'core.transport.enhanced_adapter'),
  'core.transport.factory': logs('listeners, and the transport of each dial'),
  'core.transport.adapter': logs(
    'connections that listeners accept; listeners that an application opens by itself',
    'core.transport.enhanced_adapter',
  ),
  'core.transport.circuit_breaker': logs('circuit breakers'),
  'core.timer': logs('timer delays, and times when the process was frozen'),
  client: logs('client connection', 'client.client'),
  'client.api': logs('client calls', 'client.client_api'),
  'client.pubsub': logs('client subscriptions', 'client.pubsub_client'),
}

/**
 * Diagnostic channels. They are switched on by the same setting, by their exact name, but no
 * component logs under them.
 */
export const diagnosticChannels = [
  'peer_dial',
  'peer_dial_policy',
  'discovery_loop',
  'summary_ingress',
  'discovery_summary',
  'catalog_snapshot',
  'peer_snapshot',
  'gossip_sched',
  'raft',
] as const

export type DiagnosticChannel = (typeof diagnosticChannels)[number]

/**
 * Returns the name under which a scope appears in the log, such as `mpreg.fabric.gossip`. The root
 * appears as `mpreg`.
 */
export function moduleName(scope: string): string {
  return scope === 'mpreg' ? 'mpreg' : `mpreg.${scope}`
}

export interface LogScopes {
  readonly components: LogComponents
  /**
   * Returns whether a configured debug scope selects the component that logs under `scope`. This is
   * a plain prefix test against the scope and each alias, with or without the leading `mpreg.`, so
   * `fabric.queue` also selects `fabric.queue_federation`. A blank value selects nothing.
   */
  selects(configured: string, scope: string): boolean
  /**
   * Returns a warning for each configured debug scope that matches no component or diagnostic
   * channel.
   */
  warnings(configured: readonly string[]): string[]
}

/**
 * @param ofSystems The components that the node's systems declare. They override built-in entries
 *   with the same scope.
 */
export function createLogScopes(...ofSystems: readonly LogComponents[]): LogScopes {
  const components: LogComponents = Object.assign({}, logComponents, ...ofSystems)
  const all = Object.keys(components)
  const aliases = Object.values(components).flatMap((component) => component.aliases)

  function selects(configured: string, scope: string): boolean {
    const prefix = configured.trim()
    if (prefix === '') return false
    const names = [
      scope,
      ...(Object.hasOwn(components, scope) ? (components[scope]?.aliases ?? []) : []),
    ]
    return names.some((name) => name.startsWith(prefix) || moduleName(name).startsWith(prefix))
  }

  function unknownScope(scope: string): string {
    const nearest = nearestName(scope.replace(/^mpreg\./, ''), [
      ...all,
      ...aliases,
      ...diagnosticChannels,
    ])
    return `no component logs under "${scope}"${nearest === undefined ? '' : `, did you mean "${nearest}"?`}`
  }

  return {
    components,
    selects,
    warnings: (configured) =>
      configured.flatMap((given) => {
        const scope = given.trim()
        if (scope === '' || isChannel(scope)) return []
        return all.some((component) => selects(scope, component)) ? [] : [unknownScope(scope)]
      }),
  }
}

function isChannel(name: string): boolean {
  return (diagnosticChannels as readonly string[]).includes(name)
}
