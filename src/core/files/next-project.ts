/** Recognises the folder of a Next.js application. */
import { existsSync } from 'node:fs'
import path from 'node:path'
import { readTextFileSync } from './read-text-file.ts'

/** Next.js takes the first of these that exists. */
const NEXT_CONFIGS = ['next.config.js', 'next.config.mjs', 'next.config.ts', 'next.config.mts']

export function usesNext(folder: string): boolean {
  // In some workspaces, only the root names the dependencies.
  if (nextConfigIn(folder) !== undefined) return true
  try {
    const manifest = JSON.parse(readTextFileSync(path.join(folder, 'package.json')))
    if (/^next dev(?: -|$)/.test(manifest.scripts?.dev)) return true
    return 'next' in { ...manifest.dependencies, ...manifest.devDependencies }
  } catch {
    // Next.js cannot be installed from a manifest that is missing or broken.
    return false
  }
}

/** Returns the name of the configuration file, if there is one. */
export function nextConfigIn(folder: string): string | undefined {
  return NEXT_CONFIGS.find((name) => existsSync(path.join(folder, name)))
}
