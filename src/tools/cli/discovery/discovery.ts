/**
 * `mpreg discovery` shows what a node knows about services on other nodes, and what it announces
 * itself.
 */
import type { Command } from 'commander'
import { answerFailure, showAnswer } from '../monitoring/answers.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption, printBody } from '../output/body-output.ts'
import { addPolicyCommands } from './policy.ts'
import { addQueryCommands } from './queries.ts'

type Flags = MonitoringFlags & FormatFlags

const parts = ['summary', 'cache', 'policy', 'lag'] as const

export function declareDiscoveryCommands(discovery: Command): void {
  withMonitoringOptions(discovery.command('status'))
    .description('Show export, resolver cache, policy and lag of discovery together.')
    .action(async ({ format = 'json', ...flags }: Flags) => {
      const client = monitorClient(flags)
      const answers = await Promise.all(parts.map((part) => client.getJson(`/discovery/${part}`)))
      printBody(
        `{${answers.map(({ text }, index) => `"${parts[index]}":${text}`).join(',')}}`,
        format,
      )
      const failed = answers.find(({ status }) => status !== 200)
      if (failed !== undefined) throw answerFailure(failed)
    })

  endpoint(discovery.command('lag'), '/discovery/lag').description(
    'Show the age of the last received change and of the last export.',
  )
  endpoint(discovery.command('cache-stats'), '/discovery/cache').description(
    'Show the size and hit rate of the resolver cache.',
  )

  addQueryCommands(discovery)

  const policy = discovery
    .command('policy')
    .description('Show and change who may see which namespace.')
  endpoint(policy.command('status'), '/discovery/policy').description(
    'Show the current rules, and their latest decisions.',
  )
  addPolicyCommands(discovery, policy)
}

function endpoint(command: Command, path: string): Command {
  return withMonitoringOptions(command).action((flags: Flags) =>
    showAnswer(monitorClient(flags), path, flags.format),
  )
}

function withMonitoringOptions(command: Command): Command {
  return monitoringOptions(command).addOption(formatOption('json'))
}
