/**
 * `mpreg monitor status` shows the health, persistence, transport and systems of a node on one
 * screen.
 */
import type { Command } from 'commander'
import { type JsonObject, memberAt } from '../../../core/base/index.ts'
import { commands, shapedFacts } from '../../../core/telemetry/index.ts'
import { canBeMissed, lossOf } from '../../../observe/diagnosis/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type Format, type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { isJsonMode } from '../output/json-mode.ts'
import { listAt, numberAt, objectAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { type Cell, coloredCell, localTime, printTable } from '../output/table.ts'
import { type WatchFlags, watch, watchOptions } from '../terminal/watch.ts'
import { answerFailure } from './answers.ts'
import type { JsonAnswer, MonitorClient } from './client.ts'

type StatusFlags = MonitoringFlags & FormatFlags & { readonly cluster?: string }

/** The minimum scores at which an endpoint counts as healthy and as degraded, respectively. */
const HEALTHY_SCORE = 0.9
const DEGRADED_SCORE = 0.7
/**
 * The maximum line length in a cell, so that the table fits the terminal. `mpreg explain` shows the
 * full text.
 */
const CELL_CHARACTERS_MAX = 80

export function addStatusCommands(monitor: Command): void {
  statusOptions(monitor.command('status'))
    .description('Show the state of a node on one screen.')
    .action((flags: StatusFlags) => showStatus(monitorClient(flags), flags))

  statusOptions(watchOptions(monitor.command('status-watch'), 30))
    .description('Show the state of a node repeatedly.')
    .action((flags: StatusFlags & WatchFlags) => {
      const client = monitorClient(flags)
      return watch(flags, {
        title: 'Fabric Status Monitor',
        clears: true,
        look: (signal) => showStatus(client, flags, signal),
      })
    })
}

function statusOptions(command: Command): Command {
  return monitoringOptions(command)
    .option('-c, --cluster <id>', 'show the health of this cluster instead of all')
    .addOption(formatOption('table'))
}

type Section = 'health' | 'persistence' | 'transport' | 'unified'
type Sections = Readonly<Record<Section, JsonAnswer>>

async function showStatus(
  client: MonitorClient,
  { cluster, format = 'table' }: StatusFlags,
  signal?: AbortSignal,
): Promise<void> {
  const healthPath =
    cluster === undefined ? '/health/summary' : `/health/clusters/${encodeURIComponent(cluster)}`
  const paths = [
    healthPath,
    '/metrics/persistence',
    '/metrics/transport',
    '/metrics/unified',
    '/diagnosis',
    '/mgmt/v1/problems',
  ]
  const [health, persistence, transport, unified, diagnosis, problems] = await Promise.all(
    paths.map((path) => client.getJson(path, { signal })),
  )
  const sections = { health, persistence, transport, unified } as Sections
  print(
    sections,
    { diagnosis: diagnosis?.body.diagnosis, problems: problems?.body },
    cluster,
    format,
  )
  // A failed health request is an error. Other failed sections are only marked in the table.
  if (sections.health.status !== 200) throw answerFailure(sections.health)
}

function print(
  sections: Sections,
  { diagnosis, problems }: { readonly diagnosis: unknown; readonly problems: unknown },
  cluster: string | undefined,
  format: Format,
): void {
  if (format === 'table') {
    const rows = [...statusRows(sections, cluster), ...deadRows(diagnosis)]
    printTable({ title: 'MPREG Monitoring Status', head: ['Section', 'Value'], rows })
    if (!isJsonMode()) process.stdout.write(reasonText(problems))
    return
  }
  // Concatenate the raw JSON texts, so that numbers stay exactly as the node wrote them.
  const members = Object.entries(sections).map(
    ([name, { status, text }]) =>
      `${JSON.stringify(name)}:{"status_code":${status},"payload":${text}}`,
  )
  printBody(`{${members.join(',')}}`, format)
}

function statusRows(
  { health, persistence, transport, unified }: Sections,
  cluster: string | undefined,
): (readonly [string, Cell])[] {
  return [
    ['Health', unlessFailed(health, (body) => healthText(body, cluster))],
    ...(cluster === undefined ? [['Clusters', unlessFailed(health, clustersText)] as const] : []),
    ...persistenceRows(persistence),
    ['Transport', unlessFailed(transport, transportText)],
    ['Unified', unlessFailed(unified, unifiedText)],
  ]
}

/** The problems decide the status, so the first of them is the reason for it. */
function reasonText(body: unknown): string {
  const open = listAt(body, 'problems').filter((one) => textAt(one, 'severity') !== 'info')
  if (open.length === 0) return ''
  const more = open.length > 1 ? ` This is the first of ${open.length} problems.` : ''
  return `\n${printable(textAt(open[0], 'summary') ?? '')}${more}\n$ mpreg doctor\n`
}

/**
 * Returns one row for each node that failed without leaving gracefully. There are no rows if the
 * queried node provides no diagnosis.
 */
function deadRows(diagnosis: unknown): (readonly [Cell, Cell])[] {
  const shaped = shapedFacts(diagnosis)
  if ('missing' in shaped) return []
  const { peers, wall_clock: now } = shaped.facts
  return peers
    .filter((peer) => peer.liveness === 'failed' && !peer.departed && canBeMissed(peer))
    .map((peer) => {
      const who = `${peer.node_id} (${peer.cluster_id ?? 'cluster unknown'}), last seen ${localTime(peer.last_seen_at, 'n/a')}`
      const lines = [
        who,
        ...lossOf(peer, now).map(clipped),
        `$ ${commands.explainPeer(peer.node_id)}`,
      ]
      return [coloredCell('critical', 'Dead node'), lines]
    })
}

function clipped(line: string): string {
  return line.length > CELL_CHARACTERS_MAX ? `${line.slice(0, CELL_CHARACTERS_MAX - 1)}…` : line
}

function unlessFailed({ body, status }: JsonAnswer, text: (body: JsonObject) => Cell): Cell {
  return status === 200
    ? text(body)
    : `n/a (${status}: ${textAt(body, 'message') ?? 'no reason given'})`
}

function healthText(body: JsonObject, cluster: string | undefined): Cell {
  if (cluster !== undefined)
    return statusCell(memberAt(body, 'cluster', 'status'), `(cluster=${cluster})`)
  const overall = objectAt(body, 'health_summary', 'overall')
  return statusCell(overall.status, scoreText(overall))
}

function clustersText(body: JsonObject): string {
  return `${text(memberAt(body, 'health_summary', 'cluster_counts', 'total'))} total`
}

function persistenceRows(answer: JsonAnswer): (readonly [string, Cell])[] {
  if (answer.status !== 200) return [['Persistence', unlessFailed(answer, String)]]
  const snapshots = objectAt(answer.body, 'persistence_snapshots')
  if (snapshots.enabled !== true) return [['Persistence', 'disabled']]
  const fabric = objectAt(snapshots, 'fabric')
  const time = (value: unknown) => localTime(value, 'n/a')
  return [
    [
      'Persistence',
      `${text(snapshots.mode)} ${textAt(snapshots, 'postgres') ?? `dir=${text(snapshots.data_dir)}`}`,
    ],
    [
      'Snapshots',
      `saved=${time(fabric.snapshot_last_saved_at)} restored=${time(fabric.snapshot_last_restored_at)}`,
    ],
  ]
}

function transportText(body: JsonObject): string {
  const scores = Object.values(objectAt(body, 'transport_health_snapshots')).map((snapshot) =>
    numberAt(snapshot, 'overall_health_score'),
  )
  const known = scores.filter((score) => score !== undefined)
  const healthy = known.filter((score) => score >= HEALTHY_SCORE).length
  const degraded = known.filter((score) => score >= DEGRADED_SCORE && score < HEALTHY_SCORE).length
  return `${scores.length} endpoints (healthy=${healthy}, degraded=${degraded})`
}

function unifiedText(body: JsonObject): Cell {
  const overall = objectAt(body, 'unified_metrics', 'overall_health')
  return statusCell(overall.status, scoreText(overall), 'health=')
}

/** Returns a cell that shows a status and its surrounding text in the colour of the status. */
function statusCell(value: unknown, after: string, before = ''): Cell {
  const status = typeof value === 'string' ? value : 'n/a'
  return coloredCell(status, `${before}${status} ${after}`)
}

function scoreText(overall: JsonObject): string {
  const score = numberAt(overall, 'health_score')
  return `score=${text(score === undefined ? score : Number(score.toFixed(4)))}`
}

function text(value: unknown): string {
  return value === null || value === undefined ? 'n/a' : String(value)
}
