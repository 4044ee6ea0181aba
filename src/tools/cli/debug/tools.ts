/**
 * `mpreg debug TOOL` is the command line for the debugging tools. The tool's verdict determines the
 * exit code.
 */
import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  CannotJudgeError,
  type DebugTool,
  debugTools,
  nameOnLine,
  reportText,
  type ToolOption,
  writeReport,
} from '../../debug/index.ts'
import { printable } from '../output/lines.ts'
import { report, verboseWanted } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { ENDING_SIGNALS } from '../terminal/interrupt.ts'

/** The options that every tool accepts in addition to its own. */
interface CommonFlags {
  readonly json?: boolean
  readonly quiet?: boolean
  readonly outputJson?: string
}

const EXIT_NO_VERDICT = 2

/**
 * Declares a subcommand for each debugging tool.
 * @param words The command-line arguments. Only the tool that they name is loaded. If they do not
 *   include `debug`, all tools are loaded.
 */
export async function declareDebugTools(debug: Command, words: readonly string[]): Promise<void> {
  for (const { aliases = [], load, name, summary } of debugTools) {
    const command = debug.command(name).description(summary)
    for (const alias of aliases) command.alias(alias)
    if (words.includes('debug') && ![name, ...aliases].some((known) => words.includes(known)))
      continue
    declareTool(command, await load())
  }
}

function declareTool(command: Command, tool: DebugTool): void {
  for (const [name, option] of Object.entries(tool.options)) {
    command.addOption(declared(nameOnLine(name), option))
    if (option.kind === 'list' && option.alias !== undefined)
      command.addOption(declared(option.alias, option).hideHelp())
  }
  command
    .option('--output-json <file>', 'also write the report to this file')
    .option('--json', 'print only the report, as JSON')
    .option('--quiet', 'print only the verdict')
    .action(async (values: CommonFlags & Record<string, unknown>) => {
      process.exitCode = await run(tool, values, verboseWanted(command.optsWithGlobals()))
    })
}

async function run(
  tool: DebugTool,
  values: CommonFlags & Record<string, unknown>,
  isVerbose: boolean,
): Promise<number> {
  const { json = false, outputJson, quiet = false } = values
  const print = (line: string): void => void process.stdout.write(`${printable(line)}\n`)
  const interruption = new AbortController()
  const interrupt = (): void => interruption.abort()
  // Handle each signal only once, so that a second Ctrl-C ends the process immediately.
  for (const signal of ENDING_SIGNALS) process.once(signal, interrupt)
  try {
    const say = json || quiet ? () => {} : print
    const found = await tool.run(flagsOf(tool, values), { signal: interruption.signal, say })
    if (json) process.stdout.write(reportText(found.report))
    else for (const line of quiet ? found.lines.slice(-1) : found.lines) print(line)
    // Write the report after printing the verdict, so that a write error cannot lose a result that
    // may have taken hours.
    if (outputJson !== undefined) writeReport(outputJson, found.report)
    return found.exitCode
  } catch (error) {
    if (interruption.signal.aborted) notice('Interrupted: there is no verdict.')
    else if (error instanceof CannotJudgeError) notice(error.message)
    else report(error, isVerbose)
    return EXIT_NO_VERDICT
  } finally {
    for (const signal of ENDING_SIGNALS) process.off(signal, interrupt)
  }
}

/**
 * Collects the option values for a tool. Values given under an option's alias are merged with
 * those given under its current name.
 */
function flagsOf(
  { options }: DebugTool,
  values: Readonly<Record<string, unknown>>,
): Parameters<DebugTool['run']>[0] {
  const flags = Object.entries(options).map(([name, option]) => {
    if (option.kind === 'switch') return [name, isOn(name, values)] as const
    if (option.kind !== 'list') return [name, values[name]] as const
    const aliased =
      option.alias === undefined
        ? []
        : (values[new Option(`--${option.alias}`).attributeName()] ?? [])
    return [name, [...((values[name] ?? []) as string[]), ...(aliased as string[])]] as const
  })
  return Object.fromEntries(flags) as Parameters<DebugTool['run']>[0]
}

/**
 * Returns whether a switch is on. Commander parses `--no-fail` as `fail: false`, so switches whose
 * names begin with `no` are looked up that way.
 */
function isOn(name: string, values: Readonly<Record<string, unknown>>): boolean {
  const [, opposite] = /^no([A-Z].*)$/.exec(name) ?? []
  return opposite === undefined
    ? values[name] === true
    : values[opposite.charAt(0).toLowerCase() + opposite.slice(1)] === false
}

function declared(name: string, option: ToolOption): Option {
  const value =
    option.kind === 'switch' ? '' : ` <${option.kind === 'choice' ? 'name' : option.value}>`
  const result = new Option(`--${name}${value}`, option.help)
  switch (option.kind) {
    case 'choice':
      return result.choices([...option.choices]).default(option.default)
    case 'text':
      if (option.default !== undefined) result.default(option.default)
      return result.makeOptionMandatory(option.isRequired === true)
    case 'number':
    case 'whole':
      return result
        .default(option.default)
        .argParser((text) => Math.max(option.min, numberOf(text, option.kind === 'whole')))
    case 'list':
      return result.argParser((text: string, others: readonly string[] = []) => [...others, text])
    default:
      return result
  }
}

function numberOf(text: string, isWhole: boolean): number {
  const number = text.trim() === '' ? Number.NaN : Number(text)
  if (isWhole ? !Number.isSafeInteger(number) : !Number.isFinite(number)) {
    throw new InvalidArgumentError(`Expected a ${isWhole ? 'whole number' : 'number'}.`)
  }
  return number
}
