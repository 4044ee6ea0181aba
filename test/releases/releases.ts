/** The earlier releases that this one works with. Each is built from its commit in git history. */
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { root } from '../../scripts/bootstrap.mjs'

const COMMITS: Readonly<Record<string, string>> = {
  '0.1.0': '988a5b63e6556c7444930d3721629e5631ba14ae',
  '0.2.0': 'f74a0643d4d24466c5aa3ce83a7865d624600f4b',
  '0.3.0': '963e9f59fe6ef3c6f39ec2c62a96a19fc33ae405',
  '0.4.0': 'af2f30ba35d7586786b82e389861e6cff9f908c9',
  '0.5.0': 'e407c6bde9e8c72c5c3842f0c9852ac99d793866',
  '0.6.0': 'f17809fcc1ee849d6e9b7b266b971d9ee6a86969',
  '0.7.0': '617e6ec932803ca0e7a71b5ce31df34573f6843d',
}

/** The versions, oldest first. */
export const RELEASES: readonly string[] = Object.keys(COMMITS)
export const LAST_RELEASE = RELEASES.at(-1) ?? ''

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
  if (!existsSync(folder)) build(version, folder)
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

function build(version: string, folder: string): void {
  const checkout = mkdtempSync(path.join(tmpdir(), 'mpreg-release-'))
  try {
    checkOutRelease(version, checkout)
    const { files } = setVersion(checkout, version)
    // The tests' preload would redirect the imports of the old build scripts.
    const env = { ...process.env, NODE_OPTIONS: '', NODE_ENV: 'production' }
    execFileSync(process.execPath, ['scripts/build.ts'], { cwd: checkout, env })
    publish(checkout, ['package.json', ...files], folder)
  } finally {
    rmSync(checkout, { recursive: true, force: true })
  }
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

/** A release's commit may still carry its development version. Returns the manifest. */
function setVersion(checkout: string, version: string): { readonly files: readonly string[] } {
  const manifest = JSON.parse(readFileSync(path.join(checkout, 'package.json'), 'utf8'))
  writeFileSync(path.join(checkout, 'package.json'), JSON.stringify({ ...manifest, version }))
  for (const name of globSync('src/**/software-version.ts', { cwd: checkout })) {
    const file = path.join(checkout, name)
    writeFileSync(file, readFileSync(file, 'utf8').replace(`'${manifest.version}'`, `'${version}'`))
  }
  return manifest
}

/** Renaming makes the whole package appear at once to tests that run in parallel. */
function publish(checkout: string, names: readonly string[], folder: string): void {
  mkdirSync(path.dirname(folder), { recursive: true })
  const unfinished = mkdtempSync(`${folder}-`)
  for (const name of names)
    cpSync(path.join(checkout, name), path.join(unfinished, name), { recursive: true })
  try {
    renameSync(unfinished, folder)
  } catch (error) {
    // Another process has built the same release meanwhile.
    rmSync(unfinished, { recursive: true })
    if (!existsSync(folder)) throw error
  }
}
