/**
 * The entry point of the `mpreg` command. It declares the command tree and maps outcomes to exit
 * codes. Each command group has its own file, which is loaded only when the command line names the
 * group, so a client command does not load the server.
 */
import { readFileSync } from 'node:fs'
import { Command, CommanderError } from 'commander'
import { hiddenVariables } from '../core/base/index.ts'
import { mainCommands, topCommands } from '../tools/cli/commands.ts'
import { examples } from '../tools/cli/examples.ts'
import { noteCommand, stopPassiveNode } from '../tools/cli/options/database-use.ts'
import { addJsonOption, applyJsonOption } from '../tools/cli/output/json-mode.ts'
import { printable } from '../tools/cli/output/lines.ts'
import {
  EXIT_FAILURE,
  EXIT_OK,
  EXIT_USAGE,
  report,
  UsageError,
  verboseWanted,
} from '../tools/cli/output/outcome.ts'
import { notice } from '../tools/cli/output/remark.ts'
import { abortOnInterrupt } from '../tools/cli/terminal/interrupt.ts'

Object.assign(process.env, hiddenVariables(process.env))

const { description, version } = JSON.parse(
  readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
) as { description: string; version: string }

const program = new Command('mpreg')
  .description(`${description}. This command runs nodes, operates them, and finds their faults.`)
  .version(`mpreg, version ${version}`, '--version', 'print the version')
  .option('-v, --verbose', 'log at DEBUG, and show stack traces of errors')
  .helpOption('--help', 'explain a command, with an example')
  .helpCommand(false)
  .showSuggestionAfterError()
  .configureHelp({ showGlobalOptions: false })
  .configureOutput({ outputError: () => {} })
  .addHelpText(
    'after',
    '\nExample:\n  $ mpreg server start --port 10000\n  $ mpreg client call echo hello --url ws://127.0.0.1:10000',
  )
  .hook('preAction', (_program, command) => applyJsonOption(command))
  .hook('preAction', (_program, command) => noteCommand(command))
  .exitOverride()

const declared = new Set<string>()
const words = withToolName(process.argv.slice(2))
const named = words.find((word) => !word.startsWith('-'))
const context = {
  program,
  version,
  words,
  whole: () => declare(() => true),
  withCommand: (wanted: string) => declare((name) => name === wanted),
}
addTopCommands()
await declare((name) => name === named)
for (const group of program.commands) inherit(group)

abortOnInterrupt()
process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
  // A node keeps running if its output fails. The server command installs its own listener, which
  // reports the error.
  if (process.stdout.listenerCount('error') > 1) return
  // EPIPE only means that the reader, such as `head`, has read enough. Any other error, such as a
  // full disk, is reported.
  if (code !== 'EPIPE') notice(`Error: Standard output cannot be written: ${message}`)
  process.exit(EXIT_FAILURE)
})
// Ignore write errors on standard error, since only the messages are lost.
process.stderr.on('error', () => {})

try {
  await program.parseAsync(words, { from: 'user' })
} catch (error) {
  process.exitCode = await exitCodeOf(error)
}
await stopPassiveNode()

/**
 * Adds the top-level commands, with the main ones first. The others are hidden only from the short
 * help, because Commander would not suggest a hidden command for a mistyped name. `--all` is not a
 * declared option, since the program would then take it away from subcommands that have their own.
 */
function addTopCommands(): void {
  const isShort = named === undefined && !words.includes('--all')
  const summaries = new Map(topCommands.map(({ name, summary }) => [name, summary]))
  for (const name of new Set([...mainCommands, ...summaries.keys()])) {
    const isMain = mainCommands.includes(name)
    program
      .command(name, { hidden: isShort && !isMain })
      .description(summaries.get(name) ?? '')
      .helpGroup(isMain ? 'Commands:' : 'Advanced commands:')
  }
  const others = summaries.size - mainCommands.length
  if (isShort)
    program.addHelpText('after', `\nRun 'mpreg --help --all' to list ${others} more commands.`)
}

/** A tool of `mpreg debug` may be named by its file, such as `tools/debug/fabric_lab.py`. */
function withToolName(given: string[]): string[] {
  const at = given.findIndex((word) => !word.startsWith('-'))
  const [, file] = /^(?:.*[\\/])?([a-z][\w-]*)(?:\.py)?$/.exec(given[at + 1] ?? '') ?? []
  return given[at] === 'debug' && file !== undefined
    ? given.with(at + 1, file.replaceAll('_', '-'))
    : given
}

/** Declares the options and sub-commands of the selected commands. */
async function declare(wanted: (name: string) => boolean): Promise<Command> {
  for (const { declare: declareInto, name } of topCommands) {
    const command = program.commands.find((child) => child.name() === name)
    if (command === undefined || declared.has(name) || !wanted(name)) continue
    declared.add(name)
    await declareInto(command, context)
    addJsonOption(command)
  }
  return program
}

/**
 * Applies the shared settings to a command and its subcommands, because Commander does not
 * propagate them.
 */
function inherit(command: Command): void {
  command
    .exitOverride()
    .configureOutput({ outputError: () => {} })
    .helpOption('--help', 'show this help')
    .helpCommand(false)
  const example = exampleOf(pathOf(command).slice(1).join(' '))
  if (example !== undefined) command.addHelpText('after', `\nExample:\n  $ ${example}`)
  for (const child of command.commands) inherit(child)
}

/** Returns the example for a command. A group uses the example of its first subcommand. */
function exampleOf(path: string): string | undefined {
  return examples.get(path) ?? [...examples].find(([name]) => name.startsWith(`${path} `))?.[1]
}

async function exitCodeOf(error: unknown): Promise<number> {
  if (error instanceof CommanderError) {
    if (error.code === 'commander.version' || error.code === 'commander.helpDisplayed')
      return EXIT_OK
    // For a group without a subcommand, Commander has already printed the help. For other errors,
    // print the usage of the command that was named.
    if (error.code !== 'commander.help')
      usage([
        ...linesOf(error),
        ...(await subcommandSuggestions(error)),
        ...(await adviceOn(error)),
      ])
    return EXIT_USAGE
  }
  if (error instanceof UsageError) {
    usage(error.lines)
    return EXIT_USAGE
  }
  report(error, verboseWanted(program.opts<{ verbose?: boolean }>()))
  return EXIT_FAILURE
}

function usage(lines: readonly string[]): void {
  const command = addressed(program, words)
  const path = pathOf(command)
  process.stderr.write(
    `Usage: ${path.join(' ')} ${command.usage()}\nTry '${path.join(' ')} --help'.\n\nError: ${lines.map(printable).join('\n')}\n`,
  )
}

/** Returns the names of a command and its parents, starting with the program name. */
function pathOf(command: Command): string[] {
  const path: string[] = []
  for (let at: Command | null = command; at !== null; at = at.parent) path.unshift(at.name())
  return path
}

/**
 * Splits a Commander error into the message and its "Did you mean" suggestion. Any other line break
 * comes from a user's argument and does not start a new line.
 */
function linesOf({ message }: CommanderError): string[] {
  const text = capitalised(message.replace(/^error: /, ''))
  const at = text.lastIndexOf('\n(Did you mean')
  return at < 0 ? [text] : [text.slice(0, at), text.slice(at + 1)]
}

/**
 * For an unknown command, suggests subcommands of the same name, such as `mpreg client call` for
 * `mpreg call`.
 */
async function subcommandSuggestions({
  code,
  message,
}: CommanderError): Promise<readonly string[]> {
  const [, word] = /unknown command '(.*)'$/.exec(message) ?? []
  if (code !== 'commander.unknownCommand' || word === undefined) return []
  const { commands } = await declare(() => true)
  const found = commands.flatMap((group) => group.commands.filter((child) => child.name() === word))
  return found.length === 0
    ? []
    : [`(Did you mean ${found.map((child) => pathOf(child).join(' ')).join(' or ')}?)`]
}

/**
 * Returns advice if the user passed a setting to `mpreg server start` as an option that does not
 * exist.
 */
async function adviceOn({ code, message }: CommanderError): Promise<readonly string[]> {
  const [, option] = /unknown option '(--.*?)'/s.exec(message) ?? []
  if (code !== 'commander.unknownOption' || option === undefined) return []
  if (pathOf(addressed(program, words)).join(' ') !== 'mpreg server start') return []
  const { adviceOnOption } = await import('../node/app/index.ts')
  const advice = adviceOnOption(option)
  return advice === undefined ? [] : [advice]
}

function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** Returns the deepest command that the command line names. */
function addressed(root: Command, words: readonly string[]): Command {
  let command = root
  for (const word of words) {
    if (word.startsWith('-')) continue
    const next = command.commands.find((child) => child.name() === word)
    if (next === undefined) break
    command = next
  }
  return command
}
