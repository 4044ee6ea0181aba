/**
 * The machine as a system of a node. It supplies what the dashboard, the doctor and the metrics
 * show about the machine's processes.
 */
import type { SystemDefinition } from '../../../cluster/contract/index.ts'
import { counter, counterBy } from '../../../core/telemetry/index.ts'
import type { CallCounts } from './calls/machine-call.ts'
import { machineDoctor, machineFacts } from './doctor.ts'
import { type MachineView, machineViews } from './machine-view.ts'
import { machinePage, machineRows } from './page.ts'

interface MachineSnapshot {
  readonly restarts: number
  readonly calls: Readonly<CallCounts> | undefined
}

const MOVED_BY = 'the node runs with --processes'

export const machineSystem: SystemDefinition<object, MachineSnapshot | undefined> = {
  name: 'machine',
  capability: 'machine',
  metrics: [
    {
      title: 'Processes of a machine',
      metrics: [
        counter(
          'machine_restarts',
          'How often the supervisor has started this process again after a failure.',
          MOVED_BY,
          (machine) => machine?.restarts,
        ),
        counterBy(
          'event',
          'machine_calls',
          'Client calls that were handed to another process, taken over from one, rescued from a process that exited, or interrupted by its exit.',
          MOVED_BY,
          (machine) => machine?.calls && Object.entries(machine.calls),
        ),
      ],
    },
  ],
  charts: [],
  page: machinePage,
  doctor: machineDoctor,
  isOn: (settings) => machineViews.has(settings),

  create({ settings }) {
    const own = machineViews.get(settings) as MachineView
    return {
      api: {},
      rows: (type) => machineRows(type, own),
      snapshot: () => ({
        restarts: own.report.processes[own.number - 1]?.restarts ?? 0,
        calls: own.callCounts,
      }),
      facts: () => machineFacts(own),
    }
  },
}
