/** `mpreg sim` runs fabrics in virtual time, either from scenario files or with random faults. */
import { closeSync, openSync, writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { type Client, connectWith } from '../../client.ts'
import {
  type BlockOutcome,
  CommandError,
  explore,
  type FabricDeps,
  minimiseRun,
  parsePlan,
  printPlan,
  type RunResult,
  runScenario,
} from '../sim/index.ts'
import { textOfGivenFile } from './options/given-file.ts'
import { positiveInteger } from './options/option-values.ts'
import { CommandFailure } from './output/outcome.ts'

const NODES = 20
const STORM_SECONDS = 30

interface RunFlags {
  readonly seed: number
  readonly nodes: number
  readonly storm: number
  readonly clusters: number
}

interface ExploreFlags extends RunFlags {
  readonly runs: number
  readonly log?: string
  readonly minimise: boolean
}

interface ReplayFlags extends RunFlags {
  readonly scenario?: string
}

/** Clients raise remote failures, so that a call that fails on another node counts as failed. */
const deps: FabricDeps<Client> = {
  connect: (dial, options) => connectWith(dial, { ...options, raiseRemoteFailures: true }),
}

export function declareSimCommands(sim: Command): void {
  sim
    .command('run')
    .description('Run scenario files, and compare their output with the expected one.')
    .argument('<files...>', 'scenario files')
    .option('--update', 'write the actual output into the files')
    .action(async (files: string[], { update }: { update?: boolean }) => {
      let failed = 0
      for (const file of files) failed += await runFile(file, update === true)
      if (failed > 0)
        throw new CommandFailure(
          `${failed} blocks differ from the expected output; --update accepts the new output`,
        )
    })

  const seedOption = ['--seed <number>', 'seed that fixes every decision', integer, 1] as const
  const explorer = sim
    .command('explore')
    .description('Run random faults on fabrics, and check that no invariant breaks.')
    .option(...seedOption)
    .option('--runs <number>', 'number of seeds to try', positiveInteger, 1)
  withSizeOptions(explorer)
    .option('--log <file>', 'write all events to a file, or to standard output with -')
    .option('--no-minimise', 'do not shorten a failing run')
    .action(async ({ clusters, log, minimise, nodes, runs, seed, storm }: ExploreFlags) => {
      const sink = openLog(log)
      const print = (line: string) =>
        (log === '-' ? process.stderr : process.stdout).write(`${line}\n`)
      try {
        for (let run = 0; run < runs; run++) {
          const options = {
            seed: seed + run,
            nodes,
            clusters,
            stormMs: storm * 1000,
            log: sink?.write,
          }
          sink?.write(`# seed ${options.seed}, ${nodes} nodes`)
          const result = await explore(deps, options)
          print(summary(result))
          if (result.violation !== undefined)
            throw new CommandFailure((await failureReport(options, result, minimise)).split('\n'))
        }
      } finally {
        sink?.close()
      }
    })

  const replay = sim
    .command('replay')
    .description('Repeat a run of the explorer, and print all events.')
    .option(...seedOption)
  withSizeOptions(replay)
    .option('--scenario <file>', 'plan to run instead of the one of the seed')
    .action(async ({ clusters, nodes, scenario, seed, storm }: ReplayFlags) => {
      const plan =
        scenario === undefined
          ? undefined
          : await reportingScenarioErrors(scenario, () => parsePlan(textOfGivenFile(scenario)))
      const log = (line: string) => void process.stdout.write(`${line}\n`)
      const options = { seed, nodes, clusters, stormMs: storm * 1000, plan, log }
      const result = await reportingScenarioErrors(scenario ?? 'the plan', () =>
        explore(deps, options),
      )
      process.stdout.write(`${summary(result)}\n`)
      if (result.violation !== undefined)
        throw new CommandFailure(violationLine(result).split('\n'))
    })
}

async function runFile(file: string, update: boolean): Promise<number> {
  const text = textOfGivenFile(file)
  const result = await reportingScenarioErrors(file, () => runScenario(deps, text))
  if (update) {
    if (result.text !== text) writeFileSync(file, result.text)
    process.stdout.write(`${file}: ${result.text === text ? 'unchanged' : 'updated'}\n`)
    return 0
  }
  const wrong = result.blocks.filter((block) => !block.ok)
  for (const block of wrong) process.stdout.write(difference(file, block))
  process.stdout.write(
    `${file}: ${result.blocks.length - wrong.length} of ${result.blocks.length} blocks as expected\n`,
  )
  return wrong.length
}

function difference(file: string, { actual, commands, expected, line }: BlockOutcome): string {
  const lines = [`${file}:${line}`, ...commands.map((text) => `  ${text}`)]
  for (const text of expected) if (!actual.includes(text)) lines.push(`- ${text}`)
  for (const text of actual) lines.push(`${expected.includes(text) ? ' ' : '+'} ${text}`)
  return `${lines.join('\n')}\n\n`
}

/**
 * Builds the report for a failed run, with the command that replays it. If `isMinimised` is set, it
 * first shrinks the run and saves the shortened plan.
 */
async function failureReport(
  options: { seed: number; nodes: number; clusters: number; stormMs: number },
  result: RunResult,
  isMinimised: boolean,
): Promise<string> {
  const { clusters, nodes, seed, stormMs } = options
  const storm = stormMs === STORM_SECONDS * 1000 ? '' : ` --storm ${stormMs / 1000}`
  const federation = clusters === 1 ? '' : ` --clusters ${clusters}`
  const asFound = `  mpreg sim replay --seed ${seed} --nodes ${nodes}${federation}${storm}`
  if (!isMinimised) return [violationLine(result), 'Replay with:', asFound].join('\n')
  const small = await minimiseRun(deps, options, result)
  const file = join(tmpdir(), `mpreg-sim-${seed}.plan`)
  writeFileSync(file, `# ${violationLine(result)}\n${printPlan(small.plan)}`)
  return [
    violationLine(result),
    `Shortened from ${result.plan.length} to ${small.plan.length} actions on ${small.nodes} nodes (${small.runs} runs):`,
    printPlan(small.plan).trimEnd(),
    'Replay with:',
    `  mpreg sim replay --seed ${seed} --nodes ${small.nodes}${federation}${storm} --scenario ${file}`,
    'or the original run:',
    asFound,
  ].join('\n')
}

function violationLine({ seed, violation }: RunResult): string {
  if (violation === undefined) return `seed ${seed}: no violation`
  return `seed ${seed}: ${violation.kind} on ${violation.host} at ${(violation.atMs / 1000).toFixed(3)} s: ${violation.message}`
}

function summary(result: RunResult): string {
  const { agreedAfterMs, counters, nodes, plan, seed, violation, virtualMs } = result
  if (violation !== undefined) return violationLine(result)
  return `seed ${seed}: ok, ${nodes} nodes, ${plan.length} actions, ${(virtualMs / 1000).toFixed(1)} s virtual, agreed ${((agreedAfterMs ?? 0) / 1000).toFixed(1)} s after the storm, ${counters.values} values, ${counters.errors} errors, ${counters.published} published, ${counters.delivered} delivered`
}

function openLog(
  target: string | undefined,
): { write(line: string): void; close(): void } | undefined {
  if (target === undefined) return undefined
  if (target === '-')
    return { write: (line) => void process.stdout.write(`${line}\n`), close: () => {} }
  const file = openSync(target, 'w')
  return { write: (line) => void writeSync(file, `${line}\n`), close: () => closeSync(file) }
}

/**
 * Runs `read` and reports a mistake in a scenario file as an ordinary failure rather than as an
 * unexpected error.
 */
async function reportingScenarioErrors<T>(file: string, read: () => T | Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    throw new CommandFailure(`${file}: ${error.message}`.split('\n'), { cause: error })
  }
}

function withSizeOptions(command: Command): Command {
  return command
    .option('--nodes <number>', 'number of nodes', positiveInteger, NODES)
    .option('--storm <seconds>', 'length of the phase with faults', positiveInteger, STORM_SECONDS)
    .option('--clusters <number>', 'number of clusters, linked in a ring', positiveInteger, 1)
}

function integer(word: string): number {
  const number = Number(word)
  if (!Number.isSafeInteger(number) || number < 0)
    throw new InvalidArgumentError('Expected a whole number of 0 or more.')
  return number
}
