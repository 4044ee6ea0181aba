/**
 * Makes a copy of the work tree that has today's product, and the tests and guides of a release.
 */
import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { changedFiles } from './edits.ts'
import { LIST_OF_GUIDES, SAMPLES_TEST } from './file-users.ts'
import { git, gitFiles } from './git.ts'
import type { TestedEdit } from './selection.ts'

export function copyAsReleased(repository: string, commit: string, copy: string): void {
  // Some tests build earlier releases from the history.
  git(repository, 'clone', '--quiet', '--shared', '--no-checkout', '.', copy)
  git(copy, 'read-tree', 'HEAD')
  for (const file of gitFiles(
    repository,
    'ls-files',
    '--cached',
    '--others',
    '--exclude-standard',
  )) {
    const source = path.join(repository, file)
    if (existsSync(source))
      cpSync(source, path.join(copy, file), { recursive: true, verbatimSymlinks: true })
  }
  const changed = changedFiles(repository, commit)
  if (changed.length > 0)
    git(copy, '--literal-pathspecs', 'checkout', '--quiet', commit, '--', ...changed)
  symlinkSync(path.join(repository, 'node_modules'), path.join(copy, 'node_modules'), 'junction')
}

/**
 * Removes the guides whose samples today's tests run anyway from the copy's list. A page stays
 * whole, because its samples share a node. All pages stay if the list or its test was edited.
 */
export function dropUneditedGuides(copy: string, edits: readonly TestedEdit[]): void {
  const edited = edits.filter(({ tests }) => tests.includes(SAMPLES_TEST)).map(({ file }) => file)
  if (edited.length === 0 || !edited.every((file) => file.endsWith('.md'))) return
  const list = path.join(copy, LIST_OF_GUIDES)
  const shorter = readFileSync(list, 'utf8').replace(/^ +'(.+\.md)',\n/gm, (line, page) =>
    edited.includes(page) ? line : '',
  )
  writeFileSync(list, shorter)
}
