/**
 * Test ids as used in manifests and reports: `<file>::<suite>::<test>`. Suites may be nested. An id
 * that ends at a file or suite selects all tests in it.
 */
import { relative, sep } from 'node:path'

export interface TestId {
  readonly file: string
  readonly names: readonly string[]
}

export function parseTestId(id: string): TestId {
  const [file = '', ...names] = id.split('::')
  return { file, names }
}

/** Converts an id as a user writes it, such as `./test/a.test.ts`, to the form used in reports. */
export function normalTestId(id: string): string {
  const { file, names } = parseTestId(id.trim())
  return testIdOf(file, names)
}

/**
 * Builds a test id from a file and the names of the suites and the test.
 *
 * @param file An absolute path, as Vitest reports it, or a path relative to the working directory.
 */
export function testIdOf(file: string, names: readonly string[]): string {
  return [relative(process.cwd(), file).replaceAll(sep, '/'), ...names].join('::')
}

/** Returns whether `id` names the test itself, or a file or suite that contains it. */
export function covers(id: string, testId: string): boolean {
  return testId === id || testId.startsWith(`${id}::`)
}

/**
 * Returns the pattern for Vitest's `-t` option, which Vitest matches against the suite and test
 * names joined by ` > `. Returns undefined if any id selects a whole file. The pattern would apply
 * to every file, so in that case all of the files run in full.
 */
export function namePattern(ids: readonly string[]): string | undefined {
  const names = ids.map((id) => parseTestId(id).names)
  if (names.some(({ length }) => length === 0)) return undefined
  // Accept both separators, because a test name may itself contain `::`.
  const wanted = names.map((path) => path.map(escaped).join('(?: > |::)'))
  return `^(?:${[...new Set(wanted)].join('|')})(?:$| > )`
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
