/**
 * Checks whether the set of tests, or their results, depend on the order of the test files. If they
 * do, some file leaves state behind that affects other files.
 */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createSeededRandom } from '../../../core/base/index.ts'
import { openSession, readReport, rounded, utc, writeReport, writeText } from '../report.ts'
import { CannotJudgeError, countOption, defineTool, folderOption, type ToolRun } from '../tool.ts'
import { endOf } from './evidence-harness.ts'
import { argumentError } from './manifest.ts'
import type { OrderAnswer, OrderTask } from './order-worker.ts'
import { ProcessGroup } from './process-group.ts'
import { normalTestId } from './test-id.ts'
import { vitestFolder } from './vitest.ts'

export const orderAudit = defineTool({
  options: {
    file: { kind: 'list', value: 'file', help: 'test file; give at least two', isRequired: true },
    runnerArg: {
      kind: 'list',
      value: 'arg',
      help: 'argument for Vitest; repeatable',
      alias: 'pytest-arg',
    },
    execute: countOption('also run the tests: in both orders, and in n shuffled ones', -1, -1),
    outputDir: folderOption('directory for the report', 'artifacts/debug/collection_order_audit'),
  },
  async run({ execute, file, outputDir, runnerArg: runnerArgs }, run) {
    const files = file.map(normalTestId)
    if (files.length < 2)
      throw argumentError('give --file at least twice, so that there are orders to compare')
    vitestFolder()
    const folder = openSession(outputDir)
    const answers = new Map<string, OrderAnswer['tests']>()
    const runs: Awaited<ReturnType<typeof runInOrder>>['run'][] = []
    const mode = execute < 0 ? 'list' : 'run'
    async function ask(label: string, order: readonly string[], seed?: number) {
      const task = { files: order, mode, runnerArgs, seed } as const
      const asked = await runInOrder(task, label, folder, run)
      runs.push(asked.run)
      run.say(`${label}: ${asked.tests.length} tests in ${asked.run.duration_seconds} s`)
      answers.set(label, asked.tests)
      return new Set(asked.run.collected_nodeids)
    }
    const forward = await ask('forward', files)
    const reverse = await ask('reverse', files.toReversed())
    for (let seed = 1; seed <= execute; seed++)
      await ask(`seed_${seed}`, shuffled(files, seed), seed)

    const wavering = orderDependentTests(answers)
    const diff = {
      only_in_forward: [...forward.difference(reverse)],
      only_in_reverse: [...reverse.difference(forward)],
      shared_count: forward.intersection(reverse).size,
      verdicts: wavering,
    }
    const report = {
      generated_at_utc: utc(),
      config: { files, pytest_args: runnerArgs, output_dir: folder, execute },
      runs,
      diff,
    }
    const lines = [
      `shared_count=${diff.shared_count}`,
      ...diff.only_in_forward.map((id) => `only_in_forward=${id}`),
      ...diff.only_in_reverse.map((id) => `only_in_reverse=${id}`),
      ...wavering.map(
        ({ id, verdicts: of }) => `verdict depends on the order: ${id} ${JSON.stringify(of)}`,
      ),
    ]
    const isSame = lines.length === 1
    const sameText =
      mode === 'run'
        ? 'the order of the files makes no difference'
        : 'the same tests are collected in every order; none was run, so add --execute to compare their results'
    const verdict = isSame ? sameText : 'the order of the files makes a difference'
    writeReport(join(folder, 'report.json'), report)
    writeText(join(folder, 'report.txt'), `${[...lines, verdict].join('\n')}\n`)
    return {
      exitCode: isSame ? 0 : 1,
      report,
      lines: [`report_json=${join(folder, 'report.json')}`, ...lines, verdict],
    }
  },
})

/**
 * Lists or runs the tests in a child process, with the files in the task's order.
 *
 * @throws {CannotJudgeError} If a file cannot be loaded.
 */
async function runInOrder(
  task: Omit<OrderTask, 'output'>,
  label: string,
  folder: string,
  { signal }: ToolRun,
) {
  const log = join(folder, `${label}.log`)
  const output = join(folder, `${label}.json`)
  // The worker is a `.ts` file in a checkout and a compiled `.js` file in the installed package.
  const worker = fileURLToPath(
    new URL(
      import.meta.url.endsWith('.ts') ? './order-worker.ts' : './order-worker.js',
      import.meta.url,
    ),
  )
  const command = [
    process.execPath,
    worker,
    JSON.stringify({ ...task, output } satisfies OrderTask),
  ]
  const since = performance.now()
  const group = new ProcessGroup(command, log)
  const { exitCode } = await endOf(group.ended, 0, signal)
  await group.end()
  signal.throwIfAborted()
  const answer = exitCode === null ? undefined : await readReport(output).catch(() => undefined)
  if (answer === undefined)
    throw new CannotJudgeError(`${label}: the tests could not be listed; ${log} has the output`)
  const { broken, tests } = answer as OrderAnswer
  if (broken[0] !== undefined)
    throw new CannotJudgeError(`${label}: a file cannot be loaded: ${broken[0]}`)
  const run = {
    label,
    command,
    file_order: task.files,
    exit_code: exitCode,
    duration_seconds: rounded((performance.now() - since) / 1000),
    collected_nodeids: tests.map(({ id }) => id),
    output_path: log,
  }
  return { run, tests }
}

/**
 * Returns the tests whose result depends on the order, each with its results keyed by the label of
 * the run.
 */
function orderDependentTests(answers: ReadonlyMap<string, OrderAnswer['tests']>) {
  const verdicts = new Map<string, Record<string, string>>()
  for (const [label, tests] of answers) {
    for (const { id, state } of tests) {
      const known = verdicts.get(id) ?? {}
      verdicts.set(id, known)
      known[label] = state
    }
  }
  return [...verdicts].flatMap(([id, of]) =>
    new Set(Object.values(of)).size > 1 ? [{ id, verdicts: of }] : [],
  )
}

function shuffled(files: readonly string[], seed: number): string[] {
  return createSeededRandom(seed, Date.now).sample(files, files.length)
}
