/**
 * Derives the name of an application's service, for a node whose settings name none. All instances
 * must arrive at the same name, so it depends on nothing above the folder of the package.
 */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { asServiceName } from '../base/index.ts'
import { programOf } from './program-name.ts'

/** These files and folders say nothing about what a program does. */
const GENERIC: ReadonlySet<string> = new Set([
  ...['app', 'cli', 'index', 'main', 'server', 'start'],
  ...['bin', 'build', 'dist', 'lib', 'out', 'src', 'standalone'],
])

/** @param file The entry file, or undefined if the process was started without one. */
export function serviceOfProgram(file: string | undefined): string {
  const owner = file === undefined ? undefined : packageAround(file)
  if (file === undefined || owner === undefined) return asServiceName(programOf(file))
  const { dir, name } = path.parse(path.relative(owner.folder, file))
  const program = [...dir.split(path.sep), name].findLast(
    (part) => part !== '' && !part.startsWith('.') && !GENERIC.has(part),
  )
  const isNamedByPackage = program === undefined || program === owner.name
  return asServiceName(isNamedByPackage ? owner.name : `${owner.name}-${program}`)
}

/** A program in `node_modules`, such as `next`, runs for the package that has installed it. */
function packageAround(file: string): { folder: string; name: string } | undefined {
  const [inside = file] = file.split(`${path.sep}node_modules${path.sep}`)
  let folder = inside === file ? path.dirname(file) : inside
  for (; ; folder = path.dirname(folder)) {
    const name = packageNameIn(`${folder}${path.sep}package.json`)
    if (name !== undefined) return { folder, name }
    if (folder === path.dirname(folder)) return undefined
  }
}

/** Returns the name without its scope. */
function packageNameIn(manifest: string): string | undefined {
  try {
    const { name } = JSON.parse(readFileSync(manifest, 'utf8'))
    return (typeof name === 'string' && name.replace(/^@.*\//, '')) || undefined
  } catch {
    return undefined
  }
}
