/** `mpreg monitor clients` lists the clients that are connected to the nodes of a fabric. */
import type { Command } from 'commander'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'
import { notice, printResult } from '../output/remark.ts'
import { localTime, printTable } from '../output/table.ts'
import { answerFailure, queryOf } from './answers.ts'

type ClientsFlags = MonitoringFlags &
  FormatFlags & { readonly node?: string; readonly text?: string }

const LIMIT = 1_000

export function addClientsCommand(monitor: Command): void {
  monitoringOptions(monitor.command('clients'))
    .description('List clients with their calls and the messages that they hold.')
    .option('--node <name>', 'only clients of this node, by its name or URL')
    .option(
      '--text <text>',
      'only clients whose application name, address or credential contains this text',
    )
    .addOption(formatOption('table'))
    .action(async ({ format = 'table', node, text, ...flags }: ClientsFlags) => {
      const query = queryOf({ node, text, limit: LIMIT })
      const answer = await monitorClient(flags).getJson(`/mgmt/v1/clients?${query}`)
      if (answer.status !== 200) throw answerFailure(answer)
      if (format !== 'table') return printBody(answer.text, format)
      const rows = listAt(answer.body, 'clients')
      if (rows.length === 0) return printResult('✅', 'No such client is connected.')
      printTable({
        head: ['Id', 'Program', 'Address', 'Node', 'Credential', 'Since', 'Calls', 'Messages'],
        rows: rows.map(cellsOf),
      })
      const connected = numberAt(answer.body, 'connected') ?? rows.length
      if (connected > rows.length)
        notice(`Showing ${rows.length} of ${connected}. Filter them with --node and --text.`)
    })
}

function cellsOf(row: unknown): readonly (string | readonly string[])[] {
  const messages = listAt(row, 'in_hand').map((one) => {
    const since = numberAt(one, 'since')
    const when = since === undefined ? '' : ` since ${localTime(since)}`
    return `${numberAt(one, 'messages')} of ${textAt(one, 'queue')}${when}`
  })
  return [
    textAt(row, 'client_id') ?? '',
    textAt(row, 'program') ?? '-',
    textAt(row, 'address') ?? '',
    textAt(row, 'node_name') ?? '',
    textAt(row, 'credential') ?? '-',
    localTime(numberAt(row, 'connected_at')),
    `${numberAt(row, 'calls') ?? 0}`,
    messages.length === 0 ? '-' : messages,
  ]
}
