/** `mpreg server` runs a node in the foreground. */
import { statSync } from 'node:fs'
import { type Command, Option } from 'commander'
import { filePath, readTextFileSync } from '../../core/files/index.ts'
import {
  createOperatedNode,
  type GivenSetting,
  givenByOptions,
  isSupervisedProcess,
  type Node,
  ProcessesError,
  problemsOfOptions,
  SettingsError,
  type ShownSetting,
  type StartOption,
  serverStartOptions,
  settingsOfOperator,
} from '../../node/app/index.ts'
import {
  type Format,
  type FormatFlags,
  formatOption,
  printBody,
  printJson,
} from './output/body-output.ts'
import { CommandFailure, EXIT_FAILURE, UsageError, verboseWanted } from './output/outcome.ts'
import { notice } from './output/remark.ts'
import { printTable } from './output/table.ts'
import { processesOption, runProcesses } from './processes.ts'

export function declareServerCommands(server: Command, program: Command): void {
  const start = server
    .command('start')
    .description('Run a node until you stop it, configured by a settings file, options, or both.')
    .argument('[file]', 'settings file (.toml or .json); options override it')
    .addHelpText(
      'after',
      '\nSettings without an option come from the file, or from MPREG_… variables: docs/reference/settings.md lists them.',
    )
  for (const option of serverStartOptions()) start.addOption(commandLineOption(option))
  start.addOption(processesOption())
  start.action((file: string | undefined, { processes, ...options }: Record<string, unknown>) => {
    const given = [...givenByOptions(givenOnly(start, options)), ...verbosity(program)]
    const isSupervisor = processes !== undefined && !isSupervisedProcess()
    return isSupervisor ? runMachine(file, given, processes as number) : run(file, given)
  })

  server
    .command('start-config')
    .description('Run a node from a settings file, without options for settings.')
    .argument('<file>', 'settings file')
    .action((file: string) => run(file, verbosity(program)))

  server
    .command('settings')
    .description(
      'Print the settings that a node started here would have, and where each comes from. Starts no node.',
    )
    .argument('[file]', 'settings file; default: none')
    .option('--all', 'also settings that have their default')
    .addOption(formatOption('table'))
    .action(async (given: string | undefined, { all = false, format = 'table' }: SettingsFlags) => {
      const file = given === undefined ? undefined : existingFile(given)
      const input = { environment: process.env, ...(file !== undefined && { file }) }
      const { show, warnings } = await reportingSettingsErrors(wrongSettings, () =>
        settingsOfOperator(input),
      )
      if (warnings.length > 0) notice(...warnings.map((warning) => `Warning: ${warning}`))
      printSettings(
        show().filter(({ from }) => all || from !== null),
        format,
      )
    })
}

async function run(given: string | undefined, options: readonly GivenSetting[]): Promise<void> {
  const input = { options, environment: process.env }
  if (given === undefined)
    return serve(await reportingSettingsErrors(wrongOptions, () => createOperatedNode(input)))
  const file = existingFile(given)
  const node = await reportingSettingsErrors(wrongSettings, () =>
    createOperatedNode({ ...input, file }),
  )
  return serve(node, () => reloadRouting(node, file))
}

/**
 * Runs `count` supervised processes, each with the same command line. The settings are validated
 * here first, so that errors are reported as they are for a single node.
 */
async function runMachine(
  given: string | undefined,
  options: readonly GivenSetting[],
  count: number,
): Promise<void> {
  const file = given === undefined ? undefined : existingFile(given)
  const input = { options, environment: process.env, ...(file !== undefined && { file }) }
  await reportingSettingsErrors(file === undefined ? wrongOptions : wrongSettings, () =>
    settingsOfOperator(input),
  )
  tolerateOutputErrors()
  const [, program = '', ...args] = process.argv
  await runProcesses({
    program,
    args,
    count,
    onReady: ({ monitoringUrl, sharedUrl }) => printEndpoint({ url: sharedUrl, monitoringUrl }),
  })
}

interface SettingsFlags extends FormatFlags {
  readonly all?: boolean
}

function printSettings(settings: readonly ShownSetting[], format: Format): void {
  if (format === 'json') printJson(settings)
  else if (format === 'compact') printBody(JSON.stringify({ settings }), 'compact')
  else {
    const rows = settings.map(({ from, setting, value }) => [
      setting,
      JSON.stringify(value),
      from ?? 'default',
    ])
    printTable({ head: ['Setting', 'Value', 'From'], rows })
  }
}

function verbosity(program: Command): readonly GivenSetting[] {
  return verboseWanted(program.opts())
    ? [{ name: '--verbose', path: ['log_level'], value: 'DEBUG' }]
    : []
}

function existingFile(given: string): string {
  const file = filePath(given)
  if (isMissing(file)) throw new UsageError(`Settings file '${file}' does not exist.`)
  return file
}

/**
 * Converts a settings error to a command error. The usage text is printed only if the command line
 * is at fault, not if only environment variables are.
 */
function wrongOptions(error: SettingsError): Error {
  const isOfVariables = error.problems.every(
    ({ givenBy }) => givenBy !== undefined && !givenBy.startsWith('--'),
  )
  return isOfVariables
    ? wrongSettings(error)
    : new UsageError(problemsOfOptions(error), { cause: error })
}

function wrongSettings(error: SettingsError): Error {
  return new CommandFailure(`Error: ${error.message}`.split('\n'), { cause: error })
}

/**
 * Reloads the routing settings on SIGHUP. An invalid file changes nothing, and its errors go to
 * standard error.
 */
function reloadRouting(node: Node, file: string): void {
  try {
    node.reloadRouting(readTextFileSync(file), /\.json$/i.test(file) ? 'json' : 'toml', file)
  } catch (error) {
    notice(
      ...`Error: ${(error as Error).message}; the routing settings stay as they are`.split('\n'),
    )
  }
}

function commandLineOption({
  choices,
  default: value,
  flags,
  help,
  repeatable,
}: StartOption): Option {
  const text = flags.startsWith('--no-')
    ? `The opposite of --${flags.slice('--no-'.length)}.`
    : help
  const option = new Option(flags, value === undefined ? text : `${text} (default: ${value})`)
  if (choices !== undefined) option.choices([...choices])
  if (repeatable)
    option.argParser((word: string, before: readonly string[] = []) => [...before, word])
  return option
}

/**
 * Returns only the options that were given on the command line. The settings supply the defaults
 * for the rest.
 */
function givenOnly(command: Command, options: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(options).filter(([name]) => command.getOptionValueSource(name) === 'cli'),
  )
}

/**
 * Runs `read` and converts settings errors into messages that point the operator to their source:
 * the command line, the environment or the file.
 */
async function reportingSettingsErrors<T>(
  failure: (error: SettingsError) => Error,
  read: () => T | Promise<T>,
): Promise<T> {
  try {
    return await read()
  } catch (error) {
    if (error instanceof ProcessesError) throw expectedFailure(error)
    throw error instanceof SettingsError ? failure(error) : error
  }
}

async function serve(node: Node, onHangUp?: () => void): Promise<void> {
  tolerateOutputErrors()
  const { started, stopped } = runUntilSignal(node)
  await started.catch((error: unknown) => {
    throw expectedFailure(error) ?? error
  })
  if (onHangUp !== undefined) process.on('SIGHUP', onHangUp)
  if (!isSupervisedProcess()) printEndpoint(node)
  // bin/mpreg now caches the code that the start has compiled.
  process.emit('mpreg:started' as never)
  await stopped
}

/**
 * Converts a typed error, such as a port in use or a storage that cannot be opened, to a
 * `CommandFailure`. Typed errors have a code and a self-explanatory message. Returns undefined for
 * any other error.
 */
function expectedFailure(error: unknown): CommandFailure | undefined {
  const isTyped =
    error instanceof Error &&
    error.name !== 'Error' &&
    typeof (error as { readonly code?: unknown }).code === 'string'
  return isTyped
    ? new CommandFailure(`Error: ${error.message}`.split('\n'), { cause: error })
    : undefined
}

/**
 * Keeps the node running if standard output fails because the reader has exited or the disk is
 * full. Only the output is lost.
 */
function tolerateOutputErrors(): void {
  let isReported = false
  process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
    // EPIPE means that the reader has exited, for example a script that only needed the address.
    if (code === 'EPIPE' || isReported) return
    isReported = true
    process.stderr.write(
      `Standard output cannot be written; the node keeps running without it: ${message}\n`,
    )
  })
}

/**
 * Prints the node's addresses for scripts to read, one per line, with the ports that were actually
 * bound.
 */
export function printEndpoint({ monitoringUrl, url }: Pick<Node, 'url' | 'monitoringUrl'>): void {
  const monitoring =
    monitoringUrl === null
      ? ''
      : `Monitoring endpoint: ${monitoringUrl}\nMPREG_MONITORING_URL=${monitoringUrl}\n`
  process.stdout.write(`Server endpoint: ${url}\nMPREG_URL=${url}\n${monitoring}`)
}

export interface ServerRun {
  /** Resolves once the node is listening. */
  readonly started: Promise<void>
  /** Resolves when the node has stopped after a signal. */
  readonly stopped: Promise<void>
  /** Aborts on the first signal. */
  readonly stopping: AbortSignal
}

/**
 * Starts a node. The first SIGINT or SIGTERM stops it cleanly, even during startup, and a second
 * one ends the process immediately.
 * @internal
 */
export function runUntilSignal(node: Node): ServerRun {
  const started = node.start()
  const stopping = new AbortController()
  const { promise: stopped, reject, resolve } = Promise.withResolvers<void>()
  const onSignal = () => {
    if (stopping.signal.aborted) process.exit(EXIT_FAILURE)
    stopping.abort()
    started.then(() => node.stop()).then(resolve, reject)
  }
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal)
  // A failed start is reported through `started`. Remove the handlers then, so that signals end the
  // process in the usual way.
  started.catch(() => process.off('SIGINT', onSignal).off('SIGTERM', onSignal))
  stopped.catch(() => {})
  return { started, stopped, stopping: stopping.signal }
}

/**
 * Returns whether a file does not exist. A permission error gives false, so that the later read
 * reports the real reason.
 */
function isMissing(file: string): boolean {
  try {
    return statSync(file, { throwIfNoEntry: false }) === undefined
  } catch {
    return false
  }
}
