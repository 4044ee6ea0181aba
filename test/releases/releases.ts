/** The last release, which is taken from its commit in git history. */
import { execFileSync } from 'node:child_process'
import { existsSync, symlinkSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../../scripts/bootstrap.mjs'

export const LAST_RELEASE = '0.8.0'
const LAST_COMMIT = '08637dd7e3a133c65a227e3f894eca36de4d3ff1'

export interface Release {
  readonly version: string
  /** The folder of the package, laid out as in a project that has installed it. */
  readonly folder: string
  /** Returns the URL of a module in the package's `dist`. */
  module(name: string): string
}

/**
 * Returns the package of a release, and builds it on first use. It lies below the dependencies of
 * this checkout, so it needs no network and is kept for the next run. A build takes half a minute
 * of processor time, so prefer {@link checkOutRelease} where the sources will do.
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

/**
 * Puts the sources of a release into an empty folder, with the dependencies of this checkout. The
 * folder must not be below `node_modules`, where Node.js strips no types.
 */
export function checkOutRelease(version: string, into: string): void {
  checkOut(commitOf(version), into)
  symlinkSync(path.join(root, 'node_modules'), path.join(into, 'node_modules'), 'junction')
}

function commitOf(version: string): string {
  if (version !== LAST_RELEASE) throw new Error(`${version} is not the last release`)
  return LAST_COMMIT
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
