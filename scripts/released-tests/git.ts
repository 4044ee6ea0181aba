/** Reads a repository's history. */
import { execFileSync } from 'node:child_process'

const maxBuffer = 2 ** 28

export function git(cwd: string, ...args: string[]): string {
  return execFileSync('git', args, { cwd, encoding: 'utf8', maxBuffer })
}

/** Runs a command that lists files. */
export function gitFiles(cwd: string, command: string, ...args: string[]): string[] {
  return git(cwd, command, '-z', ...args)
    .split('\0')
    .slice(0, -1)
}

/** Returns the contents that the files had in a commit. */
export function readAt(cwd: string, commit: string, files: readonly string[]): Map<string, Buffer> {
  const input = files.map((file) => `${commit}:${file}\n`).join('')
  const output = execFileSync('git', ['cat-file', '--batch=%(objectsize)'], {
    cwd,
    input,
    maxBuffer,
  })
  const contents = new Map<string, Buffer>()
  let at = 0
  for (const file of files) {
    const start = output.indexOf('\n', at) + 1
    const end = start + Number(output.toString('utf8', at, start))
    contents.set(file, output.subarray(start, end))
    at = end + 1
  }
  return contents
}
