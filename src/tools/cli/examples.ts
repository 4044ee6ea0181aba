/**
 * An example of every command, keyed by the command's words, such as `queue send`. The examples
 * assume that MPREG_URL points to a node with queues and a cache, and MPREG_MONITORING_URL to its
 * monitoring service.
 */
import { topCommands } from './commands.ts'

export const examples: ReadonlyMap<string, string> = new Map(
  topCommands.flatMap(({ examples = {}, name }) =>
    Object.entries(examples).map(
      ([words, example]) => [`${name} ${words}`.trim(), example] as const,
    ),
  ),
)
