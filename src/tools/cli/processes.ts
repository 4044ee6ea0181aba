/**
 * `mpreg run` and `mpreg server start --processes` run several processes, typically one per core,
 * under a supervisor.
 */
import { existsSync, realpathSync, statSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { isAbsolute, resolve } from 'node:path'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { loadSupervisor, ProcessesError, type SuperviseOptions } from '../../node/app/index.ts'
import { isJsonMode } from './output/json-mode.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'

const PROCESSES_MAX = 256

export function processesOption(): Option {
  return new Option(
    '--processes <number>',
    'Run this many processes behind one port, each a node; max: one for each core. SIGHUP replaces them one by one.',
  ).argParser(processCount)
}

export function declareRunCommand(run: Command): void {
  run
    .argument('<program>', 'file that creates and starts a node')
    .argument('[arguments...]', 'arguments for the application; put -- before options')
    .addOption(processesOption().default(processCount('max'), 'max'))
    .action((file: string, args: string[], { processes }: { readonly processes: number }) => {
      if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true)
        throw new UsageError(`Program '${file}' does not exist.`)
      // Symbolic links are left unresolved until each start, so that a reload picks up a new
      // release behind a link.
      const cwd = linkedDirectory()
      const linked = resolve(cwd, file)
      // `..` leads elsewhere from a link than from its target.
      const program = isSameFile(linked, file) ? linked : resolve(file)
      return runProcesses({ program, args, count: processes, cwd })
    })
}

export async function runProcesses(options: SuperviseOptions): Promise<void> {
  const { supervise } = await loadSupervisor()
  // The processes cannot be made to print JSON, so their output goes to standard error.
  if (isJsonMode()) (await import('node:cluster')).default.setupPrimary({ stdio: [0, 2, 2, 'ipc'] })
  try {
    await supervise(options)
  } catch (error) {
    if (!(error instanceof ProcessesError)) throw error
    throw new CommandFailure([`Error: ${error.message}`], { cause: error })
  }
}

/** The working directory as the shell names it, with its links unresolved. */
function linkedDirectory(): string {
  const { PWD = '' } = process.env
  return isAbsolute(PWD) && isSameFile(PWD, '.') ? PWD : process.cwd()
}

function isSameFile(a: string, b: string): boolean {
  return existsSync(a) && realpathSync.native(a) === realpathSync.native(b)
}

function processCount(text: string): number {
  if (text === 'max') return Math.min(availableParallelism(), PROCESSES_MAX)
  if (/^[1-9]\d*$/.test(text) && Number(text) <= PROCESSES_MAX) return Number(text)
  throw new InvalidArgumentError(`Expected max, or a number from 1 to ${PROCESSES_MAX}.`)
}
