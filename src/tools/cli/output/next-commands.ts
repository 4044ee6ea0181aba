/**
 * Makes suggested follow-up commands work as printed, by adding the URL and token file from the
 * current command line. Values that come from the environment are not added, because the next
 * command inherits them.
 */
import type { Command } from 'commander'
import { shellCommand } from '../../../core/telemetry/index.ts'

export interface GivenOptions {
  /** The monitoring URL from `--url`, or undefined if it came from the environment. */
  readonly url?: string | undefined
  /** Set if the URL is that of a database, which both kinds of command take. */
  readonly isDatabase?: boolean
  readonly tokenFile?: string | undefined
}

/** Adds the user's options to a command that a finding or an explanation suggests. */
export type NextCommand = (command: string) => string

/** Returns the program with the named command declared, so that its options can be inspected. */
export type WithCommand = (name: string) => Promise<Command>

/**
 * Creates a function that adds the given options to suggested commands.
 * @param commands The commands that will be passed to that function.
 * @param nodeUrl The URL of the node behind the monitoring service, for commands that connect to a
 *   node directly.
 */
export async function nextCommands(
  withCommand: WithCommand,
  commands: readonly string[],
  { isDatabase, tokenFile, url }: GivenOptions,
  nodeUrl?: string,
): Promise<NextCommand> {
  if (url === undefined && tokenFile === undefined) return (command) => command
  const options = new Map<string, ReadonlySet<string>>()
  for (const command of commands) {
    const [program, name = ''] = command.split(' ')
    if (program === 'mpreg') options.set(command, optionsOf(await withCommand(name), command))
  }
  return (command) => {
    const takes = options.get(command) ?? new Set()
    const asksService = takes.has('--token-file')
    const address = asksService || isDatabase ? url : url && nodeUrl
    const missing = [
      ['--url', address],
      ['--token-file', tokenFile],
    ] as const
    return missing.reduce(
      (text, [option, value]) =>
        value !== undefined && takes.has(option) && !command.includes(` ${option} `)
          ? withOption(text, option, value)
          : text,
      command,
    )
  }
}

/** Returns the long options that the command in `line` accepts. */
function optionsOf(program: Command, line: string): ReadonlySet<string> {
  let at = program
  for (const word of line.split(' ').slice(1)) {
    const next = at.commands.find((child) => child.name() === word)
    if (next === undefined) break
    at = next
  }
  return new Set(at.options.flatMap(({ long }) => long ?? []))
}

/**
 * Adds an option to a command. The option goes before any `--`, because all words after that are
 * positional arguments.
 */
function withOption(command: string, option: string, value: string): string {
  const end = command.indexOf(' -- ')
  const [head, rest] = end < 0 ? [command, ''] : [command.slice(0, end), command.slice(end)]
  return `${shellCommand(`${head} ${option}`, value)}${rest}`
}
