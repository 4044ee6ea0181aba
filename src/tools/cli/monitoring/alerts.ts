/**
 * `mpreg monitor alerts` lists current and past alerts, and `mpreg monitor acknowledge`
 * acknowledges one.
 */
import type { Command } from 'commander'
import { isObject, type JsonObject } from '../../../core/base/index.ts'
import { ALERT_LASTING_SECONDS, commands, figureText } from '../../../core/telemetry/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption, printBody, printJson } from '../output/body-output.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { colored, colors, localTime } from '../output/table.ts'
import { answerFailure, bodyOf } from './answers.ts'
import type { MonitorClient } from './client.ts'

type Flags = MonitoringFlags & FormatFlags
type AlertsFlags = Flags & { readonly history?: boolean }

export function addAlertCommands(monitor: Command): void {
  monitoringOptions(monitor.command('alerts'))
    .description(
      'List current alerts: severity, start, the value and its limit, and who has acknowledged them.',
    )
    .option('--history', 'also list past alerts that the node remembers, newest last')
    .addOption(formatOption('table'))
    .action(async ({ format = 'table', history, ...flags }: AlertsFlags) => {
      const client = monitorClient(flags)
      const { alerts, now } =
        history === true ? await alertHistory(client) : await ongoingAlerts(client)
      if (format === 'json') printJson({ alerts })
      else if (alerts.length === 0) process.stdout.write('no alerts\n')
      else if (format === 'compact') printBody(JSON.stringify({ alert: alerts }), 'compact')
      else process.stdout.write(`${alerts.map((alert) => alertText(alert, now)).join('\n\n')}\n`)
    })

  monitoringOptions(monitor.command('acknowledge'))
    .description(
      'Acknowledge an alert and silence it while its cause persists. Needs the monitoring token, if the node has one.',
    )
    .argument('<id>', 'id of the alert, from `monitor alerts`')
    .option('--note <text>', 'what others should know')
    .addOption(formatOption('json'))
    .action(async (id: string, { format = 'json', note, ...flags }: AcknowledgeFlags) => {
      const body = { alert_id: id, note }
      const answer = await monitorClient(flags).postJson('/alerts/acknowledge', body)
      printBody(answer.text, format)
      if (answer.status !== 200) throw answerFailure(answer)
    })
}

interface AcknowledgeFlags extends Flags {
  readonly note?: string
}

interface Listed {
  readonly alerts: readonly JsonObject[]
  /** The node's current time in Unix seconds. */
  readonly now: number
}

/**
 * Returns all ongoing alerts. `/alerts` lists only the unacknowledged ones, so acknowledged alerts
 * are taken from the history.
 */
async function ongoingAlerts(client: MonitorClient): Promise<Listed> {
  const body = await bodyOf(client, '/alerts')
  const firing = listAt(body, 'active_alerts').filter(isObject)
  const { alerts } = await alertHistory(client)
  const acknowledged = alerts.filter(({ state }) => state === 'acknowledged')
  const ids = new Set(acknowledged.map(({ alert_id }) => alert_id))
  const since = (alert: JsonObject): number => numberAt(alert, 'timestamp') ?? 0
  return {
    now: timeOf(body),
    alerts: [...acknowledged, ...firing.filter(({ alert_id }) => !ids.has(alert_id))].sort(
      (a, b) => since(a) - since(b),
    ),
  }
}

async function alertHistory(client: MonitorClient): Promise<Listed> {
  const body = await bodyOf(client, '/alerts/history')
  return { now: timeOf(body), alerts: listAt(body, 'alert_history').filter(isObject) }
}

/** Returns the node's current time, because alert timestamps come from the node's clock. */
function timeOf(body: unknown): number {
  return numberAt(body, 'timestamp') ?? Date.now() / 1000
}

/** Returns lines that say how `mpreg doctor` currently treats the alert. */
function doctorStatusLines(alert: JsonObject, now: number): string[] {
  const problem = textAt(alert, 'problem_id')
  if (problem !== undefined) return [`- part of problem ${problem}`]
  if (alert.problem_id !== null || textAt(alert, 'severity') !== 'critical') return []
  if (textAt(alert, 'metric_name') === 'avg_latency_ms')
    return ['- the doctor reports latency only while it is worse than usual']
  return now - (numberAt(alert, 'timestamp') ?? 0) < ALERT_LASTING_SECONDS
    ? [`- the doctor reports it once it has lasted for ${ALERT_LASTING_SECONDS} s`]
    : ['- its cause is over: the figure is that of the last minutes']
}

function alertText(alert: JsonObject, now: number): string {
  const text = (field: string) => textAt(alert, field) ?? '-'
  const figure = (field: string) => numberAt(alert, field) ?? Number.NaN
  const acknowledgedBy = textAt(alert, 'acknowledged_by')
  const note = textAt(alert, 'acknowledged_note')
  const isOver = alert.resolved === true
  const since = numberAt(alert, 'timestamp')
  const until = isOver ? numberAt(alert, 'resolved_at') : now
  const lasted =
    since === undefined || until === undefined
      ? ''
      : `, for ${Math.max(0, Math.round(until - since))} s`
  const replacedBy = textAt(alert, 'replaced_by')
  const lines = [
    `${text('alert_id')} since ${localTime(since)}${lasted}`,
    // An alert about a node has no metric value.
    ...(textAt(alert, 'node_id') === undefined
      ? [`- ${figureText(text('metric_name'), figure('current_value'), figure('threshold_value'))}`]
      : []),
    ...(isOver ? [] : doctorStatusLines(alert, now)),
    ...(acknowledgedBy === undefined
      ? []
      : [
          `- acknowledged by ${acknowledgedBy} at ${localTime(alert.acknowledged_at)}${note === undefined ? '' : `: ${note}`}`,
        ]),
    ...(isOver
      ? [
          `- ${replacedBy === undefined ? 'resolved' : `replaced by ${replacedBy}`} at ${localTime(alert.resolved_at)}`,
        ]
      : []),
    ...(isOver || acknowledgedBy !== undefined
      ? []
      : ['- nobody has acknowledged it', `$ ${commands.acknowledge(text('alert_id'))}`]),
  ]
  const head = `${colored(text('severity'))}: ${colors.bold(text('message'))}`
  return [head, ...lines.map((line) => `  ${printable(line)}`)].join('\n')
}
