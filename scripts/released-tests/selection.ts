/** Decides which released tests have to run, because today's tests no longer do the same. */
import { type Edit, editsSince } from './edits.ts'
import { FileUsers } from './file-users.ts'

export interface TestedEdit extends Edit {
  readonly tests: readonly string[]
}

const LEFT_OUT = [
  /\.long\.test\.ts$/,
  // Vitest's configuration does not include the examples. Tests in test/examples run them.
  /^examples\//,
  // The repository's own tooling promises nothing to programs, but the packed package does.
  /^test\/tooling\/(?!packed\.|strict-options\.|runtimes\/|tools\/)/,
  /^test\/releases\/(test-doubles|type-changes)\./,
]

/** Returns each edit that concerns released tests, with those tests. */
export function testedEdits(repository: string, commit: string): TestedEdit[] {
  const edits = editsSince(repository, commit)
  if (edits.length === 0) return []
  const users = new FileUsers(repository, commit)
  const isWanted = (test: string) => !LEFT_OUT.some((pattern) => pattern.test(test))
  return edits
    .map((edit) => ({ ...edit, tests: users.testsOf(edit.file).filter(isWanted).sort() }))
    .filter(({ tests }) => tests.length > 0)
}

export function testsOf(edits: readonly TestedEdit[]): string[] {
  return [...new Set(edits.flatMap(({ tests }) => tests))].sort()
}
