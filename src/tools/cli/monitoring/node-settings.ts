/** `mpreg node settings` and `mpreg node differences` show how running nodes are configured. */
import type { Command } from 'commander'
import { memberAt } from '../../../core/base/index.ts'
import { nodeNames } from '../doctor/node-names.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { listAt, textAt } from '../output/json-value.ts'
import { notice, printResult } from '../output/remark.ts'
import { printTable } from '../output/table.ts'
import { answerFailure, bodyOf } from './answers.ts'

interface SettingsFlags extends MonitoringFlags, FormatFlags {
  readonly all?: boolean
}

export function addSettingsCommands(node: Command): void {
  monitoringOptions(node.command('settings'))
    .description('Print the settings of a running node, and where each comes from.')
    .argument('[node]', 'name or URL of the node; default: the node that this command connects to')
    .option('--all', 'also settings that have their default')
    .addOption(formatOption('table'))
    .action(async (name: string | undefined, given: SettingsFlags) => {
      const { all = false, format = 'table', ...flags } = given
      const client = monitorClient(flags)
      const id = name ?? textAt(await bodyOf(client, '/mgmt/v1/whoami'), 'node', 'node_id') ?? ''
      const answer = await client.getJson(`/mgmt/v1/nodes/${encodeURIComponent(id)}/settings`)
      if (answer.status !== 200) throw answerFailure(answer)
      if (format !== 'table') return printBody(answer.text, format)
      const rows = listAt(memberAt(answer.body, 'settings'), 'settings').filter(
        (one) => all || textAt(one, 'from') !== undefined,
      )
      if (rows.length === 0) return printResult('✅', 'All settings have their default.')
      printTable({
        head: ['Setting', 'Value', 'From'],
        rows: rows.map((one) => [
          textAt(one, 'name') ?? '',
          JSON.stringify(memberAt(one, 'value')),
          textAt(one, 'from') ?? 'default',
        ]),
      })
    })

  monitoringOptions(node.command('differences'))
    .description('List settings that differ between the nodes of a cluster.')
    .option(
      '--all',
      'include settings that are expected to differ: names, addresses and file paths',
    )
    .addOption(formatOption('table'))
    .action(async ({ all = false, format = 'table', ...flags }: SettingsFlags) => {
      const client = monitorClient(flags)
      const answer = await client.getJson('/mgmt/v1/settings/differences')
      if (answer.status !== 200) throw answerFailure(answer)
      if (format !== 'table') return printBody(answer.text, format)
      const unknown = listAt(answer.body, 'unknown')
      if (unknown.length > 0) notice(`The settings of these are not known: ${unknown.join(', ')}.`)
      const rows = listAt(answer.body, 'differences').filter(
        (one) => all || memberAt(one, 'by_nature') !== true,
      )
      if (rows.length === 0)
        return printResult('✅', 'The nodes that answer have the same settings.')
      const named = await nodeNames(client)
      printTable({
        head: ['Setting', 'Value', 'Nodes'],
        rows: rows.flatMap((one) =>
          listAt(one, 'values').map((value) => [
            textAt(one, 'name') ?? '',
            JSON.stringify(memberAt(value, 'value')),
            named(listAt(value, 'nodes').join(', ')),
          ]),
        ),
      })
    })
}
