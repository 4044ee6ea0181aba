/** Defines the system for commands that wait and for requests that are followed while they run. */
import type { SystemDefinition } from '../contract/index.ts'
import { type CommandsSnapshot, commandsMetrics } from './metrics.ts'
import type { NodeCommands } from './node-commands.ts'

export const commandsSystem: SystemDefinition<NodeCommands, CommandsSnapshot> = {
  name: 'commands',
  logScopes: {
    'core.topic_dependency': {
      component: 'the dependencies that commands wait for, and their arrival',
      aliases: ['core.topic_dependency_resolver'],
    },
  },
  metrics: commandsMetrics,
  explains: [
    {
      kind: 'request',
      subject: 'id of the request',
      summary: 'What the commands of a running request wait for, and what came instead.',
    },
  ],
  async load() {
    const { RunningCommands } = await import('./running-commands.ts')
    return (host) => new RunningCommands(host)
  },
}
