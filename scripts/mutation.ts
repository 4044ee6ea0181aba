/**
 * `npm run test:mutation -- PATH …`: plants a random sample of small faults in the given files or
 * folders, one at a time, runs the tests that execute the changed code, and lists the survivors.
 *
 *   --seed N         chooses the sample (default 1); the same seed and sources give the same sample
 *   --count N        the size of the sample (default 30)
 *   --tests PATTERN  runs these tests instead of searching for some; may be repeated
 */
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'
import { root } from './bootstrap.mjs'
import { applyMutant, type Mutant, mutantsOf } from './mutation/mutants.ts'
import { Reach } from './mutation/reach.ts'
import { runTests } from './mutation/run-tests.ts'
import { type Verdict, verdictOf } from './mutation/verdict.ts'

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
if (targets.length === 0)
  fail('name a file or folder: npm run test:mutation -- src/core/rpc/forwarding')
for (const target of targets) if (!existsSync(target)) fail(`${target} does not exist`)
if (!Number.isInteger(count) || count < 1) fail(`--count takes a whole number, not ${values.count}`)
// Exiting runs the handler that kills the tests in progress.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const files = targets.flatMap(filesIn)
const all = files.flatMap((file) => mutantsOf(file, readFileSync(file, 'utf8')))
const mutants = sample(all, values.seed, count)
if (mutants.length === 0) fail(`${targets.join(', ')}: found no TypeScript code to change`)

console.log('Measuring which tests execute the code. This runs each likely test once.')
const reach = new Reach(mutants)
await (values.tests === undefined ? reach.search(files) : reach.measure(values.tests))
showTests()

const verdicts = new Map<Mutant, Verdict>()
for (const [index, mutant] of mutants.entries()) {
  const began = performance.now()
  const verdict = await judge(mutant)
  verdicts.set(mutant, verdict)
  const seconds = ((performance.now() - began) / 1000).toFixed(0)
  console.log(`${index + 1}/${mutants.length} ${verdict} (${seconds} s) ${show(mutant)}`)
}
showSummary()

async function judge(mutant: Mutant): Promise<Verdict> {
  const original = readFileSync(mutant.file, 'utf8')
  const texts = { original, mutated: applyMutant(original, mutant) }
  let outcome: Verdict = 'NOT REACHED'
  for (const { seconds, tests } of reach.stagesOf(mutant)) {
    const verdict = await verdictOf(
      (sources, limit) => runTests(tests, new Map([[mutant.file, texts[sources]]]), limit),
      seconds,
    )
    if (verdict === 'noticed' || verdict === 'hangs') return verdict
    if (outcome !== 'UNDECIDED') outcome = verdict
  }
  return outcome
}

function showTests(): void {
  if (reach.tried.length === 0) fail(`no test matches ${values.tests?.join(', ')}`)
  for (const { file, hasPassed, reached, seconds } of reach.tried) {
    if (!hasPassed) console.log(`${file} FAILS without a planted fault, and is left out`)
    else if (reached.size > 0)
      console.log(`${file} reaches ${reached.size} of ${mutants.length} (${seconds.toFixed(0)} s)`)
  }
  if (!reach.tried.some(({ hasPassed }) => hasPassed))
    fail('all tests fail without a planted fault')
}

function showSummary(): void {
  const having = (verdict: Verdict): Mutant[] =>
    mutants.filter((mutant) => verdicts.get(mutant) === verdict)
  for (const [title, listed] of [
    ['Survivors', having('SURVIVED')],
    ['Not reached by the tests that were tried', having('NOT REACHED')],
    ['Undecided, because the tests were also slow without the fault', having('UNDECIDED')],
  ] as const)
    if (listed.length > 0) console.log(`\n${title}:\n${listed.map(show).join('\n')}`)
  const hangs = having('hangs').length
  console.log(
    `\n${having('noticed').length + hangs} of ${mutants.length} noticed, ${hangs} of them by a confirmed hang (seed ${values.seed})`,
  )
}

function filesIn(target: string): string[] {
  if (target.endsWith('.ts')) return [target]
  return globSync(`${target}/**/*.ts`, { exclude: ['**/*.test.ts'] })
    .map((file) => file.split(path.sep).join('/'))
    .sort()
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
