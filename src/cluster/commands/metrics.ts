/** Statistics about requests that wait for something or report partial results. */
import { counter, gauge, type MetricSection, metricTable } from '../../core/telemetry/index.ts'
import type { RunningCommands } from './running-commands.ts'

export type CommandsSnapshot = ReturnType<RunningCommands['snapshot']>

const commands = (snapshot: CommandsSnapshot) => snapshot

export const commandsMetrics: readonly MetricSection<CommandsSnapshot>[] = [
  {
    title: 'Commands that wait, and partial results',
    metrics: [
      ...metricTable(gauge, commands, {
        commands_followed: [
          'Running requests that wait for an event or send partial results.',
          'followed',
        ],
        commands_waits: ['Messages, values and results that commands wait for.', 'waits'],
      }),
      ...metricTable(counter, commands, {
        commands_waits_unmet: ['Requests that ended while they still waited.', 'unmet'],
        commands_parts: ['Partial results sent to clients.', 'parts'],
      }),
    ],
  },
]
