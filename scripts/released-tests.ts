/**
 * `npm run test:released [-- [--list] [VERSION]]` runs the tests of the last release against the
 * committed sources, in a temporary clone.
 *
 * A change that breaks programs usually edits the test that described the old behaviour, and so
 * passes. This script runs those tests as they were released. It takes the test files from which a
 * line was removed, and those that import such a file of `test/`, because the others run anyway.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'
import { commitOf, LAST_RELEASE } from '../test/releases/releases.ts'
import { root } from './bootstrap.mjs'

const git = (cwd: string, ...args: string[]): string =>
  execFileSync('git', args, { cwd, encoding: 'utf8', maxBuffer: 2 ** 28 })

/** @internal Returns the test files of a commit whose promises may have changed since. */
export function editedTests(repository: string, commit: string): string[] {
  const range = ['--no-renames', '--diff-filter=MD', commit, 'HEAD', '--', 'test']
  const edited = new Set(
    git(repository, 'diff', '--numstat', ...range)
      .split('\n')
      .map((line) => line.split('\t'))
      .flatMap(([, removed, file]) => (Number(removed) > 0 && file !== undefined ? [file] : [])),
  )
  const importers = importersAt(repository, commit)
  for (const file of edited) for (const importer of importers.get(file) ?? []) edited.add(importer)
  return [...edited].filter((file) => /(?<!\.long)\.test\.ts$/.test(file)).sort()
}

/** Returns the files of `test/` that import each file. */
function importersAt(repository: string, commit: string): Map<string, string[]> {
  const importers = new Map<string, string[]>()
  const found = git(repository, 'grep', '-oE', "from '\\.[^']+'", commit, '--', 'test')
  for (const [, importer = '', target = ''] of found.matchAll(/^\w+:([^:]+):from '([^']+)'$/gm)) {
    const file = path.posix.join(importer, '..', target)
    importers.set(file, [...(importers.get(file) ?? []), importer])
  }
  return importers
}

/** Returns whether all tests have passed. */
function runAsReleased(commit: string, files: readonly string[]): boolean {
  const clone = mkdtempSync(path.join(tmpdir(), 'mpreg-released-tests-'))
  try {
    git(root, 'clone', '--quiet', '.', clone)
    const copying = { recursive: true, verbatimSymlinks: true }
    cpSync(path.join(root, 'node_modules'), path.join(clone, 'node_modules'), copying)
    git(clone, 'rm', '-r', '--quiet', 'test')
    git(clone, 'checkout', '--quiet', commit, '--', 'test')
    const groups = Map.groupBy(files, (file) => file.endsWith('.system.test.ts'))
    // The preloads of this process would redirect the clone's imports to this checkout.
    const options = {
      cwd: clone,
      stdio: 'inherit',
      env: { ...process.env, NODE_OPTIONS: '' },
    } as const
    const statuses = [...groups].map(([isSystem, some]) => {
      const args = [
        'scripts/run.mjs',
        'scripts/test.ts',
        ...(isSystem ? ['--system'] : []),
        ...some,
      ]
      return spawnSync(process.execPath, args, options).status
    })
    return statuses.every((status) => status === 0)
  } finally {
    rmSync(clone, { recursive: true, force: true })
  }
}

if (import.meta.main) {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: { list: { type: 'boolean' } },
  })
  const [version = LAST_RELEASE] = positionals
  const commit = commitOf(version)
  const files = editedTests(root, commit)
  if (files.length === 0) console.log(`No test of release ${version} has been edited or deleted.`)
  else if (values.list) console.log(files.join('\n'))
  else if (!runAsReleased(commit, files)) {
    console.log(
      `Each failure is a change since release ${version}. CONTRIBUTING.md says how to judge it.`,
    )
    process.exitCode = 1
  }
}
