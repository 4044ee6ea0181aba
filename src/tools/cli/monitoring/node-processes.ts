/** `mpreg node processes` lists the machines of a fabric that run several processes. */
import type { Command } from 'commander'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'
import { notice } from '../output/remark.ts'
import { localTime, printTable } from '../output/table.ts'
import { answerFailure } from './answers.ts'

const LIMIT = 1_000

export function addProcessesCommand(node: Command): void {
  monitoringOptions(node.command('processes'))
    .description('List the machines that run with --processes, and their processes with restarts.')
    .addOption(formatOption('table'))
    .action(async ({ format = 'table', ...flags }: MonitoringFlags & FormatFlags) => {
      const client = monitorClient(flags)
      const rowsOf = async (type: string): Promise<readonly unknown[]> => {
        const answer = await client.getJson(`/mgmt/v1/catalog?type=${type}&limit=${LIMIT}`)
        if (answer.status !== 200) throw answerFailure(answer)
        return listAt(answer.body, type)
      }
      const [machines, processes] = await Promise.all([rowsOf('machines'), rowsOf('processes')])
      if (format !== 'table') return printBody(JSON.stringify({ machines, processes }), format)
      if (machines.length === 0) return notice('No node runs with --processes.')
      printTable({
        head: ['Machine', 'State', 'Restarts'],
        rows: machines.map((row) => cellsOf(row, ['name', 'state', 'restarts'])),
      })
      printTable({
        head: ['Process', 'Node', 'State', 'Pid', 'Restarts', 'Last failure', 'Since'],
        rows: processes.map((row) => [
          ...cellsOf(row, ['name', 'node_id', 'state', 'pid', 'restarts', 'last_failure']),
          localTime(numberAt(row, 'since')),
        ]),
      })
    })
}

function cellsOf(row: unknown, columns: readonly string[]): string[] {
  return columns.map((column) => textAt(row, column) ?? `${numberAt(row, column) ?? '-'}`)
}
