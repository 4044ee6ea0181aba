/** Assigns ports to the processes of a machine. */
import { type LogScope, mapConcurrently } from '../../../../core/base/index.ts'
import type { MachinePorts, WantedPorts } from '../../../host/index.ts'
import { claimPort, ProcessesError } from '../../../host/index.ts'

const PORT_MAX = 65_535

/**
 * Process N gets `port` + N and `monitoring_port` + N - 1, so that firewalls and member lists can
 * refer to fixed ports. Without these settings, free ports are chosen. The first process to ask
 * determines the ports for all later ones.
 */
export function createPortPlan(log: LogScope, count: number) {
  const numbers = Array.from({ length: count }, (_, index) => index + 1)
  let first: { readonly wanted: string; readonly ports: Promise<MachinePorts> } | undefined

  async function plan({ monitoringPort, port }: WantedPorts): Promise<MachinePorts> {
    const shared = port ?? (await claimPort(log, 'servers'))
    const own = await mapConcurrently(numbers, 1, async (number) =>
      port === null ? claimPort(log, 'servers') : port + number,
    )
    // Avoid the monitoring port range. Linux uses it for outgoing connections, which could take a
    // port while its process restarts.
    const monitoring = await mapConcurrently(numbers, 1, async (number) =>
      monitoringPort === null ? claimPort(log, 'servers') : monitoringPort + number - 1,
    )
    const all = [shared, ...own, ...monitoring]
    if (new Set(all).size === all.length && Math.max(...all) <= PORT_MAX)
      return { shared, own, monitoring }
    throw new ProcessesError(
      `${count} processes need the ports ${shared} to ${own.at(-1)}, and ${monitoring[0]} to ${monitoring.at(-1)} for monitoring. Choose port and monitoring_port so that these do not overlap, and end below ${PORT_MAX + 1}`,
    )
  }

  /**
   * Rejects with `ProcessesError` if the ports overlap, are out of range, or differ from the first
   * request.
   */
  return async (wanted: WantedPorts): Promise<MachinePorts> => {
    first ??= { wanted: JSON.stringify(wanted), ports: plan(wanted) }
    if (first.wanted === JSON.stringify(wanted)) return first.ports
    throw new ProcessesError(
      'host, port or monitoring_port differ from those that the machine started with. To change them, stop the supervisor and start it again',
    )
  }
}
