/**
 * Runs the project's linter, with the project's configuration, on the same piece of code at many
 * paths.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { root } from '../../scripts/bootstrap.mjs'
import { plantTree } from './planted-tree.ts'

const CONFIGURATION = [
  'lint/one-reader-for-files.grit',
  'biome.json',
  'lint/no-ambient-world.grit',
  'lint/no-assigned-functions.grit',
  'lint/no-forgotten-promises.grit',
] as const

/**
 * Writes the code to each of the files, and lints all of them in one run.
 * @returns For each file, the lines on which one of the project's custom rules reports a problem.
 */
export function lintEverywhere(code: string, files: readonly string[]): Map<string, number[]> {
  const tree = plantTree({
    ...Object.fromEntries(files.map((file) => [file, code])),
    ...Object.fromEntries(
      CONFIGURATION.map((file) => [file, readFileSync(path.join(root, file), 'utf8')]),
    ),
    '.gitignore': 'dist/\n',
  })
  try {
    return reportedLines(tree.folder)
  } finally {
    tree.remove()
  }
}

function reportedLines(folder: string): Map<string, number[]> {
  const biome = path.join(root, 'node_modules/@biomejs/biome/bin/biome')
  const args = [biome, 'lint', '--reporter=github', '--colors=off', '--max-diagnostics=none', '.']
  const { stdout } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
  const lines = new Map<string, number[]>()
  for (const [, file = '', line] of stdout.matchAll(/title=plugin,file=(.*?),line=(\d+)/g)) {
    const name = file.slice(file.search(/(?:src|test)\//))
    lines.set(
      name,
      [...(lines.get(name) ?? []), Number(line)].sort((a, b) => a - b),
    )
  }
  return lines
}
