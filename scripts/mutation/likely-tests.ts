/**
 * Orders the test files by how likely they are to be written for some source files. Imports cannot
 * tell this, because most tests import the whole product through its entry points. The order only
 * decides which tests are tried. Whether a test runs the code is measured in reach.ts.
 */
import { existsSync, globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { root } from '../bootstrap.mjs'

type Words = ReadonlySet<string>

/** How strongly the words that the paths of a test and of the sources share raise the score. */
const PATH_WEIGHT = 3
/** A helper that more tests than this import says nothing about the subject of any of them. */
const HELPER_USERS_MAX = 8

export class LikelyTests {
  readonly #tests = new Map<string, Words>()
  readonly #rarityInSources: (word: string) => number
  readonly #rarityInTests: (word: string) => number
  readonly #rarityInPaths: (word: string) => number

  constructor() {
    const find = (pattern: string[], exclude: string): string[] =>
      globSync(pattern, { cwd: root, exclude: [exclude] })
        .map((file) => file.split(path.sep).join('/'))
        .sort()
    const tests = find(['src/**/*.test.ts', 'test/**/*.test.ts'], '**/*.long.test.ts')
    const helpers = new Map(tests.map((test) => [test, helpersOf(test)]))
    const users = countIn(helpers.values())
    for (const [test, imported] of helpers) {
      const own = [...imported].filter((helper) => (users.get(helper) ?? 0) <= HELPER_USERS_MAX)
      this.#tests.set(test, wordsIn([test, ...own]))
    }
    const sources = find(['src/**/*.ts'], '**/*.test.ts')
    this.#rarityInSources = rarityIn(sources.map((file) => wordsIn([file])))
    this.#rarityInTests = rarityIn([...this.#tests.values()])
    this.#rarityInPaths = rarityIn(tests.map((test) => wordsOfPaths([test])))
  }

  /** Returns the tests in the folders of these files. */
  beside(files: readonly string[]): string[] {
    const folders = new Set(files.map((file) => path.posix.dirname(file)))
    return [...this.#tests.keys()].filter((test) => folders.has(path.posix.dirname(test)))
  }

  /**
   * Returns all tests, the most likely first. A test scores for each word that it shares with the
   * files, weighted by the word's inverse document frequency.
   */
  ranked(files: readonly string[]): string[] {
    const words = [...wordsIn(files)]
    const pathWords = files.map((file) => wordsOfPaths([file]))
    const scored = [...this.#tests].map(([test, used]) => {
      const weights = words
        .filter((word) => used.has(word))
        .map((word) => (this.#rarityInSources(word) * this.#rarityInTests(word)) ** 2)
      const inPath = [...wordsOfPaths([test])].map((word) => {
        const share = pathWords.filter((of) => of.has(word)).length / files.length
        return this.#rarityInPaths(word) * Math.sqrt(share)
      })
      // Without the divisor, the longest tests would come first for every module.
      const score = (sum(weights) / Math.sqrt(used.size)) * (1 + PATH_WEIGHT * sum(inPath)) ** 2
      return { test, score }
    })
    return scored.sort((a, b) => b.score - a.score).map(({ test }) => test)
  }
}

/** Returns the files under `test/` that a test imports, directly or through one another. */
function helpersOf(test: string): Set<string> {
  const found = new Set([test])
  for (const file of found) {
    for (const [, name = ''] of read(file).matchAll(/^(?:import|\}) .*from '(\..*\.ts)'$/gm)) {
      const imported = path.posix.join(file, '..', name)
      if (imported.startsWith('test/') && existsSync(path.join(root, imported))) found.add(imported)
    }
  }
  found.delete(test)
  return found
}

function wordsIn(files: readonly string[]): Words {
  return new Set(files.flatMap((file) => read(file).match(/[A-Za-z_]\w{2,}/g) ?? []))
}

/** A plural counts as its singular, so that `test/jobs/queue` matches `queues.ts`. */
function wordsOfPaths(files: readonly string[]): Words {
  const words = files.flatMap((file) => file.replace(/\..*/, '').split(/[/-]/).slice(1))
  return new Set(words.map((word) => word.replace(/s$/, '')))
}

/** The function returns nearly 1 for a word in one document, and 0 for a word in all. */
function rarityIn(documents: readonly Words[]): (word: string) => number {
  const counts = countIn(documents)
  return (word) => 1 - Math.log(1 + (counts.get(word) ?? 0)) / Math.log(1 + documents.length)
}

function countIn(sets: Iterable<Words>): Map<string, number> {
  const counts = new Map<string, number>()
  for (const set of sets) for (const item of set) counts.set(item, (counts.get(item) ?? 0) + 1)
  return counts
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}

function read(file: string): string {
  return readFileSync(path.join(root, file), 'utf8')
}
