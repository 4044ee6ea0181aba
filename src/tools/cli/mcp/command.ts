/** `mpreg mcp` serves the Model Context Protocol to a coding agent on standard input and output. */
import type { Command } from 'commander'
import {
  findMonitorClient,
  type MonitoringFlags,
  serviceOptions,
} from '../options/monitoring-options.ts'
import { CommandFailure, firstLine } from '../output/outcome.ts'

export function declareMcpCommand(mcp: Command, version: string): void {
  serviceOptions(mcp)
    .option('--allow-actions', 'also let the agent preview and run the actions of mpreg act')
    .action(async (flags: MonitoringFlags & { readonly allowActions?: true }) => {
      // The SDK is loaded only here, so that help and completion work without it.
      const { serve } = await import('./server.ts').catch((cause: unknown) => {
        // An unexpected error would go to standard output, which belongs to the protocol.
        throw new CommandFailure(`mpreg mcp cannot start: ${firstLine(cause)}`, { cause })
      })
      serve({
        version,
        allowsActions: flags.allowActions === true,
        // An agent's session outlasts restarts of the nodes, so each tool call looks for one anew.
        findNode: () => findMonitorClient(flags),
      })
    })
}
