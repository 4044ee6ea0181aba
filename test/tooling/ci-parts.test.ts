/** Asks each command of `.ci/run` what it would run, so that nothing can drop out of CI unseen. */
import { execFile } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, it } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { root } from '../../scripts/bootstrap.mjs'
import { SAMPLED_TESTS } from '../../scripts/test-sample.ts'
import { checks } from '../../scripts/testing/checks.ts'
import { filesWithSamples, LATER_TESTS } from '../../scripts/testing/later-tests.ts'

const read = (file: string): string => readFileSync(path.join(root, file), 'utf8')
const find = (pattern: string): string[] =>
  globSync(pattern, { cwd: root }).map((file) => file.replaceAll(path.sep, '/'))
const parts = Array.from(
  read('.ci/run').matchAll(/^npm (?:run )?([\w:]+)/gm),
  ([, name = '']) => name,
)
const listed = new Map<string, string[]>()

/** Returns the checks and the test files of an npm script. */
async function listOf(script: string, ...words: string[]): Promise<string[]> {
  const scripts: Readonly<Record<string, string>> = manifest.scripts
  const args = [...(scripts[script]?.split(' ').slice(2) ?? []), ...words, '--list']
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root })
  return stdout.match(/(?<=^check: ).*$|\S+\.test\.ts$/gm) ?? []
}

beforeAll(async () => {
  for (const part of parts) listed.set(part, await listOf(part))
})

describe('.ci/run', () => {
  it('begins with npm test', () => {
    expect(parts[0]).toBe('test')
  })

  it('runs each check and each test file once, and only those with samples a second time', () => {
    const files = find('{src,test}/**/*.test.ts').filter((file) => !file.endsWith('.long.test.ts'))
    const expected = [...checks.map(({ title }) => title), ...files, ...SAMPLED_TESTS]
    const twice = filesWithSamples().filter((file) => listed.get('test')?.includes(file))
    expect(twice.length).toBeGreaterThan(0)
    expect([...listed.values()].flat().sort()).toEqual([...expected, ...twice].sort())
    expect(listed.get('test:more')).toEqual(expect.arrayContaining(twice))
  })

  it('knows every file that takes a sample, because no helper takes one', () => {
    const users = find('{src,test}/**/*.ts').filter((file) => /\/sampled\.ts'$/m.test(read(file)))
    expect(users.sort()).toEqual(filesWithSamples().sort())
  })
})

describe('the tests that npm test leaves for later', () => {
  it('all exist', () => {
    expect(LATER_TESTS.filter((pattern) => find(pattern).length === 0)).toEqual([])
  })

  it.each(['extras', 'ledger/recorded'])('are run by npm test -- %s', async (word) => {
    const file = 'test/extras/ledger/recorded.test.ts'
    expect(listed.get('test')).not.toContain(file)
    expect(await listOf('test', word)).toContain(file)
  })
})
