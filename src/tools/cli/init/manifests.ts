/** Reads the package.json files of a project, of its workspace and of its installed packages. */
import { existsSync } from 'node:fs'
import path from 'node:path'
import { parseJsonText, readTextFileSync } from '../../../core/files/index.ts'
import { CommandFailure, firstLine } from '../output/outcome.ts'

type Table = Readonly<Record<string, unknown>>

/** Nothing has checked the types of the members. */
export interface Manifest {
  readonly version?: unknown
  readonly packageManager?: unknown
  readonly devEngines?: { readonly packageManager?: Table | Table[] }
  readonly workspaces?: unknown
  readonly scripts?: Table
  readonly dependencies?: Table
  readonly devDependencies?: Table
}

/**
 * Returns an empty manifest for a folder that has none.
 * @throws {CommandFailure} If the file cannot be read.
 */
export function manifestIn(folder: string): Manifest {
  const file = path.join(folder, 'package.json')
  if (!existsSync(file)) return {}
  try {
    const manifest = parseJsonText(readTextFileSync(file))
    if (typeof manifest === 'object' && manifest && !Array.isArray(manifest)) return manifest
    throw new Error('it must hold a JSON object')
  } catch (error) {
    throw new CommandFailure(`${file} cannot be read: ${firstLine(error)}`, { cause: error })
  }
}

/** Returns the folder, followed by its parents up to the root of its workspace, if it is in one. */
export function workspaceFolders(folder: string): string[] {
  const folders = withParents(folder)
  return folders.slice(0, Math.max(folders.findIndex(isWorkspaceRoot), 0) + 1)
}

/** Returns the folder in which Node.js finds a package. Links are not resolved. */
export function installedPackage(folder: string, name: string): string | undefined {
  return withParents(folder)
    .map((one) => path.join(one, 'node_modules', name))
    .find((one) => existsSync(one))
}

export function isWorkspaceRoot(folder: string): boolean {
  const ofPnpm = path.join(folder, 'pnpm-workspace.yaml')
  try {
    // A single package may have this file too, for the settings of pnpm.
    if (existsSync(ofPnpm) && /^["']?packages["']? *:/m.test(readTextFileSync(ofPnpm))) return true
    return manifestIn(folder).workspaces !== undefined
  } catch {
    // A broken file in a parent folder need not belong to the project.
    return false
  }
}

function withParents(folder: string): string[] {
  const parent = path.dirname(folder)
  return parent === folder ? [folder] : [folder, ...withParents(parent)]
}
