/**
 * Names of tests as manifests and reports have them: `<file>::<suite>::<test>`. Suites may nest. A
 * file alone names all its tests, and a suite all tests in it.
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

/** An id as people write it, such as `./test/a.test.ts`, as reports have it. */
export function normalTestId(id: string): string {
  const { file, names } = parseTestId(id.trim())
  return testIdOf(file, names)
}

/** @param file absolute, as Vitest gives it, or relative to the working directory */
export function testIdOf(file: string, names: readonly string[]): string {
  return [relative(process.cwd(), file).replaceAll(sep, '/'), ...names].join('::')
}

/** Whether `id` names the test or something that contains it. */
export function covers(id: string, testId: string): boolean {
  return testId === id || testId.startsWith(`${id}::`)
}

/**
 * The pattern for Vitest's `-t`, which it compares with the names joined by ` > `. Undefined if a
 * whole file is wanted: the pattern applies to all files, so then all run as a whole.
 */
export function namePattern(ids: readonly string[]): string | undefined {
  const names = ids.map((id) => parseTestId(id).names)
  if (names.some(({ length }) => length === 0)) return undefined
  // A name may contain the separator of ids itself.
  const wanted = names.map((path) => path.map(escaped).join('(?: > |::)'))
  return `^(?:${[...new Set(wanted)].join('|')})(?:$| > )`
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
