/**
 * Runs the project's checks and tests. testing/README.md describes the commands and their options.
 *
 * The last line reads `N passed, N failed, N skipped`. Each check counts as one test, so that a red
 * run never ends with "0 failed".
 */
import path from 'node:path'
import { root } from './bootstrap.mjs'
import { features } from './modules.ts'
import { runChecks } from './testing/checks.ts'
import { signalChildren } from './testing/child-scripts.ts'
import { type Command, readCommand, USAGE, UsageError } from './testing/command-line.ts'
import { hashInputs } from './testing/inputs.ts'
import { Journal, type Result, sum } from './testing/journal.ts'
import { heading } from './testing/output.ts'
import { type PlannedStage, planRun } from './testing/plan.ts'
import { processorMs } from './testing/processor-time.ts'
import { readTimes } from './testing/recorded-times.ts'
import { runFiles } from './testing/run-files.ts'
import { reportInterruption, runVitest } from './testing/run-vitest.ts'
import { SAMPLED_TESTS, type SampleVariables, sampleVariables } from './testing/sample.ts'
import { type Stage, stagesOf } from './testing/stages.ts'
import { recordTime } from './testing/times.ts'

const journal = new Journal()
const times = readTimes()

async function main(args: readonly string[]): Promise<void> {
  if (args.includes('--help') || args.includes('-h')) return console.log(USAGE)
  stopChildrenOnSignal()
  const command = await readCommand(args, process.env)
  const { patterns, suite } = command
  const results = await (suite === 'long'
    ? runLongTests(command)
    : runStages(stagesOf(suite, patterns, times), command))
  const { failed, passed, skipped } = sum(results)
  process.exitCode = failed > 0 ? 1 : 0
  if (command.isListing) return
  const name = args.join(' ') || 'npm test'
  recordTime({ kind: 'run', name, processorMs: processorMs(), clockMs: performance.now() })
  console.log()
  for (const result of results) if (result.failed > 0) console.log(`Failed: ${result.name}`)
  if (command.isOnlyFailed && results.length === 0)
    console.log(
      'This command has no earlier failures. npm run test:release -- --failed looks in all tiers.',
    )
  else console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`)
}

async function runStages(wanted: readonly Stage[], command: Command): Promise<Result[]> {
  const names = new Set(wanted.flatMap(({ items }) => items.map(({ name }) => name)))
  const failure = journal.entries().find(({ failed, name }) => failed > 0 && names.has(name))
  const sample = sampleVariables(failure?.seed)
  const { kept, stages } = planRun(withInputs(wanted, sample), command, { journal, times })
  const items = stages.flatMap((stage) => stage.items)
  if (command.isListing) {
    for (const { check, name } of items) console.log(check ? `check: ${name}` : name)
    return []
  }
  if (command.resumes)
    console.log(
      `${kept.length} files and checks have passed on this code. ${items.length} are left.`,
    )
  const results = [...kept]
  for (const stage of stages) {
    const own = await runStage(stage, command, sample)
    results.push(...own)
    if (stage.isGate && sum(own).failed > 0) break
  }
  const untimed = items.filter(({ check, name }) => !check && !times.has(name)).length
  if (untimed > 0)
    console.log(`\nFiles without a recorded time: ${untimed}. Run npm run test:record.`)
  return results
}

function withInputs(stages: readonly Stage[], sample: SampleVariables): PlannedStage[] {
  const inputsOf = hashInputs(root)
  return stages.map((stage) => ({
    ...stage,
    items: stage.items.map((item) => ({
      ...item,
      inputs: inputsOf(item.name),
      seed: SAMPLED_TESTS.includes(item.name) ? sample.SWEEP_SEED : undefined,
    })),
  }))
}

async function runStage(
  { items, tier, title }: PlannedStage,
  { vitestArgs: args }: Command,
  sample: SampleVariables,
): Promise<Result[]> {
  const tasks = new Map(items.map(({ check: _, ...task }) => [task.name, task]))
  const results = new Map<string, Result>()
  function onResult(result: Result): void {
    results.set(result.name, result)
    const task = tasks.get(result.name)
    // An option of Vitest may leave out tests, or change how they run.
    if (task === undefined || args.length > 0) return
    journal.add({ ...task, ...result, ...(result.failed > 0 && { seed: sample.SWEEP_SEED }) })
  }
  const files = items.flatMap(({ check, name }) => (check ? [] : [name]))
  const checks = items.flatMap(({ check }) => check ?? [])
  if (files.length > 0) {
    heading(title)
    if (items.some(({ isPartial }) => isPartial))
      console.log(`To draw the same cases again, set SWEEP_SEED=${sample.SWEEP_SEED}.`)
  }
  await runFiles(files, { args, onResult, sample, tier })
  await runChecks(checks, onResult)
  return [...results.values()]
}

/** The long tests are in no tier, and Vitest chooses their files itself. */
async function runLongTests({
  isListing,
  patterns,
  shard,
  vitestArgs,
}: Command): Promise<Result[]> {
  // These paths are absolute, because Vitest would find a relative one anywhere in a file's path.
  const foldersOf = (feature: string): string[] =>
    ['src', 'test'].map((top) => path.join(root, top, feature, path.sep))
  const results = new Map<string, Result>()
  await runVitest({
    args: [
      ...(isListing ? ['list', '--filesOnly'] : ['run']),
      '--config=vitest.long.config.ts',
      ...patterns.flatMap((word) => (Object.hasOwn(features, word) ? foldersOf(word) : word)),
      ...(shard ? [`--shard=${shard.number}/${shard.count}`] : []),
      ...vitestArgs,
    ],
    mode: 'show',
    onResult: (result) => results.set(result.name, result),
  })
  return [...results.values()]
}

function stopChildrenOnSignal(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      reportInterruption()
      signalChildren(signal)
      process.kill(process.pid, signal)
    })
  }
}

try {
  await main(process.argv.slice(2))
} catch (error) {
  if (!(error instanceof UsageError)) throw error
  console.error(error.message)
  process.exitCode = 2
}
