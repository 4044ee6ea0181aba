/** Finds the tests, helpers, fixtures, examples and guides that differ from their released form. */
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { gitFiles, readAt } from './git.ts'
import { onlyAddsTests } from './only-adds-tests.ts'

export interface Edit {
  readonly file: string
  /** Identifies today's form of the file, or of a page's code blocks. */
  readonly hash: string
}

/** It changes with each release, and says nothing about what a program may expect. */
const LIST_OF_RELEASES = 'test/releases/releases.ts'

/** Tells the files that describe what the product does from the product and its tooling. */
export function describesProduct(file: string): boolean {
  return /^(test|examples|docs|skills)\/|^README\.md$|^src\/.*\.test\.ts$/.test(file)
}

/** Returns the describing files of a commit that the work tree has changed, moved or deleted. */
export function changedFiles(repository: string, commit: string): string[] {
  const options = ['--name-only', '--no-renames', '--diff-filter=a']
  return gitFiles(repository, 'diff', ...options, commit).filter(describesProduct)
}

/** Returns the changes that could hide a break. */
export function editsSince(repository: string, commit: string): Edit[] {
  const files = changedFiles(repository, commit).filter((file) => file !== LIST_OF_RELEASES)
  return [...readAt(repository, commit, files)].flatMap(([file, released]) => {
    if (!existsSync(path.join(repository, file))) return [{ file, hash: 'deleted' }]
    const today = readFileSync(path.join(repository, file))
    if (file.endsWith('.ts') && onlyAddsTests(`${released}`, `${today}`)) return []
    const hash = hashOf(file, today)
    return hash === hashOf(file, released) ? [] : [{ file, hash }]
  })
}

function hashOf(file: string, content: Buffer): string {
  const tested = file.endsWith('.md') ? codeBlocksOf(`${content}`) : content
  return createHash('sha256').update(tested).digest('hex').slice(0, 12)
}

/** Leaves out the version in the names of our archives and images, which each release changes. */
function codeBlocksOf(page: string): string {
  const blocks = page.match(/^ *(`{3,}).*?^ *\1$/gms) ?? []
  return blocks.join('\n').replace(/(?<=mpreg[-:@])\d+\.\d+\.\d+(-dev)?/g, '')
}
