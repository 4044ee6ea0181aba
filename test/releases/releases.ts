/** The earlier releases that this one works with. Each is built from its commit in git history. */
import { execFileSync } from 'node:child_process'
import { existsSync, symlinkSync } from 'node:fs'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { root } from '../../scripts/bootstrap.mjs'

const COMMITS: Readonly<Record<string, string>> = {
  '0.8.0': '08637dd7e3a133c65a227e3f894eca36de4d3ff1',
}

/** The versions, oldest first. */
export const RELEASES: readonly string[] = Object.keys(COMMITS)
export const LAST_RELEASE = RELEASES.at(-1) ?? ''

export function releasesSince(version: string): string[] {
  return RELEASES.slice(RELEASES.indexOf(version))
}

export interface Release {
  readonly version: string
  /** The folder of the package, laid out as in a project that has installed it. */
  readonly folder: string
  /** Returns the URL of a module in the package's `dist`. */
  module(name: string): string
}

/**
 * Returns the package of a release, and builds it on first use. It lies below the dependencies of
 * this checkout, so it needs no network and is kept for the next run.
 */
export function buildRelease(version: string): Release {
  const commit = commitOf(version)
  const folder = path.join(root, 'node_modules', '.cache', `release-${commit.slice(0, 12)}`)
  if (!existsSync(folder)) {
    // The tests' preload would redirect the imports of the old build scripts.
    const env = { ...process.env, NODE_OPTIONS: '', NODE_ENV: 'production' }
    execFileSync(process.execPath, ['scripts/build-release.ts', version, folder], {
      cwd: root,
      env,
    })
  }
  return {
    version,
    folder,
    module: (name) => pathToFileURL(path.join(folder, 'dist', name)).href,
  }
}

/** Lets timers run between the builds, because a worker that stays silent is taken to hang. */
export async function buildAllReleases(): Promise<Release[]> {
  const releases: Release[] = []
  for (const version of RELEASES) {
    releases.push(buildRelease(version))
    await sleep(1)
  }
  return releases
}

/**
 * Puts the sources of a release into an empty folder, with the dependencies of this checkout. The
 * folder must not be below `node_modules`, where Node.js strips no types.
 */
export function checkOutRelease(version: string, into: string): void {
  checkOut(commitOf(version), into)
  symlinkSync(path.join(root, 'node_modules'), path.join(into, 'node_modules'), 'junction')
}

export function commitOf(version: string): string {
  const commit = COMMITS[version]
  if (commit === undefined) throw new Error(`there is no release ${version}`)
  return commit
}

/** Uses an index of its own, so the index and the work tree of the repository stay untouched. */
function checkOut(commit: string, into: string): void {
  const env = { ...process.env, GIT_INDEX_FILE: path.join(into, '.index') }
  try {
    execFileSync('git', ['read-tree', commit], { cwd: root, env, stdio: 'pipe' })
  } catch (cause) {
    const advice = 'In a shallow clone, run: git fetch --unshallow'
    throw new Error(`cannot read the release commit ${commit} from git. ${advice}`, { cause })
  }
  execFileSync('git', ['checkout-index', '--all', `--prefix=${into}/`], { cwd: root, env })
}
