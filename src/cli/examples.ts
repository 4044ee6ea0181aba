/**
 * An example of every command, by its words: `queue send`. MPREG_URL names a node with queues and a
 * cache, MPREG_MONITORING_URL its monitoring service.
 */
import { topCommands } from './commands.ts'

export const examples: ReadonlyMap<string, string> = new Map(
  topCommands.flatMap(({ examples = {}, name }) =>
    Object.entries(examples).map(
      ([words, example]) => [`${name} ${words}`.trim(), example] as const,
    ),
  ),
)
