/** `mpreg mcp` serves the Model Context Protocol to a coding agent on standard input and output. */
import { finished } from 'node:stream/promises'
import type { Command } from 'commander'
import { stopPassiveNode } from '../options/database-use.ts'
import {
  findMonitorClient,
  type MonitoringFlags,
  serviceOptions,
} from '../options/monitoring-options.ts'
import { CommandFailure, firstLine } from '../output/outcome.ts'

/** An editor may stay open for days, and a passive node's polls would keep a database awake. */
const PASSIVE_IDLE_MS = 120_000

export function declareMcpCommand(mcp: Command, version: string): void {
  serviceOptions(mcp)
    .option('--allow-actions', 'also let the agent preview and run the actions of mpreg act')
    .action(async (flags: MonitoringFlags & { readonly allowActions?: true }) => {
      // The SDK is loaded only here, so that help and completion work without it.
      const { serve } = await import('./server.ts').catch((cause: unknown) => {
        // An unexpected error would go to standard output, which belongs to the protocol.
        throw new CommandFailure(`mpreg mcp cannot start: ${firstLine(cause)}`, { cause })
      })
      let idle: NodeJS.Timeout | undefined
      serve({
        version,
        allowsActions: flags.allowActions === true,
        // An agent's session outlasts restarts of the nodes, so each tool call looks for one anew.
        findNode() {
          clearTimeout(idle)
          idle = setTimeout(stopPassiveNode, PASSIVE_IDLE_MS).unref()
          return findMonitorClient(flags)
        },
      })
      // The command's passive node is stopped when this action ends.
      await finished(process.stdin, { writable: false }).catch(() => {})
    })
}
