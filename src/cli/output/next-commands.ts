/**
 * The commands that an answer leads to, so that they work as printed: with the address and the
 * token that this command line has, unless both come from the environment, which the next command
 * has too.
 */
import type { Command } from 'commander'
import { shellCommand } from '../../telemetry/index.ts'

export interface GivenOptions {
  /** The monitoring service named by `--url`; undefined: by the environment. */
  readonly url?: string | undefined
  readonly tokenFile?: string | undefined
}

/** Completes a command of a finding or an explanation. */
export type NextCommand = (command: string) => string

/** Returns the program with a command declared, which says what options that takes. */
export type WithCommand = (name: string) => Promise<Command>

/**
 * @param commands those that will be completed
 * @param nodeUrl of the node behind the service: commands that connect to nodes take that
 */
export async function nextCommands(
  withCommand: WithCommand,
  commands: readonly string[],
  { tokenFile, url }: GivenOptions,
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
    const address = asksService ? url : url && nodeUrl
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

/** Of the command that a line names. */
function optionsOf(program: Command, line: string): ReadonlySet<string> {
  let at = program
  for (const word of line.split(' ').slice(1)) {
    const next = at.commands.find((child) => child.name() === word)
    if (next === undefined) break
    at = next
  }
  return new Set(at.options.flatMap(({ long }) => long ?? []))
}

/** Before `--`, after which all words are arguments. */
function withOption(command: string, option: string, value: string): string {
  const end = command.indexOf(' -- ')
  const [head, rest] = end < 0 ? [command, ''] : [command.slice(0, end), command.slice(end)]
  return `${shellCommand(`${head} ${option}`, value)}${rest}`
}
