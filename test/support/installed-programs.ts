/** Finds the programs of this machine that some tests need. */
import { existsSync } from 'node:fs'
import path from 'node:path'

/** Returns the full path of a program on the `PATH`, or undefined if it is not installed. */
export function findProgram(name: string): string | undefined {
  const folders = (process.env.PATH ?? '').split(path.delimiter).filter((folder) => folder !== '')
  return folders.map((folder) => path.join(folder, name)).find((file) => existsSync(file))
}

/** Whether to skip a test that needs this program. CI installs them all, so it never skips. */
export function lacksProgram(name: string): boolean {
  return process.env.CI === undefined && findProgram(name) === undefined
}
