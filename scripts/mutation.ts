/**
 * `npm run test:mutation -- PATH …`: plants a random sample of small faults in the given files or
 * folders, one at a time, runs the tests of that module against each, and lists the survivors.
 *
 *   --seed N         chooses the sample (default 1); the same seed and sources give the same sample
 *   --count N        the size of the sample (default 30)
 *   --tests PATTERN  runs these tests instead of the module's own; may be repeated
 */
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'
import { root } from './bootstrap.mjs'
import { testsOf } from './mutation/module-tests.ts'
import { type Mutant, mutantsOf } from './mutation/mutants.ts'
import { LIMIT_SECONDS, runTests } from './mutation/run-tests.ts'

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '30' },
    tests: { type: 'string', multiple: true },
  },
})
const targets = positionals.map((target) => path.relative(root, target).split(path.sep).join('/'))
const count = Number(values.count)
if (targets.length === 0) fail('name a file or folder: npm run test:mutation -- src/rpc/forwarding')
for (const target of targets) if (!existsSync(target)) fail(`${target} does not exist`)
if (!Number.isInteger(count) || count < 1) fail(`--count takes a whole number, not ${values.count}`)
// Exiting runs the handler that kills the tests in progress.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const mutants = sample(targets.flatMap(mutantsIn), values.seed, count)
if (mutants.length === 0) fail(`${targets.join(', ')}: found no TypeScript code to change`)
const tests = values.tests ?? [...new Set(targets.flatMap(testsOf))]
await checkBaseline()

const survivors: Mutant[] = []
let timedOut = 0
for (const [index, mutant] of mutants.entries()) {
  const { verdict, seconds } = await runTests(tests, mutant)
  if (verdict === 'passed') survivors.push(mutant)
  if (verdict === 'timed out') timedOut++
  const outcome = { passed: 'SURVIVED', failed: 'noticed', 'timed out': 'timed out' }[verdict]
  console.log(`${index + 1}/${mutants.length} ${outcome} (${seconds.toFixed(0)} s) ${show(mutant)}`)
}
if (survivors.length > 0) console.log(`\nSurvivors:\n${survivors.map(show).join('\n')}`)
console.log(
  `\n${mutants.length - survivors.length} of ${mutants.length} noticed, ${timedOut} of them by the time limit (seed ${values.seed})`,
)

/** A test that fails or is too slow without any fault would make every mutant count as noticed. */
async function checkBaseline(): Promise<void> {
  const { verdict, seconds, output } = await runTests(tests)
  if (verdict === 'failed') fail(`the tests fail without a planted fault:\n${output}`)
  if (seconds > LIMIT_SECONDS * 0.75) {
    fail(
      `the tests need ${seconds.toFixed(0)} s or more without a planted fault, too close to the limit of ${LIMIT_SECONDS} s. Choose fewer with --tests`,
    )
  }
  console.log(`${tests.join(', ')}: passed in ${seconds.toFixed(0)} s without a fault`)
}

function mutantsIn(target: string): Mutant[] {
  const files = target.endsWith('.ts')
    ? [target]
    : globSync(`${target}/**/*.ts`, { exclude: ['**/*.test.ts'] }).sort()
  return files.flatMap((file) => mutantsOf(file, readFileSync(file, 'utf8')))
}

/** Orders by a hash of seed and content, so an edit elsewhere in a file keeps most of a sample. */
function sample(all: readonly Mutant[], seed: string, size: number): Mutant[] {
  const repeats = new Map<string, number>()
  const ranked = all.map((mutant) => {
    const key = [seed, mutant.file, mutant.original, mutant.replacement].join('\0')
    repeats.set(key, (repeats.get(key) ?? 0) + 1)
    return {
      mutant,
      rank: createHash('sha256')
        .update(`${key}\0${repeats.get(key)}`)
        .digest(),
    }
  })
  ranked.sort((a, b) => a.rank.compare(b.rank))
  return ranked.slice(0, size).map(({ mutant }) => mutant)
}

function show({ file, line, original, replacement }: Mutant): string {
  const brief = (code: string): string => code.replace(/\s+/g, ' ').slice(0, 80)
  return `${file}:${line}: ${brief(original)} => ${brief(replacement)}`
}

function fail(reason: string): never {
  console.error(`test:mutation: ${reason}`)
  process.exit(2)
}
