/** Hashes the work tree, so that a resumed run never relies on the result of other code. */
import { spawnSync } from 'node:child_process'
import { hash, randomUUID } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import path from 'node:path'

/** These environment variables choose the cases of tests, or the programs that they use. */
const VARIABLES = /^(?:MPREG|SWEEP)_/

const isTest = (file: string): boolean => file.endsWith('.test.ts')

/**
 * Returns a function that gives the hash of the inputs of a test file or a check. Tests start
 * programs and read pages, so their imports do not tell what they depend on. A test file therefore
 * depends on everything but the other test files. The checks and the tests of the tooling read
 * those too.
 */
export function hashInputs(folder: string): (name: string) => string {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const git = spawnSync('git', args, { cwd: folder, encoding: 'utf8', maxBuffer: 2 ** 28 })
  // Without git the files are unknown, so no earlier result may count.
  if (git.status !== 0) return () => randomUUID()
  const hashes = new Map<string, string>()
  for (const name of git.stdout.split('\0').sort()) {
    const file = path.join(folder, name)
    if (statSync(file, { throwIfNoEntry: false })?.isFile())
      hashes.set(name, hash('sha1', readFileSync(file)))
  }
  const variables = Object.entries(process.env).filter(([name]) => VARIABLES.test(name))
  const hashOf = (parts: readonly unknown[]): string => hash('sha1', JSON.stringify(parts))
  const shared = hashOf([variables.sort(), [...hashes].filter(([name]) => !isTest(name))])
  const whole = hashOf([shared, ...hashes])
  return (name) =>
    isTest(name) && !name.startsWith('test/tooling/') ? hashOf([shared, hashes.get(name)]) : whole
}
