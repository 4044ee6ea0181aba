/**
 * `mpreg console` is a single prompt at which operators inspect and change a fabric. With `-c` or
 * piped input, it runs a script instead.
 */
import { createInterface } from 'node:readline'
import { type Command, Option } from 'commander'
import {
  askNode,
  type MonitoringFlags,
  monitorClient,
  serviceOptions,
} from '../options/monitoring-options.ts'
import { type FormatFlags, formatOption } from '../output/body-output.ts'
import { CommandFailure, EXIT_OK, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { confirmed } from '../terminal/confirm.ts'
import { printPaged } from '../terminal/pager.ts'
import { Console, EXIT_FORBIDDEN, EXIT_UNREACHABLE, MODES, type Mode } from './console.ts'
import { converse } from './prompt.ts'

interface ConsoleFlags extends MonitoringFlags, FormatFlags {
  readonly command?: string
  readonly mode: Mode
  readonly yes?: boolean
}

export function declareConsole(command: Command): void {
  serviceOptions(command)
    .addOption(formatOption('table'))
    .option('-c, --command <commands>', 'run these commands, separated by ;, and exit')
    .addOption(
      new Option('--mode <mode>', 'exec to look, config to change, diag to explain')
        .choices([...MODES])
        .default('exec'),
    )
    .option('--yes', 'do not ask before a change')
    .action(async (_flags: ConsoleFlags, acting: Command) => {
      process.exitCode = await start(acting)
    })
}

/** Connects to the node, runs the console, and returns the exit code. */
async function start(acting: Command): Promise<number> {
  try {
    await askNode(acting, acting)
  } catch (error) {
    const isRefused = error instanceof UsageError && error.cause !== undefined
    if (!isRefused && !(error instanceof CommandFailure)) throw error
    notice(...error.lines)
    return isRefused ? EXIT_FORBIDDEN : EXIT_UNREACHABLE
  }
  const flags = acting.opts<ConsoleFlags>()
  const isInteractive = flags.command === undefined && process.stdin.isTTY
  const console = new Console({
    client: monitorClient(flags),
    format: flags.format ?? 'table',
    mode: flags.mode,
    isSure: flags.yes === true,
    write: (text) => process.stdout.write(text),
    ...(isInteractive && {
      writePaged: printPaged,
      confirm: (question) => confirmed(question, () => {}),
    }),
  })
  if (isInteractive) return converse(console, { input: process.stdin, output: process.stdout })
  return runScript(console, flags.command?.split('\n') ?? createInterface({ input: process.stdin }))
}

/**
 * Runs a script and stops at the first command that fails. Lines that begin with `#` are comments.
 */
async function runScript(
  console: Console,
  lines: Iterable<string> | AsyncIterable<string>,
): Promise<number> {
  for await (const line of lines) {
    const code = /^\s*#/.test(line) ? EXIT_OK : await console.run(line)
    if (code !== EXIT_OK || console.isOver) return code
  }
  return EXIT_OK
}
