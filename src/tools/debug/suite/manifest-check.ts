/** Checks that the tests named in a manifest exist. */
import { join } from 'node:path'
import { openSession, readReport, utc, writeReport, writeText } from '../report.ts'
import { CannotJudgeError, defineTool, folderOption, type ToolRun } from '../tool.ts'
import { endOf } from './evidence-harness.ts'
import { readManifest } from './manifest.ts'
import { ProcessGroup } from './process-group.ts'
import { covers, parseTestId, testIdOf } from './test-id.ts'
import { vitestFolder } from './vitest.ts'

const EXCERPT_LINES = 12
const TEXT_LINES = 3

export const manifestCheck = defineTool({
  options: {
    manifest: { kind: 'text', value: 'file', help: 'the manifest to check', isRequired: true },
    outputDir: folderOption('directory for the report', 'artifacts/debug/manifest_validation'),
  },
  async run({ manifest, outputDir }, run) {
    const { plan, warnings } = await readManifest(manifest)
    for (const warning of warnings) run.say(`warning: ${warning}`)
    const folder = openSession(outputDir)
    const listing = { folder, runnerArgs: plan.runner_args }
    const listed = await listTests(plan.tests, { ...listing, isRun: false }, run)
    const missing = plan.tests.filter((test) => !listed.ids.some((id) => covers(test, id)))
    // The names of parameterised tests are only known once their file has been loaded.
    const rendered =
      missing.length === 0 ? listed : await listTests(missing, { ...listing, isRun: true }, run)
    const runs = plan.tests.map((nodeid) => {
      const { command, ids } = missing.includes(nodeid) ? rendered : listed
      const found = ids.filter((id) => covers(nodeid, id))
      const isValid = found.length > 0
      const excerpt = isValid
        ? found.slice(0, EXCERPT_LINES)
        : [`no test has this name; its file has ${nearby(nodeid, ids)}`]
      return {
        nodeid,
        command,
        exit_code: isValid ? 0 : 1,
        valid: isValid,
        output_excerpt: excerpt.join('\n'),
      }
    })
    const invalid = runs.filter(({ valid }) => !valid)
    const report = {
      generated_at_utc: utc(),
      manifest_path: manifest,
      total_tests: runs.length,
      valid_tests: runs.length - invalid.length,
      invalid_tests: invalid.length,
      runs,
    }
    const lines = [
      ...invalid.map(
        ({ nodeid, output_excerpt: excerpt }) =>
          `unknown test: ${nodeid} (${excerpt.split('\n').slice(0, TEXT_LINES).join('; ')})`,
      ),
      `total_tests=${report.total_tests} valid_tests=${report.valid_tests} invalid_tests=${report.invalid_tests}`,
    ]
    writeReport(join(folder, 'manifest_validation_report.json'), report)
    writeText(join(folder, 'manifest_validation_report.txt'), `${lines.join('\n')}\n`)
    return { exitCode: invalid.length === 0 ? 0 : 1, report, lines }
  },
})

interface Listing {
  readonly folder: string
  readonly runnerArgs: readonly string[]
  /** If true, the test files are loaded, which is slower than parsing them statically. */
  readonly isRun: boolean
}

async function listTests(
  tests: readonly string[],
  { folder, isRun, runnerArgs }: Listing,
  { signal }: ToolRun,
): Promise<{ readonly ids: readonly string[]; readonly command: readonly string[] }> {
  const output = join(folder, isRun ? 'loaded.json' : 'listed.json')
  const files = [...new Set(tests.map((id) => parseTestId(id).file))]
  const command = [
    process.execPath,
    join(vitestFolder(), 'vitest.mjs'),
    'list',
    ...files,
    `--json=${output}`,
    `--staticParse=${!isRun}`,
    ...runnerArgs,
  ]
  const log = join(folder, 'list.log')
  const group = new ProcessGroup(command, log)
  await endOf(group.ended, 0, signal)
  await group.end()
  signal.throwIfAborted()
  const listed = (await readReport(output).catch(() => undefined)) as
    | readonly { readonly name: string; readonly file: string }[]
    | undefined
  // Static parsing fails for tests that are declared inside a function. That is not an error,
  // because the caller then loads the files instead.
  if (listed === undefined && isRun)
    throw new CannotJudgeError(`the tests could not be listed; ${log} has the output`)
  return { ids: (listed ?? []).map(({ file, name }) => testIdOf(file, name.split(' > '))), command }
}

function nearby(nodeid: string, ids: readonly string[]): string {
  const { file } = parseTestId(nodeid)
  const names = ids.filter((id) => covers(file, id)).map((id) => `'${id.slice(file.length + 2)}'`)
  return names.length === 0 ? 'no tests' : names.slice(0, TEXT_LINES).join(', ')
}
