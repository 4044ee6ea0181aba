/**
 * Identifies the application that runs a client. Nodes show this name, for example to an operator
 * who is looking for a stuck consumer.
 */
import { hostname } from 'node:os'
import path from 'node:path'
import type { ProgramName } from '../wire/browser.ts'

/**
 * Generic file and folder names that do not identify an application. The name of an enclosing
 * folder is used instead.
 */
const GENERIC_FILES: readonly string[] = ['index', 'main']
const GENERIC_FOLDERS: readonly string[] = ['bin', 'build', 'dist', 'lib', 'out', 'src']

export function ownProgram(): ProgramName {
  return { program: programOf(process.argv[1]), pid: process.pid, host: hostname() }
}

/**
 * Derives the name of an application from the path of its entry file.
 * @param file The entry file, or undefined if the process was started without one.
 */
export function programOf(file: string | undefined): string {
  if (file === undefined) return 'node'
  const { dir, name } = path.parse(file)
  if (!GENERIC_FILES.includes(name)) return name
  return (
    dir.split(path.sep).findLast((folder) => folder !== '' && !GENERIC_FOLDERS.includes(folder)) ??
    name
  )
}

/** Returns the release that the environment names, if any. */
export function releaseIn(environment = process.env): string | undefined {
  return environment.MPREG_RELEASE?.trim() || undefined
}
