/** The program that runs a client, as nodes name it to those who look for a consumer that hangs. */
import { hostname } from 'node:os'
import path from 'node:path'
import type { ProgramName } from '../client/index.ts'

/** Names that say nothing of a program: its folder does. */
const FILES: readonly string[] = ['index', 'main']
const FOLDERS: readonly string[] = ['bin', 'build', 'dist', 'lib', 'out', 'src']

export function ownProgram(): ProgramName {
  return { program: programOf(process.argv[1]), pid: process.pid, host: hostname() }
}

/**
 * @param file undefined: the process was started without one
 * @internal
 */
export function programOf(file: string | undefined): string {
  if (file === undefined) return 'node'
  const { dir, name } = path.parse(file)
  if (!FILES.includes(name)) return name
  return (
    dir.split(path.sep).findLast((folder) => folder !== '' && !FOLDERS.includes(folder)) ?? name
  )
}
