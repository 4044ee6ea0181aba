/**
 * The dashboard page for machines. Every process has the supervisor's report, so a process that is
 * down still has a row.
 */
import type { SystemPage, SystemTableRow } from '../../../cluster/contract/index.ts'
import { isFailing } from './doctor.ts'
import type { MachineView } from './machine-view.ts'
import { isServing, type ProcessReport } from './messages.ts'

export const machinePage: SystemPage = {
  path: 'machines',
  title: 'Machines',
  about: 'Nodes that run as the processes of one machine, behind one port.',
  tables: [
    {
      type: 'machines',
      title: 'Machines',
      row: 'machine',
      columns: {
        name: 'The address that its processes share',
        state: 'How many of its processes serve',
        processes: 'Processes that it is to have',
        restarts: 'Starts after a failure, of all its processes',
      },
      none: 'No node runs with --processes.',
    },
    {
      type: 'processes',
      title: 'Processes',
      row: 'process',
      columns: {
        name: 'Its machine, and its number there',
        state: 'Whether it serves',
        node: 'Its node',
        restarts: 'Starts after a failure',
        replacements: 'Starts by a reload, or by an operator',
        since: 'When it was started',
        pid: 'Its id in the operating system',
        last_failure: 'How it last ended without being asked to',
      },
      none: 'No node runs with --processes.',
    },
  ],
}

const STATES = {
  starting: 'starts',
  running: 'serves',
  stopping: 'stops',
  waiting: 'waits for its next start',
} as const

export function machineRows(
  type: string,
  { report, settings, sharedUrl }: MachineView,
): SystemTableRow[] {
  const { processes, reloadFailure } = report
  const name = sharedUrl.replace(/^\w+:\/\//, '')
  const place = (url: string | null | undefined) =>
    url && { node_id: url, cluster_id: settings.clusterId }
  if (type === 'processes') {
    return processes.map((one) => ({
      id: `${name} ${one.number}`,
      mark: markOf(one),
      name: `${name} #${one.number}`,
      state: stateOf(one),
      restarts: one.restarts,
      replacements: one.replacements,
      since: one.startedAt,
      pid: one.pid === null ? null : `${one.pid}`,
      last_failure: one.lastFailure?.reason ?? null,
      ...place(one.url),
    }))
  }
  const serving = processes.filter(isServing).length
  const reload = reloadFailure === null ? '' : `; its last reload stopped: ${reloadFailure.reason}`
  return [
    {
      id: name,
      mark: reloadFailure !== null || processes.some(isTroubled) ? 'warning' : 'ok',
      name,
      state: `${serving} of ${processes.length} serve${reload}`,
      processes: processes.length,
      restarts: processes.reduce((sum, { restarts }) => sum + restarts, 0),
      ...place(processes[0]?.url),
    },
  ]
}

function stateOf(process: ProcessReport): string {
  if (process.isStuck)
    return process.state === 'running' ? 'does not respond' : 'hangs in its start'
  const state = STATES[process.state]
  return isFailing(process) ? `keeps failing, and ${state}` : state
}

function isTroubled(process: ProcessReport): boolean {
  return process.isStuck || isFailing(process)
}

function markOf(process: ProcessReport): 'ok' | 'info' | 'warning' {
  if (isTroubled(process)) return 'warning'
  return process.state === 'running' ? 'ok' : 'info'
}
