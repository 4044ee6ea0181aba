/** Loads an application's file with placeholders for its nodes, and collects its workflows. */
import { realpathSync, statSync } from 'node:fs'
import nodeModule, { createRequire } from 'node:module'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { describeThrown, setNodeSubstitute } from '../../core/base/index.ts'
import { IS_NODE } from '../../core/platform/runtime.ts'
import { lineIn, type NodeOptions, WorkflowCode } from '../../jobs/replay/index.ts'
import { CommandFailure, report } from './output/outcome.ts'

/** The code is complete once it has defined nothing for this long after its import. */
const QUIET_MS = 200
/** A file may define its workflows later, in a function that it does not await. */
const FIRST_WORKFLOW_MS = 5_000
const ADVICE =
  'Name the file that starts your worker, or one that creates its node and defines the workflows.'

/**
 * From this call on, the process cannot create a node or a client, and must be ended with
 * `process.exit`, because the application may have opened servers and timers.
 * @throws {CommandFailure} If the file cannot be loaded, or defines no workflow.
 */
export async function loadApplication(file: string): Promise<WorkflowCode> {
  const absolute = path.resolve(file)
  if (statSync(absolute, { throwIfNoEntry: false })?.isFile() !== true)
    throw new CommandFailure([`${file} is not a file.`, ADVICE])
  refuseOtherCopy(absolute)
  const code = new WorkflowCode()
  const setups: Promise<unknown>[] = []
  setNodeSubstitute(({ setup, ...options }) => {
    const node = code.createNode(options as NodeOptions)
    if (setup !== undefined) setups.push(Promise.resolve(node as never).then(setup))
    setups.at(-1)?.catch(() => {})
    return node
  })
  process.setSourceMapsEnabled(true)
  try {
    if (IS_NODE) await useTsxOf(absolute)
    await import(pathToFileURL(absolute).href)
    await Promise.all(setups)
  } catch (cause) {
    throw new CommandFailure(failureLines(`${file} cannot be loaded`, cause), { cause })
  }
  for (let [known, waitedMs] = [-1, 0]; code.names.length !== known; waitedMs += QUIET_MS) {
    if (code.names.length > 0 || waitedMs >= FIRST_WORKFLOW_MS) known = code.names.length
    await sleep(QUIET_MS)
  }
  if (code.names.length === 0) throw new CommandFailure([`${file} defines no workflow.`, ADVICE])
  return code
}

/**
 * Runs a command that loads an application, and then ends the process. What the application prints
 * goes to standard error, and it cannot end the command with success.
 * @param work Resolves with the text for standard output, and the exit code.
 */
export async function runBesideApplication(
  { failureCode, verbose }: { readonly failureCode: number; readonly verbose: boolean },
  work: () => Promise<readonly [output: string, exitCode: number]>,
): Promise<never> {
  const { stderr, stdout } = process
  const write = stdout.write.bind(stdout)
  const onEarlyExit = (): void => {
    const problem =
      "The application's code has ended the process, or waits for ever at its top level."
    report(
      new CommandFailure([problem, 'Name a file that only defines the workflows on a node.']),
      false,
    )
    process.exitCode = failureCode
  }
  process.on('exit', onEarlyExit)
  const crashed = new Promise<never>((_, reject) =>
    process.on('uncaughtException', (cause) =>
      reject(
        new CommandFailure(failureLines("The application's code has thrown", cause), { cause }),
      ),
    ),
  )
  Object.assign(stdout, { write: stderr.write.bind(stderr) })
  const [output, exitCode] = await Promise.race([work(), crashed]).catch((error: unknown) => {
    const isKnown = error instanceof CommandFailure
    report(
      isKnown ? error : new CommandFailure(describeThrown(error).message, { cause: error }),
      verbose,
    )
    return ['', failureCode] as const
  })
  process.off('exit', onEarlyExit)
  if (output !== '') await new Promise((written) => write(output, written))
  await new Promise((written) => stderr.write('', written))
  process.exit(exitCode)
}

/**
 * Node.js itself resolves neither imports without an extension nor the paths of a tsconfig.json.
 */
async function useTsxOf(file: string): Promise<void> {
  let loader: string
  try {
    loader = createRequire(file).resolve('tsx')
  } catch {
    return
  }
  await import(pathToFileURL(loader).href)
}

function failureLines(what: string, cause: unknown): string[] {
  const { message, name } = describeThrown(cause)
  const { code, stack } = Object(cause) as NodeJS.ErrnoException
  const line = lineIn(stack)
  const needsTsx = /^ERR_(?:MODULE_NOT_FOUND|UNSUPPORTED_|UNKNOWN_FILE_EXT)/.test(code ?? '')
  return [
    `${what}${line === undefined ? '' : `, at ${line}`}: ${name}: ${message}`,
    ...(needsTsx
      ? ['If the code needs a compiler, install tsx in the project, or name a compiled file.']
      : []),
  ]
}

/**
 * Another copy of this package has its own classes of errors,
 * so the application would not recognise those of the replay.
 */
function refuseOtherCopy(file: string): void {
  let imported: string | undefined
  try {
    const importer = pathToFileURL(realpathSync(file))
    // Bun lacks `findPackageJSON`.
    imported = IS_NODE
      ? nodeModule.findPackageJSON('mpreg', importer)
      : createRequire(importer).resolve('mpreg/package.json')
  } catch {
    return
  }
  const own = realpathSync(new URL('../../../package.json', import.meta.url))
  if (imported === undefined || realpathSync(imported) === own) return
  throw new CommandFailure([
    `The application imports mpreg from ${path.dirname(imported)}, and this command is another copy.`,
    "Run the application's own command, with npx mpreg in its folder.",
  ])
}
