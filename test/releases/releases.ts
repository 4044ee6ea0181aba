/** The releases that this one works with, as `npm pack` made them: the tarballs of this folder. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
} from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import semver from 'semver'
import { root } from '../../scripts/bootstrap.mjs'

/** Versions, the oldest first. */
export const RELEASES: readonly string[] = globSync('mpreg-*.tgz', { cwd: import.meta.dirname })
  .map((file) => file.slice('mpreg-'.length, -'.tgz'.length))
  .sort(semver.compare)
export const LAST_RELEASE = RELEASES.at(-1) ?? ''

export interface Release {
  readonly version: string
  /** Where the package lies, as in a project that has installed it. */
  readonly folder: string
  /** URL of a module of its `dist`. */
  module(name: string): string
}

/**
 * Unpacks it below the dependencies of this checkout, so that no network is needed. It stays there
 * for the next run: the compile cache knows modules by their place, and without it each process of
 * the old release takes half a second longer to start.
 */
export function unpackRelease(version: string): Release {
  const file = path.join(import.meta.dirname, `mpreg-${version}.tgz`)
  const digest = createHash('sha256').update(readFileSync(file)).digest('hex').slice(0, 12)
  const cache = path.join(root, 'node_modules', '.cache')
  const folder = path.join(cache, `release-${digest}`)
  if (!existsSync(folder)) unpack(file, folder, cache)
  return {
    version,
    folder,
    module: (name) => pathToFileURL(path.join(folder, 'dist', name)).href,
  }
}

/** Other tests see all of it or nothing. */
function unpack(tarball: string, folder: string, cache: string): void {
  mkdirSync(cache, { recursive: true })
  const unfinished = mkdtempSync(`${folder}-`)
  execFileSync('tar', ['-xzf', tarball, '-C', unfinished, '--strip-components=1'])
  try {
    renameSync(unfinished, folder)
  } catch (error) {
    // Another test was faster.
    rmSync(unfinished, { recursive: true })
    if (!existsSync(folder)) throw error
  }
}
