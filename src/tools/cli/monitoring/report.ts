/** `mpreg report` shows discovery statistics. */
import type { Command } from 'commander'
import type { JsonObject } from '../../../core/base/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { positiveInteger } from '../options/option-values.ts'
import { type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { listAt, numberAt, objectAt, textAt } from '../output/json-value.ts'
import { localTime, printTable, type TableContent } from '../output/table.ts'
import { bodyOf } from './answers.ts'

interface ReportFlags extends MonitoringFlags, FormatFlags {}

interface NamespaceFlags extends ReportFlags {
  readonly namespace?: string
  readonly limit?: number
}

export function declareReportCommands(report: Command): void {
  withReportOptions(report.command('namespace-health'))
    .description('Show how often the summaries of each namespace were exported.')
    .option('--namespace <prefix>', 'list only namespaces that start with this text')
    .option('--limit <n>', 'largest number of namespaces', positiveInteger)
    .action(async (flags: NamespaceFlags) => {
      const body = await bodyOf(monitorClient(flags), '/discovery/summary')
      const namespaces = selected(listAt(body, 'summary_export', 'per_namespace'), flags)
      const { format = 'table' } = flags
      if (format === 'table') return printTable(namespaceTable(namespaces))
      // Only JSON includes the full export data, so that compact output has one line per namespace.
      const whole = format === 'json' && { summary_export: objectAt(body, 'summary_export') }
      printBody(JSON.stringify({ ...whole, namespaces }), format)
    })

  withReportOptions(report.command('export-lag'))
    .description(
      'Show how long ago the resolver heard of other nodes, and how old the last export is.',
    )
    .action(async (flags: ReportFlags) => {
      const lag = objectAt(await bodyOf(monitorClient(flags), '/discovery/lag'), 'lag')
      const { format = 'table' } = flags
      if (format === 'table') printTable(lagTable(lag))
      else printBody(JSON.stringify(lag), format)
    })
}

function withReportOptions(command: Command): Command {
  return monitoringOptions(command).addOption(formatOption('table'))
}

/** Filters the namespaces and sorts them by number of exported summaries, highest first. */
function selected(
  rows: readonly unknown[],
  { limit, namespace = '' }: NamespaceFlags,
): readonly unknown[] {
  return rows
    .map((row) => ({
      row,
      name: textAt(row, 'namespace') ?? '',
      summaries: numberAt(row, 'summaries_exported') ?? 0,
    }))
    .filter(({ name }) => name.startsWith(namespace))
    .sort((a, b) => b.summaries - a.summaries || (a.name < b.name ? -1 : Number(a.name > b.name)))
    .slice(0, limit)
    .map(({ row }) => row)
}

function namespaceTable(rows: readonly unknown[]): TableContent {
  return {
    title: 'Namespace Export Health',
    head: ['Namespace', 'Exports', 'Summaries', 'Last Export Count', 'Last Export At'],
    rows: rows.map((row) => {
      const { exports_total, last_export_at, last_export_count, namespace, summaries_exported } =
        objectAt(row)
      return [
        ...[namespace, exports_total, summaries_exported, last_export_count].map(cell),
        localTime(last_export_at),
      ]
    }),
  }
}

function lagTable(lag: JsonObject): TableContent {
  return {
    title: 'Discovery Export Lag',
    head: ['Field', 'Value'],
    rows: [
      ['Resolver Enabled', cell(lag.resolver_enabled)],
      ['Summary Export Enabled', cell(lag.summary_export_enabled)],
      ['Delta Lag (s)', secondsCell(lag.delta_lag_seconds)],
      ['Summary Export Lag (s)', secondsCell(lag.summary_export_lag_seconds)],
      ['Last Delta At', localTime(lag.last_delta_at)],
      ['Last Summary Export At', localTime(lag.last_summary_export_at)],
    ],
  }
}

function cell(value: unknown): string {
  return value === null || value === undefined ? '-' : String(value)
}

function secondsCell(value: unknown): string {
  return typeof value === 'number' ? value.toFixed(3) : cell(value)
}
