/** Asks each command what it would run, so that nothing can drop out of the tiers unseen. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, it } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { root } from '../../scripts/bootstrap.mjs'
import { features } from '../../scripts/modules.ts'
import { STATIC_CHECKS } from '../../scripts/testing/checks.ts'
import { readTimes } from '../../scripts/testing/recorded-times.ts'
import { SAMPLED_TESTS } from '../../scripts/testing/sample.ts'
import {
  featureOf,
  findFiles,
  findTestFiles,
  isSystemTest,
} from '../../scripts/testing/test-files.ts'
import { ALWAYS_IN_CI, assignTiers, QUICK_BUDGET_MS } from '../../scripts/testing/tiers.ts'

const read = (file: string): string => readFileSync(path.join(root, file), 'utf8')
const parts = Array.from(read('.ci/run').matchAll(/^npm (?:run )?([\w:]+)/gm), ([, name]) => name)
const files = findFiles(['{src,test}/**/*.test.ts']).filter((file) => !file.includes('.long.'))
const featuresOf = (names: readonly string[]) => new Set(names.map(featureOf))

/** Returns the checks and the test files of an npm script. */
async function listOf(script: keyof typeof manifest.scripts, ...words: string[]) {
  const args = [...manifest.scripts[script].split(' ').slice(2), ...words, '--list']
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root })
  return [...(stdout.match(/(?<=^check: ).*$|\S+\.test\.ts$/gm) ?? [])]
}

let quick: string[]
let ci: string[]
let release: string[]

beforeAll(async () => {
  quick = await listOf('test')
  ci = [...(await listOf('check')), ...quick, ...(await listOf('test:more'))]
  release = await listOf('test:release')
})

describe('the tiers', () => {
  it('run each check and each file once', () => {
    const checks = STATIC_CHECKS.map(({ title }) => title)
    expect(release.toSorted()).toEqual([...checks, ...files, ...SAMPLED_TESTS].sort())
    const rest = assignTiers(findTestFiles(), readTimes()).release.map(({ name }) => name)
    expect([...ci, ...rest].sort()).toEqual(release.toSorted())
  })

  it('list only files that exist', () => {
    expect(ALWAYS_IN_CI.filter((pattern) => findFiles([pattern]).length === 0)).toEqual([])
  })
})

describe('.ci/run', () => {
  it('runs the static checks, then npm test, and then the other tests', () => {
    expect(parts).toEqual(['check', 'test', 'test:more'])
    expect(ci).toEqual(expect.arrayContaining(STATIC_CHECKS.map(({ title }) => title)))
  })

  it('leaves a costly file to the release, unless it is listed for CI', () => {
    const [costly, guard] = ['test/cache/histories.test.ts', 'test/tooling/packed.system.test.ts']
    const times = new Map([costly, guard].map((name) => [name, { processorMs: 1e6, clockMs: 1e6 }]))
    const tiers = Object.entries(assignTiers(findTestFiles(), times))
    const tiersOf = (file: string) =>
      tiers.flatMap(([tier, own]) => (own.some(({ name }) => name === file) ? [tier] : []))
    expect([tiersOf(costly), tiersOf(guard)]).toEqual([['release'], ['ci']])
  })

  it('runs system tests of every feature that has some', () => {
    expect(featuresOf(ci.filter(isSystemTest))).toEqual(featuresOf(files.filter(isSystemTest)))
  })
})

describe('npm test', () => {
  const quickWith = (times: ReturnType<typeof readTimes>) =>
    assignTiers(findTestFiles(), times).quick.map(({ name }) => name)

  it('touches every feature, and needs only Node.js', () => {
    expect([...featuresOf(quick)]).toEqual(expect.arrayContaining(Object.keys(features)))
    expect(quick.filter(isSystemTest)).toEqual([])
  })

  it('stays within its budget, and keeps a file of a feature whose tests all become slow', () => {
    const times = new Map(readTimes())
    for (const name of files.filter((file) => featureOf(file) === 'cache'))
      times.set(name, { processorMs: 20_000, clockMs: 20_000 })
    const chosen = quickWith(times)
    expect(chosen.filter((file) => featureOf(file) === 'cache')).toHaveLength(1)
    const spentMs = chosen.reduce((sum, name) => sum + (times.get(name)?.processorMs ?? 0), 0)
    expect(spentMs).toBeLessThanOrEqual(QUICK_BUDGET_MS)
  })

  it('takes a file without a recorded time only if it is a unit test', () => {
    expect(quickWith(new Map())).toEqual(files.filter((file) => file.startsWith('src/')))
  })

  it('also runs a slow file if it is given its feature or a part of its path', async () => {
    const file = 'test/jobs/queue/set-aside.test.ts'
    expect(quick).not.toContain(file)
    for (const word of ['jobs', 'queue/set-aside', `./${file}`, path.join(root, file)])
      expect(await listOf('test', word)).toContain(file)
  })

  it('refuses a pattern that matches nothing', async () => {
    await expect(listOf('test', 'jobs', 'no-such-test')).rejects.toMatchObject({
      code: 2,
      stderr: expect.stringContaining("'no-such-test' matches nothing"),
    })
  })
})
