/**
 * The commands for the clusters that the user has registered: `register`, `unregister`, `topology`,
 * `health`, `metrics` and `cleanup`.
 */
import { type Command, Option } from 'commander'
import type { JsonObject } from '../../../core/base/index.ts'
import { MonitorClient } from '../monitoring/client.ts'
import { isHttpUrl } from '../options/http-url.ts'
import { type MonitoringFlags, tokenOf } from '../options/monitoring-options.ts'
import { positiveSeconds } from '../options/option-values.ts'
import { type Format, type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { printResult, remark } from '../output/remark.ts'
import { type Cell, coloredCell, localTime, printTable } from '../output/table.ts'
import { confirmed } from '../terminal/confirm.ts'
import { type Watch, type WatchFlags, watch } from '../terminal/watch.ts'
import { probeCluster, probeServer, type ServerProbe } from './cluster-probe.ts'
import {
  type Clusters,
  changeRegistry,
  type RegisteredCluster,
  readRegistry,
  registryPath,
} from './registry-file.ts'

interface RegistryFlags {
  readonly registry?: string
}

type Credentials = Pick<MonitoringFlags, 'token' | 'tokenFile'>

interface ProbeFlags extends RegistryFlags, Credentials {
  readonly timeout: number
}

interface RegisterFlags extends RegistryFlags {
  readonly resilience: boolean
  readonly verify: boolean
  readonly monitoringUrl?: string
  readonly timeout: number
}

interface MetricsFlags extends ProbeFlags, FormatFlags {
  readonly cluster?: string
}

/** The default timeout of a probe, long enough for a cluster anywhere in the world. */
const PROBE_TIMEOUT_SECONDS = 5

export function declareRegister(command: Command): void {
  inRegistry(command)
    .argument('<id>', 'id of the cluster')
    .argument('<name>', 'display name')
    .argument('<region>', 'region of the cluster')
    .argument('<server-url>', 'URL of one of its nodes, such as ws://10.0.0.1:10000')
    .argument('<bridge-url>', 'URL where other clusters connect')
    .option('--monitoring-url <url>', 'URL of its monitoring service')
    .option('--no-resilience', 'only list the cluster, do not check its health')
    .option('--no-verify', 'register the cluster even if it cannot be reached')
    .addOption(timeoutOption())
    .action(
      async (
        id: string,
        name: string,
        region: string,
        serverUrl: string,
        bridgeUrl: string,
        flags: RegisterFlags,
      ) => {
        const cluster: RegisteredCluster = {
          cluster_id: id,
          cluster_name: name,
          region,
          server_url: serverUrl,
          bridge_url: bridgeUrl,
          ...(flags.monitoringUrl !== undefined && { monitoring_url: flags.monitoringUrl }),
          resilience: flags.resilience,
          registered_at: Date.now() / 1000,
          tags: {},
          resources: [],
        }
        const wrong = urlComplaint(cluster)
        if (wrong !== undefined) throw new UsageError(wrong)
        if (flags.verify) await verify(cluster, flags.timeout)
        await changeRegistry(registryPath(flags.registry), (clusters) => {
          const known = clusters[id]
          if (known !== undefined)
            throw new CommandFailure(
              `Error: '${id}' is registered already, at ${known.server_url}. Unregister it first.`,
            )
          return { ...clusters, [id]: cluster }
        })
        printResult('✅', `Registered cluster: ${id}`)
      },
    )
}

export function declareUnregister(command: Command): void {
  inRegistry(command)
    .argument('<id>', 'id of the cluster')
    .action(async (id: string, flags: RegistryFlags) => {
      const file = registryPath(flags.registry)
      await changeRegistry(file, (clusters) => {
        const { [id]: known, ...others } = clusters
        if (known === undefined)
          throw new CommandFailure(`Error: No cluster '${id}' is registered in ${file}.`)
        return others
      })
      printResult('✅', `Unregistered cluster: ${id}`)
    })
}

export function declareTopology(command: Command): void {
  inRegistry(command)
    .addOption(formatOption('table'))
    .action(({ format = 'table', registry }: RegistryFlags & FormatFlags) => {
      const clusters = readRegistry(registryPath(registry))
      if (format !== 'table')
        return printBody(JSON.stringify({ clusters: Object.values(clusters) }), format)
      if (Object.keys(clusters).length === 0) return printResult('⚠️', 'No clusters registered')
      process.stdout.write(`${topologyTree(clusters)}\n`)
    })
}

export function declareHealth(command: Command): void {
  withProbeOptions(command)
    .option('-c, --cluster <id>', 'show only this cluster')
    .addOption(formatOption('table'))
    .action(async (flags: MetricsFlags) => {
      const clusters = selected(readRegistry(registryPath(flags.registry)), flags.cluster)
      await showHealth(clusters, flags, flags.format ?? 'table')
    })
}

export function declareMetrics(command: Command): void {
  withProbeOptions(command)
    .option('-c, --cluster <id>', 'show only this cluster')
    .addOption(formatOption('json'))
    .action(async (flags: MetricsFlags) => {
      const clusters = selected(readRegistry(registryPath(flags.registry)), flags.cluster)
      await showMetrics(clusters, flags, '/metrics/unified', flags.format ?? 'json')
    })
}

export function declareCleanup(command: Command): void {
  inRegistry(command)
    .option('--force', 'do not ask for confirmation')
    .action(async ({ force, registry }: RegistryFlags & { force?: boolean }) => {
      if (force !== true && !(await confirmed('Remove all registered clusters?')))
        return printResult('⚠️', 'Cleanup cancelled')
      const removed = await changeRegistry(registryPath(registry), () => ({}))
      printResult('✅', `Removed ${Object.keys(removed).length} clusters`)
    })
}

interface RegistryWatchFlags extends WatchFlags, FormatFlags, ProbeFlags {
  readonly clusters?: readonly string[]
}

/**
 * Runs `monitor health-watch` on the registered clusters. It is used when no monitoring URL is
 * given.
 */
export function watchHealth(flags: RegistryWatchFlags): Promise<void> {
  return watchRegistry(flags, { sign: '🏥', title: 'Fabric Health Monitor' }, (clusters) =>
    showHealth(clusters, flags, flags.format ?? 'json'),
  )
}

/**
 * Runs `monitor metrics-watch` on the registered clusters. It is used when no monitoring URL is
 * given.
 */
export function watchMetrics(flags: RegistryWatchFlags, path: string): Promise<void> {
  return watchRegistry(flags, { sign: '📊', title: 'Fabric Metrics Monitor' }, (clusters) =>
    showMetrics(clusters, flags, path, flags.format ?? 'json'),
  )
}

async function watchRegistry(
  flags: RegistryWatchFlags,
  heading: Pick<Watch, 'title' | 'sign'>,
  show: (clusters: Clusters) => Promise<void>,
): Promise<void> {
  const file = registryPath(flags.registry)
  if (Object.keys(readRegistry(file)).length === 0) {
    throw new UsageError(
      'Provide --url or set MPREG_MONITORING_URL, or register clusters: none is registered yet.',
    )
  }
  await watch(flags, {
    ...heading,
    clears: true,
    look: () => show(selected(readRegistry(file), ...(flags.clusters ?? []))),
  })
}

/**
 * Checks that a cluster answers and has the expected id.
 * @throws {CommandFailure} If it does not answer or has a different id.
 */
export async function verify(
  cluster: RegisteredCluster,
  timeoutSeconds: number,
): Promise<ServerProbe> {
  const probe = await probeServer(cluster.server_url, timeoutSeconds * 1000)
  const { cluster_id, server_url } = cluster
  if (probe.error !== null) {
    throw new CommandFailure(
      `Error: ${server_url} did not answer as a node: ${probe.error}. --no-verify registers it anyway.`,
    )
  }
  if (probe.cluster_id !== cluster_id) {
    throw new CommandFailure(
      `Error: ${server_url} belongs to the cluster '${probe.cluster_id}', not to '${cluster_id}'. --no-verify registers it anyway.`,
    )
  }
  return probe
}

/** Describes the first error in a cluster's id or URLs, or returns undefined if they are valid. */
export function urlComplaint({
  bridge_url,
  cluster_id,
  monitoring_url,
  server_url,
}: RegisteredCluster): string | undefined {
  if (!/^\S+$/.test(cluster_id))
    return `'${cluster_id}' is not a cluster id: ids contain no spaces.`
  for (const url of [server_url, bridge_url]) {
    if (!/^(?:ws|tcp)s?:\/\/./i.test(url) || !URL.canParse(url)) {
      return `'${url}' is not the URL of a node; those look like ws://127.0.0.1:10000.`
    }
  }
  if (monitoring_url !== undefined && !isHttpUrl(monitoring_url)) {
    return `'${monitoring_url}' is not the URL of a monitoring service; those look like http://127.0.0.1:50000.`
  }
  return undefined
}

export function inRegistry(command: Command): Command {
  return command.option(
    '--registry <file>',
    'registry of clusters; default: MPREG_REGISTRY, or one in your configuration directory',
  )
}

export function timeoutOption(): Option {
  return new Option('--timeout <seconds>', 'longest wait for each cluster')
    .argParser(positiveSeconds)
    .default(PROBE_TIMEOUT_SECONDS)
}

function withProbeOptions(command: Command): Command {
  return inRegistry(command)
    .option('--token <token>', 'bearer token for the monitoring services')
    .option('--token-file <file>', 'file with that token; default: MPREG_MONITORING_TOKEN')
    .addOption(timeoutOption())
}

/**
 * Returns the clusters with the given ids, or all clusters if no id is given.
 * @throws {CommandFailure} If an id is not registered.
 */
function selected(clusters: Clusters, ...ids: (string | undefined)[]): Clusters {
  const wanted = ids.filter((id) => id !== undefined)
  if (wanted.length === 0) return clusters
  const chosen = wanted.map((id): [string, RegisteredCluster] => {
    const cluster = clusters[id]
    if (cluster === undefined) throw new CommandFailure(`Error: No cluster '${id}' is registered.`)
    return [id, cluster]
  })
  return Object.fromEntries(chosen)
}

async function showHealth(clusters: Clusters, flags: ProbeFlags, format: Format): Promise<void> {
  if (Object.keys(clusters).length === 0)
    return printNoClusters('No clusters available for health check', format)
  const options = { token: tokenOf(flags), timeoutMs: flags.timeout * 1000 }
  const entries = await Promise.all(
    Object.entries(clusters).map(async ([id, cluster]): Promise<[string, JsonObject]> => {
      const { bridge_url, region, server_url } = cluster
      if (!cluster.resilience) return [id, { status: 'registered', server_url, bridge_url, region }]
      return [id, { ...(await probeCluster(cluster, options)) }]
    }),
  )
  if (format !== 'table') return printBody(JSON.stringify(Object.fromEntries(entries)), format)
  const rows = entries.map(([id, health]) => healthRow(id, health))
  printTable({
    title: 'Cluster Health',
    head: ['Cluster', 'Status', 'Server', 'Nodes', 'Latency (ms)', 'Monitoring', 'Remark'],
    rows,
  })
}

function healthRow(id: string, health: JsonObject): Cell[] {
  const { monitoring, server, server_url, status } = health as unknown as Partial<
    Awaited<ReturnType<typeof probeCluster>>
  >
  return [
    id,
    coloredCell(String(status)),
    server_url ?? '-',
    String(server?.node_count ?? '-'),
    server?.latency_ms == null ? '-' : server.latency_ms.toFixed(1),
    monitoring == null
      ? '-'
      : `${monitoring.status ?? 'n/a'} score=${monitoring.health_score ?? 'n/a'}`,
    [server?.error, monitoring?.error].filter((error) => error != null).join('; ') || '-',
  ]
}

/**
 * Prints the metrics of each cluster. For a cluster that does not answer, the error is printed
 * instead.
 */
async function showMetrics(
  clusters: Clusters,
  flags: ProbeFlags,
  path: string,
  format: Format,
): Promise<void> {
  if (Object.keys(clusters).length === 0)
    return printNoClusters('No clusters available for metrics', format)
  const options = { token: tokenOf(flags), timeoutMs: flags.timeout * 1000 }
  const members = await Promise.all(
    Object.entries(clusters).map(async ([id, { monitoring_url }]) => {
      const text =
        monitoring_url === undefined ? undefined : await metricsText(monitoring_url, path, options)
      const missing = JSON.stringify({
        status: 'error',
        error: 'no monitoring URL is registered; register the cluster with --monitoring-url',
      })
      return `${JSON.stringify(id)}:${text ?? missing}`
    }),
  )
  printBody(`{${members.join(',')}}`, format)
}

async function metricsText(
  url: string,
  path: string,
  options: { token: string | undefined; timeoutMs: number },
): Promise<string> {
  try {
    return (await new MonitorClient({ url, ...options }).getJson(path)).text
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error
    return JSON.stringify({ status: 'error', error: error.message.replace(/^Error: /, '') })
  }
}

/**
 * Reports that there are no clusters. In table format the message is the result. Otherwise it goes
 * to standard error, and JSON output is an empty object.
 */
function printNoClusters(text: string, format: Format): void {
  if (format === 'table') return printResult('⚠️', text)
  remark('⚠️', text)
  if (format === 'json') process.stdout.write('{}\n')
}

function topologyTree(clusters: Clusters): string {
  const entries = Object.values(clusters)
  const lines = ['Fabric Topology']
  entries.forEach((cluster, index) => {
    const isLast = index === entries.length - 1
    const leaves = [
      `Region: ${cluster.region}`,
      `Server: ${cluster.server_url}`,
      `Bridge: ${cluster.bridge_url}`,
      ...(cluster.monitoring_url === undefined ? [] : [`Monitoring: ${cluster.monitoring_url}`]),
      `Resilience: ${cluster.resilience ? 'enabled' : 'disabled'}`,
      `Registered: ${localTime(cluster.registered_at)}`,
    ]
    lines.push(
      `${isLast ? '└──' : '├──'} ${printable(`${cluster.cluster_id} (${cluster.cluster_name})`)}`,
    )
    leaves.forEach((leaf, at) => {
      lines.push(
        `${isLast ? '    ' : '│   '}${at === leaves.length - 1 ? '└──' : '├──'} ${printable(leaf)}`,
      )
    })
  })
  return lines.join('\n')
}
