/** Finds the test files that the tiers divide among themselves. */
import { globSync } from 'node:fs'
import path from 'node:path'
import { root } from '../bootstrap.mjs'

export interface TestFile {
  /** The path from the root of the checkout, with forward slashes. */
  readonly name: string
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
    .map((name) => ({ name }))
}

export function isSystemTest(name: string): boolean {
  return name.endsWith('.system.test.ts')
}

/** Returns the folder below `src/` or `test/`, such as `jobs` or `guides`. */
export function featureOf(name: string): string {
  return name.split('/')[1] ?? ''
}
