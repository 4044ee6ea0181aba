/** `mpreg monitor` prints responses from a node's monitoring service, once or repeatedly. */
import { type Command, Option } from 'commander'
import {
  isMonitoringNamed,
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { anyCase, collectNames } from '../options/option-values.ts'
import { type FormatFlags, formatOption } from '../output/body-output.ts'
import { type Watch, type WatchFlags, watch, watchOptions } from '../terminal/watch.ts'
import { addAlertCommands } from './alerts.ts'
import { showAnswer } from './answers.ts'
import { addClientsCommand } from './clients.ts'
import { addLogCommands } from './log.ts'
import { addStatusCommands } from './status.ts'

interface ScopeFlags {
  readonly detail?: boolean
}

type OneFlags = MonitoringFlags & FormatFlags
type HealthFlags = OneFlags & ScopeFlags & { readonly cluster?: string }
type MetricsFlags = OneFlags & { readonly system: string }
type ClustersWatchFlags = OneFlags &
  WatchFlags & { readonly clusters?: readonly string[]; readonly registry?: string }
type TraceFlags = OneFlags & { readonly destination: string; readonly avoid?: readonly string[] }

const systems = ['unified', 'rpc', 'pubsub', 'queue', 'cache', 'transport', 'federation'] as const

/** The commands that simply print the response of one endpoint. */
const plain: readonly (readonly [name: string, path: string, summary: string])[] = [
  [
    'topology',
    '/topology',
    'Show nodes, links and clusters as this node sees them, with measurements of the links between clusters.',
  ],
  [
    'topology-analysis',
    '/topology/analysis',
    'Show weak points of the topology, suggestions, and the state of their analysis.',
  ],
  [
    'route-metrics',
    '/routing/metrics',
    'Show the counters of the route table: active routes, withdrawals, suppressions, convergence.',
  ],
  [
    'link-state',
    '/routing/link-state',
    'Show the link-state tables: mode, areas, accepted and rejected updates.',
  ],
  [
    'transport-endpoints',
    '/transport/endpoints',
    'Show the addresses and ports that the node listens on.',
  ],
  [
    'persistence',
    '/metrics/persistence',
    'Show whether the node keeps snapshots, and when it saved and restored one.',
  ],
  ['dns', '/dns/metrics', 'Show the DNS gateway and its queries.'],
  ['endpoints', '/endpoints', 'List the paths of the monitoring service.'],
]

export function declareMonitorCommands(monitor: Command): void {
  addHealthCommands(monitor)
  addMetricsCommands(monitor)
  addStatusCommands(monitor)
  addAlertCommands(monitor)
  addLogCommands(monitor)
  addClientsCommand(monitor)

  withMonitoringOptions(monitor.command('route-trace'))
    .description('Show the routes to a cluster: the selected one, and why the others are not used.')
    .requiredOption('-d, --destination <cluster>', 'cluster to reach')
    .option(
      '-a, --avoid <cluster>',
      'leave out routes through this cluster; repeatable',
      collectNames,
    )
    .action((flags: TraceFlags) => showAnswer(monitorClient(flags), tracePath(flags), flags.format))

  for (const [name, path, summary] of plain) {
    withMonitoringOptions(monitor.command(name))
      .description(summary)
      .action((flags: OneFlags) => showAnswer(monitorClient(flags), path, flags.format))
  }

  withWatchOptions(monitor.command('persistence-watch'), 30)
    .description('Show the snapshots repeatedly.')
    .action((flags: OneFlags & WatchFlags) =>
      watchPaths(flags, ['/metrics/persistence'], { sign: '💾', title: 'Persistence Snapshots' }),
    )

  // `dns-watch` never clears the screen, so that queries can be compared over time.
  withWatchOptions(monitor.command('dns-watch'), 5)
    .description('Show the DNS gateway repeatedly.')
    .action((flags: OneFlags & WatchFlags) => watchPaths(flags, ['/dns/metrics']))
}

function addHealthCommands(monitor: Command): void {
  withMonitoringOptions(withDetailOptions(monitor.command('health')))
    .description('Show the health of the node and its clusters.')
    .option('-c, --cluster <id>', 'show only this cluster')
    .action((flags: HealthFlags) =>
      showAnswer(monitorClient(flags), healthPath(flags, flags.cluster), flags.format),
    )

  withWatchOptions(withDetailOptions(monitor.command('health-watch')), 30)
    .description(
      'Show the health repeatedly; without a monitoring URL, that of the registered clusters, or else of MPREG_URL.',
    )
    .option('-c, --clusters <id>', 'show only this cluster; repeatable', collectNames)
    .option('--registry <file>', 'registry of clusters; default: MPREG_REGISTRY')
    .action(async (flags: ClustersWatchFlags & ScopeFlags) => {
      if (!isMonitoringNamed(flags))
        return (await import('../federation/registry-commands.ts')).watchHealth(flags)
      const paths = (flags.clusters ?? [undefined]).map((id) => healthPath(flags, id))
      await watchPaths(flags, paths, { sign: '🏥', title: 'Fabric Health Monitor' })
    })
}

function addMetricsCommands(monitor: Command): void {
  withMonitoringOptions(withSystem(monitor.command('metrics')))
    .description('Show rates, latencies and errors of a system.')
    .action((flags: MetricsFlags) =>
      showAnswer(monitorClient(flags), metricsPath(flags.system), flags.format),
    )

  withWatchOptions(withSystem(monitor.command('metrics-watch')), 60)
    .description(
      'Show metrics repeatedly; without a monitoring URL, those of the registered clusters, or else of MPREG_URL.',
    )
    .option(
      '-c, --clusters <id>',
      'show only the performance of this cluster; repeatable',
      collectNames,
    )
    .option('--registry <file>', 'registry of clusters; default: MPREG_REGISTRY')
    .action(async (flags: ClustersWatchFlags & MetricsFlags) => {
      const ofAll = metricsPath(flags.system)
      if (!isMonitoringNamed(flags))
        return (await import('../federation/registry-commands.ts')).watchMetrics(flags, ofAll)
      const paths = flags.clusters?.map((id) => `/performance/clusters/${encodeURIComponent(id)}`)
      await watchPaths(flags, paths ?? [ofAll], {
        sign: '📊',
        title: 'Fabric Metrics Monitor',
      })
    })
}

function withMonitoringOptions(command: Command): Command {
  return monitoringOptions(command).addOption(formatOption('json'))
}

function withWatchOptions(command: Command, intervalSeconds: number): Command {
  return withMonitoringOptions(watchOptions(command, intervalSeconds))
}

function withDetailOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--summary', 'print totals and each cluster (the default)').conflicts('detail'),
    )
    .option('--detail', 'print everything known about the federation')
}

function withSystem(command: Command): Command {
  return command.option(
    '--system <system>',
    `one of ${systems.join(', ')}`,
    anyCase(systems),
    'unified',
  )
}

/**
 * Requests and prints the paths repeatedly. If there is a heading, the screen is cleared before
 * each refresh.
 */
function watchPaths(
  flags: OneFlags & WatchFlags,
  paths: readonly string[],
  heading?: Pick<Watch, 'title' | 'sign'>,
) {
  const client = monitorClient(flags)
  return watch(flags, {
    ...heading,
    clears: heading !== undefined,
    look: async (signal) => {
      for (const path of paths) await showAnswer(client, path, flags.format, signal)
    },
  })
}

function healthPath({ detail }: ScopeFlags, cluster: string | undefined): string {
  if (cluster !== undefined) return `/health/clusters/${encodeURIComponent(cluster)}`
  return detail === true ? '/health' : '/health/summary'
}

function metricsPath(system: string): string {
  return system === 'federation' ? '/metrics' : `/metrics/${system}`
}

function tracePath({ avoid, destination }: TraceFlags): string {
  const query = new URLSearchParams({ destination })
  if (avoid !== undefined) query.set('avoid', avoid.join(','))
  return `/routing/trace?${query}`
}
