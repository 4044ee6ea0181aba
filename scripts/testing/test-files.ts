/** Finds the test files that the tiers divide among themselves. */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { root } from '../bootstrap.mjs'

export interface TestFile {
  /** The path from the root of the checkout, with forward slashes. */
  readonly name: string
  /** True if `npm test` runs only a quarter of its generated cases. */
  readonly hasSamples: boolean
  /** True if it has further cases that only `npm run test:release` runs. */
  readonly hasMatrix: boolean
}

export function findFiles(patterns: readonly string[]): string[] {
  return globSync([...patterns], { cwd: root })
    .map((file) => file.replaceAll(path.sep, '/'))
    .sort()
}

/** Returns all test files except the long ones. */
export function findTestFiles(): TestFile[] {
  return findFiles(['{src,test}/**/*.test.ts'])
    .filter((name) => !name.endsWith('.long.test.ts'))
    .map((name) => {
      const text = readFileSync(path.join(root, name), 'utf8')
      return {
        name,
        hasSamples: /\/support\/sampled\.ts'$/m.test(text),
        hasMatrix: /\/support\/matrix\.ts'$/m.test(text),
      }
    })
}

export function isSystemTest(name: string): boolean {
  return name.endsWith('.system.test.ts')
}

/** Returns the folder below `src/` or `test/`, such as `jobs` or `guides`. */
export function featureOf(name: string): string {
  return name.split('/')[1] ?? ''
}
