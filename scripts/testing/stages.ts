/** Says which checks and test files each command runs, and in which order. */
import path from 'node:path'
import { root } from '../bootstrap.mjs'
import { features } from '../modules.ts'
import { type Check, STATIC_CHECKS } from './checks.ts'
import { type Suite, UsageError } from './command-line.ts'
import type { RecordedTimes } from './recorded-times.ts'
import { SAMPLED_TESTS } from './sample.ts'
import { featureOf, findTestFiles, isSystemTest, type TestFile } from './test-files.ts'
import { assignTiers, type Tier } from './tiers.ts'

export interface Item {
  /** The path of a test file, or the title of a check. */
  readonly name: string
  readonly isPartial: boolean
  readonly check?: Check
}

export interface Stage<I extends Item = Item> {
  readonly title: string
  /** Decides how many of their cases the files run. In `release`, they run all. */
  readonly tier: Tier
  readonly items: readonly I[]
  /** True if a failure ends the run. Such a stage precedes even the earlier failures. */
  readonly isGate?: boolean
}

const SAMPLE: readonly Item[] = SAMPLED_TESTS.map((name) => ({ name, isPartial: true }))

/** @param patterns Features or parts of paths. If there are any, only their items are kept. */
export function stagesOf(
  suite: Exclude<Suite, 'long'>,
  patterns: readonly string[],
  times: RecordedTimes,
): Stage[] {
  const files = findTestFiles()
  const tiers = assignTiers(files, times)
  const checks = { ...stage('checks', 'quick', [], STATIC_CHECKS.map(itemOf)), isGate: true }
  const quick = stage('quick tests', 'quick', tiers.quick)
  const more = stage('further tests', 'ci', tiers.ci, SAMPLE)
  const release = stage('all tests, with all their cases', 'release', files, SAMPLE)
  const systemTests = files.filter(({ name }) => isSystemTest(name))
  const stages = {
    default: [patterns.length === 0 ? quick : stage('tests', 'release', files)],
    checks: [checks],
    more: [more],
    release: [checks, release],
    system: [stage('system tests', 'release', systemTests)],
    sample: [stage('sample', 'ci', [], SAMPLE)],
  }[suite]
  if (patterns.length === 0) return stages
  const names = stages.flatMap(({ items }) => items.map(({ name }) => name))
  for (const pattern of patterns)
    if (!names.some((name) => matches(name, pattern, suite)))
      throw new UsageError(`'${pattern}' matches nothing that this command runs. See its --list.`)
  const isChosen = ({ name }: Item): boolean => patterns.some((one) => matches(name, one, suite))
  return stages.map((one) => ({ ...one, items: one.items.filter(isChosen) }))
}

function matches(name: string, pattern: string, suite: Suite): boolean {
  // `npm test -- FEATURE` needs only Node.js, but a pattern may also name system tests.
  if (Object.hasOwn(features, pattern))
    return featureOf(name) === pattern && !(suite === 'default' && isSystemTest(name))
  const part = pattern.startsWith(root) ? path.relative(root, pattern) : path.normalize(pattern)
  return name.includes(part.replaceAll(path.sep, '/').toLowerCase())
}

function stage(
  title: string,
  tier: Tier,
  files: readonly TestFile[],
  others: readonly Item[] = [],
): Stage {
  const items = files.map((file) => ({ name: file.name, isPartial: tier !== 'release' }))
  return { title, tier, items: [...items, ...others] }
}

function itemOf(check: Check): Item {
  return { name: check.title, isPartial: false, check }
}
